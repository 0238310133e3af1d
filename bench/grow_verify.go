package main

import (
	"context"
	"fmt"
	"os/exec"
	"strings"
	"syscall"
	"time"

	"github.com/jackc/pgx/v5"
)

// sqlSpoil exchanges the first member and gives the last a wrong expiry. The second statement takes both back.
const (
	sqlSpoil = `CREATE TEMP TABLE spoiled AS (TABLE users ORDER BY id, segment LIMIT 1) UNION ALL (TABLE users ORDER BY id DESC, segment DESC LIMIT 1);
UPDATE users SET id = 'exchanged' WHERE (id, segment) = (SELECT id, segment FROM spoiled ORDER BY id LIMIT 1);
UPDATE users SET expired_segment = expired_segment + '1 hour' WHERE (id, segment) = (SELECT id, segment FROM spoiled ORDER BY id DESC LIMIT 1)`
	sqlMend = `DELETE FROM users WHERE id = 'exchanged'; DELETE FROM users USING spoiled AS s WHERE (users.id, users.segment) = (s.id, s.segment);
INSERT INTO users TABLE spoiled`
)

// measureVerify runs the command under writes: on the copy as it is, and with two wrong rows.
func (c *growCommand) measureVerify(ctx context.Context, w *watched) error {
	database, err := pgx.Connect(ctx, w.cluster.PostgresURL())
	if err != nil {
		return err
	}
	defer func() { _ = database.Close(ctx) }()
	verify := func(what, want string) error {
		command := exec.CommandContext(ctx, c.nodes.Program, "verify", "--url", strings.Join(w.cluster.URLs(), ","), "--dsn", w.cluster.PostgresURL())
		began := time.Now()
		if said, err := command.CombinedOutput(); !strings.Contains(string(said), want) {
			return fmt.Errorf("%s: %v, want %q: %s", what, err, want, said)
		}
		w.found.State(what+", s", time.Since(began).Seconds())
		w.found.State(what+", its most resident KiB", float64(command.ProcessState.SysUsage().(*syscall.Rusage).Maxrss))
		return nil
	}
	return w.beside(ctx, "verifying", c.rate, func() error {
		if err := verify("verify finds the copy equal", " 0 different, 0 not decided"); err != nil {
			return err
		}
		if _, err := database.Exec(ctx, sqlSpoil); err != nil {
			return err
		}
		if err := verify("verify finds an exchanged member and a wrong expiry", "at least 2 rows"); err != nil {
			return err
		}
		_, err := database.Exec(ctx, sqlMend)
		return err
	})
}
