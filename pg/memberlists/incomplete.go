package memberlists

import (
	"errors"
	"fmt"
)

// ErrIncomplete is the cause of refusing a list that has no wrong user, but may lack some.
var ErrIncomplete = errors.New("the list may lack members")

// The reasons for which a list may lack members, besides lag.
var (
	ErrGap        = incomplete("PostgreSQL lacks writes that cannot be copied any more: close the gap as docs/POSTGRES.md#closing-a-gap says")
	ErrQuarantine = incomplete("PostgreSQL has refused writes of its segments: see the finding rows-quarantined in headcount status")
	ErrDiffers    = incomplete("PostgreSQL differs from the cluster in its segments: find the rows with headcount verify, and repair them as docs/POSTGRES.md#repairing-a-difference says")
)

func incomplete(why string) error { return fmt.Errorf("%w, because %s", ErrIncomplete, why) }

// Lacking returns the error for a snapshot that lacks some writes which a later one may have. It is both an [ErrBehind] and an
// [ErrIncomplete].
func Lacking(format string, args ...any) error {
	return fmt.Errorf("%w, because %w: %s", ErrIncomplete, ErrBehind, fmt.Sprintf(format, args...))
}

// admit returns err, unless it is an [ErrIncomplete] that the list's caller accepts. In that case it marks the list.
func (l *List) admit(err error) error {
	if l.allowIncomplete && errors.Is(err, ErrIncomplete) {
		l.Differs = true
		return nil
	}
	return err
}
