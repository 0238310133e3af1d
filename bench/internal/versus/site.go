package versus

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"

	"headcount/bench/internal/drive"
	"headcount/bench/local"
	"headcount/client"
	"headcount/internal/durable"
	"headcount/pg/pglocal"
)

const (
	postgresPorts   = 30 // above the first node's port
	sharedBuffersMB = 2048
	lookEvery       = 20 * time.Millisecond
)

var postgresSettings = []string{`ALTER SYSTEM SET work_mem = '256MB'`, `ALTER SYSTEM SET max_wal_size = '8GB'`, `SELECT pg_reload_conf()`}

// site is a cluster with its PostgreSQL and the receiver of its webhook, for one run of one program.
type site struct {
	Options
	inputs
	program  string
	server   *pglocal.Server
	plain    *pgx.Conn
	cluster  *local.Cluster
	client   *client.Client
	receiver *receiver
	browser  *browser // nil until it is needed
}

// onSite calls do with a new site, and removes that afterwards.
func onSite(ctx context.Context, o Options, program string, in inputs, do func(*site) error) (err error) {
	s := &site{Options: o, inputs: in, program: program}
	dir := filepath.Join(o.Nodes.Dir, "postgresql")
	if s.server, err = pglocal.Start(ctx, pglocal.Options{Dir: dir, Port: o.Nodes.Port + postgresPorts, SharedBuffersMB: sharedBuffersMB}); err != nil {
		return err
	}
	defer func() { s.server.Kill(); err = errors.Join(err, os.RemoveAll(dir)) }()
	if s.plain, err = pgx.Connect(ctx, s.server.URL()); err != nil {
		return err
	}
	defer func() { _ = s.plain.Close(ctx) }() // the server goes too
	for _, sql := range postgresSettings {
		if _, err := s.plain.Exec(ctx, sql); err != nil {
			return err
		}
	}
	if s.receiver, err = startReceiver(o.Nodes.Port + postgresPorts + 1); err != nil {
		return err
	}
	defer s.receiver.close()
	nodes := o.Nodes
	nodes.Program, nodes.Postgres = program, s.server.URL()
	nodes.Settings = local.Settings{
		"http": {"member_lists: true"}, "cluster": {"segments_max: 100000"}, "changes": {s.receiver.setting("hooked")},
		"postgres": {"check_every: 0s"}, // or it falls into long runs only
	}.With(nodes.Settings)
	if s.cluster, err = local.Start(ctx, nodes); err != nil {
		return err
	}
	defer func() { err = errors.Join(err, s.cluster.Stop()) }()
	if s.client, err = client.New(client.Options{RetriesMax: 10}, s.cluster.URLs()...); err != nil {
		return err
	}
	defer s.client.Close()
	defer func() { s.browser.close() }()
	if err := s.awaitCopy(ctx); err != nil {
		return err
	}
	if _, err := s.plain.Exec(ctx, plainSchema); err != nil {
		return err
	}
	return do(s)
}

func (s *site) prepare(ctx context.Context, j job) error {
	if j.before != nil {
		if err := j.before(s, ctx); err != nil {
			return err
		}
	}
	return s.settle(ctx)
}

// settle keeps what one job has left to do out of the time of the next.
func (s *site) settle(ctx context.Context) error {
	drive.AwaitRest(ctx, s.cluster.Pids())
	_, err := s.plain.Exec(ctx, `CHECKPOINT`)
	return err
}

// doOurs does a job with Headcount, until PostgreSQL has its writes.
func (s *site) doOurs(ctx context.Context, j job) (peakMiB float64, err error) {
	if j.args != nil {
		peakMiB, err = s.command(ctx, j)
	}
	if err == nil && j.then != nil {
		err = j.then(s, ctx)
	}
	if err != nil || !j.writes() {
		return peakMiB, err
	}
	return peakMiB, s.awaitCopy(ctx)
}

