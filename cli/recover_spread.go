package cli

import (
	"context"
	"fmt"
	"io"
	"os"

	"headcount/node"
	"headcount/node/backup"
)

// restoreShare is restore --spread. Other nodes may be running: those that have restored their shards wait for this node, and a
// working cluster refuses it.
func (n offlineNode) restoreShare(ctx context.Context, path string) error {
	if err := node.BeginShare(n.options); err != nil {
		return err
	}
	limitMemory(&n.options, os.DirFS("/"), n.file.Write.MemoryBytesMax)
	zones := make(map[string]string)
	for _, listed := range n.file.Nodes {
		zones[listed.ID] = listed.Zone
	}
	return readBackup(ctx, path, n.out, func(r *backup.Reader) error {
		held, err := node.RestoreShare(n.options, zones, r, tellShards(n.out))
		if err != nil {
			return err
		}
		fmt.Fprintf(n.out, "done: %s holds the shards %v. Do the same on every other node of %s, and start them all: the cluster begins when the last node has started\n",
			n.options.Self.ID, held, n.path)
		n.tellNext(resyncNext)
		return nil
	})
}

// recoverToBackup is recover --to.
func (n offlineNode) recoverToBackup(ctx context.Context, others []string, to string) error {
	if to == "-" {
		return wrongUsage("--to takes a file or s3://BUCKET/KEY, and not standard output")
	}
	if err := checkStopped(n.file.Nodes); err != nil {
		return err
	}
	err := storeBackup(ctx, to, func(file io.Writer) error {
		return node.RecoverToBackup(ctx, n.options, others, file, tellShards(n.out))
	})
	if err != nil {
		return err
	}
	fmt.Fprintf(n.out, "wrote %s. It lacks the writes that only other nodes had, and may have some whose outcome was unknown.\n"+
		"Move the data directories of all nodes away, and run headcount restore --spread with it on each.\n", to)
	return nil
}
