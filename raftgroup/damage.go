package raftgroup

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"headcount/internal/durable"
)

// Damage says that a group's data on this disk is not what was synced there. [Open] returns it, and
// then nothing of the group runs: a replica that has forgotten entries or its vote must not vote.
// The node may have the group's leader take its vote away ([Group.Demote]), set the data aside
// ([SetAside]), and open an empty replica.
type Damage struct {
	Group string
	What  string // for the operator: which file is damaged, and how
}

// Error implements error.
func (d *Damage) Error() string {
	return fmt.Sprintf("the data of group %s is damaged: %s: "+
		"let the node leave the cluster, remove its data directory, and let it join anew", d.Group, d.What)
}

// SetAside renames a group's directory in dir to damaged-NAME, in place of an earlier one, so that
// [Open] creates an empty replica. The group must not be open, and the node must have no vote in it.
func SetAside(dir, name string) error {
	from, to := filepath.Join(dir, name), filepath.Join(dir, "damaged-"+name)
	if _, err := os.Stat(from); errors.Is(err, os.ErrNotExist) {
		return nil
	}
	if err := errors.Join(os.RemoveAll(to), os.Rename(from, to), durable.SyncDir(dir)); err != nil {
		return fmt.Errorf("setting aside the damaged data of group %s: %w", name, err)
	}
	return nil
}
