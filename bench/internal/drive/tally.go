package drive

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"strconv"
	"time"

	"github.com/HdrHistogram/hdrhistogram-go"
	"github.com/valyala/fasthttp"

	"headcount/client"
)

const (
	latencyMax     = DurationMax + time.Minute // longer than any can be
	latencyFigures = 2                         // significant; keeps a histogram at some 25 KiB, and there are many
	kindsMax       = 32                        // of trouble in one tally; the rest is "other"
	statusMax      = 599
	exampleMax     = 200 // bytes
)

// Outcome is what became of a request, as far as its sender knows.
type Outcome uint8

const (
	NotApplied   Outcome = iota // the reply says so, or it was never sent
	Unknown                     // it may have been applied, in part too
	Acknowledged                // the whole request was applied
)

// Tally is what came of the requests of one worker.
type Tally struct {
	latency      *hdrhistogram.Histogram // of the requests done, in microseconds
	sent         uint64                  // requests, whatever came of them; reads too
	done         uint64                  // requests answered with 200 or 201
	acknowledged uint64                  // writes in the requests that done counts
	statuses     [statusMax + 1]uint64   // replies by status
	trouble      map[string]*trouble     // by kind
	reads        *Tally                  // of the reads among the writes; nil: none
	series       *Series                 // nil: not kept
}

// trouble is one way in which writes were not acknowledged.
type trouble struct {
	Count   uint64 `json:"count"`   // of requests, or of records if they were rejected
	Failure bool   `json:"failure"` // not one the API promises
	Example string `json:"example"` // the first one's detail
}

// NewTally has counted nothing.
func NewTally() *Tally {
	return &Tally{latency: hdrhistogram.New(1, latencyMax.Microseconds(), latencyFigures), trouble: map[string]*trouble{}}
}

// replied counts a reply to a request of so many records.
func (t *Tally) replied(r *fasthttp.Response, took time.Duration, records int, bulk bool) Outcome {
	t.statuses[min(r.StatusCode(), statusMax)]++
	if r.StatusCode() != 200 && r.StatusCode() != 201 {
		return t.refused(r)
	}
	done := records
	if bulk && len(r.Body()) > 0 { // the handler that does nothing says nothing
		done -= min(done, t.rejected(r.Body(), records))
	}
	t.Answered(took, done)
	if done < records {
		return Unknown
	}
	return Acknowledged
}

// Answered counts a request that was done, and so many writes in it that are acknowledged.
func (t *Tally) Answered(took time.Duration, writes int) {
	took = min(max(took, 0), latencyMax)
	t.done++
	_ = t.latency.RecordValue(took.Microseconds()) // it is in range
	t.acknowledged += uint64(writes)
	t.series.add(took, writes)
}

// Count counts a request of so many writes that has just ended with err, and says how long to pause then.
func (t *Tally) Count(err error, due time.Time, writes int) (pause time.Duration) {
	if err != nil {
		t.Failed(err)
		return ErrorPause
	}
	t.Answered(time.Since(due), writes)
	return 0
}

// refused counts a reply that acknowledges nothing.
func (t *Tally) refused(r *fasthttp.Response) Outcome {
	var document struct {
		Detail string `json:"detail"`
	}
	if !isProblem(r) || json.Unmarshal(r.Body(), &document) != nil {
		t.Add(fmt.Sprintf("%d without a problem document", r.StatusCode()), 1, true, string(r.Body()))
		return Unknown
	}
	switch r.StatusCode() {
	case 503:
		t.Add("503 not applied", 1, false, document.Detail)
		return NotApplied
	case 504:
		t.Add("504 outcome unknown", 1, false, document.Detail)
	default:
		t.Add(strconv.Itoa(r.StatusCode()), 1, true, document.Detail)
	}
	return Unknown
}

// rejected returns how many records of a bulk request were rejected, and counts them.
func (t *Tally) rejected(reply []byte, records int) int {
	var result client.BulkResult
	if err := json.Unmarshal(reply, &result); err != nil {
		t.Add("a reply that is no JSON object", 1, true, string(reply))
		return records
	}
	if result.Rejected == 0 {
		return 0
	}
	example := ""
	if len(result.Rejections) > 0 {
		example = result.Rejections[0].Reason
	}
	t.Add("record rejected", uint64(result.Rejected), true, example)
	return int(result.Rejected)
}

// Wrong counts the result of a check if it is an error, and reports whether it is.
func (t *Tally) Wrong(err error) bool {
	if err != nil {
		t.Add("wrong answer", 1, true, err.Error())
	}
	return err != nil
}

// Failed counts a request without a reply.
func (t *Tally) Failed(err error) Outcome {
	t.Add(kindOf(err), 1, true, err.Error())
	if dial := new(net.OpError); errors.As(err, &dial) && dial.Op == "dial" {
		return NotApplied
	}
	return Unknown
}

// Add counts trouble of some kind. A failure is trouble that the API does not promise.
func (t *Tally) Add(kind string, count uint64, failure bool, example string) {
	if t.trouble[kind] == nil && len(t.trouble) >= kindsMax {
		kind = "other"
	}
	if t.trouble[kind] == nil {
		t.trouble[kind] = &trouble{Example: example[:min(len(example), exampleMax)]}
	}
	t.trouble[kind].Count += count
	t.trouble[kind].Failure = t.trouble[kind].Failure || failure
}

// merge adds what another tally counted.
func (t *Tally) merge(other *Tally) {
	t.latency.Merge(other.latency)
	t.sent += other.sent
	t.done += other.done
	t.acknowledged += other.acknowledged
	for status, n := range other.statuses {
		t.statuses[status] += n
	}
	for kind, trouble := range other.trouble {
		t.Add(kind, trouble.Count, trouble.Failure, trouble.Example)
	}
	if other.reads != nil {
		if t.reads == nil {
			t.reads = NewTally()
		}
		t.reads.merge(other.reads)
	}
}

// kindOf gives an error a short name to count it under, without ports and addresses.
func kindOf(err error) string {
	if errors.Is(err, fasthttp.ErrConnectionClosed) {
		return "connection closed instead of a reply"
	}
	if operation := new(net.OpError); errors.As(err, &operation) {
		return operation.Op + ": " + operation.Err.Error()
	}
	return err.Error()
}

// isProblem reports whether the reply is a problem document.
func isProblem(r *fasthttp.Response) bool {
	return bytes.HasPrefix(r.Header.ContentType(), []byte("application/problem+json"))
}
