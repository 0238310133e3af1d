package main

import (
	"fmt"
	"io"

	"headcount/bench/internal/audit"
	"headcount/bench/internal/drive"
	"headcount/bench/internal/report"
)

// checkReport is what a check came to.
type checkReport struct {
	Seed        uint64          `json:"seed,string"`
	Prefix      string          `json:"prefix"` // of all names
	Load        drive.Figures   `json:"load"`
	Memberships int             `json:"memberships"` // that were acknowledged, or may have been applied
	Verdicts    []audit.Verdict `json:"verdicts"`
}

// Failure does not mind writes that were refused or left open: they are what is reckoned with.
func (r *checkReport) Failure() string {
	for _, v := range r.Verdicts {
		if v.Wrong > 0 {
			return "the cluster does not have what it acknowledged"
		}
	}
	if r.Load.Acknowledged == 0 {
		return "nothing was acknowledged"
	}
	return ""
}

// Print writes what a person reads.
func (r *checkReport) Print(out io.Writer) {
	fmt.Fprintf(out, "%s writes acknowledged, %s memberships, seed %d\n", report.Grouped(float64(r.Load.Acknowledged)), report.Grouped(float64(r.Memberships)), r.Seed)
	report.PrintTable(out, [][]string{report.Heading(""), report.Measured{Name: "writes", Runs: []drive.Figures{r.Load}}.Row()})
	report.PrintTrouble(out, "writes", r.Load)
	fmt.Fprintln(out)
	for _, v := range r.Verdicts {
		fmt.Fprintf(out, "%s: %s compared, %d wrong\n", v.What, report.Grouped(float64(v.Compared)), v.Wrong)
		for _, example := range v.Examples {
			fmt.Fprintln(out, "  "+example)
		}
	}
}
