//go:build linux

package follow

import (
	"bufio"
	"context"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"headcount/pg/feed"
	"headcount/systemtest/internal/harness"
)

// eventsPerLifeMax bounds the new events after which the command is killed. Counting events, not time, puts most
// kills between printing a page and storing its cursor.
const eventsPerLifeMax = 1500

// Reader is headcount changes --follow, which gets SIGKILL at random and resumes from its cursor file.
type Reader struct {
	*Replay
	t                 testing.TB
	urls, cursor, log string
}

// StartReader follows the feed from its beginning until the test ends.
func StartReader(t testing.TB, nodes []*harness.Node, seed uint64) *Reader {
	dir := t.TempDir()
	r := &Reader{
		Replay: newReplay("killed"), t: t, urls: strings.Join(harness.Bases(nodes), ","),
		cursor: filepath.Join(dir, "cursor"), log: filepath.Join(dir, "log"),
	}
	var running sync.WaitGroup
	running.Go(func() {
		for rng := rand.New(rand.NewPCG(seed, 0)); t.Context().Err() == nil; r.count("killed") {
			if err := r.live(1 + rng.IntN(eventsPerLifeMax)); err != nil {
				t.Errorf("headcount changes: %v", err)
				return
			}
		}
	})
	t.Cleanup(func() { running.Wait(); harness.ReportLog(t, "the reader", r.log) })
	return r
}

// live runs the command, kills it after so many new events, and takes every whole line that it has printed.
func (r *Reader) live(events int) error {
	printed, stdout, err := os.Pipe()
	if err != nil {
		return err
	}
	defer func() { _ = printed.Close() }()
	p := harness.StartWith(r.t, harness.Program, "the reader", stdout, harness.AppendTo(r.t, r.log),
		"changes", "--follow", "--cursor-file", r.cursor, "--url", r.urls)
	defer p.Kill()
	defer context.AfterFunc(r.t.Context(), p.Kill)()
	lines := bufio.NewReader(printed)
	for line, err := lines.ReadBytes('\n'); err == nil; line, err = lines.ReadBytes('\n') {
		var change feed.Change
		if err := json.Unmarshal(line, &change); err != nil {
			return fmt.Errorf("%w in %q", err, line)
		}
		switch back, err := r.apply(change); {
		case err != nil:
			return err
		case back > feed.LimitMax:
			return fmt.Errorf("it resumes %d events back, which is more than a page", back)
		case back == 0:
			if events--; events == 0 {
				p.Kill()
			}
		}
	}
	if <-p.Done; events > 0 && r.t.Context().Err() == nil {
		return fmt.Errorf("it ended by itself: %v", p.Err)
	}
	return nil
}
