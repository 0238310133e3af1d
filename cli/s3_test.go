package cli

import (
	"archive/zip"
	"bytes"
	"fmt"
	"maps"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/parquet-go/parquet-go"

	"headcount/internal/testenv/minio"
)

// wantRun runs a command line in which @ stands for the bucket.
func wantRun(t *testing.T, line string, status int, words string) {
	t.Helper()
	var out bytes.Buffer
	inBucket := strings.NewReplacer("@", minio.URL).Replace
	if got := Main(t.Context(), strings.Fields(inBucket(line)), &out, &out); got != status || !strings.Contains(out.String(), inBucket(words)) {
		t.Errorf("%s: status %d, want %d and %q:\n%s", line, got, status, words, &out)
	}
}

func TestImportFromS3(t *testing.T) {
	server, node := minio.Start(t), serveEmpty(t)
	type counts = map[string]uint64
	imports := func(args string, status int, words string, want counts) {
		t.Helper()
		wantRun(t, "import --expires-in 30d "+args, status, words)
		if got := node.takeCounts(t); !maps.Equal(got, want) {
			t.Errorf("import %s: %v, want %v", args, got, want)
		}
	}
	var table, archive bytes.Buffer
	if err := parquet.Write(&table, []struct{ ID string }{{"p1"}, {"p2"}}); err != nil {
		t.Fatal(err)
	}
	packer := zip.NewWriter(&archive)
	packed, _ := packer.Create("users.parquet")
	packed.Write(table.Bytes())
	packer.Close()
	const one, wrong = "id,segment\nu1,one\n", "id,segment\nu1,wrong\n"
	for key, content := range map[string]string{
		"a/": "", "a/empty/": "", "a/empty.csv": "", "a/b_$folder$": "", "a/_SUCCESS": wrong, "a/.hidden/0.csv": wrong, "ab/0.csv": wrong,
		"a/0.csv": one, "a/segment=New%20York/0": table.String(), "a/segment=zipped/0": archive.String(),
		"order/a/0": `{"ID":"u1","segment":"gone"}`, "order/a-1": `{"ID":"u1","segment":"gone","remove":true}`,
		"job/0.csv": one, "job/_temporary/": "", "magic/0.csv": one, "magic/__magic_job-1/0.pending": "{}",
		"delta/0.csv": one, "delta/_delta_log/0.json": "{}", "_named/0.csv": one,
		"odd/\x01 +.csv": one,
		"cut/0.csv":      one, "cut/segment=cut/1": table.String()[:table.Len()-1],
	} {
		server.Put(t, key, []byte(content))
	}
	all := counts{"one": 1, "New York": 2, "zipped": 2}
	imports("@a/", exitOK, "left out @a/.hidden:", all)
	imports("@a", exitOK, "", all)
	imports("@a/0.csv", exitOK, "", counts{"one": 1})
	imports("@_named/", exitOK, "", counts{"one": 1})
	imports("@odd/", exitOK, "", counts{"one": 1})
	imports("@order/", exitOK, "", nil)
	imports("@job/ --replace", exitFailed, "@job/_temporary shows that a job", nil)
	imports("@magic/ --replace", exitFailed, "has not finished", nil)
	imports("@delta/", exitFailed, "Delta Lake", nil)
	imports("@cut/", exitFailed, "@cut/segment=cut/1", nil)
	imports("@a/ @none/", exitFailed, "@none/ has no objects", nil)
	imports("@a/0", exitFailed, "check the bucket and the key", nil)
	imports("s3://absent/a", exitFailed, "NoSuchBucket", nil)

	const many = 1100 // more than a page of a listing
	for i := range many {
		server.Put(t, fmt.Sprintf("many/%d.csv", i), fmt.Appendf(nil, "id,segment,note\nu%d,many,%0500d\n", i, 0))
	}
	var requests atomic.Int64
	server.Refuse(t, func(*http.Request) bool { return requests.Add(1) > 3*many+3 })
	imports("@many/", exitOK, "", counts{"many": many})

	// The download fails within a segment's title. The part of the row that came must not be posted.
	title := strings.Repeat("s", 100)
	server.Refuse(t, asksForLaterBytes)
	for args, content := range map[string]string{
		"--from csv":                      "id,segment\n" + strings.Repeat("u1,"+title+"\n", 5000),
		"--from copy --header id,segment": strings.Repeat("u1\t"+title+"\n", 5000),
		"--from ndjson":                   strings.Repeat(`{"ID":"u1","segment":"`+title+"\"}\n", 5000),
	} {
		server.Put(t, "long", []byte(content))
		imports("@long --replace "+args, exitFailed, "AccessDenied", nil)
		wantRun(t, "import --expires-in 30d @long "+args, exitFailed, "AccessDenied")
		got := node.takeCounts(t)
		if delete(got, title); len(got) > 0 {
			t.Errorf("%s: posted %v", args, got)
		}
	}
}

