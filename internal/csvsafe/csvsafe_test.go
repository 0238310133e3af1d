package csvsafe

import (
	"encoding/csv"
	"strings"
	"testing"

	"headcount/internal/record"
)

func TestTitlesThatASpreadsheetWouldChange(t *testing.T) {
	for _, title := range []string{
		"=1+1", "+1", "-1", "@SUM(A1)", "\t=1", "\r=1", " =1", "＝1", "007", "7", "1e5", "1-2", "1/2", "10:30", "50%", "$5", "(5)", ".5", "#N/A", "٣",
		"'", "'a", `"a"`, "TRUE", "false ", "Wahr", "MARCH1", "SEPT2", "Dec-26", "may 2026", "Okt.1", "März 3", "août-1",
	} {
		if staysText(title) {
			t.Errorf("%q gets no apostrophe", title)
		}
	}
	for _, title := range []string{"sports", "age:18-24", "a=1", "e5", "March", "may-sale", "marketing-2026", "true-crime", "München", "東京", "it's"} {
		if !staysText(title) {
			t.Errorf("%q gets an apostrophe", title)
		}
	}
}

// A program gets any title back, and no cell begins like a formula.
func FuzzTitleCell(f *testing.F) {
	for _, seed := range []string{"a", "=1", "'", "''a", `a","=1`, "a;=1", "é,", "007"} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, title string) {
		if record.CheckName([]byte(title)) != "" {
			return
		}
		for _, separator := range ",;" {
			r := csv.NewReader(strings.NewReader(string(AppendCell(nil, title))))
			r.Comma = separator
			cells, err := r.Read()
			if err != nil || len(cells) != 1 || strings.TrimPrefix(cells[0], "'") != title || strings.ContainsAny(cells[0][:1], "=+-@ 0123456789") {
				t.Fatalf("%q is read as %q, %v", title, cells, err)
			}
		}
	})
}
