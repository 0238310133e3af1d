package importer_test

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"headcount/client"
	"headcount/client/clienttest"
	"headcount/internal/testenv"
	"headcount/internal/timeparse"
	"headcount/tools/importer"
	"headcount/tools/source"
)

// numbers is a source of n users, of whom some are refused, and which may break off.
type numbers struct {
	n        int
	noExpiry func(i int) bool
	noName   func(i int) bool
	badName  func(i int) bool
	failAt   int // 0: never
	began    []string
}

var errBroken = errors.New("the source broke off")

func (s *numbers) Name() string                   { return "numbers" }
func (s *numbers) Estimate(context.Context) int64 { return int64(s.n) }

func (s *numbers) Read(_ context.Context, mark string, take func(source.Found) error) error {
	s.began = append(s.began, mark)
	after := -1
	if mark != "" {
		after, _ = strconv.Atoi(mark)
	}
	for i := after + 1; i < s.n; i++ {
		if s.failAt > 0 && i == s.failAt {
			return errBroken
		}
		f := source.Found{Place: fmt.Sprintf("number %d", i), Mark: strconv.Itoa(i)}
		f.Membership = client.Membership{ID: fmt.Sprintf("u%d", i), Segment: "s", Expiry: client.At(time.Now().Add(time.Hour))}
		if s.noExpiry != nil && s.noExpiry(i) {
			f.Problem = "no expiry"
		}
		if s.noName != nil && s.noName(i) {
			f.ID = ""
		}
		if s.badName != nil && s.badName(i) {
			f.ID = fmt.Sprintf("u\xff%d", i)
		}
		if err := take(f); err != nil {
			return err
		}
	}
	return nil
}

func TestImportPostsEveryRecord(t *testing.T) {
	server := clienttest.New(t)
	server.FailNext(clienttest.Fault{Status: 503}, clienttest.Fault{Status: 504}, clienttest.Fault{Applied: true})
	var out bytes.Buffer
	err := importer.Run(t.Context(), importer.Options{URL: server.URL, From: &numbers{n: 25_000}, Out: &out})
	if err != nil {
		t.Fatal(err)
	}
	if server.Memberships() != 25_000 || !strings.Contains(out.String(), "read 25000 records in ") {
		t.Errorf("%d memberships are there: %s", server.Memberships(), out.String())
	}
}

func TestImportGoesOnWhereItWasBrokenOff(t *testing.T) {
	server := clienttest.New(t)
	options := importer.Options{URL: server.URL, State: filepath.Join(t.TempDir(), "state"), Out: &bytes.Buffer{}}
	from := &numbers{n: 35_000, failAt: 29_000}
	options.From = from
	if err := importer.Run(t.Context(), options); !errors.Is(err, errBroken) || !strings.Contains(err.Error(), "again") {
		t.Fatalf("%v: want the source's error and what to do", err)
	}
	from.failAt = 0
	if err := importer.Run(t.Context(), options); err != nil {
		t.Fatal(err)
	}
	if from.began[0] != "" || from.began[1] != "19999" {
		t.Errorf("began after %q: want both whole batches to be kept", from.began)
	}
	if server.Memberships() != 35_000 {
		t.Errorf("%d memberships are there, want 35000", server.Memberships())
	}
	if _, err := os.Stat(options.State); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("the state file is left after the end: %v", err)
	}
}

func TestAStateFileOfTheFirstReleaseResumesWithAWarning(t *testing.T) {
	server := clienttest.New(t)
	state := filepath.Join(t.TempDir(), "state")
	if err := os.WriteFile(state, []byte(`{"source":"numbers","cluster":"5f0c","mark":"6","records":7,"refused":0}`), 0o600); err != nil {
		t.Fatal(err)
	}
	var out bytes.Buffer
	err := importer.Run(t.Context(), importer.Options{URL: server.URL, From: &numbers{n: 10}, State: state, Out: &out})
	if err != nil || server.Memberships() != 3 || !strings.Contains(out.String(), "warning: the earlier run had no upload") {
		t.Errorf("%v, and %d memberships: %s", err, server.Memberships(), &out)
	}
}

