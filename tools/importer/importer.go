// Package importer posts the memberships of a source, for `headcount import`, or erases its users. It holds five batches of at most 10,000
// records. One that replaces segments also holds up to 16 MiB of records, and the titles of at most 100,000 segments.
package importer

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"strconv"
	"sync"
	"time"

	"headcount/client"
	"headcount/internal/durable"
	"headcount/internal/record"
	"headcount/tools/dial"
	"headcount/tools/source"
)

const (
	importRecordsMax   = 10_000 // of a request
	importRetriesMax   = 1_000  // of a request: hours, for a cluster that is down or has a full outbox
	importRefusedShown = 20
)

// Options says what [Run] reads, and where it posts it.
type Options struct {
	URL     string // of a node, or of several, separated by commas
	As      dial.Credentials
	From    source.Source
	File    string    // what the messages call the source; "": nothing
	State   string    // path of the state file, for this source and cluster alone; "": none
	Refused string    // path of a file that takes all records that were refused, an object a line; "": none
	Replace bool      // each segment of the source has its users afterwards, and no others; not with State
	DryRun  bool      // reads all, and posts nothing
	Out     io.Writer // takes the report, and the progress bar if it is a terminal

	// Segment is a title that the source is known to have. With Replace, writes to it stand even before its first record is read.
	Segment string

	// Stream has each record count as of when it is read, and not as of the import's beginning. Not with Replace or State.
	Stream bool

	FullSpeed   bool // the import does not wait for the copy in PostgreSQL to keep up
	WaitForCopy bool // the import ends only when member lists have all of its records

	// MaxShrink is the percentage of its count that a segment may lose by Replace; nil: 25, unless it is small.
	MaxShrink *float64
}

// Run posts the memberships of a source, in several requests of 10,000 at once, and retries while the cluster cannot
// take them. Additions and removals take effect in the order of the source.
//
// It may be interrupted and started again: posting a membership twice changes nothing. With a
// state file it continues near the point where it ended, and may report some refused records
// again. Without one it starts from the beginning.
//
// It reads files twice, so that a doubt about them stops it before its first write. Refused records do not stop it.
// They are reported, and the error at the end says how many.
//
// With Replace it reads the whole source before it posts anything, into a temporary file if the source is large. It then
// needs an upload, and posts nothing if a proxy blocks that.
func Run(ctx context.Context, o Options) error {
	return OpenAndRun(ctx, o, func() (source.Source, string, error) { return o.From, o.File, nil })
}

// OpenAndRun is [Run] with the From and the File that open returns. Opening a pipe waits for its first bytes, so the upload
// begins before that, unless the source is needed to check a state file.
func OpenAndRun(ctx context.Context, o Options, open func() (source.Source, string, error)) (err error) {
	opensFirst := o.DryRun || o.State != ""
	if opensFirst {
		if o.From, o.File, err = open(); err != nil {
			return err
		}
	}
	if o.DryRun {
		return dryRun(ctx, o)
	}
	m, err := dialImporter(o)
	if err != nil {
		return err
	}
	defer m.headcount.Close()
	if err := m.resume(ctx); err != nil {
		return err
	}
	return m.run(ctx, func(ctx context.Context) (err error) {
		if !opensFirst {
			if m.o.From, m.o.File, err = open(); err != nil {
				return err
			}
		}
		return m.postAll(ctx)
	})
}

func (m *importer) postAll(ctx context.Context) (err error) {
	if m.o.Refused != "" {
		if m.refusals, err = openRefusals(m.o.Refused, m.resumed); err != nil {
			return err
		}
		defer func() { err = errors.Join(err, m.refusals.Close()) }()
	}
	if m.o.Replace {
		return m.replace(ctx)
	}
	if files, ok := m.o.From.(*source.Files); ok && !m.resumed && !m.o.Stream {
		if err := m.precheck(ctx, files); err != nil {
			return err
		}
	}
	return m.add(ctx)
}

// run does an import within its upload, and at the pace of the copy.
func (m *importer) run(ctx context.Context, do func(context.Context) error) error {
	return m.paced(ctx, func(ctx context.Context) error {
		m.beginLease(ctx)
		defer m.endLease(ctx)
		if m.readsLive() {
			<-m.lease.begun // so the query sees every write that the upload misses
		}
		return do(ctx)
	})
}

// readsLive reports whether the source is as of the moment at which it is read.
func (m *importer) readsLive() bool {
	_, isTable := m.o.From.(*source.Table)
	return isTable
}

func dialImporter(o Options) (m *importer, err error) {
	m = &importer{o: o, output: &output{to: o.Out}, began: time.Now(), written: map[string]bool{}}
	m.headcount, err = o.As.Dial(o.URL, client.Options{RetriesMax: importRetriesMax, Waiting: m.waits, ExactExpiries: true, AllRejections: true})
	return m, err
}

