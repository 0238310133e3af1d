package cli

import (
	"encoding/csv"
	"encoding/json"
	"fmt"
	"maps"
	"math/rand/v2"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"headcount/client"
	"headcount/internal/config"
	"headcount/internal/record"
)

// drawn is a record with the keys of the API. Its values are JSON.
type drawn struct {
	keys   []string
	values map[string]string
	far    bool // nothing but the cluster's longest lifetime speaks against it
}

// drawRecords draws records, good and bad. They leave out what only files may have, such as numbers for names,
// or both an expiry and a lifetime.
func drawRecords(random *rand.Rand, n int) (records []drawn) {
	quote := func(text string) string { b, _ := json.Marshal(text); return string(b) }
	pick := func(from ...string) string { return from[random.IntN(len(from))] }
	name := func(good ...string) string {
		if random.IntN(14) == 0 {
			return quote(pick("", ".", "..", "a\tb", "a\u0085b", strings.Repeat("é", 64)+"a"))
		}
		return quote(pick(good...))
	}
	title := func() string { return name("a", "Home, garden", `55" TV`, "зоя😀", strings.Repeat("é", 64)) }
	at := func(days int) time.Time { return time.Now().AddDate(0, 0, days).Truncate(time.Hour) }
	for i := range n {
		r := drawn{values: map[string]string{}}
		r.values[record.KeyID] = name(fmt.Sprint("u", i), fmt.Sprint("u<ü>", i), fmt.Sprint("u", i-random.IntN(4)))
		if random.IntN(3) > 0 {
			r.values[record.KeySegment] = title()
		} else {
			titles := make([]string, random.IntN(4))
			if random.IntN(25) == 0 {
				titles = slices.Repeat([]string{`"a"`}, record.SegmentsMax+random.IntN(2))
			}
			for j := range min(len(titles), 3) {
				titles[j] = title()
			}
			r.values[record.KeySegments] = "[" + strings.Join(titles, ",") + "]"
		}
		soon := at(20 + 20*random.IntN(15))
		expiry := pick(fmt.Sprint(soon.Unix()), fmt.Sprint(soon.Unix(), ".25"), fmt.Sprint(float64(soon.Unix())), quote(soon.Format(time.RFC3339)),
			quote(soon.In(time.FixedZone("", 7200)).Format(time.RFC1123Z)), fmt.Sprint(at(-5).Unix()),
			pick("86400", "20270105", `"soon"`, fmt.Sprint(soon.UnixMilli()), "-1", "true"))
		lifetime := pick("7200", `"90d"`, `"400d"`, `"30d12h"`, "1.728E5", "432000.5", pick("0", "-5", `"1y"`, `"0s"`, "true"))
		switch random.IntN(12) {
		case 0, 1, 2, 3, 4:
			r.values[record.KeyExpiry] = expiry
		case 5, 6, 7:
			r.values[record.KeyLifetime] = lifetime
		case 8:
			r.values[record.KeyRemove] = "true"
		case 9:
			r.values[record.KeyLifetime], r.far = `"401d"`, true
		case 10:
			r.values[record.KeyExpiry], r.far = fmt.Sprint(at(402).Unix()), true
		}
		if len(r.values) == 3 && random.IntN(3) == 0 { // a shipper's key, which is also a usual name of a column
			r.values[pick("email", "user", "expires", "id")] = `"other"`
		}
		r.keys = slices.Sorted(maps.Keys(r.values))
		if random.IntN(30) == 0 {
			r.keys = append(r.keys, record.KeyID)
		}
		random.Shuffle(len(r.keys), func(a, b int) { r.keys[a], r.keys[b] = r.keys[b], r.keys[a] })
		records = append(records, r)
	}
	return records
}

func (r drawn) json() string {
	var members []string
	for _, key := range r.keys {
		members = append(members, fmt.Sprintf("%q:%s", key, r.values[key]))
	}
	return "{" + strings.Join(members, ",") + "}"
}

// row returns the cells of a record. ok is false if a CSV cannot say the same.
func (r drawn) row() (cells []string, ok bool) {
	for _, key := range []string{record.KeyID, record.KeySegment, record.KeyExpiry, record.KeyLifetime, record.KeyRemove} {
		var cell string
		if key == record.KeySegment && r.values[key] != "" {
			cell = "[" + r.values[key] + "]"
		} else if key == record.KeySegment {
			cell = r.values[record.KeySegments]
		} else if json.Unmarshal([]byte(r.values[key]), &cell) != nil {
			cell = r.values[key]
		}
		cells = append(cells, cell)
	}
	exponent := regexp.MustCompile(`\d[eE]`).MatchString(cells[2] + " " + cells[3]) // in a CSV, it is a spreadsheet's rounding
	return cells, len(r.keys) == len(r.values) && !exponent && strings.Join(cells[2:], "") != ""
}

// outcome is what became of records.
type outcome struct {
	refused  []int // by their indexes
	expiries map[[2]string]client.UnixSeconds
}