func TestImportRefusesTheStateOfAnother(t *testing.T) {
	server := clienttest.New(t)
	state := filepath.Join(t.TempDir(), "state")
	for _, kept := range []string{
		`{"source":"letters","cluster":"5f0c","mark":"9","records":9}`,
		`{"source":"numbers","cluster":"another","mark":"9","records":9}`,
		`{`,
	} {
		if err := os.WriteFile(state, []byte(kept), 0o600); err != nil {
			t.Fatal(err)
		}
		err := importer.Run(t.Context(), importer.Options{URL: server.URL, From: &numbers{n: 10}, State: state, Out: &bytes.Buffer{}})
		if err == nil || server.Memberships() > 0 {
			t.Errorf("state %s was taken: %v", kept, err)
		}
	}
}

// What was refused before an import was broken off is still told of at its end.
func TestImportThatGoesOnKeepsWhatWasRefused(t *testing.T) {
	server := clienttest.New(t)
	dir := t.TempDir()
	from := &numbers{
		n: 35_000, failAt: 29_000,
		noExpiry: func(i int) bool { return i == 5_000 || i == 34_000 },
		badName:  func(i int) bool { return i == 28_000 }, // after the last whole batch: found twice
	}
	options := importer.Options{
		URL: server.URL, From: from, State: filepath.Join(dir, "state"), Refused: filepath.Join(dir, "refused"), Out: &bytes.Buffer{},
	}
	if err := importer.Run(t.Context(), options); !errors.Is(err, errBroken) {
		t.Fatalf("%v, want the source's error", err)
	}
	from.failAt = 0
	if err := importer.Run(t.Context(), options); err == nil || !strings.Contains(err.Error(), "refused records: 3") {
		t.Errorf("%v: want that 3 were refused", err)
	}
	if server.Memberships() != 35_000-3 {
		t.Errorf("%d memberships are there, want all others", server.Memberships())
	}
	refused, err := os.ReadFile(options.Refused)
	if err != nil {
		t.Fatal(err)
	}
	for _, i := range []int{5_000, 28_000, 34_000} {
		if place := fmt.Sprintf(`"number %d"`, i); !bytes.Contains(refused, []byte(place)) {
			t.Errorf("the file does not have %s:\n%s", place, refused)
		}
	}

	// Another import begins a file of its own.
	options.From = &numbers{n: 10, noExpiry: func(i int) bool { return i == 3 }}
	if err := importer.Run(t.Context(), options); err == nil || !strings.Contains(err.Error(), "refused records: 1;") {
		t.Errorf("%v: want that 1 was refused", err)
	}
	if refused, err = os.ReadFile(options.Refused); err != nil || bytes.Count(refused, []byte("\n")) != 1 {
		t.Errorf("%v, and the file has\n%s", err, refused)
	}
}

// The import prints the first refused records, and writes all of them to a file.
func TestImportTellsOfEveryRecordThatIsRefused(t *testing.T) {
	server := clienttest.New(t)
	var out bytes.Buffer
	path := filepath.Join(t.TempDir(), "refused")
	from := &numbers{
		n:        20_000,
		noExpiry: func(i int) bool { return i%1_000 == 7 },
		noName:   func(i int) bool { return i < 10_000 && i%10 == 3 },
	}
	err := importer.Run(t.Context(), importer.Options{URL: server.URL, From: from, Refused: path, Out: &out})
	if err == nil || !strings.Contains(err.Error(), "refused records: 1020;") {
		t.Errorf("%v: want that 1020 were refused", err)
	}
	if server.Memberships() != 20_000-1_020 {
		t.Errorf("%d memberships are there, want all others", server.Memberships())
	}
	refused, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	lines := strings.Split(strings.TrimSpace(string(refused)), "\n")
	seen := map[string]bool{}
	for _, line := range lines {
		seen[line] = true
	}
	if len(lines) != 1_020 || len(seen) != 1_020 {
		t.Errorf("%d lines, %d of them different, tell of 1020 records", len(lines), len(seen))
	}
	if shown := strings.Count(out.String(), "refused: number"); shown != 20 {
		t.Errorf("%d are shown, want 20", shown)
	}
}

