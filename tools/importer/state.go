package importer

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"os"
	"path/filepath"
	"time"

	"headcount/internal/durable"
	"headcount/tools/display"
	"headcount/tools/source"
)

// stateEvery is how often the state file is written, at most.
const stateEvery = time.Second

// importState is the progress of an import, kept in a file so that an interrupted import can
// continue. Everything up to Mark has been acknowledged.
type importState struct {
	Source  string `json:"source"`
	Cluster string `json:"cluster"` // its incarnation
	Mark    string `json:"mark"`
	Records int64  `json:"records"` // up to Mark
	Refused int64  `json:"refused"` // of them

	Began  time.Time `json:"began,omitzero"`   // of the first run; zero in a file of 0.5.0 or earlier
	Upload string    `json:"upload,omitempty"` // its ID, if the import has one
}

// resume reads the state file, if the import has one.
func (m *importer) resume(ctx context.Context) error {
	if m.o.State == "" {
		return nil
	}
	if err := firstAnswer(ctx, m.headcount, firstAnswerMax); err != nil {
		return err
	}
	status, err := m.headcount.Cluster(ctx)
	if err != nil && !hasStatus(err, http.StatusForbidden) { // only operators may be told which cluster it is
		return err
	}
	m.file = stateFile{path: m.o.State}
	state, err := m.file.read(m.o.From, cmp.Or(status.Cluster.Incarnation, m.o.URL))
	if err != nil {
		return err
	}
	if state.Mark == "" {
		state.Records, state.Refused, state.Began = 0, 0, m.began // the source is read from the beginning
	} else {
		m.say("going on after %s, as %s says", display.Counted(state.Records, "record"), m.o.State)
	}
	m.state, m.refused, m.resumed = state, state.Refused, state.Mark != ""
	return nil
}

// stateFile keeps the state of one import. Without a path it does nothing.
type stateFile struct {
	path    string
	written time.Time
}

// read returns the state of an interrupted import from the source into the cluster.
func (f *stateFile) read(from source.Source, cluster string) (importState, error) {
	state := importState{Source: from.Name(), Cluster: cluster}
	data, err := os.ReadFile(f.path)
	if errors.Is(err, fs.ErrNotExist) {
		if _, err := os.Stat(filepath.Dir(f.path)); err != nil {
			return state, fmt.Errorf("--state needs a local folder that exists, so nothing was posted: %w", err)
		}
		return state, nil
	}
	if err != nil {
		return state, fmt.Errorf("reading the state file: %w", err)
	}
	var kept importState
	if err := json.Unmarshal(data, &kept); err != nil {
		return state, fmt.Errorf("the state file %s is damaged (%w): delete it to start from the beginning", f.path, err)
	}
	// Another option may settle a doubt, within the same upload. Other files may be newer than the erasures that the upload keeps.
	if files, ok := from.(*source.Files); ok && kept.Mark == "" && files.AreNamedIn(kept.Source) {
		kept.Source = state.Source
	}
	if kept.Source != state.Source {
		return state, fmt.Errorf("the state file %s belongs to another import, or its files have changed; that import read %q: repeat the first command, give another --state, "+
			"or delete it to start from the beginning, which brings back the users in the input who were erased since", f.path, kept.Source)
	}
	if kept.Cluster != cluster {
		return state, fmt.Errorf("the state file %s belongs to an import into another cluster, %q: give another --state, or delete it to start from the beginning", f.path, kept.Cluster)
	}
	return kept, nil
}

// write saves the state, at most once in stateEvery.
func (f *stateFile) write(state importState) error {
	if time.Since(f.written) < stateEvery {
		return nil
	}
	f.written = time.Now()
	return f.save(state)
}

// save replaces the file atomically.
func (f *stateFile) save(state importState) error {
	if f.path == "" {
		return nil
	}
	data, err := json.Marshal(state)
	if err != nil {
		return fmt.Errorf("encoding the state: %w", err)
	}
	err = durable.ReplacePrivate(f.path, func(to io.Writer) error {
		_, err := to.Write(append(data, '\n'))
		return err
	})
	if err != nil {
		return fmt.Errorf("writing the state file: %w", err)
	}
	return nil
}

func (f *stateFile) exists() bool {
	_, err := os.Stat(f.path)
	return err == nil
}

// remove deletes the file after a complete import.
func (f *stateFile) remove() error {
	if f.path == "" {
		return nil
	}
	if err := os.Remove(f.path); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("removing the state file: %w", err)
	}
	return nil
}
