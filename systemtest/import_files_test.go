package systemtest

import (
	"archive/zip"
	"bytes"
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
	"sync"
	"testing"
	"time"

	"github.com/parquet-go/parquet-go"
	"github.com/parquet-go/parquet-go/deprecated"

	"headcount/internal/testenv"
	"headcount/systemtest/internal/harness"
)

// sparkRow is how Spark writes strings and a timestamp.
type sparkRow struct {
	ID      string           `parquet:"user_id,optional"`
	Segment string           `parquet:"segment,optional,dict"`
	Expiry  deprecated.Int96 `parquet:"expires_at,optional,dict"`
}

func writeSpark(t *testing.T, path string, rows []sparkRow) string {
	const julianDayEpoch = 2_440_588
	for i := range rows {
		rows[i].Expiry[2] = uint32(julianDayEpoch + time.Now().Unix()/86400 + 30)
	}
	if err := parquet.WriteFile(path, rows, parquet.Compression(&parquet.Snappy), parquet.DataPageVersion(1), parquet.MaxRowsPerRowGroup(4000)); err != nil {
		t.Fatal(err)
	}
	return path
}

func writeZip(t *testing.T, name, text string) string {
	var archive strings.Builder
	to := zip.NewWriter(&archive)
	file, err := to.Create(name)
	if err == nil {
		_, err = io.WriteString(file, text)
	}
	if err := errors.Join(err, to.Close()); err != nil {
		t.Fatal(err)
	}
	return harness.WriteInput(t, "list.zip", archive.String())
}

func TestImportOfPartFiles(t *testing.T) {
	harness.ParallelLight(t)
	n := startAlone(t, harness.Settings{}, "")
	t.Run("exports", func(t *testing.T) { testExports(t, n) })
	t.Run("killed", func(t *testing.T) { testImportKilled(t, n) })
}

func testExports(t *testing.T, n *harness.Node) {
	head, day := "user_id,segment,expires_at\n", time.Now().AddDate(0, 1, 0).Format(time.DateOnly)
	folder := filepath.Dir(harness.WriteInput(t, "_SUCCESS", ""))
	first, second := filepath.Join(folder, "part-00000.csv"), filepath.Join(folder, "part-00001.csv")
	harness.WriteText(t, head+"u3,news,"+day+"T10:00:00.000Z\nu4,news,"+day+"T10:00:00.000Z\n", first)
	harness.WriteText(t, head+"u2,sports,"+day+"T10:00:00.123Z\nu1,sports,"+day+"T10:00:00.000Z\n", second)
	table := writeSpark(t, filepath.Join(t.TempDir(), "spark.snappy.parquet"),
		[]sparkRow{{ID: "u1", Segment: "sports"}, {ID: "u2", Segment: "sports"}, {ID: "u3", Segment: "news"}, {ID: "u4", Segment: "news"}})
	archive := writeZip(t, "bigquery.csv", head+"u1,sports,"+day+" 10:00:00 UTC\nu2,\"Home, garden\","+day+" 10:00:00.123456 UTC\n")
	bomb := writeZip(t, "bomb.csv", head+strings.Repeat("u1,sports,"+day+"\n", 1<<20))
	twoEach := map[string]int{"sports": 2, "news": 2}
	for _, c := range []struct {
		args   []string
		status int
		says   string
		want   map[string]int
	}{
		{[]string{folder}, 0, "4 created", twoEach},
		{[]string{first, second}, 0, "4 created", twoEach},
		{[]string{table}, 0, "4 created", twoEach},
		{[]string{archive}, 0, "2 created", map[string]int{"sports": 1, "Home, garden": 1}},
		{[]string{folder, bomb}, 1, "list.zip: it inflates to more than 200 times its size", nil},
		{[]string{folder, "--state", filepath.Join(folder, "state")}, 2, "outside the imported folders", nil},
	} {
		harness.Command(t, append([]string{"import", "--url", n.Base}, c.args...)...).Want(t, c.status, c.says)
		wantCounts(t, n, "", c.want)
		for title := range c.want {
			harness.Command(t, "empty", "--url", n.Base, title).Want(t, 0, "emptied")
		}
	}
}

// testImportKilled kills an import of eight requests while it waits for the fifth, which later ones have overtaken.
func testImportKilled(t *testing.T, n *harness.Node) {
	const files, each = 5, 16_000
	folder, dir := t.TempDir(), t.TempDir()
	for part := range files {
		rows := make([]sparkRow, each)
		for i := range rows {
			rows[i] = sparkRow{ID: strconv.Itoa(part*each + i), Segment: fmt.Sprint("s", i%2)}
		}
		writeSpark(t, filepath.Join(folder, fmt.Sprintf("part-%05d.snappy.parquet", part)), rows)
	}
	target, err := url.Parse(n.Base)
	if err != nil {
		t.Fatal(err)
	}
	// Four requests are under way at once, so the seventh shows that the third is settled, and the eighth that the fourth is.
	seventh, halfway, killed := make(chan struct{}), make(chan struct{}), make(chan struct{})
	byFirstID := map[string]func(){
		"30000": func() { <-seventh; time.Sleep(time.Second) }, // the least time between two states
		"40000": func() { <-killed },
		"60000": sync.OnceFunc(func() { close(seventh) }),
		"70000": sync.OnceFunc(func() { close(halfway) }),
	}
	forward := testenv.NewProxy(target)
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body) // the kill may cut it off
		for id, step := range byFirstID {
			if bytes.HasPrefix(body, []byte(`{"ID":"`+id+`"`)) {
				step()
			}
		}
		r.Body = io.NopCloser(bytes.NewReader(body))
		forward.ServeHTTP(w, r)
	}))
	defer proxy.Close()

	log := filepath.Join(dir, "log")
	args := []string{"import", "--url", proxy.URL, "--state", filepath.Join(dir, "state"), folder}
	importer := harness.StartProcess(t, "import", log, log, args...)
	select {
	case <-halfway:
	case <-importer.Done:
		harness.ReportLog(t, "import", log)
	}
	importer.Kill()
	close(killed)

	late := writeSpark(t, filepath.Join(folder, "part-00002a.parquet"), []sparkRow{{ID: "late", Segment: "s0"}})
	harness.Command(t, args...).Want(t, 1, "its files have changed")
	if err := os.Remove(late); err != nil {
		t.Fatal(err)
	}
	resumed := harness.Command(t, args...)
	resumed.Want(t, 0, "going on after 40000 records")
	resumed.Want(t, 0, "read 40000 records")
	wantCounts(t, n, "", map[string]int{"s0": files * each / 2, "s1": files * each / 2})
}
