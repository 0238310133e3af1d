package node

import (
	"context"
	"io"
	"time"

	"headcount/node/backup"
)

// RecoverToBackup writes what [Recover] would keep as a backup, one shard at a time. The data directories keep their data.
func RecoverToBackup(ctx context.Context, o Options, others []string, to io.Writer, tell Survey) error {
	return withSurvivors(o, others, func(s *survivors) error {
		// The header comes first, but only the logs tell of a split that the document lacks. So they are read twice.
		if err := s.origin(ctx).each(tell, nil); err != nil {
			return err
		}
		header := backup.Header{Cluster: o.Cluster, At: time.Now().UTC().Truncate(time.Second), Document: &s.document}
		var shards []func(io.Writer) error
		for shard := range s.document.ShardCount() {
			if s.kept[shard] {
				header.Diverged |= 1 << shard
			}
			shards = append(shards, func(w io.Writer) error { return s.writeShard(ctx, shard, w) })
		}
		clear(s.kept)
		s.half = nil
		return backup.Write(to, header, shards)
	})
}

func (s *survivors) writeShard(ctx context.Context, shard int, to io.Writer) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	m, err := s.load(shard)
	if err != nil {
		return err
	}
	write, release := m.Freeze()
	defer release()
	return write(to)
}
