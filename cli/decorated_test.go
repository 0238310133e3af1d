package cli

import (
	"archive/zip"
	"compress/gzip"
	"encoding/csv"
	"encoding/json"
	"fmt"
	"html"
	"io"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/parquet-go/parquet-go"

	"headcount/internal/testenv"
)

// cells is a table whose first row has the names.
type cells [][]string

func (c cells) csv(delimiter rune) string {
	var text strings.Builder
	to := csv.NewWriter(&text)
	to.Comma = delimiter
	to.WriteAll(c)
	return text.String()
}

// lines joins the cells without any quoting, as people do.
func (c cells) lines(before, between, after string) (text string) {
	for _, row := range c {
		text += before + strings.Join(row, between) + after
	}
	return text
}

func (c cells) objects() (all []map[string]any) {
	for _, row := range c[1:] {
		object := map[string]any{}
		for i, name := range c[0] {
			object[name] = row[i]
		}
		all = append(all, object)
	}
	return all
}

func zipOf(files map[string]string) string {
	var archive strings.Builder
	to := zip.NewWriter(&archive)
	for _, name := range slices.Sorted(maps.Keys(files)) {
		file, _ := to.Create(name)
		io.WriteString(file, files[name])
	}
	to.Close()
	return archive.String()
}

func (c cells) workbook() string {
	var rows string
	for _, row := range c {
		rows += "<row>"
		for _, cell := range row {
			rows += `<c t="inlineStr"><is><t>` + html.EscapeString(cell) + "</t></is></c>"
		}
		rows += "</row>"
	}
	return zipOf(map[string]string{
		"[Content_Types].xml": `<Types><Override ContentType="application/vnd.openxmlformats-officedocument.spreadsheetml.sheet.main+xml"/></Types>`,
		"_rels/.rels":         `<Relationships><Relationship Type="x/officeDocument" Target="book"/></Relationships>`,
		"_rels/book.rels":     `<Relationships><Relationship Id="w" Type="x/worksheet" Target="sheet"/></Relationships>`,
		"book":                `<workbook><sheets><sheet name="Users" id="w"/></sheets></workbook>`,
		"sheet":               "<worksheet><sheetData>" + rows + "</sheetData></worksheet>",
	})
}

