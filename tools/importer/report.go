package importer

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"headcount/client"
	"headcount/tools/display"
	"headcount/tools/source"
)

// newBar starts a bar of the bytes of files, or of the records of another source.
func (m *importer) newBar(ctx context.Context, doing string) display.Bar {
	size := source.ProgressOf(m.o.From).Size
	if size == 0 {
		return display.NewBar(m.o.Out, doing, max(-1, m.o.From.Estimate(ctx)-m.state.Records))
	}
	return display.NewByteBar(m.o.Out, doing, size, func() (label string, read int64) {
		p := source.ProgressOf(m.o.From)
		if p.Files > 1 {
			label = fmt.Sprintf("%s file %d of %d", doing, p.File, p.Files)
		}
		return label, p.Read
	})
}

// report says what an import did, and what it took for granted.
func (m *importer) report(took time.Duration) {
	read := m.counted(m.read)
	if m.hasLists() {
		read = display.Counted(source.ProgressOf(m.o.From).Records, "record") + " with " + read
	}
	fmt.Fprintf(m.output, "read %s in %s (%.0f/s): %d created, %d renewed, %d unchanged, %d expired, %d refused\n",
		read, took.Round(time.Millisecond), float64(m.read)/took.Seconds(),
		m.total.Created, m.total.Renewed, m.total.Unchanged, m.total.Expired, m.refused)
	m.remarks()
}

// hasLists reports whether some record gives more or less than one membership.
func (m *importer) hasLists() bool {
	p := source.ProgressOf(m.o.From)
	return p.EmptyLists+p.LongLists > 0
}

// counted writes a number of memberships, and calls them records if that is the same.
func (m *importer) counted(n int64) string {
	if m.hasLists() {
		return display.Counted(n, "membership")
	}
	return display.Counted(n, "record")
}

func (m *importer) remarks() {
	p := source.ProgressOf(m.o.From)
	if p.Note != "" {
		fmt.Fprintln(m.output, p.Note)
	}
	if p.UnwantedFiles > 0 {
		fmt.Fprintf(m.output, "skipped %s because of --where\n", display.Counted(p.UnwantedFiles, "file"))
	}
	if p.Unwanted > 0 {
		fmt.Fprintf(m.output, "skipped %s because of --where\n", display.Counted(p.Unwanted, "record"))
	}
	if n := p.EmptyLists; n > 0 {
		fmt.Fprintf(m.output, "skipped %s with an empty list of segments\n", display.Counted(n, "record"))
	}
	if m.total.Deleted+m.total.Absent > 0 {
		fmt.Fprintf(m.output, "ended %s; %d more did not exist\n", display.Counted(m.total.Deleted, "membership"), m.total.Absent)
	}
	if m.total.Suppressed > 0 {
		fmt.Fprintf(m.output, "left out %s of suppressed users\n", m.counted(m.total.Suppressed))
	}
	if m.total.Superseded > 0 {
		fmt.Fprintf(m.output, "left out %s that newer writes or erasures have superseded\n", m.counted(m.total.Superseded))
	}
	if m.trimmed > 0 {
		fmt.Fprintf(m.output, "cut the spaces around %s: --verbatim keeps them\n", display.Counted(m.trimmed, "name"))
	}
	if p.Cleaned > 0 {
		fmt.Fprintf(m.output, "cut the invisible characters %U around %s, such as %+.130q: the cluster may have the untrimmed names too, from the API or an earlier import; --verbatim keeps them\n",
			p.Invisible, display.Counted(p.Cleaned, "name"), p.FirstCleaned)
	}
	if m.noExpiry > 0 {
		fmt.Fprintf(m.output, "%s had no expiry and got the cluster's default, which is permanent only in a protected segment: --expires-in gives another\n", m.counted(int64(m.noExpiry)))
	}
	if m.permanent > 0 {
		fmt.Fprintf(m.output, "%s will never expire\n", m.counted(int64(m.permanent)))
	}
	if m.far > 0 && (m.o.DryRun && !m.limits.areKnown() || m.farRefused) {
		fmt.Fprintf(m.output, "warning: the expiry of %s is more than 400 days ahead, first in %s (%s): a cluster refuses that unless write.lifetime_max is raised; for a file, --cap-expiry 365d shortens it\n",
			m.counted(int64(m.far)), m.firstFar.place, m.firstFar.Expiry.Time().Format(time.DateOnly))
	}
	if m.refused > importRefusedShown && m.refusals == nil {
		fmt.Fprintf(m.output, "and %s: --refused FILE collects all of them\n", display.Counted(m.refused-importRefusedShown, "more refused record"))
	}
}

// defaultSegmentsMax is the default of cluster.segments_max.
const defaultSegmentsMax = 10_000

// dryRunShown is how many memberships a dry run prints.
const dryRunShown = 10

// dryRun reads a source as [Run] does, and prints the first memberships. If no node answers, it
// warns of what a cluster with the default settings refuses.
//
// It refuses the same input as Run, except a title with spaces at its ends, which the cluster refuses only for a new segment.
func dryRun(ctx context.Context, o Options) (err error) {
	m := &importer{o: o, output: &output{to: o.Out}}
	if o.Refused != "" {
		if m.refusals, err = openRefusals(o.Refused, false); err != nil {
			return err
		}
		defer func() { err = errors.Join(err, m.refusals.Close()) }()
	}
	if m.limits, err = askLimits(ctx, o, "write", "add"); err != nil {
		return err
	}
	lists := newLists()
	defer lists.spool.Close()
	shown, titles, now := 0, map[string]bool{}, client.At(time.Now())
	err = o.From.Read(ctx, "", func(f source.Found) error {
		m.read++
		if err := m.limits.judge(&f, o.Replace); err != nil {
			return err
		}
		if m.check(&f); f.Problem != "" {
			return m.refuse(entryOf(&f), f.Problem)
		}
		if o.Replace {
			if err := lists.add(&f); err != nil {
				return err
			}
		}
		if !f.Remove && f.Expiry != 0 && f.Expiry <= now {
			m.total.Expired++
		}
		if len(titles) <= defaultSegmentsMax && !f.Remove {
			titles[f.Segment] = true
		}
		if shown++; shown > dryRunShown {
			return nil
		}
		until := "for the cluster's default"
		if f.Remove {
			until = "ends"
		} else if f.Expiry == client.Never {
			until = "never expires"
		} else if f.Expiry != 0 {
			until = "until " + f.Expiry.Time().Format(time.RFC3339)
		}
		if f.Order != "" {
			until += ", with the order " + string(f.Order)
		}
		_, err := fmt.Fprintf(o.Out, "%q in %q %s\n", f.ID, f.Segment, until)
		return err
	})
	if err != nil {
		return o.named(err)
	}
	fmt.Fprintf(o.Out, "dry run: %s would be posted, and %d refused\n", m.counted(m.read-m.refused), m.refused)
	m.remarks()
	if len(titles) > defaultSegmentsMax {
		fmt.Fprintf(o.Out, "warning: there are more than %d segments: a cluster refuses the extra segments unless cluster.segments_max is raised\n", defaultSegmentsMax)
	}
	if m.refused > 0 {
		return fmt.Errorf("refused records: %d", m.refused)
	}
	if o.Replace {
		if err := cmp.Or(lists.checkPeopled(), m.checkSkipped(lists)); err != nil {
			return err
		}
		return m.checkShrinksDry(ctx, lists)
	}
	return m.checkOutcome()
}