// command runs the program among the inputs, and drops its output.
func (s *site) command(ctx context.Context, j job) (peakMiB float64, _ error) {
	var said bytes.Buffer
	command := exec.CommandContext(ctx, s.program, j.args...)
	command.Dir, command.Stderr = s.dir, &said
	command.Env = append(os.Environ(), "HEADCOUNT_URL="+strings.Join(s.cluster.URLs(), ","), "HEADCOUNT_POSTGRES_URL="+s.server.URL())
	if j.stdin != "" {
		file, err := os.Open(filepath.Join(s.dir, j.stdin))
		if err != nil {
			return 0, err
		}
		defer func() { _ = file.Close() }() // it is only read
		command.Stdin = file
	}
	if err := command.Start(); err != nil {
		return 0, err
	}
	ended := make(chan error, 1)
	go func() { ended <- command.Wait() }()
	for { // the peak that a process leaves behind includes the memory of its parent
		select {
		case <-time.After(lookEvery):
			peakMiB = max(peakMiB, float64(local.PeakMemory(command.Process.Pid))/(1<<20))
		case err := <-ended:
			if err != nil {
				return 0, fmt.Errorf("%w: %s", err, said.Bytes())
			}
			return peakMiB, nil
		}
	}
}

// awaitCopy waits until PostgreSQL has the writes that are acknowledged now.
func (s *site) awaitCopy(ctx context.Context) error {
	_, version, err := s.client.ReplacedSince(ctx, "vip", nil)
	if err != nil {
		return err
	}
	return s.await(ctx, func() (bool, error) {
		stage, err := s.client.Copied(ctx, client.AtLeast(version))
		return stage == client.CopyDone, err
	})
}

func (s *site) await(ctx context.Context, holds func() (bool, error)) error {
	for began := time.Now(); ; {
		if done, err := holds(); done || err != nil {
			return err
		}
		pause := max(lookEvery, time.Since(began)/100) // so that looking takes little of the processors
		if err := errors.Join(s.cluster.Failed(), drive.Sleep(ctx, pause)); err != nil {
			return err
		}
	}
}

func (s *site) doPlain(ctx context.Context, j job) error {
	for _, step := range j.plain {
		if err := s.doStep(ctx, step); err != nil {
			return fmt.Errorf("%s: %w", step.sql, err)
		}
	}
	if j.plainThen != nil {
		return j.plainThen(s, ctx)
	}
	return nil
}

func (s *site) doStep(ctx context.Context, step step) error {
	conn := s.plain.PgConn()
	switch {
	case step.from != "":
		file, err := os.Open(filepath.Join(s.dir, step.from))
		if err != nil {
			return err
		}
		_, err = conn.CopyFrom(ctx, file, step.sql)
		return errors.Join(err, file.Close())
	case step.to == nowhere:
		_, err := conn.CopyTo(ctx, io.Discard, step.sql)
		return err
	case step.to != "":
		return durable.ReplacePrivate(filepath.Join(s.dir, step.to), func(file io.Writer) error {
			out := bufio.NewWriterSize(file, 1<<16)
			_, err := conn.CopyTo(ctx, out, step.sql)
			return errors.Join(err, out.Flush())
		})
	}
	return conn.Exec(ctx, step.sql).Close()
}

// compareTables fails unless the jobs have had the same effect on both sides.
func (s *site) compareTables(ctx context.Context) error {
	const summary = `SELECT count(*), sum(hashtext(id || segment)) FROM `
	var equal bool
	if err := s.plain.QueryRow(ctx, `SELECT ours = theirs FROM (`+summary+`public.users) AS ours, (`+summary+`plain.users) AS theirs`).Scan(&equal); err != nil || equal {
		return err
	}
	return errors.New("the commands and plain SQL have left different members")
}

func (s *site) vacuum(ctx context.Context) error {
	_, err := s.plain.Exec(ctx, `VACUUM ANALYZE`)
	return err
}

func (s *site) saveAudience(ctx context.Context) error {
	_, err := s.command(ctx, job{args: []string{"saved", "put", "reachable", "vip AND NOT optout"}})
	return err
}

func (s *site) watchEmptySegments(ctx context.Context) error {
	for _, title := range []string{"fed", "hooked"} {
		if _, err := s.client.Watch(ctx, title); err != nil {
			return err
		}
	}
	return s.awaitWatches(ctx)
}

// awaitWatches waits until the present members of all watched segments will give an event when they leave.
func (s *site) awaitWatches(ctx context.Context) error {
	return s.await(ctx, func() (seeded bool, err error) {
		err = s.plain.QueryRow(ctx, `SELECT bool_and(seeding IS NULL) IS TRUE FROM public.headcount_watches`).Scan(&seeded)
		return seeded, err
	})
}