func asksForLaterBytes(r *http.Request) bool {
	return r.Header.Get("Range") != "" && !strings.HasPrefix(r.Header.Get("Range"), "bytes=0-")
}

func TestAnImportFromS3ResumesUnlessAnObjectHasChanged(t *testing.T) {
	server, node := minio.Start(t), serveEmpty(t)
	const users = 100_000
	rows := []byte("id,segment\n")
	for i := range users {
		rows = fmt.Appendf(rows, "u%d,a\n", i)
	}
	for _, url := range []string{"@a/", "@a/0.csv"} {
		line := "import --expires-in 30d " + url + " --state " + filepath.Join(t.TempDir(), "state")
		server.Put(t, "a/0.csv", rows)
		var checked sync.Map
		server.Refuse(t, func(r *http.Request) bool { // once the import has checked the object, and posts it
			_, again := checked.LoadOrStore(r.Header.Get("Range"), true)
			return again && asksForLaterBytes(r)
		})
		wantRun(t, line, exitFailed, "AccessDenied")
		server.Refuse(t, func(*http.Request) bool { return false })
		server.Put(t, "a/0.csv", bytes.Replace(rows, []byte("u0"), []byte("v0"), 1))
		wantRun(t, line, exitFailed, "@a/0.csv")
		server.Put(t, "a/0.csv", rows)
		wantRun(t, line, exitOK, "")
		if got := node.takeCounts(t); got["a"] != users {
			t.Errorf("%s: %v, want %d", url, got, users)
		}
	}
}

func TestBackupToS3(t *testing.T) {
	server := minio.Start(t)
	serveWith(t, "id,segment\nu1,one\n")
	wantRun(t, "backup --to @b/monday", exitOK, "wrote @b/monday")
	wantRun(t, "backup verify @b/monday", exitOK, "intact")
	wantRun(t, "backup verify @b", exitFailed, `such as "@b/monday"`)
	server.Refuse(t, func(r *http.Request) bool { return r.Method != http.MethodHead })
	wantRun(t, "backup --to @b/tuesday", exitFailed, "backup: @b/tuesday was not written: AccessDenied")
	wantRun(t, "backup verify @b/monday", exitFailed, "verify: reading the backup: AccessDenied")
}

func TestServeChecksWhereBackupsGo(t *testing.T) {
	minio.Isolate(t, "http://"+freeAddress(t))
	file := filepath.Join(t.TempDir(), "cluster.yml")
	for to, status := range map[string]int{"/backups": exitOK, "s3://bucket": exitOK, "s3:///a": exitFailed, "gs://bucket": exitFailed} {
		text := fmt.Appendf(nil, "backup: {to: %q}\nnodes: [{id: n1, http: '127.0.0.1:1', peer: '127.0.0.1:2', gossip: '127.0.0.1:3'}]", to)
		if err := os.WriteFile(file, text, 0o600); err != nil {
			t.Fatal(err)
		}
		wantRun(t, "serve --check --config "+file, status, map[int]string{exitOK: "is valid", exitFailed: "backup.to: "}[status])
	}
}