// tableFormats write a table. A format whose name begins with "drawn" adds lines of its own.
var tableFormats = map[string]func(cells) string{
	"commas":     func(c cells) string { return c.csv(',') },
	"semicolons": func(c cells) string { return strings.ReplaceAll(c.csv(';'), "\n", "\r\n") },
	"UTF-16":     func(c cells) string { return inUTF16("\ufeff" + c.csv('\t')) },
	"unquoted":   func(c cells) string { return c.lines("", ",", "\n") },
	"copy":       func(c cells) string { return strings.ReplaceAll(c.lines("", "\t", "\n"), `\`, `\\`) },
	"zip":        func(c cells) string { return zipOf(map[string]string{"users.csv": c.csv(',')}) },
	"workbook":   cells.workbook,
	"gzip": func(c cells) string {
		var packed strings.Builder
		to := gzip.NewWriter(&packed)
		io.WriteString(to, c.csv(','))
		to.Close()
		return packed.String()
	},
	"array": func(c cells) string {
		text, _ := json.Marshal(c.objects())
		return string(text)
	},
	"objects": func(c cells) string {
		var text strings.Builder
		for _, object := range c.objects() {
			json.NewEncoder(&text).Encode(object)
		}
		return text.String()
	},
	"parquet": func(c cells) string {
		columns := parquet.Group{}
		for _, name := range c[0] {
			columns[name] = parquet.String()
		}
		var file strings.Builder
		parquet.Write(&file, c.objects(), parquet.NewSchema("users", columns))
		return file.String()
	},
	"drawn in Markdown": func(c cells) string {
		return slices.Insert(slices.Clone(c), 1, slices.Repeat([]string{":---"}, len(c[0]))).lines("| ", " | ", " |\n")
	},
	"drawn by psql": func(c cells) string {
		return c[:1].lines(" ", " | ", "\n") + "------+----\n" + c[1:].lines(" ", " | ", "\n") + fmt.Sprintf("(%d rows)\n", len(c)-1)
	},
	"drawn by mysql": func(c cells) string {
		const ruler = "+-----+\n"
		return ruler + c[:1].lines("| ", " | ", " |\n") + ruler + c[1:].lines("| ", " | ", " |\n") + ruler + "3 rows in set (0.00 sec)\n"
	},
}

// decorations have ID in the place of the name.
var decorations = []string{
	" ID ", "ID\u00a0", "\ufeffID", "\u202aID\u202c", "ID\u200b",
	`"ID"`, `'ID'`, `'ID`, "`ID`", "“ID”", "‘ID’", "«ID»", "„ID“", `="ID"`, "b'ID'", "('ID',)", `["ID"]`, `"ID",`,
	"<ID>", "[ID]", "(ID)", "**ID**", "~~ID~~", "<td>ID</td>", "ID<br>", "&lt;ID&gt;", "ID&nbsp;",
	"Ann Example <ID>", `"Example, Ann" <ID>`, "ID (Ann)", "mailto:ID", "MAILTO:ID", "SMTP:ID", "ID<mailto:ID>", "[ID](mailto:ID)",
	"ID;", "ID,", ";ID", "ID|", "ID, ID;", "- ID", "* ID", "• ID", "•ID", "– ID", "1. ID", "2) ID", "> ID", "# ID", "// ID", "ID # Ann",
	"ID…", "ID...", "ID_x000D_", "ID^M", `ID\r`, "ï»¿ID",
}

// randomList returns known IDs, a table that means them, and whether that table is an ordinary one.
func randomList(random *rand.Rand, first int) (ids []string, table cells, isOrdinary bool) {
	pick := func(all ...string) string { return all[random.IntN(len(all))] }
	form := pick("u%d", "%d", "ann.%d@example.com", "auth0|%d", "+4915%d", "3f2504e0-%d", "aGk+%d/w==")
	isOrdinary = random.IntN(4) == 0
	table = cells{{pick("user_id", "Email", "E-Mail", "USER ID", "uid"), "name", "created_at"}}
	for i := range 3 {
		id := fmt.Sprintf(form, first+i)
		ids, table = append(ids, id), append(table, []string{id, pick("Ann", "Bob"), "2026-03-01"})
	}
	if !isOrdinary {
		table = spoiled(random, table)
	}
	if random.IntN(2) == 0 && len(table[0]) == 3 {
		for i := range table {
			table[i] = table[i][:1]
		}
	}
	return ids, table, isOrdinary
}

// spoiled decorates one ID of a table, or adds a row or a column that is not meant.
func spoiled(random *rand.Rand, table cells) cells {
	addColumn := func(values ...string) {
		for i := range table {
			table[i] = append(table[i], values[i])
		}
	}
	id := &table[1+random.IntN(3)][0]
	switch kind := random.IntN(12); {
	case kind == 0:
		table = append(table, []string{[]string{"Total", "N/A", "unknown", "---", "user"}[random.IntN(5)], "", ""})
	case kind == 1:
		table = append(table, []string{"left", "Cy", "2026-03-01"})
		addColumn("status", "active", "active", "active", "unsubscribed")
	case kind == 2:
		table[0][0] = "contact_id"
		addColumn("id", "1", "2", "3")
	case kind < 6 && strings.Trim(*id, "0123456789") == "":
		*id = (*id)[:3] + []string{".", ",", " ", "'", "\u202f"}[random.IntN(5)] + (*id)[3:]
	case kind < 6 && strings.Contains(*id, "@"):
		*id = []string{strings.ToUpper(*id), *id + ".", "Ann " + *id}[random.IntN(3)]
	default:
		*id = strings.ReplaceAll(decorations[random.IntN(len(decorations))], "ID", *id)
	}
	return table
}

var absentUser = regexp.MustCompile(`the user "(.*)" is in no segment`)

// The known IDs are the model: each command gets exactly them, or fails without having stored or erased another.
func TestDecoratedListsAreReadRightlyOrNotAtAll(t *testing.T) {
	testenv.Slow(t)
	node := serveEmpty(t)
	path, formats := filepath.Join(t.TempDir(), "list"), slices.Sorted(maps.Keys(tableFormats))
	refused := 0
	for seed := range testenv.Rounds(t, 6, 1) * len(formats) {
		format := formats[seed%len(formats)]
		ids, table, isOrdinary := randomList(rand.New(rand.NewPCG(uint64(seed), 131)), 100_000+3*seed)
		text := tableFormats[format](table)
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		run := func(args ...string) (succeeded bool, said string) {
			if format == "copy" {
				args = append(args, "--from", "copy")
			}
			var out strings.Builder
			return Main(t.Context(), args, &out, &out) == exitOK, out.String()
		}
		fail := func(command, said string) {
			t.Errorf("seed %d, %s of %q as %s:\n%s", seed, command, table, format, said)
		}
		mustSucceed := isOrdinary && !strings.HasPrefix(format, "drawn")

		found, said := run("lookup", "--file", path)
		var looked []string
		for _, match := range absentUser.FindAllStringSubmatch(said, -1) {
			looked = append(looked, match[1])
		}
		if found && !slices.Equal(looked, ids) || !found && (mustSucceed || looked != nil) {
			fail("lookup", said)
		}

		imported, said := run("import", path, "--segment", "s", "--expires-in", "1d")
		right := node.countMembers(t, ids)
		if all := node.takeCounts(t)["s"]; all != right || imported && right != 3 || !imported && mustSucceed {
			fail("import", said)
		}

		everybody := append([]string{"1", "2", "3", "left", "Ann"}, ids...)
		importText(t, "id\n"+strings.Join(everybody, "\n"), "--segment", "s", "--expires-in", "1d", "--verbatim", "--delimiter", ",")
		erased, said := run("erase", path, "--suppress", "none", "--json")
		right, all := node.countMembers(t, ids), node.takeCounts(t)["s"]
		if erased && (right != 0 || all != 5 || !strings.Contains(said, `"users":3,`)) || !erased && (all != 8 || mustSucceed) {
			fail("erase", said)
		}
		if !imported {
			refused++
		}
	}
	if refused == 0 {
		t.Error("no list was refused")
	}

	t.Run("lookup reads a pipe like a file", func(t *testing.T) {
		importText(t, "id\nann\nbob\ncy\n", "--segment", "s", "--expires-in", "1d")
		const list = "ann \n bob\n\"cy\"\n"
		for text, want := range map[string]int{list: 3, inUTF16("\ufeff" + list): 3, "id,segment\nann,other\n": 1, strings.Repeat("u1\n", 1000) + "bob": 1, "": 0} {
			if status, said := runOnPipe(t, text, "lookup", "-"); status != exitOK || strings.Count(said, "  s  ") != want {
				t.Errorf("%q: status %d:\n%s", text, status, said)
			}
		}
	})
}

// countMembers returns how many of the users are in any segment.
func (n emptyNode) countMembers(t *testing.T, ids []string) (members uint64) {
	t.Helper()
	users, err := n.Users(t.Context(), ids)
	if err != nil {
		t.Fatal(err)
	}
	for _, user := range users {
		members += uint64(min(len(user.Segments), 1))
	}
	return members
}
