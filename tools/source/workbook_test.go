package source_test

import (
	"context"
	"errors"
	"fmt"
	"html"
	"maps"
	"regexp"
	"runtime"
	"strings"
	"testing"

	"golang.org/x/text/encoding/unicode"

	"headcount/tools/source"
)

// book is a workbook with one sheet, whose files are not in the usual folder.
type book struct {
	rows   string // like "id|segment\nu1|a", where 7~000 is a number or a text with its format, and XML stands for itself
	merged string // areas between spaces
	files  tree   // in addition, or in place of the usual; "": none
}

func (b book) tree() tree {
	var sheet, codes, styles, merges strings.Builder
	count := 0
	for line := range strings.Lines(b.rows) {
		sheet.WriteString("<row>")
		for cell := range strings.SplitSeq(strings.TrimSuffix(line, "\n"), "|") {
			value, code, formatted := strings.Cut(cell, "~")
			style := 0
			if formatted {
				count++
				style = count
				fmt.Fprintf(&codes, `<numFmt numFmtId="%d" formatCode="%s"/>`, 200+style, html.EscapeString(code))
				fmt.Fprintf(&styles, `<xf numFmtId="%d"/>`, 200+style)
			}
			if strings.HasPrefix(cell, "<") {
				sheet.WriteString(cell)
			} else if strings.Trim(value, "0123456789.") == "" {
				fmt.Fprintf(&sheet, `<c s="%d"><v>%s</v></c>`, style, value)
			} else {
				fmt.Fprintf(&sheet, `<c s="%d" t="inlineStr"><is><t>%s</t></is></c>`, style, value)
			}
		}
		sheet.WriteString("</row>")
	}
	for area := range strings.FieldsSeq(b.merged) {
		fmt.Fprintf(&merges, `<mergeCells><mergeCell ref="%s"/></mergeCells>`, area)
	}
	all := tree{
		"[Content_Types].xml": `<Types><Override ContentType="application/vnd.openxmlformats-officedocument.spreadsheetml.sheet.main+xml"/></Types>`,
		"_rels/.rels":         `<Relationships><Relationship Type="x/officeDocument" Target="book"/></Relationships>`,
		"_rels/book.rels": `<Relationships><Relationship Id="w" Type="x/worksheet" Target="sheet"/>` +
			`<Relationship Type="x/styles" Target="styles"/><Relationship Type="x/sharedStrings" Target="strings"/></Relationships>`,
		"book":    `<workbook><sheets><sheet name="Users" id="w"/></sheets><calcPr fullCalcOnLoad="1"/></workbook>`,
		"styles":  "<s><numFmts>" + codes.String() + "</numFmts><cellXfs><xf/>" + styles.String() + "</cellXfs></s>",
		"strings": "<sst/>",
		"sheet":   "<worksheet><sheetData>" + sheet.String() + "</sheetData>" + merges.String() + "</worksheet>",
	}
	maps.Copy(all, b.files)
	maps.DeleteFunc(all, func(_, content string) bool { return content == "" })
	return all
}

// bookCase is how a workbook is read with options like "--segment=a status!=gone".
type bookCase struct {
	book
	options string
	want    string // as [inShort] writes it, where … stands for any text
	note    string // a part of what is said beside the columns that were taken
}

func readBook(t *testing.T, files tree, options string) (records, notes string) {
	tree{"a.xlsx": files.zipped(t)}.enter(t)
	like := withEnd
	like.Notes = &source.Notes{}
	for option := range strings.FieldsSeq(options) {
		switch name, value, _ := strings.Cut(strings.ReplaceAll(option, "␣", " "), "="); name {
		case "--segment":
			like.Segment = value
		case "--header":
			like.Header = strings.Split(value, ",")
		case "--verbatim":
			like.Verbatim = true
		default:
			column, not := strings.CutSuffix(name, "!")
			like.Where = append(like.Where, source.Condition{Column: column, Value: value, Not: not})
		}
	}
	all, err := readFiles(t, like, "", "a.xlsx")
	for _, found := range all {
		notes += found.Note
	}
	return inShort(all, err), notes + source.ProgressOf(&like).Note
}

