package main

import (
	"bytes"
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strconv"
	"strings"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/parquet-go/parquet-go"

	"headcount/bench/internal/drive"
	"headcount/bench/internal/report"
	"headcount/bench/local"
	"headcount/client"
	"headcount/internal/child"
)

const (
	importParts    = 10 // files of a folder, so that they grow with the rows
	importSegments = 100
	importLook     = 20 * time.Millisecond // between two looks at an import
)

// importCommand measures `headcount import` from folders of CSV and of Parquet files, beside a fill by the load generator.
type importCommand struct {
	nodes      local.Options
	against    string
	rows, runs int
}

func (c *importCommand) define(flags *flag.FlagSet) {
	defineNodes(flags, &c.nodes)
	definePostgres(flags, &c.nodes)
	flags.StringVar(&c.against, "against", "", "another headcount `program`, which imports the large folders too, into clusters of the first")
	flags.IntVar(&c.rows, "rows", 10_000_000, "rows of the large folders; the small ones have a tenth")
	flags.IntVar(&c.runs, "runs", 3, "imports of each folder, each into a new cluster")
}

func (c *importCommand) validate() error {
	return errors.Join(within("rows", c.rows, 100_000, heldMax), within("runs", c.runs, 1, runsMax))
}

func (c *importCommand) starts() *local.Options { return &c.nodes }

// importRun is what one process of import took.
type importRun struct {
	Name             string  `json:"name"`
	Created          int     `json:"created"` // memberships
	Seconds          float64 `json:"seconds"`
	ProcessorSeconds float64 `json:"processorSeconds"`
	PeakBytes        int64   `json:"peakBytes"` // resident
	Said             string  `json:"said"`
}

type importReport struct {
	Runs []importRun `json:"runs"`
}

func (r *importReport) Failure() string { return "" }

func (r *importReport) Print(out io.Writer) {
	fmt.Fprintf(out, "%d files in a folder, three nodes, %d processors; processor time and memory are the importer's\n", importParts, runtime.NumCPU())
	rows := [][]string{{"", "created", "seconds", "rows/s", "processor s", "peak MiB"}}
	for _, run := range r.Runs {
		rows = append(rows, []string{
			run.Name, report.Grouped(float64(run.Created)), report.Hundredths(run.Seconds), report.Grouped(float64(run.Created) / run.Seconds),
			report.Hundredths(run.ProcessorSeconds), report.Grouped(float64(run.PeakBytes) / (1 << 20)),
		})
	}
	report.PrintTable(out, rows)
}

func (c *importCommand) run(ctx context.Context, errs io.Writer) (report.Report, error) {
	found := &importReport{}
	for _, rows := range []int{c.rows / 10, c.rows} {
		if err := writeParts(c.folder("CSV", rows), c.folder("Parquet", rows), rows); err != nil {
			return nil, err
		}
		for range c.runs {
			fmt.Fprintf(errs, "importing %d rows\n", rows)
			if err := c.turn(ctx, found, rows); err != nil {
				return nil, err
			}
		}
	}
	return found, c.fill(ctx, found, c.nodes.Program, "Parquet", c.rows, true)
}

// turn imports both folders of a size.
func (c *importCommand) turn(ctx context.Context, found *importReport, rows int) (err error) {
	for _, format := range []string{"CSV", "Parquet"} {
		if err == nil {
			err = c.fill(ctx, found, c.nodes.Program, format, rows, false)
		}
		if err == nil && rows == c.rows && format == "CSV" { // between the two that it is compared with
			err = c.generate(ctx, found)
		}
	}
	for _, format := range []string{"CSV", "Parquet"} {
		if err == nil && rows == c.rows && c.against != "" {
			err = c.fill(ctx, found, c.against, format, rows, false)
		}
	}
	return err
}

// generate fills a new cluster with such rows as the other benchmarks do, without reading any.
func (c *importCommand) generate(ctx context.Context, found *importReport) error {
	s, _, err := drive.StartCluster(ctx, c.nodes)
	if err != nil {
		return err
	}
	var next atomic.Int64
	began := time.Now()
	created, err := drive.Fill(ctx, s, drive.Workload{Users: c.rows, Segments: importSegments, Bulk: bulkRecords, Prefix: "import-", Source: func() drive.Membership {
		i := int(next.Add(1))
		return drive.Membership{User: uint32(i), Segment: uint32(i % importSegments), Expiry: began.Unix() + 24*60*60 + int64(importSpread(i)>>44)}
	}}, c.rows)
	found.Runs = append(found.Runs, importRun{Name: "load generator", Created: int(created), Seconds: time.Since(began).Seconds()})
	return errors.Join(err, s.Stop())
}

