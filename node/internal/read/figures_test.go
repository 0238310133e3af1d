package read

import (
	"encoding/json"
	"slices"
	"strings"
	"testing"
	"time"

	"headcount/internal/listing"
	"headcount/internal/record"
	"headcount/transport"
)

func TestTheLongestTitlesFitOneRequest(t *testing.T) {
	longest := strings.Repeat("<", record.NameBytesMax) // JSON escapes every byte
	q := figuresOf{Titles: slices.Repeat([]string{longest}, figuresTitlesMax), Ticks: slices.Repeat([]int64{time.Now().Unix()}, listing.TrendTicks)}
	if request, err := json.Marshal(queryRequest[figuresOf]{Shard: 0, Index: 0, Question: q}); err != nil || len(request) > transport.RequestBytesMax {
		t.Errorf("%d bytes (%v)", len(request), err)
	}
}
