package replica

import "testing"

func TestFullDisksShortenTheWindowOnlyWhilePostgresWorks(t *testing.T) {
	var squeeze windowSqueeze
	for _, step := range []struct {
		what                   string
		now                    int64
		full                   bool
		oldest, copySeen, want int64
	}{
		{"the disks have room", 1000, false, 200, 1000, 0},
		{"they fill during an outage", 1001, true, 200, 1000, 0},
		{"the outage lasts", 1500, true, 200, 1000, 0},
		{"PostgreSQL is back", 1600, true, 200, 1600, 901},
		{"it has not been seen since", 1601, true, 901, 1600, 0},
		{"it is seen again", 1602, true, 901, 1602, 1252},
		{"the window is empty", 1603, true, 0, 1603, 0},
		{"that was enough", 1604, false, 1252, 1604, 0},
	} {
		if got := squeeze.next(step.now, step.full, step.oldest, step.copySeen); got != step.want {
			t.Errorf("%s: it drops what is before %d, want %d", step.what, got, step.want)
		}
	}
}
