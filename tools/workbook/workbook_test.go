package workbook_test

import (
	"archive/zip"
	"bytes"
	"fmt"
	"html"
	"io"
	"maps"
	"os"
	"slices"
	"strings"
	"testing"

	"headcount/tools/workbook"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

type files map[string]string

func rows(xml string) string { return "<worksheet><sheetData>" + xml + "</sheetData></worksheet>" }

var sound = files{
	"_rels/.rels": `<Relationships><Relationship Type="x/officeDocument" Target="xl/book"/></Relationships>`,
	"xl/_rels/book.rels": `<Relationships><Relationship Id="c" Type="x/chartsheet" Target="chart"/><Relationship Id="w" Type="x/worksheet" Target="/Sheet"/>` +
		`<Relationship Type="x/styles" Target="../styles"/><Relationship Type="x/sharedStrings" Target="/strings"/></Relationships>`,
	"xl/book": `<workbook><sheets><sheet name="Chart" r:id="c"/><sheet name="Users" r:id="w"/></sheets></workbook>`,
	"styles":  `<styleSheet><cellStyleXfs><xf/></cellStyleXfs><cellXfs><xf/><xf numFmtId="31"/><xf numFmtId="46"/></cellXfs></styleSheet>`,
	"strings": `<sst><si/><si><r><t>東</t></r> <r><t>京</t></r><rPh><t>トウキョウ</t></rPh></si></sst>`,
	"sheet":   rows(`<row r="1"><c r="A1" t="s"><v>1</v></c></row><row><c s="1"><v>12345</v></c></row>`),
}

// packed returns the sound workbook with these files in place of its own.
func (f files) packed(t *testing.T) []byte {
	all := maps.Clone(sound)
	maps.Copy(all, f)
	var archive bytes.Buffer
	to := zip.NewWriter(&archive)
	for name, content := range all {
		file, err := to.CreateHeader(&zip.FileHeader{Name: name})
		must(t, err)
		_, err = io.WriteString(file, content)
		must(t, err)
	}
	must(t, to.Close())
	return archive.Bytes()
}

func open(file []byte, name string) (*workbook.Sheet, error) {
	return workbook.Open(bytes.NewReader(file), int64(len(file)), name)
}

// read returns the rows of the first sheet, as in "1:a|b 2:c".
func read(file []byte) (string, error) {
	sheet, err := open(file, "")
	if err != nil {
		return "", err
	}
	defer sheet.Close()
	var all []string
	for {
		cells, row, err := sheet.Next()
		if err == io.EOF {
			return strings.Join(all, " "), nil
		} else if err != nil {
			return "", err
		}
		texts := make([]string, cells[len(cells)-1].Column+1)
		for _, c := range cells {
			texts[c.Column] = c.Text
		}
		if all = append(all, fmt.Sprintf("%d:%s", row, strings.Join(texts, "|"))); sheet.Hidden() {
			all = append(all, "(hidden)")
		}
	}
}

func TestFilesOfRealWriters(t *testing.T) {
	const cells = "1: Café & <bar>|007|2027-06-01 10:00:00|2027-06-01 10:00:00|10:30:00|129600|123456789012345|00123|1.23456789012346E+17|TRUE|#N/A 3:|u1 (hidden)"
	for _, name := range []string{"xlsxwriter", "xlsxwriter-1904-inline", "openpyxl", "openpyxl-iso"} {
		file, err := os.ReadFile("testdata/" + name + ".xlsx")
		must(t, err)
		if got, err := read(file); got != cells {
			t.Errorf("%s: %q, %v", name, got, err)
		}
	}
}

func TestASheetIsChosenByItsName(t *testing.T) {
	file, err := os.ReadFile("testdata/xlsxwriter.xlsx")
	must(t, err)
	for name, want := range map[string][]string{"": {"Users", "Notes"}, "notes": {"Notes", "Users"}, "Old": {"Old", "Users", "Notes"}} {
		sheet, err := open(file, name)
		must(t, err)
		if _, _, err := sheet.Next(); sheet.Name != want[0] || !slices.Equal(sheet.Others, want[1:]) || (err == io.EOF) != (name != "") {
			t.Errorf("%q: %s beside %q, %v", name, sheet.Name, sheet.Others, err)
		}
		sheet.Close()
	}
	if _, err := open(file, "People"); err == nil || !strings.Contains(err.Error(), `"Users" "Notes"`) {
		t.Errorf("an unknown name: %v", err)
	}
}

func TestANumberMeansWhatItsFormatSays(t *testing.T) {
	for _, c := range [][3]string{
		{`General`, "1.23456789012E11", "123456789012"},
		{`General`, "28.999999999999996", "29"},
		{`General`, "999999999999999", "999999999999999"},
		{`General`, "4111111111111110", "4.11111111111111E+15"},
		{`General`, "NaN", "#N/A"},
		{`0.00E+00`, "1830000000", "1830000000"},
		{`#,##0.00\ "USD"`, "1234", "1,234.00 USD"},
		{`#,##0.00`, "1234", "1234"},
		{`_(* #,##0_);_(* \(#,##0\);_(* "-"_);_(@_)`, "1234", "1234"},
		{`_(* #,##0_);_(* \(#,##0\);_(* "-"_);_(@_)`, "-1234", "(1,234)"},
		{`_(* #,##0_);_(* \(#,##0\);_(* "-"_);_(@_)`, "0", "-"},
		{`#,##0.00\ [$€-1]`, "-1234567.005", "-1,234,567.01 €"},
		{`0.00`, "1.1", "1.10"},
		{`0.0`, "-0.125", "-0.125"},
		{`#`, "0.5", "0.5"},
		{`0%`, "0.285", "29%"},
		{`"v"0.0#`, "1", "v1.0"},
		{`.00"x"`, "12.5", "12.50x"},
		{`"n"??0`, "7", "n  7"},
		{`0#" "##" "##" "##" "##`, "612345678", "06 12 34 56 78"},
		{`000\.000\.000\-00`, "1234567890", "012.345.678-90"},
		{`[<=99999]00000;00000\-0000`, "1234", "01234"},
		{`[<=99999]00000;00000\-0000`, "12345678", "01234-5678"},
		{`[<=9999999]###\-####;\(###\)\ ###\-####`, "2125550123", "(212) 555-0123"},
		{`[>=1000000]0.0,,"M";[>=1000]0.0,"k";0`, "1250", "1.3k"},
		{`[=1]"one";[=0]"none"`, "2", "2"},
		{`[<-1]"a"0;"b"0;"c"0`, "5", "b5"},
		{`\+#`, "4915112345678", "+4915112345678"},
		{`"C"General`, "4915112345678", "C4915112345678"},
		{`General" days"`, "-1.5", "-1.5 days"},
		{`#,##0" days"`, "30", "30 days"},
		{`"ID-"@`, "7", "ID-7"},
		{`G/標準`, "7", "7"},
		{`"Yes";;"No"`, "0", "No"},
		{`;;;`, "7", "7"},
		{`0;\-0;;@`, "0", ""},
		{`# ?/?`, "1.5", "1.5"},
		{`[$-404]e-mm-dd;@`, "46539", "2027-06-01 00:00:00"},
		{`aaa`, "46539", "2027-06-01 00:00:00"},
		{`[Red]0_s;\d`, "12", "12"},
		{`00000`, "1234567", "1234567"},
		{`00000`, "1.5", "00001.5"},
		{`#000`, "7", "007"},
		{`000\-00-0000`, "12345678", "012-34-5678"},
		{`"id0;"000`, "7", "id0;007"},
		{`"none"`, "7", "none"},
		{`[$-F800]dddd\,\ mmmm`, "46539.416666666664", "2027-06-01 10:00:00"},
		{`YYYY"年"`, "46539.9999999999", "2027-06-02 00:00:00"},
		{`h:mm:ss.000`, "46539.00000578704", "2027-06-01 00:00:00.5"},
		{`d/m/yy`, "1", "1900-01-01 00:00:00"},
		{`d/m/yy`, "2958465", "9999-12-31 00:00:00"},
		{`d/m/yy`, "1830000000", "1830000000"},
		{`[mm]:ss`, "0.041666666666666664", "3600"},
	} {
		got, err := read(files{
			"styles": `<s><numFmts><numFmt numFmtId="14" formatCode="` + html.EscapeString(c[0]) + `"/></numFmts><cellXfs><xf numFmtId="14"/></cellXfs></s>`,
			"sheet":  rows("<row><c><v>" + c[1] + "</v></c></row>"),
		}.packed(t))
		if got != "1:"+c[2] {
			t.Errorf("%s as %s: %q, %v, want %s", c[1], c[0], got, err, c[2])
		}
	}
}

func TestKindsOfCells(t *testing.T) {
	for _, c := range [][2]string{
		{`<c t="s"><v>0</v></c><c t="s"><v>1</v></c><c s="1"/>`, "1:|東京"},
		{`<c s="1"><v>46539</v></c><c s="2"><v>30</v></c>`, "1:2027-06-01 00:00:00|2592000"},
		{`<c t="inlineStr"><is><t>a_x000D__x005F_x0041__xD83D__xDE00__xD83D_</t></is></c>`, "1:a\r_x0041_😀_xD83D_"},
		{`<c t="str"><f>A</f><v/></c><c t="str"><f>A</f><v>01</v></c><c><f>A</f><v>0</v></c><c t="str"><f>A</f></c>`, "1:|01|0|#N/A"},
		{`<c t="e"><v>#SPILL!</v></c><c t="b"><v>0</v></c>`, "1:#N/A|FALSE"},
		{`<x:c r="AB1"><x:v>1</x:v></x:c><c><v>2</v></c>`, "1:" + strings.Repeat("|", 27) + "1|2"},
		{`<c s="1"/>`, ""},
		{`<c r="b1"><v>1</v></c>`, "1:|1"},
		{`<c r="A7"><v>1</v></c>`, "7:1"},
		{`<c t="inlineStr"><is><t>東京</t><rPh><r><t>トウキョウ</t></r></rPh></is></c>`, "1:東京"},
		{`<AlternateContent><Choice><c><v>1</v></c></Choice><Fallback><c><v>2</v></c></Fallback></AlternateContent>`, "1:2"},
	} {
		if got, err := read(files{"sheet": rows("<row>" + c[0] + "</row>")}.packed(t)); got != c[1] || err != nil {
			t.Errorf("%s: %q, %v, want %q", c[0], got, err, c[1])
		}
	}
}

func wantRefusal(t *testing.T, what string, file []byte, want string) {
	t.Helper()
	if got, err := read(file); err == nil || !strings.Contains(err.Error(), want) {
		t.Errorf("%s: %.80q, %v, want %q", what, got, err, want)
	}
}

func TestDamageIsAnError(t *testing.T) {
	for name, content := range sound {
		for end := range len(content) {
			wantRefusal(t, name+" cut to "+content[:end], files{name: content[:end]}.packed(t), "damaged")
		}
		wantRefusal(t, name+" cut after its declaration", files{name: `<?xml version="1.0"?>`}.packed(t), "damaged")
	}
	for _, cells := range []string{
		`<c t="s"><v>2</v></c>`, `<c t="s"><v>-1</v></c>`, `<c s="3"><v>1</v></c>`, `<c><v>1,5</v></c>`, `<c t="b"><v>2</v></c>`,
		`<c r="XFE1"/>`, `<c r="1"/>`, `<c><v>1</v></c><c r="A1"/>`, `<c t="str"><v>a & b</v></c>`,
	} {
		wantRefusal(t, cells, files{"sheet": rows("<row>" + cells + "</row>")}.packed(t), "damaged")
	}
	for what, sheet := range map[string]string{
		"a merge without rows": `<w><sheetData/><mergeCells><mergeCell ref="A:B"/></mergeCells></w>`,
		"merged rows out of order": `<w><sheetData><row r="3"><c><v>1</v></c></row><row r="2"><c><v>1</v></c></row></sheetData>` +
			`<mergeCells><mergeCell ref="A2:A3"/></mergeCells></w>`,
	} {
		wantRefusal(t, what, files{"sheet": sheet}.packed(t), "damaged")
	}
	wantRefusal(t, "a changed digit", bytes.Replace(sound.packed(t), []byte("12345"), []byte("12346"), 1), "checksum")
	wantRefusal(t, "a lost sheet", files{"xl/book": strings.Replace(sound["xl/book"], `"c"`, `"lost"`, 1)}.packed(t), "missing")
}

func TestWhatWouldFillTheMemoryIsRefused(t *testing.T) {
	long := "<t>" + strings.Repeat("x", 600<<10) + "</t>"
	for what, f := range map[string]files{
		"a tag":   {"sheet": rows("<row" + strings.Repeat(` a=""`, 1<<18) + "/>")},
		"nesting": {"sheet": strings.Repeat("<a>", 100)},
		"runs":    {"strings": "<sst><si>" + long + long + "</si></sst>"},
		"a row":   {"strings": "<sst><si>" + long[:100<<10] + "</t></si></sst>", "sheet": rows("<row>" + strings.Repeat(`<c t="s"><v>0</v></c>`, 11) + "</row>")},
		"a cell":  {"strings": "<sst><si>" + long + "</si></sst>", "sheet": rows(`<row><c t="s"><v>0</v></c></row>`)},
		"styles":  {"styles": "<cellXfs>" + strings.Repeat("<xf/>", 300_000) + "</cellXfs>"},
	} {
		wantRefusal(t, what, f.packed(t), "too large")
	}
}

func TestManyStringsAreKeptInFilesWithoutNames(t *testing.T) {
	const count = 6000
	text := func(i int) string { return fmt.Sprintf("%0*d", 1000+i%7, i) }
	var shared, cells strings.Builder
	for i := range count {
		fmt.Fprintf(&shared, "<si><t>%s</t></si>", text(i))
		fmt.Fprintf(&cells, `<row><c t="s"><v>%d</v></c></row>`, count-1-i)
	}
	file, folder := files{"strings": "<sst>" + shared.String() + "</sst>", "sheet": rows(cells.String())}.packed(t), t.TempDir()
	t.Setenv("TMPDIR", folder+"/missing")
	wantRefusal(t, "no folder", file, "TMPDIR")

	t.Setenv("TMPDIR", folder)
	sheet, err := open(file, "")
	must(t, err)
	defer sheet.Close()
	for i := range count {
		if cells, _, err := sheet.Next(); err != nil || cells[0].Text != text(count-1-i) {
			t.Fatalf("row %d: %v, %v", i+1, cells, err)
		}
	}
	if left, err := os.ReadDir(folder); len(left) > 0 || err != nil {
		t.Errorf("the temporary folder has %v, %v", left, err)
	}
}

// The search for them reads 64 KiB at a time.
func TestMergedCellsAreFoundBehindTheRows(t *testing.T) {
	for padding := 64<<10 - 150; padding < 64<<10; padding++ {
		sheet, err := open(files{"sheet": `<w><sheetData><row><c r="B1"><v>1</v></c></row></sheetData>` + strings.Repeat(" ", padding) +
			`<x:mergeCells><x:mergeCell ref="B1:C3"/></x:mergeCells></w>`}.packed(t), "")
		must(t, err)
		if cells, _, err := sheet.Next(); err != nil || cells[0].Down != 2 || cells[0].Right != 1 {
			t.Fatalf("after %d spaces: %+v, %v", padding, cells, err)
		}
		sheet.Close()
	}
}

func TestFormatsThatNoCellHasAreNotParsed(t *testing.T) {
	allocations := func(code string) float64 {
		file := files{"styles": "<s><numFmts>" + strings.Repeat(`<numFmt numFmtId="164" formatCode="`+code+`"/>`, 100) +
			`</numFmts><cellXfs><xf/><xf/><xf numFmtId="164"/></cellXfs></s>`}.packed(t)
		return testing.AllocsPerRun(1, func() {
			_, err := read(file)
			must(t, err)
		})
	}
	if short, long := allocations("0"), allocations(strings.Repeat("[h]", 300)); long > 2*short {
		t.Errorf("%v allocations with long formats, and %v with short ones", long, short)
	}
}

func FuzzSheet(f *testing.F) {
	f.Add(sound["sheet"], sound["strings"], `"u"000\-0;[h]`)
	f.Fuzz(func(t *testing.T, sheet, shared, code string) {
		styles := `<s><numFmts><numFmt numFmtId="1" formatCode="` + html.EscapeString(code) + `"/></numFmts><cellXfs><xf/><xf numFmtId="1"/></cellXfs></s>`
		if _, err := read(files{"sheet": sheet, "strings": shared, "styles": styles}.packed(t)); err != nil && !strings.Contains(err.Error(), "as CSV") {
			t.Errorf("a refusal without advice: %v", err)
		}
	})
}
