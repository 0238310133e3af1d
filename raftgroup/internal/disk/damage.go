package disk

import (
	"errors"
	"fmt"
	"io/fs"
	"syscall"

	wal "github.com/hashicorp/raft-wal"
	bbolterrors "go.etcd.io/bbolt/errors"
)

// Damage is the error for data on disk that is not what was synced there.
type Damage struct {
	What string // for the operator: which file is damaged, and how
}

// Error implements error.
func (d *Damage) Error() string { return "the stored data is damaged: " + d.What }

// Damagef returns a [*Damage].
func Damagef(format string, args ...any) error {
	return &Damage{What: fmt.Sprintf(format, args...)}
}

// IsDamage reports whether an error from reading a file means that its data is missing or wrong, as
// opposed to a system that cannot read it at the moment.
func IsDamage(err error) bool {
	for _, other := range []error{
		fs.ErrPermission, fs.ErrClosed, syscall.EMFILE, syscall.ENFILE, syscall.ENOMEM, syscall.ENOSPC, syscall.EDQUOT, syscall.EROFS,
		bbolterrors.ErrTimeout, bbolterrors.ErrDatabaseNotOpen, wal.ErrClosed,
	} {
		if errors.Is(err, other) {
			return false
		}
	}
	return err != nil
}
