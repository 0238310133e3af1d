package seed

import (
	"context"
	"fmt"
	"io"
	"net/url"
	"strings"
	"time"

	"headcount/client"
	"headcount/tools/internal/display"
)

// demoAudience is the expression that the report suggests.
const demoAudience = "(interest:running OR interest:fitness) AND intent:running-shoes AND NOT consent:opted-out"

// seedDemo posts the memberships of the demonstration's users, and says what to try.
func seedDemo(ctx context.Context, headcount *client.Client, o Options) error {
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
		return fmt.Errorf("the demonstration may be written in part, and is safe to repeat: %w", err)
	case len(result.Rejections) > 0:
		return fmt.Errorf("the cluster took %s and rejected %d, the first with: %s", display.Counted(posted, "membership"), result.Rejected, result.Rejections[0].Reason)
	}
	fmt.Fprintf(o.Out, "posted %s of %s in %s, in %s\n", display.Counted(posted, "membership"), display.Counted(o.Users, "user"),
		display.Counted(len(segments), "segment"), time.Since(began).Round(time.Millisecond))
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
  Browse the segments. Their history begins at the next tick.
    %[1]s/console
  Count the runners who look for shoes and may be contacted.
    curl -G %[1]s/audience/count --data-urlencode 'q=%[2]s'
  Look up a user.
    curl %[1]s/users/%[3]s
`, node, demoAudience, demoID(1))
}
