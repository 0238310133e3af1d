package cli

import (
	"bytes"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"testing"

	"headcount/client"
)

// breakingPipe takes so many writes.
type breakingPipe struct {
	taken  []byte
	writes int
}

func (p *breakingPipe) Write(text []byte) (int, error) {
	if p.writes--; p.writes < 0 {
		return 0, io.ErrClosedPipe
	}
	p.taken = append(p.taken, text...)
	return len(text), nil
}

func TestTheCursorNeverPassesWhatWasPrinted(t *testing.T) {
	path, page := filepath.Join(t.TempDir(), "cursor"), client.ChangesPage{Changes: make([]client.Event, 300), Next: "300"}
	for writes, whole := 1, false; !whole && writes <= 300; writes++ {
		pipe := &breakingPipe{writes: writes}
		err := deliverChanges(page, pipe, path)
		cursor, _ := readCursor(path)
		whole = bytes.Count(pipe.taken, []byte("\n")) == 300
		if whole != (cursor == "300") || whole == errors.Is(err, io.ErrClosedPipe) || !bytes.HasSuffix(pipe.taken, []byte("}\n")) {
			t.Fatalf("after %d writes: cursor %q, %v, printed %s", writes, cursor, err, pipe.taken)
		}
	}
}

func TestACursorFileThatCannotBeUsedIsKept(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		http.Error(w, `{"type":"urn:headcount:problem:gone","detail":"after `+r.FormValue("after")+`"}`, http.StatusGone)
	}))
	defer server.Close()
	path := filepath.Join(t.TempDir(), "cursor")
	for text, want := range map[string]struct {
		status int
		says   string
	}{"17\n": {exitGone, "after 17"}, "": {exitGone, "after now"}, "u1\nu2\n": {exitFailed, "name a new file"}} {
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		for _, follow := range []string{"", "|--follow"} {
			wantPrinted(t, "changes|--after|now|--url|"+server.URL+"|--cursor-file|"+path+follow, want.status, ".*"+want.says+"\n")
		}
		if kept, _ := os.ReadFile(path); string(kept) != text {
			t.Errorf("%q has become %q", text, kept)
		}
	}
}

func TestAStoredCursorOutranksSince(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		http.Error(w, `{"type":"urn:headcount:problem:gone","detail":"since (`+r.FormValue("since")+`)"}`, http.StatusGone)
	}))
	defer server.Close()
	path := filepath.Join(t.TempDir(), "cursor")
	for cursor, since := range map[string]string{"": `\d+`, "17\n": ""} {
		if err := os.WriteFile(path, []byte(cursor), 0o600); err != nil {
			t.Fatal(err)
		}
		wantPrinted(t, "changes|--since|1h|--url|"+server.URL+"|--cursor-file|"+path, exitGone, `.*since \(`+since+`\)\n`)
	}
}
