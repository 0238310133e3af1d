package retention

import (
	"errors"
	"io"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"headcount/internal/testenv/minio"
	"headcount/node/backup"
)

func TestOnlyOurOlderBackupsArePrunedAndOnlyAfterASuccess(t *testing.T) {
	server, place := minio.Start(t), Place{Path: minio.URL + "a", Incarnation: "11111111"}
	name := func(at int64) string { return backup.Dir(place).Name(time.Unix(at, 0)) }
	others := []string{name(1), "ab/" + name(1), "a/b/" + name(1), "a/" + name(1) + ".copy", "a/" + backup.Dir{Incarnation: "00000000"}.Name(time.Unix(1, 0))}
	for _, key := range others {
		server.Put(t, key, nil)
		server.BeginUpload(t, key)
	}
	add := func(at int64, failure error, says string, left ...int64) {
		t.Helper()
		_, err := place.Add(t.Context(), time.Unix(at, 0), 2, func(io.Writer) error { return failure })
		if (err == nil) != (says == "") || err != nil && !strings.Contains(err.Error(), says) {
			t.Errorf("backup %d: %v, want %q", at, err, says)
		}
		want := slices.Clone(others)
		for _, at := range left {
			want = append(want, "a/"+name(at))
		}
		slices.Sort(want)
		if got, last := server.Keys(t, ""), place.Last(t.Context()); !slices.Equal(got, want) || last.At != slices.Max(left) {
			t.Errorf("after backup %d: %q, the last %v; want %q", at, got, last, want)
		}
	}
	add(1, nil, "", 1)
	add(2, nil, "", 1, 2)
	add(3, errors.New("no majority"), "no majority", 1, 2)
	server.Refuse(t, func(r *http.Request) bool { return r.Method == http.MethodDelete })
	add(4, nil, "was written, but older backups could not be removed", 1, 2, 4)
	server.Refuse(t, func(r *http.Request) bool { return r.URL.Query().Has("uploads") })
	add(8, nil, "", 4, 8)

	server.Refuse(t, func(*http.Request) bool { return false })
	killed, underWay := "a/"+name(5), "a/"+name(9)
	server.BeginUpload(t, killed)
	server.BeginUpload(t, underWay)
	add(7, nil, "", 4, 7, 8) // of a second writer, which took longer
	for _, key := range append(others, killed, underWay) {
		if got := server.HasUpload(t, key); got != (key != killed) {
			t.Errorf("%s has an upload: %t", key, got)
		}
	}
}

func TestABackupToAnotherSchemeIsKeptAndReported(t *testing.T) {
	t.Chdir(t.TempDir())
	last, err := Place{Path: "gs://bucket", Incarnation: "11111111"}.Add(t.Context(), time.Unix(7, 0), 1, func(io.Writer) error { return nil })
	if last.At != 7 || err == nil || !strings.Contains(err.Error(), "local directory") {
		t.Errorf("%+v, %v", last, err)
	}
}