// takeExpiries returns the memberships of the records' users, and empties all segments.
func (n emptyNode) takeExpiries(t *testing.T, records []drawn) map[[2]string]client.UnixSeconds {
	t.Helper()
	var ids []string
	for _, r := range records {
		var id string
		if json.Unmarshal([]byte(r.values[record.KeyID]), &id) == nil && record.CheckName([]byte(id)) == "" {
			ids = append(ids, id)
		}
	}
	users, err := n.Users(t.Context(), ids, client.Linearizable())
	if err != nil {
		t.Fatal(err)
	}
	expiries := map[[2]string]client.UnixSeconds{}
	for _, user := range users {
		for _, s := range user.Segments {
			expiries[[2]string{user.ID, s.Title}] = s.Expiry
		}
	}
	n.takeCounts(t)
	return expiries
}

// postRecords returns which records the API rejects.
func postRecords(t *testing.T, records []drawn) (refused []int) {
	t.Helper()
	const batch = 100 // a reply names so many
	for first := 0; first < len(records); first += batch {
		var body strings.Builder
		for _, r := range records[first:min(first+batch, len(records))] {
			fmt.Fprintln(&body, r.json())
		}
		for status := 0; status == 0 || status >= http.StatusServiceUnavailable; {
			reply, err := http.Post(os.Getenv(urlVariable)+"/users", "application/x-ndjson", strings.NewReader(body.String()))
			if err != nil {
				t.Fatal(err)
			}
			var result client.BulkResult
			err = json.NewDecoder(reply.Body).Decode(&result)
			if _ = reply.Body.Close(); err != nil {
				t.Fatal(err)
			}
			if status = reply.StatusCode; status < http.StatusServiceUnavailable {
				for _, rejection := range result.Rejections {
					refused = append(refused, first+int(rejection.Record)-1)
				}
			}
		}
	}
	return refused
}

// importRecords returns which records an import refuses. The first is in firstLine.
func importRecords(t *testing.T, text string, firstLine int, args ...string) (refused []int, said string) {
	t.Helper()
	path := filepath.Join(t.TempDir(), "refused")
	_, said = importText(t, text, append(args, "--refused", path)...)
	lines, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err, said)
	}
	for line := range strings.Lines(string(lines)) {
		var number int
		if _, err := fmt.Sscanf(line, `{"place":"line %d"`, &number); err != nil {
			t.Fatal(line, err)
		}
		refused = append(refused, number-firstLine)
	}
	slices.Sort(refused)
	return slices.Compact(refused), said
}

// The API, an import and its dry run refuse the same records, and the first two give the same memberships.
func TestImportReadsRecordsAsTheAPIDoes(t *testing.T) {
	node := serveEmpty(t)
	seed := rand.Uint64()
	t.Log("seed", seed)
	all := drawRecords(rand.New(rand.NewPCG(seed, 0)), 1000)

	var lines, table strings.Builder
	var inTable []drawn
	rows := [][]string{{"user_id", "segments", "expires_at", "expires_in", "remove"}}
	for _, r := range all {
		fmt.Fprintln(&lines, r.json())
		if cells, ok := r.row(); ok {
			inTable, rows = append(inTable, r), append(rows, cells)
		}
	}
	if err := csv.NewWriter(&table).WriteAll(rows); err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		records   []drawn
		text      string
		firstLine int
		args      []string
	}{
		{all, lines.String(), 1, nil},
		{inTable, table.String(), 2, []string{"--split-segments", ",", "--escapes", "none"}},
	} {
		began := time.Now()
		var api, imported outcome
		api.refused = postRecords(t, c.records)
		api.expiries = node.takeExpiries(t, c.records)
		imported.refused, _ = importRecords(t, c.text, c.firstLine, c.args...)
		imported.expiries = node.takeExpiries(t, c.records)
		dry, said := importRecords(t, c.text, c.firstLine, append(c.args, "--dry-run")...)
		if len(api.refused) < 100 || len(api.expiries) < 100 || !strings.Contains(said, "more than write.lifetime_max ahead") {
			t.Fatalf("%d are refused, and there are %d memberships:\n%s", len(api.refused), len(api.expiries), said)
		}
		for i, r := range c.records {
			byAPI, byImport, byDryRun := slices.Contains(api.refused, i), slices.Contains(imported.refused, i), slices.Contains(dry, i)
			nothingToPost := r.far && r.values[record.KeySegments] == "[]"
			if byImport != byAPI && !nothingToPost || byDryRun != byImport {
				t.Errorf("%q: %.300s is refused by the API: %v, the import: %v, the dry run: %v", c.args, r.json(), byAPI, byImport, byDryRun)
			}
		}
		// Lifetimes begin when they are read, and a node rounds expiries up to its buckets.
		slack := client.UnixSeconds((time.Since(began) + config.Default().Cluster.BucketWidth).Seconds()) + 2
		for membership, want := range api.expiries {
			if got := imported.expiries[membership]; max(got-want, want-got) > slack {
				t.Errorf("%q: %q lasts until %d by the API, and until %d by the import", c.args, membership, want, got)
			}
		}
		if len(imported.expiries) != len(api.expiries) {
			t.Errorf("%q: the API gives %d memberships, and the import %d", c.args, len(api.expiries), len(imported.expiries))
		}
	}
}

func TestADryRunKnowsTheLongestLifetime(t *testing.T) {
	if got := config.Default().Write.LifetimeMax; got != record.DefaultLifetimeMax {
		t.Errorf("the default of write.lifetime_max is %s", got)
	}
}