func (c *importCommand) folder(format string, rows int) string {
	return filepath.Join(c.nodes.Dir, fmt.Sprint(format, "-", rows))
}

// fill imports a folder into a new cluster, and checks that all its rows are counted.
func (c *importCommand) fill(ctx context.Context, found *importReport, program, format string, rows int, killHalfway bool) (err error) {
	cluster, err := local.Start(ctx, c.nodes)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, cluster.Stop()) }()
	headcount, err := client.New(client.Options{RetriesMax: 10}, cluster.URLs()...)
	if err != nil {
		return err
	}
	defer headcount.Close()
	held := func() (sum int) { // 0 after an error, which the check below then reports
		counts, _ := headcount.Counts(ctx, client.Linearizable())
		for _, count := range counts {
			sum += int(count.UsersCount)
		}
		return sum
	}
	args := []string{"import", "--url", cluster.URLs()[0], "--state", filepath.Join(c.nodes.Dir, "state"), c.folder(format, rows)}
	name, before := format, 0
	if program == c.against {
		name += ", " + otherProgram
	} else {
		args = append(args, "--full-speed")
	}
	if killHalfway {
		run, err := watchImport(ctx, program, args, func() bool { return held() >= rows/2 })
		if err != nil {
			return err
		}
		run.Name, run.Created = format+", until kill -9", held()
		name, before, found.Runs = format+", resumed", run.Created, append(found.Runs, run)
	}
	run, err := watchImport(ctx, program, args, func() bool { return false })
	run.Name, run.Created = name, held()-before
	found.Runs = append(found.Runs, run)
	if err == nil && (before+run.Created != rows || killHalfway != strings.Contains(run.Said, "going on after")) {
		err = fmt.Errorf("%s: %d of %d rows are counted, and the import said: %s", name, before+run.Created, rows, run.Said)
	}
	return err
}

// watchImport runs headcount until it ends, or is to be killed.
func watchImport(ctx context.Context, program string, args []string, kill func() bool) (run importRun, err error) {
	var said bytes.Buffer
	command := exec.CommandContext(ctx, program, args...)
	command.Stdout, command.Stderr = &said, &said
	began := time.Now()
	ended, err := child.Start(command, syscall.SIGKILL)
	for killed := false; err == nil; {
		select {
		case <-ended:
			state := command.ProcessState
			run.Seconds, run.ProcessorSeconds, run.Said = time.Since(began).Seconds(), (state.UserTime() + state.SystemTime()).Seconds(), said.String()
			if !killed && !state.Success() {
				err = fmt.Errorf("the import failed: %s", run.Said)
			}
			return run, err
		case <-time.After(importLook):
			// The usage that wait reports would include this program's memory at the fork.
			run.PeakBytes = max(run.PeakBytes, local.PeakMemory(command.Process.Pid))
			killed = killed || kill() && command.Process.Kill() == nil
		}
	}
	return run, err
}

// importSpread gives a row its ID, and by its upper 20 bits its lifetime. The factor is odd, so no two are equal.
func importSpread(row int) uint64 { return uint64(row) * 0x9e3779b97f4a7c15 }

// writeParts writes the same rows to two folders, as Spark would.
func writeParts(csvFolder, parquetFolder string, rows int) error {
	type row struct {
		ID      string    `parquet:"user_id,optional"`
		Segment string    `parquet:"segment,optional,dict"`
		Expiry  time.Time `parquet:"expires_at,optional,timestamp(microsecond)"`
	}
	err := errors.Join(os.Mkdir(csvFolder, 0o700), os.Mkdir(parquetFolder, 0o700))
	tomorrow := time.Now().UTC().Truncate(time.Second).Add(24 * time.Hour)
	for part := 0; part < importParts && err == nil; part++ {
		text, table := []byte("user_id,segment,expires_at\n"), []row(nil)
		for i := part * rows / importParts; i < (part+1)*rows/importParts; i++ {
			spread := importSpread(i)
			r := row{strconv.FormatUint(spread, 16), fmt.Sprint("segment-", i%importSegments), tomorrow.Add(time.Duration(spread>>44) * time.Second)}
			text, table = fmt.Appendf(text, "%s,%s,%s\n", r.ID, r.Segment, r.Expiry.Format("2006-01-02T15:04:05.000Z")), append(table, r)
		}
		name := fmt.Sprintf("part-%05d", part)
		err = errors.Join(
			os.WriteFile(filepath.Join(csvFolder, name+".csv"), text, 0o600),
			parquet.WriteFile(filepath.Join(parquetFolder, name+".snappy.parquet"), table, parquet.Compression(&parquet.Snappy), parquet.DataPageVersion(1)))
	}
	return err
}
