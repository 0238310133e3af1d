package drive

import (
	"testing"
	"time"
)

func TestTheGapIsTheLongestAroundTheFault(t *testing.T) {
	began := time.Now().Add(-time.Hour)
	at := func(ms ...int) (acks []time.Time) {
		for _, m := range ms {
			acks = append(acks, began.Add(time.Duration(m)*time.Millisecond))
		}
		return acks
	}
	const afterFault = 4500 * time.Millisecond
	after := int(afterFault.Milliseconds())
	for name, c := range map[string]struct {
		acks []time.Time
		want int // ms; -1: an hour or so
	}{
		"right after it":              {at(0, 990, 1500, 1600, 1700), 510},
		"later":                       {at(0, 990, 1010, 1600, 1700), 590},
		"longer than what is watched": {at(990, 1000+after+5000), after + 5010},
		"not before it":               {at(0, 999, 1001), 2},
		"not when it is over":         {at(999, 1001, 1000+after, 1000+after+9000), after - 1},
		"for ever":                    {at(0, 500), -1},
		"nothing at all":              {nil, -1},
	} {
		got := gap(c.acks, Span{began.Add(time.Second), began.Add(time.Second + afterFault)})
		if want := time.Duration(c.want) * time.Millisecond; c.want >= 0 && got != want || c.want < 0 && got < 50*time.Minute {
			t.Errorf("%s: %v, want %v", name, got, want)
		}
	}
}
