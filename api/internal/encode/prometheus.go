package encode

import (
	"fmt"
	"strings"

	"headcount/internal/saved"
)

// labelEscapes are all that Prometheus's text format knows. Any other UTF-8 stands as it is.
var labelEscapes = strings.NewReplacer(`\`, `\\`, `"`, `\"`, "\n", `\n`)

// gauge is a metric with one label. Prometheus's library does not write it, because its encoder needs all samples as objects
// at once: for 100,000 segments, that doubles a reply's peak memory. It would also write a count of 1234567 as 1.234567e+06.
type gauge struct{ name, label, help string }

func (g gauge) appendHead(dst []byte) []byte {
	return fmt.Appendf(dst, "# HELP %[1]s %[2]s\n# TYPE %[1]s gauge\n", g.name, g.help)
}

func (g gauge) appendSample(dst []byte, label string, value int64) []byte {
	return fmt.Appendf(dst, "%s{%s=\"%s\"} %d\n", g.name, g.label, labelEscapes.Replace(label), value)
}

var (
	segmentUsers  = gauge{"headcount_segment_users", "segment", "Users in the segment. A segment without users has no sample."}
	audienceUsers = gauge{"headcount_audience_users", "audience", "Users in the saved audience."}
	audienceAsOf  = gauge{"headcount_audience_as_of_seconds", "audience", "Unix time as of which that count is exact."}
	audienceEmpty = gauge{"headcount_audience_empty_segments", "audience", "Segments of its expression that had no users then."}
)

// AppendPrometheus appends the counts in Prometheus's text format.
func (s Segments) AppendPrometheus(dst []byte) []byte {
	dst = segmentUsers.appendHead(dst)
	for _, segment := range s {
		dst = segmentUsers.appendSample(dst, segment.Title, segment.UsersCount)
	}
	return dst
}

// AudiencesPrometheus is [Audiences] in Prometheus's text format. An audience that has not been counted has no samples.
func AudiencesPrometheus(dst []byte, all []*saved.Audience, count func(*saved.Audience) (saved.Count, bool)) []byte {
	// The format wants the samples of one metric together.
	users, asOf, empty := audienceUsers.appendHead(dst), audienceAsOf.appendHead(nil), audienceEmpty.appendHead(nil)
	for _, a := range all {
		if c, counted := count(a); counted {
			users = audienceUsers.appendSample(users, a.Name, c.Users)
			asOf = audienceAsOf.appendSample(asOf, a.Name, c.AsOf)
			empty = audienceEmpty.appendSample(empty, a.Name, int64(len(c.Empty)))
		}
	}
	return append(append(users, asOf...), empty...)
}