// add posts the records as they are read.
func (m *importer) add(ctx context.Context) error {
	began := time.Now()
	reading, stop := context.WithCancel(ctx)
	defer stop()
	m.window = window{settle: m.settle, post: func(entries []entry, read time.Time) (client.BulkResult, error) {
		result, err := m.post(ctx, entries, read)
		if err != nil {
			stop() // a pipe may give nothing for long
		}
		return result, err
	}}
	stopSending := m.sendInTime(reading)
	err := m.readAll(reading, "importing", m.window.add)
	stopSending()
	if m.o.Stream && err != nil && reading.Err() == nil { // what a stream has given cannot be read again
		err = cmp.Or(m.window.close(nil), err)
	}
	err = m.window.close(err)
	var unsettled error
	if err == nil {
		unsettled = m.headcount.Settle(ctx) // or a request that was given up could undo what follows the import
	}
	m.hideBar()
	err = m.o.named(interrupted(ctx, err))
	if err != nil && m.window.err == nil && m.read == 0 {
		return err // nothing has happened
	}
	m.report(time.Since(began))
	if err != nil {
		err = errors.Join(err, m.file.save(m.state))
		if m.o.Stream {
			return fmt.Errorf("%w (only the stream's first %s arrived for certain: send the others again)", err, m.counted(m.state.Records))
		}
		return fmt.Errorf("%w (start the import again: nothing is counted twice)", err)
	}
	if m.answered {
		m.warnOfEmptySegments(ctx)
		if err := m.tellLater(ctx); err != nil && unsettled == nil {
			unsettled = fmt.Errorf("all records were acknowledged, but import them again if the cluster was restored meanwhile: %w", err)
		}
	}
	if err := errors.Join(m.file.remove(), unsettled); err != nil {
		return err
	}
	switch m.refused {
	case 0:
		return m.checkOutcome()
	case m.state.Records + m.window.filling.problems:
		return fmt.Errorf("refused records: %d; nothing was imported", m.refused)
	}
	return fmt.Errorf("refused records: %d; all other records were imported", m.refused)
}

// interrupted shortens an error that the end of ctx has caused.
func interrupted(ctx context.Context, err error) error {
	if err != nil && ctx.Err() != nil {
		return errors.New("interrupted")
	}
	return err
}

// named puts the file's name in front of an error.
func (o Options) named(err error) error {
	if err == nil || o.File == "" {
		return err
	}
	return fmt.Errorf("%s: %w", o.File, err)
}

// openRefusals opens the file for refused records. An import that continues appends to it.
func openRefusals(path string, continues bool) (*os.File, error) {
	file, err := durable.OpenPrivate(path, continues)
	if err != nil {
		return nil, fmt.Errorf("opening the file for refused records: %w", err)
	}
	return file, nil
}

// importer is the state of one import. It is used by one goroutine at a time, but for [importer.post].
type importer struct {
	*output
	o         Options
	headcount *client.Client
	file      stateFile
	state     importState
	refusals  *os.File // nil: none
	standIn   string   // the title that is sent in place of a record's own, by [importer.tryExpiry]; "": none

	began   time.Time
	written map[string]bool // the titles of its segments and drafts, for WaitForCopy
	resumed bool            // an earlier run has written some of the records

	turn      sync.Mutex // of a stream's reader and of [importer.sendInTime]
	removedIn []string   // the first titles of removals

	lease   *lease
	window  window
	pace    pace
	total   client.BulkResult
	read    int64 // records, refused ones included
	refused int64 // by this import, and by those that it continues

	limits limits // only of a dry run

	answered bool // a node has answered
	onlyIDs  bool // its records are users: see [importer.readUsers]
	checks
	losses
}

// readAll refuses the source's bad records, and calls take with the others.
func (m *importer) readAll(ctx context.Context, doing string, take func(*source.Found) error) error {
	m.show(m.newBar(ctx, doing), m.pace.describe)
	f := new(source.Found) // one for all, since it escapes
	return source.ReadLabelled(ctx, m.o.From, m.state.Mark, func(found source.Found) error {
		if m.o.Stream {
			m.turn.Lock()
			defer m.turn.Unlock()
		}
		if !m.answered { // only now, so that a file that cannot be read needs no cluster
			if err := m.awaitUpload(); err != nil {
				return err
			}
			m.answered = true
		}
		*f = found
		if m.check(f); f.Problem == "" {
			return take(f)
		}
		m.read++
		m.window.filling.problems++
		m.advance(1)
		return m.refuse(entryOf(f), f.Problem)
	})
}

// settle moves the state behind a batch that is acknowledged.
func (m *importer) settle(b *batch) error {
	if err := m.count(b); err != nil {
		return err
	}
	if m.o.WaitForCopy && m.refused == 0 { // otherwise it does not wait, and the titles may be countless
		for _, e := range b.entries {
			m.written[e.Segment] = true
		}
	}
	m.read += int64(len(b.entries))
	m.state.Records += int64(len(b.entries)) + b.problems
	m.state.Refused += int64(len(b.result.Rejections)) + b.problems
	m.state.Mark = b.mark.String()
	return m.file.write(m.state)
}

// shortened quotes a name, and cuts one that is too long to be valid.
func shortened(name string) string {
	if len(name) > record.NameBytesMax {
		return fmt.Sprintf("%.40q… (%d bytes)", name, len(name))
	}
	return strconv.Quote(name)
}

// refuse reports one record.
func (m *importer) refuse(e entry, why string) error {
	if m.refused++; m.refused <= importRefusedShown {
		place := e.place.String()
		if m.o.File != "" {
			place = m.o.File + ": " + place
		}
		names := "ID " + shortened(e.ID)
		if !m.onlyIDs {
			names += ", segment " + shortened(e.Segment)
		}
		m.say("refused: %s: %s: %s", place, names, why)
	}
	if m.refusals == nil {
		return nil
	}
	line, err := json.Marshal(struct {
		Place  string `json:"place"`
		Reason string `json:"reason"`
		client.Change
	}{e.place.String(), why, e.Change})
	if err == nil {
		_, err = m.refusals.Write(append(line, '\n'))
	}
	if err != nil {
		return fmt.Errorf("writing the refused records: %w", err)
	}
	return nil
}