func wantBooks(t *testing.T, cases map[string]bookCase) {
	t.Helper()
	for name, c := range cases {
		got, notes := readBook(t, c.tree(), c.options)
		pattern := "^" + strings.ReplaceAll(regexp.QuoteMeta(c.want), "…", ".*") + "$"
		if !regexp.MustCompile(pattern).MatchString(got) || !strings.Contains(notes, c.note) {
			t.Errorf("%s:\n got %.500s, and the note %q\nwant %s, and %q", name, got, notes, c.want, c.note)
		}
	}
}

func TestNamesThatASpreadsheetHasRetypedAreNotImported(t *testing.T) {
	const retyped = "id|segment\nu1|0.6729166666666667~h:mm\nu2|1.065277777777778~[hh]:mm:ss\nu3|1.5~# ?/?\n46539~d-mmm|a\nu5|1200000~0.00E+00"
	wantBooks(t, map[string]bookCase{
		"refused": {book: book{rows: retyped}, want: "row 2: its segment is the date or time 16:09:00…, row 3: its segment is a duration…, " +
			"row 4: its segment is 1.5 shown as a fraction…, row 5: its ID is the date…, row 6: its segment is 1200000 shown with an exponent…"},
		"verbatim":              {book: book{rows: retyped}, options: "--verbatim", want: "u1 16:09:00, u2 92040, u3 1.5, 2027-06-01 00:00:00 a, u5 1200000"},
		"an ID with exponent":   {book: book{rows: "id|segment\n1200000~0.00E+00|a"}, want: "error: row 2: the ID 1.20E+06 is a number that…"},
		"a negative exponent":   {book: book{rows: "id|segment\n0.00012~0.00E+00|a"}, want: "row 2: its ID is 0.00012 shown with an exponent…"},
		"an expiry with one":    {book: book{rows: "id|segment|expiry\nu1|a|1830000001~0.00E+00"}, want: "u1 a until 1830000001"},
		"a date that is text":   {book: book{rows: "id|segment\nu1|2027-06-01 10:00:00"}, want: "u1 2027-06-01 10:00:00"},
		"a row that is skipped": {book: book{rows: "id|segment|keep\n46539~d-mmm|a|no"}, options: "keep=yes"},
	})
}

func TestWhatAFormatAddsIsRead(t *testing.T) {
	const flags = "id|left\nu1|1~\"Yes\";;\"No\"\nu2|0~\"Yes\";;\"No\""
	wantBooks(t, map[string]bookCase{
		"names": {
			book: book{rows: "id|segment\n612345678~0#\\.##\\.##\\.##\\.##|0.5~0%\n1234~[<=99999]00000;00000\\-0000|1.1~0.00\n4915112345678~\\+#|a\nada~@\"@example.com\"|a"},
			want: "06.12.34.56.78 50%, 01234 1.10, +4915112345678 a, ada@example.com a",
		},
		"a hidden zero is no user": {book: book{rows: "id|segment\n0~0;-0;;@|a"}, want: "row 2: its ID is empty…"},
		"lifetimes": {
			book: book{rows: "id|segment|expires_in\nu1|a|30~General\" days\"\nu2|a|30~#,##0\" days\"\nu3|a|30~[>1]0\" days\";0\" day\""},
			want: `row 2: its lifetime "30 days"…, row 3: its lifetime "30 days"…, row 4: its lifetime "30 days"…`,
		},
		"excluded as it is shown":  {book: book{rows: flags}, options: "--segment=a left!=yes", want: "u2 a"},
		"excluded as it is stored": {book: book{rows: flags}, options: "--segment=a left!=1", want: "u2 a"},
		"chosen as it is stored":   {book: book{rows: flags}, options: "--segment=a left=0", want: "u2 a"},
		"an ID as it is shown":     {book: book{rows: "id\n1234~#,##0\n1235~#,##0"}, options: "--segment=a id!=1,234", want: "1235 a"},
		"a day without its time":   {book: book{rows: "id|day\nu1|46539.5~yyyy-mm-dd\nu2|46540~yyyy-mm-dd"}, options: "--segment=a day!=2027-06-01", want: "u2 a"},
		"a day as it is shown": {
			book: book{rows: "id|day\nu1|46539~dd/mm/yyyy"}, options: "--segment=a day!=01/06/2027", want: `row 2: its "day" is read as 2027-06-01 00:00:00…`,
		},
		"a status by a format": {book: book{rows: "id|status\nu1|2~[=2]\"unsubscribed\";\"active\""}, options: "--segment=a", want: `error: row 2: the column "status" says "unsubscribed"…`},
	})
}

