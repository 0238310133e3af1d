package node

import (
	"fmt"
	"strings"
	"syscall"
)

// explainFullDisk adds what to do to an error that ends a node, if its disk is full. It goes by the text, because the
// libraries do not wrap all errors.
func explainFullDisk(dir string, err error) error {
	for _, full := range []error{syscall.ENOSPC, syscall.EDQUOT} {
		if err != nil && strings.Contains(err.Error(), full.Error()) {
			return fmt.Errorf("the disk of %s is full: make room there without deleting the node's files, and start it again; no acknowledged write is lost: %w", dir, err)
		}
	}
	return err
}
