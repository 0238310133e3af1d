package source

import (
	"context"
	"errors"
	"io"
	"runtime"
	"sync"

	"golang.org/x/sync/errgroup"

	"headcount/tools/parts"
)

const (
	checksAtOnce = 4      // each holds the buffers of a file
	checkStep    = 10_000 // memberships between two reports of progress
)

// KeepPipes copies what the pipes give to temporary files, so that it can be read twice.
func (f *Files) KeepPipes(ctx context.Context) error {
	added, err := f.set.KeepPipes(func(pipe io.Reader) io.Reader { return untilDone(ctx, pipe) })
	f.size += added
	return err
}

// Check reads all files, and returns the error that [Files.Read] would meet. Now and then it calls advance with the number of
// memberships since the last call, from one goroutine at a time. The input must have no pipe: see [Files.KeepPipes].
func (f *Files) Check(ctx context.Context, advance func(memberships int)) error {
	if f.passesInParallel(ctx, advance) {
		return nil
	}
	like := f.like
	defer func() { f.like, f.unwanted = like, 0 }()
	f.like.Notes, f.like.labelled = new(Notes), true
	read := 0
	return f.Read(ctx, "", func(Found) error {
		if read++; read%checkStep == 0 {
			advance(checkStep)
		}
		return nil
	})
}

var errNotesDiffer = errors.New("the files may raise a doubt together")

// passesInParallel reads each file by itself, and reports whether that rules out an error. If not, only reading them in order
// tells whether there is one, and which comes first.
func (f *Files) passesInParallel(ctx context.Context, advance func(memberships int)) bool {
	if len(f.set.Parts) == 1 || f.like.OrderBy != "" || f.like.RemoveIf != nil { // see [Notes.join]
		return false
	}
	var mu sync.Mutex
	var all Notes
	finished, total := 0, 0
	checks, ctx := errgroup.WithContext(ctx)
	checks.SetLimit(min(runtime.GOMAXPROCS(0), checksAtOnce))
	for _, part := range f.set.Parts {
		checks.Go(func() error {
			notes, memberships, err := f.checkAlone(ctx, part)
			if err != nil {
				return err
			}
			mu.Lock()
			defer mu.Unlock()
			if !all.join(notes) {
				return errNotesDiffer
			}
			f.part = finished
			f.position.Add(part.Size)
			finished++
			total += memberships
			advance(memberships)
			return nil
		})
	}
	return checks.Wait() == nil && total > 0 // that all files are empty is an error
}

// checkAlone reads a file as if it were the first.
func (f *Files) checkAlone(ctx context.Context, part parts.Part) (notes *Notes, memberships int, err error) {
	if err := ctx.Err(); err != nil {
		return nil, 0, err
	}
	alone := &Files{like: f.like, set: f.set}
	alone.like.Notes, alone.like.labelled = new(Notes), true
	err = alone.readPart(ctx, part, "", func(Found) error {
		memberships++
		return nil
	})
	if errors.Is(err, ErrEmptyFile) {
		err = nil
	}
	return alone.like.Notes, memberships, err
}
