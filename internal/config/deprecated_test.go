package config

import (
	"testing"
	"time"
)

func TestDeprecatedParsed(t *testing.T) {
	schedule, err := Tick{Schedule: "0 3 * * *", TimeZone: "Asia/Tokyo"}.Parsed()
	if err != nil {
		t.Fatal(err)
	}
	noon := time.Date(2027, 1, 5, 12, 0, 0, 0, time.UTC)
	if next, want := schedule.Next(noon), noon.Add(6*time.Hour); !next.Equal(want) {
		t.Errorf("the next tick is at %v, want %v", next, want)
	}
}
