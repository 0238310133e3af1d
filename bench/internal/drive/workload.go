package drive

import (
	"bytes"
	"crypto/tls"
	"fmt"
	"slices"
	"strconv"
	"time"

	"headcount/internal/testenv/population"
	"headcount/tools/dial"
)

// The bounds of a load.
const (
	UsersMax     = 1_000_000_000
	DurationMax  = time.Hour      // of a measurement, and so of a latency
	UntilStopped = 24 * time.Hour // of one that lasts until it is stopped: longer than any takes
)

// Workload is what requests have in them.
type Workload struct {
	Segments int
	Users    int
	Bulk     int     // records of a request; 0: single POSTs
	Counts   bool    // GET /segments/count instead of writes
	Reads    float64 // fraction of the requests that read the count of one segment
	Prefix   string  // of all names
	Seed     uint64  // of what is drawn; the same seed sends the same memberships
	inOrder  bool    // users are not drawn: each comes once

	DefaultLifetime bool // a cluster is sent no expiries
	Ordered         bool // the records have their time, for order_by

	People *population.Population // whose IDs and titles are used; nil: numbers behind the prefix
	Source func() Membership      // what all workers send in place of what they draw; nil: nothing

	As  dial.Credentials
	TLS *tls.Config // made from the credentials in As
}

// SendAs has the requests sent with credentials.
func (w *Workload) SendAs(as dial.Credentials) (err error) {
	w.As = as
	w.TLS, err = as.TLS()
	return err
}

// Records of one request.
func (w *Workload) Records() int { return max(1, w.Bulk) }

// AppendID appends the ID of a membership's user.
func (w *Workload) AppendID(to []byte, m Membership) []byte {
	if w.People != nil {
		return population.AppendID(to, int(m.User))
	}
	return strconv.AppendUint(append(append(to, w.Prefix...), 'u'), uint64(m.User), 10)
}

// AppendTitle appends the title of a membership's segment.
func (w *Workload) AppendTitle(to []byte, m Membership) []byte {
	if w.People != nil {
		return append(to, w.People.Titles[m.Segment]...)
	}
	return strconv.AppendUint(append(append(to, w.Prefix...), 's'), uint64(m.Segment), 10)
}

// appendLines appends memberships as NDJSON.
func (w *Workload) appendLines(to []byte, batch []Membership) []byte {
	end := []byte("}\n")
	if w.Ordered {
		end = fmt.Appendf(nil, `,"at":%d}`+"\n", time.Now().UnixMilli())
	}
	for _, m := range batch {
		to = w.AppendID(append(to, `{"ID":"`...), m)
		to = w.AppendTitle(append(to, `","segment":"`...), m)
		if to = append(to, '"'); !w.DefaultLifetime {
			to = strconv.AppendInt(append(to, `,"expiredSegment":`...), m.Expiry, 10)
		}
		to = append(to, end...)
	}
	return to
}

// CheckSegments checks that a reply lists exactly the segments of a user of a skewed population, whose titles are an s
// and a number. The mark is what comes before each number. Decoding the reply instead would take about as much processor
// time as the lookup, and on the same processors.
func CheckSegments(people *population.Population, user int, reply []byte, mark string) error {
	want := people.AppendOf(make([]population.Membership, 0, population.SegmentsPerUser), user)
	for _, rest, more := bytes.Cut(reply, []byte(mark)); more; _, rest, more = bytes.Cut(rest, []byte(mark)) {
		number := 0
		for ; len(rest) > 0 && '0' <= rest[0] && rest[0] <= '9'; rest = rest[1:] {
			number = 10*number + int(rest[0]-'0')
		}
		at := slices.IndexFunc(want, func(m population.Membership) bool { return m.Segment == number-1 })
		if at < 0 {
			return fmt.Errorf("user %s is listed in s%d once too often", population.AppendID(nil, user), number)
		}
		want[at] = want[0]
		want = want[1:]
	}
	if len(want) > 0 {
		return fmt.Errorf("user %s is not listed in %s", population.AppendID(nil, user), people.Titles[want[0].Segment])
	}
	return nil
}
