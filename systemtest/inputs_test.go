package systemtest

import (
	"bytes"
	"compress/gzip"
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"net/url"
	"strings"
	"testing"
	"time"
	"unicode/utf16"

	"headcount/systemtest/internal/harness"
)

// TestOrdinaryInputs gives a cluster the files and requests that people and their programs make.
func TestOrdinaryInputs(t *testing.T) {
	harness.ParallelLight(t)
	c := harness.StartCluster(t, harness.Settings{More: "write: {lifetime_max: 3653d}\n"})
	t.Run("files", func(t *testing.T) { testFiles(t, c.Nodes[0].Base) })
	t.Run("requests", func(t *testing.T) { testRequests(t, c.Nodes[1].Base) })
}

// inputEnd is the expiry of the inputs. They are written for 2027, and moved nine years ahead of now.
var (
	inputEnd = time.Date(time.Now().Year()+9, 12, 28, 13, 20, 0, 0, time.UTC)
	moved    = strings.NewReplacer("1830000000", fmt.Sprint(inputEnd.Unix()), "2027-", inputEnd.Format("2006-")).Replace
)

func gzipped(text string) string {
	var b strings.Builder
	w := gzip.NewWriter(&b)
	io.WriteString(w, moved(text))
	w.Close()
	return b.String()
}

func inUTF16(text string) string {
	b, _ := binary.Append(nil, binary.LittleEndian, utf16.Encode([]rune("\ufeff"+moved(text))))
	return string(b)
}

func testFiles(t *testing.T, base string) {
	const head = "id,segment,expired_segment\n"
	harness.Eventually(t, 10*time.Second, "nodes knowing each other's versions", func() error { return harness.WantReply("DELETE", base+"/segments/sports", "", 200, "absent") })
	for _, file := range []struct {
		name, text, options string
		says                string
		user                string // is in sports until inputEnd then
		refused             bool
	}{
		{name: "excel-unicode.txt", text: inUTF16("id\tsegment\texpired_segment\r\nu1\tsports\t1830000000\r\nзоя\tsports\t1830000000\r\n"), says: " 2 created", user: "зоя"},
		{name: "pandas-float.csv", text: head + "u1,sports,1830000000.0\nu2,sports,1830000000.0\n", says: " 2 created", user: "u2"},
		{name: "offset-without-colon.csv", text: head + "u1,sports,2027-12-28T13:20:00+0000\nu2,sports,2027-12-28T15:20:00+0200\n", says: " 2 created", user: "u2"},
		{name: "utc-word.csv", text: head + "u1,sports,2027-12-28 13:20:00 UTC\n", says: " 1 created", user: "u1"},
		{name: "minutes.csv", text: head + "u1,sports,2027-12-28 13:20\n", says: " 1 created", user: "u1"},
		{name: "api-names.csv", text: "ID,segment,expiredSegment\nu1,sports,1830000000\n", says: " 1 created", user: "u1"},
		{name: "semicolons.csv", text: "\ufeffid;segment;expired_segment\r\nu1;sports;1830000000\r\n", says: " 1 created", user: "u1"},
		{name: "users.csv.gz", text: gzipped(head + "u1,sports,1830000000\n"), says: " 1 created", user: "u1"},
		{name: "old-mac.csv", text: "id,segment,expired_segment\ru1,sports,1830000000\ru2,sports,1830000000\r", says: " 2 created", user: "u2"},
		{name: "spaces.csv", text: "id, segment, expired_segment\nu1, sports ,1830000000\nu2,sports,1830000000\n", says: "cut the spaces around 1 name", user: "u1"},
		{name: "array.json", text: "[\n" + `{"ID":"u1","segment":"sports","expiredSegment":1830000000},{"ID":"u2","segment":"sports"}]`, options: "--from ndjson", says: " 2 created", user: "u1"},
		{name: "ids-only.csv", text: "distinct_id\nu1\nu2\nu2\n", options: "--segment sports --expires-in 30d", says: " 2 created, 0 renewed, 1 unchanged"},
		{name: "bare-ids.txt", text: "u104010\nu2\n", options: "--segment sports --expires-in 30d", says: " 2 created"},
		{name: "no-header.csv", text: "u1,sports,1830000000\nu2,sports,1830000000\n", says: "--header", refused: true},
		{name: "id-twice.csv", text: "id," + head + "7,u7,sports,1830000000\n", says: "twice", refused: true},
		{name: "spoiled-ids.csv", text: head + "9.91214E+15,sports,1830000000\n", says: "9.91214E+15 is a number that a spreadsheet", refused: true},
		{name: "lifetimes.csv", text: head + "u1,sports,86400\n", says: "86400 is 1970-01-02", refused: true},
		{name: "compact-date.csv", text: head + "u1,sports,20271228\n", says: "write 2027-12-28", refused: true},
		{name: "which-month.csv", text: head + "u1,sports,01/02/2028\n", says: "--date-order", refused: true},
	} {
		t.Run(file.name, func(t *testing.T) {
			got := harness.Command(t, append([]string{"import", "--url", base, "--from", "csv", harness.WriteInput(t, file.name, moved(file.text))}, strings.Fields(file.options)...)...)
			if file.refused {
				got.Want(t, 1, file.says)
				got.Want(t, 1, file.name+": line ")
				harness.Command(t, "empty", "--url", base, "sports").Want(t, 0, "absent")
				return
			}
			got.Want(t, 0, file.says)
			if file.user != "" {
				harness.Command(t, "get", "--url", base, file.user).Want(t, 0, "sports   "+inputEnd.Format(time.RFC3339))
			}
			harness.Command(t, "empty", "--url", base, "sports").Want(t, 0, "emptied")
		})
	}
}

