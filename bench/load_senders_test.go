package main

import (
	"testing"

	"headcount/bench/internal/drive"
	"headcount/internal/testenv"
)

func TestASeriesMeasuresEachNumberOfSenders(t *testing.T) {
	testenv.Long(t, "starts a cluster for each form")
	for i, form := range drive.Forms {
		var found seriesReport
		exit, printed := bench(t, &found, "load", "--senders", "1,4", "--bulk", "200", "--users", "1000", "--duration", "300ms", "--beside", "50",
			"--body", string(form), "--through", []string{"all", "leader", "follower"}[i%3], "--data", t.TempDir())
		if exit != exitGood || len(found.Steps) != 2 {
			t.Fatalf("%s: exit status %d:\n%s", form, exit, printed)
		}
		for _, s := range found.Steps {
			if s.Bulk.Acknowledged == 0 || s.Bulk.Acknowledged != 200*s.Bulk.Replies["200"] || s.Beside.Acknowledged == 0 {
				t.Errorf("%s: %+v", form, s)
			}
		}
	}
}