func TestConditionsOnTimesThatAreShownOtherwise(t *testing.T) {
	one := func(cell string) book { return book{rows: "id|day\nu1|" + cell} }
	const refused = `row 2: its "day" is read as…cannot compare…`
	wantBooks(t, map[string]bookCase{
		"a weekday":            {book: one("46538~dddd"), options: "--segment=a day!=Monday", want: refused},
		"a month":              {book: one("46538~[$-407]MMM"), options: "--segment=a day!=Mai", want: refused},
		"half a day":           {book: one("0.75~AM/PM"), options: "--segment=a day!=PM", want: refused},
		"a Japanese weekday":   {book: one("46538~aaa"), options: "--segment=a day!=月", want: refused},
		"a time without a day": {book: one("46538.5~hh:mm:ss"), options: "--segment=a day!=12:00:00"},
		"a hidden fraction":    {book: one("46538.500002~yyyy-mm-dd hh:mm:ss"), options: "--segment=a day!=2027-05-31␣12:00:00"},
		"hours":                {book: one("1.25~[h]"), options: "--segment=a day!=30"},
		"seconds":              {book: one("1.25~[h]:mm"), options: "--segment=a day!=30", want: "u1 a"},
		"a weekday as a date":  {book: one("46538~dddd"), options: "--segment=a day!=2027-05-31"},
		"no empty day":         {book: one("46538~dddd"), options: "--segment=a day!=", want: "u1 a"},
		"a word beside dates":  {book: one("46538~dddd, d mmmm"), options: "--segment=a day!=never", want: "u1 a"},
		"a weekday is chosen":  {book: one("46538~dddd"), options: "--segment=a day=Monday", want: "error: " + refused},
		"a day is chosen":      {book: one("46538~dd/mm/yyyy"), options: "--segment=a day=31/05/2027", want: "error: " + refused},
		"another is chosen":    {book: one("46538~dddd"), options: "--segment=a day=2027-06-01"},
	})
}

func TestMergedCellsAllHaveTheirValue(t *testing.T) {
	statuses := book{rows: "status|id\nactive|u1\n|u2\nunsubscribed|u3\n|u4\n|u5\n|u6", merged: "A2:A3 A4:A6"}
	const notGone = "--segment=a status!=unsubscribed"
	wantBooks(t, map[string]bookCase{
		"excluded":            {book: statuses, options: notGone, want: "u1 a, u2 a, u6 a"},
		"chosen":              {book: statuses, options: "--segment=a status=active", want: "u1 a, u2 a"},
		"not empty":           {book: statuses, options: "--segment=a status=", want: "u6 a"},
		"without a header":    {book: book{rows: "unsubscribed|u1\n|u2\n|u3", merged: "A1:A2"}, options: notGone + " --header=status,id", want: "u3 a"},
		"from another column": {book: book{rows: "id|note|status\nu1|unsubscribed\nu2\nu3", merged: "B2:XFD3"}, options: notGone, want: "u3 a"},
		"over an empty row":   {book: book{rows: "status|id\nunsubscribed|u1\n ~@|\n|u2", merged: "A2:A4"}, options: notGone},
		"a hidden zero":       {book: book{rows: "consent|id\n0~0;;|u1\n|u2\n1|u3", merged: "A2:A3"}, options: "--segment=a consent!=0", want: "u3 a"},
		"in every role": {
			book: book{rows: "id|segment|expiry|remove\nu1|a|1830000001|\nu2\nu3|b||TRUE\nu4|c", merged: "B2:B3 C2:C3 D4:D5"},
			want: "u1 a until 1830000001, u2 a until 1830000001, u3 b ends, u4 c ends",
		},
		"one ID for several segments": {book: book{rows: "id|segment\nu1|a\n|b", merged: "A2:A3"}, want: "u1 a, u1 b"},
		"an ID whose status is above": {
			book: book{rows: "id|status|note\nu1|unsubscribed\n||called", merged: "A2:A3"}, options: notGone, want: `row 3: its ID is merged with the row above, and its "status" is empty…`,
		},
		"another value below": {
			book: book{rows: "status|id\nunsubscribed|u1\nactive|u2\nactive|u3\nunsubscribed|u4", merged: "A2:A3 A4:A5"}, options: notGone,
			want: `row 3: its "status" has a value of its own…, u3 a`,
		},
		"a heading across the table": {
			book: book{rows: "note|id|segment\nEurope\n|u1|a\n|Asia", merged: "A2:C2 B4:C4"}, want: `row 2: its … is part of the merged cell "Europe"…, u1 a, row 4: its "segment" is part of…`,
		},
		"a title and a wide header": {book: book{rows: "Our list\nid||segment\nu1||a", merged: "A1:C1 A2:B2 A3:B3"}, want: "u1 a"},
		"a header of two rows": {
			book: book{rows: "id|sent\n|mail|sms\nu1\nid|sent\n|mail", merged: "A1:A2 B1:C1 A4:A5"}, options: "--segment=a",
			want: "row 2: its ID is empty…, u1 a, row 5: its ID is empty…", note: "beside the table",
		},
	})
}

