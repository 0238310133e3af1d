package seed

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"
	"time"

	"headcount/client"
	"headcount/internal/shell"
	"headcount/tools/display"
)

// demoAudience is the expression that the report suggests.
const demoAudience = "(interest:running OR interest:fitness) AND intent:running-shoes AND NOT consent:opted-out"

var demoSaved = []client.SavedAudience{
	{Name: "running-shoes-campaign", Expression: demoAudience, Description: "Runners who look for shoes and may be contacted"},
	{Name: "cart-reminder", Expression: "customer:abandoned-cart AND customer:registered AND NOT consent:opted-out", Description: "Registered users who have left a cart"},
	{Name: "flight-without-hotel", Expression: "intent:flights AND NOT intent:hotels AND NOT consent:opted-out", Description: "Travellers who still need a room"},
	{Name: "german-newsletter", Expression: "consent:newsletter AND (country:germany OR country:austria)", Description: "Who gets the German edition"},
	{Name: "mobile-visitors", Expression: "device:android OR device:iphone", Description: "Everybody who comes by phone"},
}

// seedDemo watches a segment, posts the memberships of the demonstration's users, saves its audiences, and says what to try.
func seedDemo(ctx context.Context, headcount *client.Client, o Options) error {
	// The watch comes first, so that the feed has the entries. The rest works without one, as without PostgreSQL.
	_, unwatched := headcount.Watch(ctx, demoWatched)
	refusal, refused := errors.AsType[*client.Problem](unwatched)
	if unwatched != nil && (!refused || refusal.Status == http.StatusUnauthorized || refusal.Status == http.StatusForbidden) {
		return fmt.Errorf("no users were posted: %w", unwatched)
	}
	bar := display.NewBar(o.Out, "posting users", int64(o.Users))
	began := time.Now()
	segments := make(map[string]bool)
	result, err := headcount.PutAll(ctx, func(yield func(client.Membership) bool) {
		for number := 1; number <= o.Users; number++ {
			for _, m := range demoMemberships(number, began) {
				if segments[m.Segment] = true; !yield(m) {
					return
				}
			}
			bar.Add(1)
		}
	})
	bar.Clear()
	posted := result.Created + result.Renewed + result.Unchanged
	switch {
	case err != nil:
		return fmt.Errorf("the demonstration data may be incomplete, and the command is safe to repeat: %w", err)
	case len(result.Rejections) > 0:
		return fmt.Errorf("the cluster took %s and rejected %d, the first with: %s", display.Counted(posted, "membership"), result.Rejected, result.Rejections[0].Reason)
	}
	fmt.Fprintf(o.Out, "posted %s of %s in %s, in %s\n", display.Counted(posted, "membership"), display.Counted(o.Users, "user"),
		display.Counted(len(segments), "segment"), time.Since(began).Round(time.Millisecond))
	for _, a := range demoSaved {
		_, err := headcount.SaveAudience(ctx, a) // without an ETag, it only creates
		switch problem, _ := errors.AsType[*client.Problem](err); {
		case err == nil:
			fmt.Fprintf(o.Out, "saved the audience %s\n", a.Name)
		case problem != nil && problem.Status == http.StatusPreconditionFailed:
			fmt.Fprintf(o.Out, "the audience %s exists, and stays as it is\n", a.Name)
		default:
			return fmt.Errorf("the demonstration lacks saved audiences, and the command is safe to repeat: %w", err)
		}
	}
	if refused {
		fmt.Fprintf(o.Out, "could not watch the segment %s: %s\n", demoWatched, cmp.Or(refusal.Detail, refusal.Error()))
	} else {
		fmt.Fprintf(o.Out, "watching the segment %s\n", demoWatched)
	}
	suggest(o.Out, o.URL)
	return nil
}

// suggest prints things to try on the first of the nodes.
func suggest(out io.Writer, urls string) {
	first, _, _ := strings.Cut(urls, ",")
	node := strings.TrimRight(strings.TrimSpace(first), "/")
	if u, err := url.Parse(node); err == nil {
		u.User = nil
		node = u.String()
	}
	fmt.Fprintf(out, `
Things to try:
  Browse the segments and the saved audiences.
    %[1]s/console
  See the visitors leave, from a minute from now and for half an hour.
    %[1]s/console#segments/%[4]s
  Trends get a point at each tick, which is daily by default. On a cluster for trials, make ticks frequent. The history then covers only hours.
    curl %[5]s/cluster/settings -d '{"key":"tick.schedule","value":"@every 30s"}'
  Count the runners who look for shoes and may be contacted.
    curl -G %[5]s/audience/count --data-urlencode 'q=%[2]s'
  Look up a user's segments, and saved audiences.
    curl %[5]s/users/%[3]s
    curl %[5]s/users/%[3]s/audiences
`, node, demoAudience, demoID(demoExample), demoWatched, shell.Quote(node))
}
