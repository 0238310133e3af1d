package source_test

import (
	"archive/zip"
	"bytes"
	"compress/gzip"
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/parquet-go/parquet-go"

	"headcount/client/clienttest"
	"headcount/internal/timeparse"
	"headcount/tools/importer"
	"headcount/tools/source"
)

// tree is the contents of files, by their paths.
type tree map[string]string

// enter writes the files, and makes their folder the working directory.
func (files tree) enter(t *testing.T) {
	t.Helper()
	t.Chdir(t.TempDir())
	for path, content := range files {
		if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
	}
}

// zipped packs the files in the reverse of the order in which they are read.
func (files tree) zipped(t *testing.T) string {
	var archive strings.Builder
	to := zip.NewWriter(&archive)
	for _, path := range slices.Backward(slices.Sorted(maps.Keys(files))) {
		file, err := to.Create(path)
		if err == nil {
			_, err = file.Write([]byte(files[path]))
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	if err := to.Close(); err != nil {
		t.Fatal(err)
	}
	return archive.String()
}

func asGzip(t *testing.T, text string) string {
	var packed strings.Builder
	to := gzip.NewWriter(&packed)
	if _, err := to.Write([]byte(text)); err != nil || to.Close() != nil {
		t.Fatal(err)
	}
	return packed.String()
}

func asParquet[T any](t *testing.T, rows ...T) string {
	var file strings.Builder
	if err := parquet.Write(&file, rows, parquet.MaxRowsPerRowGroup(2), parquet.Compression(&parquet.Snappy)); err != nil {
		t.Fatal(err)
	}
	return file.String()
}

type (
	idRow struct {
		ID string `parquet:"user_id"`
	}
	listRow struct {
		ID       *int64    `parquet:"user_id"`
		Segments []string  `parquet:"segments,list"`
		Expiry   time.Time `parquet:"expires_at,timestamp(microsecond)"`
		Other    struct{ Unread float64 }
	}
)

var (
	fileEnd  = time.Unix(1830000000, 0)
	withEnd  = source.File{Values: source.Values{Instants: timeparse.Parser{Zone: time.UTC}, Expiry: 1830000000}}
	csvOfOne = func(id string) string { return "id,segment\n" + id + ",s\n" }
)

// readFiles returns the records under the paths, or the error that ends the reading.
func readFiles(t *testing.T, like source.File, mark string, paths ...string) (all []source.Found, err error) {
	files, err := source.OpenFiles(t.Context(), paths, like)
	if err != nil {
		return nil, err
	}
	defer files.Close()
	err = files.Read(t.Context(), mark, func(f source.Found) error { all = append(all, f); return nil })
	return all, err
}

// inShort writes records like "u1 sports, u2 news until 1830000001", or the error.
func inShort(all []source.Found, err error) string {
	if err != nil {
		return "error: " + err.Error()
	}
	var records []string
	for _, f := range all {
		switch record := f.ID + " " + f.Segment; {
		case f.Problem != "":
			records = append(records, f.Place+": "+f.Problem)
		case f.Remove:
			records = append(records, record+" ends")
		case f.Expiry.Time().Equal(fileEnd):
			records = append(records, record)
		default:
			records = append(records, fmt.Sprint(record, " until ", int64(f.Expiry)))
		}
	}
	return strings.Join(records, ", ")
}

// wantShort compares all of the records, or the beginning of an error.
func wantShort(t *testing.T, what, got, want string) {
	t.Helper()
	if got != want && !(strings.HasPrefix(want, "error: ") && strings.HasPrefix(got, want)) {
		t.Errorf("%s:\n got %s\nwant %s", what, got, want)
	}
}

// mixedFolder has every format, and what is written beside them.
func mixedFolder(t *testing.T) tree {
	return tree{
		"out/_SUCCESS": "", "out/.part-0.csv.crc": "crc\x00", "out/_temporary/0/part-9.csv": csvOfOne("unfinished"), "out/_old.csv": csvOfOne("old"),
		"out/__MACOSX/._a.csv": "\x00", "out/part-1.csv": "", "out/part-2.csv.gz": asGzip(t, ""),
		"out/a/b/part-0.json": `{"ID":"u1","segment":"s"}`,
		"out/part-0.csv":      "segment;id\ns;u2\ns;\ns;u3\n",
		"out/part-3.csv.gz":   asGzip(t, csvOfOne("u4")),
		"out/part-4": asParquet(t,
			listRow{ID: new(int64(5)), Segments: []string{"a", "b", "c"}, Expiry: fileEnd},
			listRow{ID: new(int64(6)), Expiry: fileEnd},
			listRow{Segments: []string{"a"}, Expiry: fileEnd},
			listRow{ID: new(int64(7)), Segments: []string{"NULL"}, Expiry: fileEnd.Add(time.Microsecond)}),
		"out/part-5.parquet": asParquet[idRow](t),
	}
}

func TestFoldersAndArchivesAreReadAlike(t *testing.T) {
	files := mixedFolder(t)
	files["all.zip"] = files.zipped(t)
	files.enter(t)
	for path, within := range map[string]string{"out": "", "out/": "", "all.zip": "all.zip: "} {
		all, err := readFiles(t, withEnd, "", path)
		for i := range all {
			all[i].Problem, _, _ = strings.Cut(all[i].Problem, ":")
		}
		wantShort(t, path, inShort(all, err), "u1 s, u2 s, "+within+"out/part-0.csv: line 3: its ID is empty, u3 s, u4 s, 5 a, 5 b, 5 c, "+
			within+"out/part-4: row 3: its ID is empty, 7 NULL until 1830000001")
		opened, err := source.OpenFiles(t.Context(), []string{path}, withEnd)
		if err != nil {
			t.Fatal(err)
		}
		if want := []string{within + "out/_old.csv", within + "out/_temporary"}; !slices.Equal(opened.LeftOut(), want) {
			t.Errorf("%s: left out %q, want %q", path, opened.LeftOut(), want)
		}
		opened.Close()
	}
	// What is named is read in that order, hidden or not, unless it is a marker or unfinished.
	wantShort(t, "several", inShort(readFiles(t, withEnd, "", "out/part-3.csv.gz", "out/_SUCCESS", "out/_temporary", "out/.part-0.csv.crc", "out/_old.csv", "out/a")), "u4 s, old s, u1 s")
}

func TestFilesResumeAtEveryMark(t *testing.T) {
	files := mixedFolder(t)
	files["out/part-2.zip"] = files.zipped(t)
	files.enter(t)
	for _, path := range []string{"out", "out/part-4", "out/part-0.csv"} {
		all, err := readFiles(t, withEnd, "", path)
		if err != nil || len(all) < 3 {
			t.Fatal(all, err)
		}
		for i, f := range all {
			next := i + 1 // a row with several segments is read again, unless all of them were taken
			if next < len(all) && all[next].Place == f.Place {
				next = slices.IndexFunc(all, func(other source.Found) bool { return other.Place == f.Place })
			}
			if rest, err := readFiles(t, withEnd, f.Mark, path); err != nil || !slices.Equal(rest, all[next:]) {
				t.Errorf("%s after %q: %s\nwant %s", path, f.Mark, inShort(rest, err), inShort(all[next:], nil))
			}
		}
	}
}

func TestAChangedSetOfFilesHasAnotherName(t *testing.T) {
	tree{"out/a.csv": csvOfOne("u1"), "out/b.csv": csvOfOne("u2")}.enter(t)
	name := func() string {
		files, err := source.OpenFiles(t.Context(), []string{"out"}, withEnd)
		if err != nil {
			t.Fatal(err)
		}
		defer files.Close()
		return files.Name()
	}
	names := []string{name()}
	if err := os.WriteFile("out/_SUCCESS", nil, 0o600); err != nil || name() != names[0] {
		t.Errorf("%v: a marker has changed the name", err)
	}
	for i, change := range []func() error{
		func() error { return os.Chtimes("out/b.csv", fileEnd, fileEnd) },
		func() error { return os.Rename("out/b.csv", "out/c.csv") },
		func() error { return os.WriteFile("out/d.csv", nil, 0o600) },
		func() error { return os.Remove("out/c.csv") },
	} {
		if err := change(); err != nil || slices.Contains(names, name()) {
			t.Errorf("change %d: %v, and the name is %s again", i, err, name())
		}
		names = append(names, name())
	}
}

func TestAStateFileOfAReleaseResumes(t *testing.T) {
	tree{"a.csv": "id,segment,expiry\nu1,s,1830000000\nu2,s,1830000000\nu3,s,1830000000\n"}.enter(t)
	const name = ` a.csv (66 bytes, changed 2027-12-28T13:20:00Z) by [] [] '\x00' in UTC {Instants:{Zone:UTC Order:0} Segment: Expiry:0 LowerCase:false Verbatim:false}`
	state, _ := json.Marshal(map[string]any{"source": name, "cluster": "5f0c", "mark": "2", "records": 2})
	if err := os.WriteFile("state", state, 0o600); err != nil || os.Chtimes("a.csv", fileEnd, fileEnd) != nil {
		t.Fatal(err)
	}
	files, err := source.OpenFiles(t.Context(), []string{"a.csv"}, *file(source.AnyFormat, "", time.UTC))
	if err != nil {
		t.Fatal(err)
	}
	defer files.Close()
	server := clienttest.New(t)
	err = importer.Run(t.Context(), importer.Options{URL: server.URL, From: files, State: "state", Out: &bytes.Buffer{}})
	if err != nil || server.Memberships() != 1 {
		t.Errorf("%v, and %d memberships: want the last only", err, server.Memberships())
	}
}

func TestHiveFoldersAreColumns(t *testing.T) {
	for _, c := range []struct {
		folder, segment string
		columns         []string
		want            string
	}{
		{folder: "dt=2027-01-01/user=ada/segment=sports", want: "u1 sports"},
		{folder: "segment=a%2Fb%3A 100%", want: "u1 a/b: 100%"},
		{folder: "audience=vip", columns: []string{"user_id", "audience"}, want: "u1 vip"},
		{folder: "segment=s/expires_at=2027-12-28 13%3A20%3A01", want: "u1 s until 1830000001"},
		{folder: "remove=true/segment=s", want: "u1 s ends"},
		{folder: "remove=false/segment=s", want: "u1 s"},
		{folder: "segment=s", segment: "vip", columns: []string{"", "-"}, want: "u1 vip"},
		{folder: "segment=__HIVE_DEFAULT_PARTITION__", want: "FILE: PLACE: its segment is null in the name of its folder"},
		{folder: "segment=s", segment: "vip", want: `error: FILE: its folder says that the segment is "s", and --segment says "vip"`},
		{folder: "segment=a/title=b", want: "error: FILE: the names of its folders: the columns"},
		{folder: "remove=perhaps/segment=s", want: "error: FILE: the name of its folder: its removal field is"},
		{folder: "audience=vip", want: "error: FILE: there is no column for the segment"},
	} {
		for place, content := range map[string]string{"line 2": "user_id\nu1\n", "row 1": asParquet(t, idRow{"u1"})} {
			path := "out/" + c.folder + "/part-0"
			tree{path: content, "out.zip": tree{path: content}.zipped(t)}.enter(t)
			like := withEnd
			like.Segment, like.Columns = c.segment, c.columns
			for given, name := range map[string]string{"out": path, filepath.Dir(path): path, path: path, "out.zip": "out.zip: " + path} {
				got := inShort(readFiles(t, like, "", given))
				want := strings.NewReplacer("FILE", name, "PLACE", place).Replace(c.want)
				if given == path && c.segment != "" {
					want = "u1 " + c.segment
				} else if given == path { // the caller names a single file
					got, want = strings.Replace(got, path+": ", "", 1), strings.Replace(want, path+": ", "", 1)
				}
				wantShort(t, given, got, want)
			}
		}
	}
}

func TestParquetTimesWithoutAZoneAreInThatOfTheImport(t *testing.T) {
	type local struct {
		ID     string
		Expiry int64 `parquet:"expiry,timestamp(millisecond:local)"`
	}
	type utc struct {
		ID     string
		Expiry int64 `parquet:"expiry,timestamp(millisecond)"`
	}
	type day struct {
		ID     string
		Expiry int32 `parquet:"expiry,date"`
	}
	type seconds struct {
		ID     string
		Expiry *int64
	}
	tree{
		"1": asParquet(t, local{"local", 1830003600_000}), "2": asParquet(t, day{"day", 1830000000 / 86400}),
		"3": asParquet(t, seconds{"seconds", new(int64(1830000007))}, seconds{"unset", nil}),
		"4": asParquet(t, listRow{ID: new(int64(1)), Expiry: fileEnd}),
		"5": asParquet(t, utc{"year 1", time.Time{}.UnixMilli()}),
	}.enter(t)
	like := withEnd
	like.Segment, like.Instants.Zone = "s", berlin(t)
	wantShort(t, "times", inShort(readFiles(t, like, "", ".")),
		fmt.Sprintf("local s, day s until %d, seconds s until 1830000007, unset s, 1 s, ./5: row 1: its expiry 0001-01-01T00:00:00Z is before the year 2000: give the time at which the membership ends", int64(at("2027-12-27T23:00:00Z"))))
}

func TestWhatCannotBeReadIsNamed(t *testing.T) {
	sound := asParquet(t, idRow{"u1"})
	for want, files := range map[string]tree{
		"there is no file with records in out":              {"out/_SUCCESS": ""},
		"out/a is empty":                                    {"out/a": "", "out/b": ""},
		"out/b: line 2: the ID 17.0":                        {"out/a": "id\nu1\n", "out/b": "id\n17.0\n"},
		`out/a: the column "ID" has floats`:                 {"out/a": asParquet(t, struct{ ID float64 }{17})},
		`out/a: the column "ID" is a list`:                  {"out/a": asParquet(t, struct{ ID []string }{})},
		`out/a: the column "ID" is a timestamp`:             {"out/a": asParquet(t, struct{ ID time.Time }{fileEnd})},
		"out/b: it begins like a Parquet file":              {"out/a": sound, "out/b": sound[:len(sound)-1]},
		"out/_delta_log belongs to a table of Delta":        {"out/a": sound, "out/_delta_log/0.json": "{}"},
		"out/metadata/v1.metadata.json belongs to a table":  {"out/data/a": sound, "out/metadata/v1.metadata.json": "{}"},
		"out/a: it is a workbook":                           {"out/a": tree{"[Content_Types].xml": "<"}.zipped(t)},
		"out/a: b.zip: it is an archive or a workbook with": {"out/a": tree{"b.zip": tree{"c": ""}.zipped(t)}.zipped(t)},
	} {
		files.enter(t)
		like := withEnd
		like.Segment = "s"
		wantShort(t, want, inShort(readFiles(t, like, "", "out")), "error: "+want)
	}
	tree{"out/segment=a/b": csvOfOne("u1")}.enter(t)
	wantShort(t, "two segments", inShort(readFiles(t, withEnd, "", "out")), `error: out/segment=a/b: a record has the segment "s", and the name of its folder says "a"`)
	tree{"out/a": sound}.enter(t)
	if err := os.Symlink(".", "out/loop"); err != nil {
		t.Fatal(err)
	}
	wantShort(t, "loop", inShort(readFiles(t, withEnd, "", "out")), "error: out/loop is a link to a folder that contains the link")
}

func TestEveryFormatComesThroughAPipe(t *testing.T) {
	t.Chdir(t.TempDir())
	if err := syscall.Mkfifo("pipe", 0o600); err != nil {
		t.Fatal(err)
	}
	like := withEnd
	like.Segment = "s"
	for _, content := range []string{"PARENT,id\n7,u1\n", asParquet(t, idRow{"u1"}), tree{"a": asParquet(t, idRow{"u1"})}.zipped(t)} {
		written := make(chan error)
		go func() { written <- os.WriteFile("pipe", []byte(content), 0) }()
		wantShort(t, content[:2], inShort(readFiles(t, like, "", "pipe")), "u1 s")
		if err := <-written; err != nil {
			t.Fatal(err)
		}
	}
}

func TestAnUnreadTimestampOfParquetIsADoubt(t *testing.T) {
	tree{"a": asParquet(t, struct {
		ID, Segment string
		ValidTo     time.Time
	}{"u1", "s", fileEnd})}.enter(t)
	like := withEnd
	like.Notes = new(source.Notes)
	if all, err := readFiles(t, like, "", "a"); len(all) != 0 || !strings.Contains(fmt.Sprint(err), "--columns ,,ValidTo") {
		t.Errorf("%+v, %v", all, err)
	}
}

// testdata/pyarrow_files.py has written these.
func TestParquetOfAnotherProgramIsRead(t *testing.T) {
	like := withEnd
	like.Expiry += 7
	for _, path := range []string{"testdata/pyarrow_v1.parquet", "testdata/pyarrow_v2.parquet"} {
		wantShort(t, path, inShort(readFiles(t, like, "", path)), "u1 sports, u1 news, зоя sports until 1830000001, u1 garden until 1830000007")
	}
}
