package source

import (
	"context"
	"errors"
	"io"
	"runtime"
	"sync"

	"golang.org/x/sync/errgroup"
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

// Check reads all files, and returns the error that [Files.Read] would meet. Now and then it calls advanced, from one goroutine
// at a time, which may call [ProgressOf]. The input must have no pipe: see [Files.KeepPipes].
func (f *Files) Check(ctx context.Context, advanced func()) error {
	if f.passesInParallel(ctx, advanced) {
		return nil
	}
	like := f.like
	defer func() { f.like, f.unwanted = like, 0 }()
	f.like.Notes, f.like.labelled = new(Notes), true
	return f.Read(ctx, "", everyStep(advanced))
}

// everyStep returns a function that drops memberships, and calls do after every checkStep of them.
func everyStep(do func()) func(Found) error {
	read := 0
	return func(Found) error {
		if read++; read%checkStep == 0 {
			do()
		}
		return nil
	}
}

// passesInParallel reads each file by itself, and reports whether that rules out an error. If not, only reading them in order
// tells whether there is one, and which comes first.
func (f *Files) passesInParallel(ctx context.Context, advanced func()) bool {
	workers := min(len(f.set.Parts), runtime.GOMAXPROCS(0), checksAtOnce)
	canJoin := f.like.OrderBy == "" && f.like.RemoveIf == nil // see [Notes.join]
	if workers == 1 || !canJoin {
		return false
	}
	c := &parallelCheck{files: f, advanced: advanced}
	checks, ctx := errgroup.WithContext(ctx)
	checks.SetLimit(workers)
	for i := range f.set.Parts {
		checks.Go(func() error { return c.checkPart(ctx, i) })
	}
	return checks.Wait() == nil && c.empty < len(f.set.Parts) // Read fails if all files are empty
}

// parallelCheck is what the goroutines of a check share.
type parallelCheck struct {
	files    *Files
	advanced func()

	mu    sync.Mutex // also for the progress of files
	notes Notes      // of the files that have ended
	empty int        // files
}

var errNotesDiffer = errors.New("the files may raise a doubt together")

// checkPart reads a file as if it were the first.
func (c *parallelCheck) checkPart(ctx context.Context, number int) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	part := c.files.set.Parts[number]
	alone := &Files{like: c.files.like, set: c.files.set}
	alone.like.Notes, alone.like.labelled = new(Notes), true
	var reported int64
	report := func(position int64) {
		c.advance(number, position-reported)
		reported = position
	}
	err := alone.readPart(ctx, part, "", everyStep(func() { report(alone.position.Load()) }))
	report(part.Size)

	c.mu.Lock()
	defer c.mu.Unlock()
	if errors.Is(err, ErrEmptyFile) {
		c.empty++
	} else if err != nil {
		return err
	}
	if !c.notes.join(alone.like.Notes) {
		return errNotesDiffer
	}
	return nil
}

func (c *parallelCheck) advance(part int, bytes int64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.files.part = max(c.files.part, part)
	c.files.position.Add(bytes)
	c.advanced()
}
