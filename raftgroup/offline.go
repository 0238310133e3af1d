package raftgroup

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/hashicorp/raft"

	"headcount/internal/durable"
	"headcount/raftgroup/internal/disk"
	"headcount/raftgroup/internal/logstore"
)

// offline opens a group's files without Raft, for a call. Of the options it needs Config, Dir, Name and Logger.
func offline(o Options, use func(*Group) error) error {
	o.Fatal = func(error) {} // the errors are returned too
	g, dir := &Group{options: o}, filepath.Join(o.Dir, o.Name)
	err := os.MkdirAll(dir, 0o700)
	if err == nil {
		err = g.openFiles(dir, partsLogger(o.Logger))
	}
	if err == nil {
		err = use(g)
	}
	if damage, ok := errors.AsType[*disk.Damage](err); ok {
		err = damage // not this package's [Damage], whose advice is for a running cluster
	}
	if err = errors.Join(err, g.closeFiles()); err != nil {
		return fmt.Errorf("group %s: %w", o.Name, err)
	}
	return nil
}

// Replay restores a stopped node's snapshot of a group into o.Machine, and applies the whole log after it. That includes the last
// entries, which may never have been committed.
func Replay(o Options) error {
	if err := logstore.ReplayJournal(o.Dir); err != nil {
		return err
	}
	return offline(o, func(g *Group) error {
		covered := g.snapshots.Covered()
		if intact := g.snapshots.Intact(); intact != nil {
			_, snapshot, err := g.snapshots.Open(intact.ID)
			if err != nil {
				return err
			}
			if err := o.Machine.Restore(snapshot); err != nil {
				return err
			}
		}
		last, err := g.store.LastIndex()
		if err == nil && max(last, covered) == 0 {
			return errors.New("the group has no log or snapshot on this node")
		}
		for index := covered + 1; index <= last && err == nil; index++ {
			var entry raft.Log
			if err = g.store.GetLog(index, &entry); err == nil && entry.Type == raft.LogCommand {
				o.Machine.Apply(&entry)
			}
		}
		return err
	})
}

// Exists reports whether a group has a directory in dir.
func Exists(dir, name string) bool {
	_, err := os.Stat(filepath.Join(dir, name))
	return !errors.Is(err, os.ErrNotExist)
}

// partial begins the name of a group's directory while that is written or deleted.
const partial = "partial-"

// Remove deletes a group's files from dir. The group must not be open. A crash leaves the whole group, or none.
func Remove(dir, name string) error {
	aside := filepath.Join(dir, partial+name)
	if err := os.RemoveAll(aside); err != nil || !Exists(dir, name) {
		return err
	}
	return errors.Join(durable.Rename(filepath.Join(dir, name), aside), os.RemoveAll(aside))
}
