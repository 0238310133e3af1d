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
		{"the replicas are freeing that", 1620, true, 901, 1620, 0},
		{"that was not enough", 1632, true, 901, 1632, 1267},
		{"the window is empty", 1700, true, 0, 1700, 0},
		{"the disks have room again", 1701, false, 1267, 1701, 0},
	} {
		if got := squeeze.next(step.now, step.full, step.oldest, step.copySeen); got != step.want {
			t.Errorf("%s: it drops what is before %d, want %d", step.what, got, step.want)
		}
	}
}
