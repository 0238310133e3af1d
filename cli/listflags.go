package cli

import (
	"context"
	"fmt"
	"time"

	"github.com/spf13/pflag"

	"headcount/tools/importer"
	"headcount/tools/source"
)

// listFlags are the flags that say how a list of users is read, for erase and lookup.
type listFlags struct {
	from string
	file fileFlags

	lookup bool // see [source.File.Lookup]
}

func (l *listFlags) define(f *pflag.FlagSet) {
	f.StringVar(&l.from, "from", "", "`format` of FILE (- for standard input): csv, xlsx, parquet, ndjson or copy (default: detected, except copy)")
	f.StringVar(&l.file.columns, "columns", "", "`name` of the column with the IDs, if it is not recognized")
	l.file.defineReading(f)
}

// open returns a source of the IDs in some files. The caller closes it.
func (l *listFlags) open(ctx context.Context, paths []string, o importer.Options) (*source.Files, error) {
	if !isFileFormat(l.from) {
		return nil, wrongUsage("--from %q: say csv, xlsx, parquet, ndjson or copy, or leave it out", l.from)
	}
	like, err := l.file.source(l.from, time.UTC)
	if err != nil {
		return nil, err
	}
	if len(like.Columns) > 1 {
		return nil, wrongUsage("--columns %q: name only the column with the IDs, because the command concerns all segments of the users", l.file.columns)
	}
	like.IDsOnly, like.Lookup = true, l.lookup
	files, err := source.OpenFiles(ctx, paths, *like)
	if err != nil {
		return nil, err
	}
	if name := files.Unfinished(); name != "" {
		err = fmt.Errorf("%s shows that a job or a copy has not finished, so users may be missing; nothing was changed: wait for the job to finish, or delete that path if it is a leftover", name)
	} else {
		err = checkInputs(files, o)
	}
	if err != nil {
		files.Close()
		return nil, err
	}
	return files, nil
}