func TestTheTotalsOfATableAreNoRecord(t *testing.T) {
	table := func(attributes string) book {
		return book{rows: "email|spend\nada|5\nben|7\nTotal|12", files: tree{
			"_rels/sheet.rels": `<Relationships><Relationship Id="t" Type="x/table" Target="table"/></Relationships>`,
			"table":            "<table " + attributes + "/>",
		}}
	}
	wantBooks(t, map[string]bookCase{
		"totals":           {book: table(`ref="A1:B4" totalsRowCount="1"`), options: "--segment=a", want: "ada a, ben a", note: "row 4 has the totals"},
		"none":             {book: table(`ref="A1:B4" totalsRowCount="0"`), options: "--segment=a --verbatim", want: "ada a, ben a, Total a"},
		"of another table": {book: table(`ref="D1:E3" totalsRowCount="1"`), options: "--segment=a", want: "ada a, ben a, row 4: its ID is a placeholder…"},
	})
}

func TestWhatLiesBesideTheTableMayBeADoubt(t *testing.T) {
	withSecond := func(rows string) book {
		return book{rows: "id\nu1", files: tree{
			"_rels/book.rels": `<Relationships><Relationship Id="w" Type="x/worksheet" Target="sheet"/><Relationship Id="x" Type="x/worksheet" Target="second"/></Relationships>`,
			"book":            `<workbook><sheets><sheet name="Users" id="w"/><sheet name="More" id="x"/></sheets></workbook>`,
			"second":          book{rows: rows}.tree()["sheet"],
		}}
	}
	wantBooks(t, map[string]bookCase{
		"more users":       {book: withSecond("email\nu2"), options: "--segment=a", want: `error: the sheet "More" may have records too…--sheet`},
		"a sheet of prose": {book: withSecond("Sent by Ann"), options: "--segment=a", want: "u1 a", note: `only the sheet "Users"`},
		"a remark":         {book: book{rows: "id\nu1|called"}, options: "--segment=a", want: "u1 a", note: "beside the table"},
		"a refusal":        {book: book{rows: "id\nu1\nu2|Unsubscribed"}, options: "--segment=a", want: `error: row 3: a cell beside the table says "Unsubscribed"…`},
	})
}

