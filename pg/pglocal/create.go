package pglocal

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
)

// superuser is the only role of a private PostgreSQL, database the one that
// initdb makes.
const (
	superuser = "headcount"
	database  = "postgres"
)

// create runs initdb where there is no database yet. It does so in a temporary
// directory and renames that at the end, so that an unfinished database is never used.
func create(ctx context.Context, h home, binDir string, a account) error {
	_, err := os.Stat(h.data())
	if err == nil {
		return nil
	}
	if !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("look for the database: %w", err)
	}
	if err := os.RemoveAll(h.unfinished()); err != nil {
		return fmt.Errorf("remove an unfinished database: %w", err)
	}
	cmd := exec.CommandContext(ctx, filepath.Join(binDir, "initdb"),
		"--pgdata="+h.unfinished(),
		"--username="+superuser,
		"--pwfile="+h.password(),
		"--auth=scram-sha-256",
		"--encoding=UTF8",
		"--locale=C",
	)
	cmd.Dir = string(h)
	cmd.Env = environment(string(h))
	if said, err := runAs(cmd, a); err != nil {
		return fmt.Errorf("create the database with initdb: %w: %s", err, lastWords(said))
	}
	tuning := fmt.Sprintf(config, walCompression(ctx, h, binDir, a))
	if err := appendConfig(filepath.Join(h.unfinished(), "postgresql.conf"), tuning); err != nil {
		return fmt.Errorf("configure the database: %w", err)
	}
	if err := os.Rename(h.unfinished(), h.data()); err != nil {
		return fmt.Errorf("put the new database in place: %w", err)
	}
	dir, err := os.Open(string(h))
	if err != nil {
		return fmt.Errorf("open the directory to sync it: %w", err)
	}
	defer func() { _ = dir.Close() }()
	if err := dir.Sync(); err != nil {
		return fmt.Errorf("sync the directory: %w", err)
	}
	return nil
}

// config holds what ALTER SYSTEM may change, unlike [settings]: how large the log may get
// depends on the disk. With PostgreSQL's own 1 GB, writes all over a table of several million
// memberships bring about one checkpoint after the other.
// The other two make it log fewer and smaller whole pages.
const config = `
max_wal_size = 4GB
checkpoint_timeout = 30min
wal_compression = %s
`

// walCompression returns lz4 if the server has it, which depends on its version and its build.
func walCompression(ctx context.Context, h home, binDir string, a account) string {
	cmd := exec.CommandContext(ctx, filepath.Join(binDir, "postgres"), "-C", "wal_compression", "-D", h.unfinished(), "-c", "wal_compression=lz4")
	cmd.Dir = string(h)
	cmd.Env = environment(string(h))
	if _, err := runAs(cmd, a); err != nil {
		return "on"
	}
	return "lz4"
}

func appendConfig(path, lines string) error {
	file, err := os.OpenFile(path, os.O_WRONLY|os.O_APPEND, 0)
	if err != nil {
		return err
	}
	if _, err = file.WriteString(lines); err == nil {
		err = file.Sync()
	}
	return errors.Join(err, file.Close())
}

// lastWords is the end of what a program said, short enough for an error.
func lastWords(said []byte) []byte {
	const bytesMax = 2000
	if len(said) > bytesMax {
		said = said[len(said)-bytesMax:]
	}
	return said
}