func testRequests(t *testing.T, base string) {
	want := func(line, body string, status int, words string, headers ...string) {
		t.Helper()
		method, target, _ := strings.Cut(moved(line), " ")
		if err := harness.WantReply(method, base+target, moved(body), status, moved(words), headers...); err != nil {
			t.Error(err)
		}
	}
	const (
		post    = "POST /users"
		ndjson  = "Content-Type: application/x-ndjson"
		one     = `{"ID":"u1","segment":"sports"}`
		shipped = `{"date":1799999999.25,"ID":"f1","segment":"logs","expiredSegment":1830000000}` + "\n" +
			`{"date":1799999999.5,"ID":"f2","segment":"logs","expiredSegment":1830000000}` + "\n"
	)
	want(post, one, 201, `{"status":"created"}`+"\n", "Content-Type: application/x-www-form-urlencoded")
	want(post, one, 200, "status", "Content-Type: application/json; charset=utf8")
	want(post, one, 403, "another site", "Origin: https://other.example")
	want(post, shipped, 200, `"created":2`, ndjson)
	want(post, gzipped(strings.ReplaceAll(shipped, "logs", "zipped")), 200, `"created":2`, ndjson, "Content-Encoding: gzip")
	want(post, strings.ReplaceAll(shipped, "\n", ""), 400, "--data-binary", ndjson)
	want(post, `{"ID":"","segment":"sports"}`+"\n"+`{"segment":"sports"}`, 400, `"rejected":2,"rejections":[{"record":1,"reason":"ID is empty`, ndjson)
	want(post, `{"ID":"u1","segment":"cart","expiredSegment":86400}`, 400, "expiresIn")
	want(post, `{"ID":"u1","segment":"cart","expiredSegment":20270105}`, 400, "01-05T00:00:00Z")
	want(post, `{"ID":"u1","segment":"cart","expires":1830000000}`, 400, "unknown key")
	want(post, `{"ID":"u1","segment":".."}`, 400, "must not be . or ..")

	want(post, `[{"ID":"u1","segment":"cart","expiresIn":86400},{"ID":"u2","segment":"cart","expiresIn":"30d"}]`, 200, `"created":2`)
	want(fmt.Sprintf("GET /segments/count?consistency=linearizable&at=%d", time.Now().Unix()+2*86400), "", 200, `{"title":"cart","usersCount":1}`)

	want("GET /segments/overlap?titles=cart%2Csports", "", 200, `"intersection":1,"union":2`)
	want("GET /segments/overlap?titles%5B%5D=cart&titles%5B%5D=sports", "", 200, `"intersection":1,"union":2`)
	want("GET /segments/overlap?titles=bread,+butter&titles=New+York", "", 200, `[{"title":"bread, butter","usersCount":0},{"title":"New York",`)
	want(fmt.Sprintf("GET /segments/count?at=%d", time.Now().Unix()-2), "", 200, `{"title":"cart","usersCount":2}`)
	want(fmt.Sprintf("GET /segments/cart/forecast?until=%d", time.Now().Unix()-2), "", 200, `"usersCount":2}]`)

	for i, instant := range []string{`"2027-12-28 13:20:00+00:00"`, `"2027-12-28T13:20:00+0000"`, `1830000000.0`, `"2027-12-28T15:20+02:00"`, `"2027-12-28t13:20:00z"`} {
		want(post, fmt.Sprintf(`{"ID":"i%d","segment":"instants","expiredSegment":%s}`, i, instant), 201, "created")
		want(fmt.Sprintf("GET /users/i%d?consistency=linearizable", i), "", 200, `"expiredSegment":1830000000`)
		instant = strings.Trim(instant, `"`)
		for _, written := range []string{url.QueryEscape(instant), url.PathEscape(instant)} { // neither after nor before it
			want("GET /segments/cart/history?to=1830000000&from="+written, "", 200, "points")
			want("GET /segments/cart/history?from=1830000000&to="+written, "", 200, "points")
		}
	}

	conn, err := net.Dial("tcp", strings.TrimPrefix(base, "http://"))
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	fmt.Fprint(conn, "DELETE /users/u1 HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\nTransfer-Encoding: chunked\r\n\r\n0\r\n\r\n")
	if got, err := io.ReadAll(conn); !bytes.Contains(got, []byte(`{"status":"erased",`)) {
		t.Errorf("a DELETE with an empty body in chunks: %s, %v", got, err)
	}
}
