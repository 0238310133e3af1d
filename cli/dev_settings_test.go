package cli

import (
	"slices"
	"strings"
	"testing"
	"time"

	"headcount/internal/config"
)

func TestDevTakesAnySetting(t *testing.T) {
	plain := (&devCluster{port: 8000, dir: "/data"}).config("0 0 * * *", 2)
	file, err := withSettings(plain, []string{
		"write.expiry_step=1d", "write.expiry_step=1h", "write.protected_segments=[optout, 'a, b']",
		"tick.schedule=@every 30s", "cluster.segments_max=7",
	})
	if err != nil {
		t.Fatal(err)
	}
	c, err := config.Parse("cluster.yml", file)
	if err != nil {
		t.Fatal(err)
	}
	if c.Write.ExpiryStep != time.Hour || !slices.Equal(c.Write.ProtectedSegments.Titles.All(), []string{"a, b", "optout"}) ||
		c.Tick.Schedule != "@every 30s" || c.Cluster.SegmentsMax != 7 || c.Cluster.Shards != 2 {
		t.Errorf("the file is:\n%s", file)
	}
	if _, nodes, _ := strings.Cut(string(plain), "\nnodes:"); !strings.HasSuffix(string(file), nodes) {
		t.Errorf("the file does not end with its nodes:\n%s", file)
	}
}

func TestDevRefusesWrongSettings(t *testing.T) {
	plain := (&devCluster{port: 8000, dir: "/data"}).config("0 0 * * *", 1)
	for setting, words := range map[string]string{
		"write.expiry_step":                 "write it like",
		"expiry_step=1h":                    "write it like",
		"write.expiry_stop=1h":              "expiry_step",
		"write.expiry_step=hourly":          "write.expiry_step",
		"write.expiry_step=500d":            "write.lifetime_max",
		"write.expiry_step_applies_to=both": "lifetimes",
		"nodes.id=n4":                       "nodes",
		"postgres.url=postgres://h/d":       "--postgres",
	} {
		if _, err := withSettings(plain, []string{setting}); err == nil || !strings.Contains(err.Error(), words) {
			t.Errorf("%s: %v, want %q", setting, err, words)
		}
	}
}
