package config

import "testing"

func TestSplitAt(t *testing.T) {
	for given, want := range map[string]string{
		"auto": "auto", "off": "off", "1024MiB": "1GiB", "50000/s": "50000/s", "50000/s,64 MiB": "64MiB, 50000/s",
		"128": "", "auto, 1GiB": "", "5/s": "", "1MiB/s": "", "1MiB, 2MiB": "", "1MiB,": "", "": "",
	} {
		got := ""
		c, err := DefaultWith("cluster.split_at", given)
		if err == nil {
			got = c.Cluster.SplitAt.String()
		}
		if got != want {
			t.Errorf("%q is read as %q (%v), want %q", given, got, err, want)
		}
	}
}
