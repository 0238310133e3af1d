package api

import (
	"context"
	"testing"

	"headcount/pg/memberlists"
)

func (t *town) Quarantined(context.Context) ([]memberlists.Quarantined, error) {
	return []memberlists.Quarantined{{AgeSeconds: 1}, {Segment: "ads-1", AgeSeconds: 2}, {Segment: "news", AgeSeconds: 3}}, nil
}

func TestATokenSeesOnlyItsOwnSegmentsInQuarantine(t *testing.T) {
	s := serve(t, newTown(), Options{})
	headers := s.withTokens()
	s.wants(t, "GET /copy", 200, `"news"`, headers["read"])
	s.wants(t, "GET /copy", 200, `{"stage":"copied","quarantined":[{"segment":"","ageSeconds":1},{"segment":"ads-1","ageSeconds":2}]}`, headers["ads"])
}