func TestUnusualWorkbooksAreRead(t *testing.T) {
	const one = "id|segment\nu1|a"
	wantBooks(t, map[string]bookCase{
		"no shared strings": {book: book{rows: one, files: tree{"strings": ""}}, want: "u1 a"},
		"no styles":         {book: book{rows: one, files: tree{"styles": ""}}, want: "u1 a"},
		"lost strings":      {book: book{rows: "id|segment\nu1|" + `<c t="s"><v>0</v></c>`, files: tree{"strings": ""}}, want: "error: the workbook is damaged…"},
		"alternate styles": {want: "123 00123", book: book{rows: "id|segment\n" + `<c s="1"><v>123</v></c><c s="2"><v>123</v></c>`, files: tree{
			"styles": `<s><numFmts><numFmt numFmtId="164" formatCode="00000"/></numFmts><cellXfs><xf/><mc:AlternateContent><mc:Choice Requires="v"><xf/></mc:Choice>` +
				`<mc:Fallback><xf/></mc:Fallback></mc:AlternateContent><xf numFmtId="164"/></cellXfs></s>`,
		}}},
		"a result that may be none": {
			book: book{rows: "id|segment|remove\nu1|a|<c><f>1-1</f><v>0</v></c>"}, want: `row 2: its "remove" is a formula…stores 0 and is marked for recalculation…`,
		},
		"such a result, not read": {book: book{rows: "id|segment|spend\nu1|a|<c><f>1-1</f><v>0</v></c>"}, want: "u1 a"},
	})
	for _, order := range []unicode.Endianness{unicode.LittleEndian, unicode.BigEndian} {
		for _, mark := range []unicode.BOMPolicy{unicode.UseBOM, unicode.IgnoreBOM} {
			files := book{rows: "id|segment\nu1|東京\nu2\nu\ufffd", merged: "B2:B4"}.tree()
			for name, content := range files {
				files[name], _ = unicode.UTF16(order, mark).NewEncoder().String(`<?xml version="1.0" encoding="UTF-16"?>` + content)
			}
			if got, _ := readBook(t, files, ""); !strings.HasPrefix(got, "u1 東京, u2 東京, row 4: ") {
				t.Errorf("UTF-16 (%v, %v): %s", order, mark, got)
			}
		}
	}
}

func TestWorkStaysInProportionToAWorkbook(t *testing.T) {
	const repetitive = "error: its rows expand to far more text or columns…"
	shared := func(size int) book {
		return book{rows: "id|segment\n" + strings.Repeat(`<c t="s"><v>0</v></c>|a`+"\n", 3000), files: tree{"strings": "<sst><si><t>" + strings.Repeat("x", size) + "</t></si></sst>"}}
	}
	wantBooks(t, map[string]bookCase{
		"a text beyond a cell": {book: shared(1_000_000), want: "error: it has a row, a text or a list that is too large…"},
		"a shared text":        {book: shared(32_767), want: repetitive},
		"a merged text":        {book: book{rows: "id|segment|note\nu|a|" + strings.Repeat("x", 32_767) + strings.Repeat("\nu|a", 3000), merged: "C2:C9999"}, want: repetitive},
		"a wide header":        {book: book{rows: "id|segment" + strings.Repeat("|x", 16_000) + strings.Repeat("\nu|a", 1000)}, want: repetitive},
		"a long format":        {book: book{rows: "id|segment|n\nu|a|1~" + strings.Repeat("0", 1000) + strings.Repeat("\nu|a|"+strings.Repeat(`<c s="1"><v>1</v></c>`, 100), 100)}, want: repetitive},
	})

	allocated := func(head, cell string) uint64 {
		files := book{rows: "id|segment|" + head + strings.Repeat("\nu|a|"+cell, 1000)}.tree()
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		if got, _ := readBook(t, files, ""); strings.Count(got, "u a") != 1000 {
			t.Fatalf("%.200s", got)
		}
		runtime.ReadMemStats(&after)
		return after.TotalAlloc - before.TotalAlloc
	}
	const near, far = `<c r="C1"><v>1</v></c>`, `<c r="XFD1"><v>1</v></c>`
	if usual, beside, named := allocated(near, near), allocated("", far), allocated(far, far); max(beside, named) > 3*usual {
		t.Errorf("the last column takes %d bytes, or %d with a name, and the third %d", beside, named, usual)
	}
}

func TestOpeningAWorkbookCanBeInterrupted(t *testing.T) {
	tree{"a.xlsx": book{files: tree{"strings": "<never closed"}}.tree().zipped(t)}.enter(t)
	files, err := source.OpenFiles(t.Context(), []string{"a.xlsx"}, withEnd)
	if err != nil {
		t.Fatal(err)
	}
	defer files.Close()
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if err := files.Read(ctx, "", nil); !errors.Is(err, context.Canceled) {
		t.Error(err)
	}
}