// A proxy in front of the cluster takes less than a node, and restarts on the way.
func TestImportGoesThroughAProxy(t *testing.T) {
	server := clienttest.New(t)
	to, err := url.Parse(server.URL)
	if err != nil {
		t.Fatal(err)
	}
	forward, large := testenv.NewProxy(to), atomic.Bool{}
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.ContentLength > 100_000 {
			w.WriteHeader(http.StatusRequestEntityTooLarge)
			return
		}
		large.CompareAndSwap(false, r.ContentLength >= 40_000)
		forward.ServeHTTP(w, r)
	}))
	defer proxy.Close()
	var out bytes.Buffer
	from := &numbers{n: 25_000, noName: func(i int) bool { return i%5_000 == 7 }}
	err = importer.Run(t.Context(), importer.Options{URL: proxy.URL, From: from, File: "numbers.csv", Out: &out})
	if err == nil || !strings.Contains(err.Error(), "refused records: 5;") || server.Memberships() != 24_995 {
		t.Errorf("%v, %d memberships are there, want all but 5: %s", err, server.Memberships(), out.String())
	}
	if !strings.Contains(out.String(), "24995 created") || !strings.Contains(out.String(), "refused: numbers.csv: number 20007:") {
		t.Errorf("want what happened to each record:\n%s", out.String())
	}
	if !large.Load() {
		t.Error("all requests have become smaller than 40,000 bytes")
	}
}

// A file may end memberships that it begins, and the other way round: the last record counts.
func TestImportEndsMemberships(t *testing.T) {
	server := clienttest.New(t)
	var out bytes.Buffer
	const text = "id,segment,expiry,remove\nu1,a,1830000000,\nu2,a,1830000000,\nu1,a,,true\nu3,a,,true\nu3,a,1830000000,\nu4,a,,true\n"
	err := importer.Run(t.Context(), importer.Options{URL: server.URL, From: csvFile(text), Out: &out})
	if err != nil || server.Memberships() != 2 || !strings.Contains(out.String(), "ended 1 membership; 2 more did not exist") {
		t.Errorf("%v, %d memberships are there, want those of u2 and u3: %s", err, server.Memberships(), out.String())
	}
}

func TestADryRunPostsNothing(t *testing.T) {
	var out bytes.Buffer
	err := importer.Run(t.Context(), importer.Options{
		URL: "no URL", File: "users.csv", Out: &out, DryRun: true,
		From: csvFile("id,segment,expiry,remove\nu1, sports,1830000000,\nu2,sports,,true\nu3,sports,soon,\n"),
	})
	const want = `"u1" in "sports" until 2027-12-28T13:20:00Z
"u2" in "sports" ends
refused: users.csv: line 4: ID "u3", segment "sports": its expiry "soon" is not an instant: write Unix seconds such as 1830000000, or 2027-12-28T13:20:00Z
dry run: 2 records would be posted, and 1 refused
cut the spaces around 1 name: --verbatim keeps them
`
	if err == nil || out.String() != want {
		t.Errorf("%v:\n%s\nwant:\n%s", err, out.String(), want)
	}
}

func csvFile(text string) *source.File {
	return &source.File{From: strings.NewReader(text), Format: source.CSV, Values: source.Values{Instants: timeparse.Parser{Zone: time.UTC}}}
}

func TestMessagesShortenLongValues(t *testing.T) {
	long := strings.Repeat("7", 100_000)
	for _, row := range []string{"L,a,never,", "u1,\"L,L\",never,", "u1,a,xL,", "u1,a,L,", "u1,a,1E+L,", "u1,a,,L", "L.0,a,never,"} {
		var out bytes.Buffer
		from := csvFile("id,segment,expiry,remove\nu0,a,never,\n" + strings.ReplaceAll(row, "L", long))
		from.Notes = &source.Notes{}
		err := importer.Run(t.Context(), importer.Options{Out: &out, DryRun: true, From: from})
		if said := fmt.Sprint(out.String(), err); err == nil || len(said) > 1000 {
			t.Errorf("%s: %d bytes: %.600s", row, len(said), said)
		}
	}
}

func TestTheIDsOfALookupKeepTheirOrderInAFile(t *testing.T) {
	testenv.Long(t, "it reads more IDs than fit into memory")
	from := &numbers{n: 3_000_000}
	ids, err := importer.ReadIDs(t.Context(), importer.Options{Out: io.Discard, From: from})
	if err != nil {
		t.Fatal(err)
	}
	defer ids.Close()
	got, want := sha256.New(), sha256.New()
	err = errors.Join(
		ids.Each(func(id string) error { _, err := fmt.Fprintln(got, id); return err }),
		from.Read(t.Context(), "", func(f source.Found) error { _, err := fmt.Fprintln(want, f.ID); return err }),
	)
	if err != nil || !bytes.Equal(got.Sum(nil), want.Sum(nil)) {
		t.Errorf("other IDs have come back: %v", err)
	}
}
