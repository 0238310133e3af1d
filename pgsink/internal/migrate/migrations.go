package migrate

import (
	"embed"
	"io/fs"
	"strings"
	"sync"
)

//go:embed migrations/*.sql
var migrationFiles embed.FS

// migration is one step of the schema: from version-1 to version, and back.
type migration struct {
	version  int
	name     string
	up, down string // SQL
}

// migrations are all there are, in order. Their files are named like 0001_users.up.sql, which a test checks.
var migrations = sync.OnceValue(func() (all []migration) {
	paths, _ := fs.Glob(migrationFiles, "migrations/*.up.sql") // sorted
	for i, path := range paths {
		stem := strings.TrimSuffix(path, ".up.sql")
		_, name, _ := strings.Cut(stem, "_")
		up, _ := migrationFiles.ReadFile(path)
		down, _ := migrationFiles.ReadFile(stem + ".down.sql")
		all = append(all, migration{i + 1, name, string(up), string(down)})
	}
	return all
})
