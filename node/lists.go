package node

import (
	"cmp"
	"context"
	"crypto/rand"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"
	"time"

	"headcount/cluster"
	"headcount/fsm"
	"headcount/internal/draft"
	"headcount/internal/failpoint"
	"headcount/internal/wait"
	"headcount/node/internal/groups"
	"headcount/node/internal/peers"
	"headcount/node/internal/write"
)

// Empty ends every membership of a segment. The status is [fsm.Emptied], or [fsm.Absent] if there was
// none. The error is a *NotApplied or an *Unknown, also when only some shards have done it. Nobody finishes it
// then, so it is not begun while a shard is known to be down. A protected segment gives a *Refused.
func (n *Node) Empty(title []byte) (fsm.Status, []ShardIndex, error) {
	c, err := n.writable()
	if err == nil {
		err = n.peers.Require(peers.VersionLists)
	}
	if err != nil {
		return 0, nil, err
	}
	for _, s := range c.Shards {
		if err := s.CheckUp(); err != nil {
			return 0, nil, err
		}
	}
	if id, ok := draft.Parse(string(title)); ok {
		if err := n.spend(id, string(title)); err != nil {
			return 0, nil, err
		}
	} else if err := n.checkUnprotected(n.ctx, string(title)); err != nil {
		return 0, nil, err
	}
	return n.emptyEverywhere(title)
}

// writeEverywhere writes records to all shards, and waits for them until ctx ends. The status is the highest, and
// [fsm.Absent] only if all are.
func (n *Node) writeEverywhere(ctx context.Context, records ...fsm.Record) (status fsm.Status, version []ShardIndex, err error) {
	done := 0 // shards
	for shards := n.shards.Core().Shards; err == nil && done < len(shards); shards = n.shards.Core().Shards {
		var tickets []write.Ticket
		for _, s := range shards[done:] {
			for _, r := range records {
				if t, failure := s.Add(write.Small, r, nil, false); failure != nil {
					err = firstOf(err, failure)
				} else {
					tickets = append(tickets, t)
				}
			}
		}
		done = len(shards)
		for _, t := range tickets {
			select {
			case <-t.Done():
			case <-ctx.Done():
				return 0, version, &Unknown{Reason: "this node stopped waiting for the shards"}
			}
			if in, at, failure := t.Wait(); failure != nil {
				err = firstOf(err, failure)
			} else if version = append(version, at); in != fsm.Absent {
				status = max(status, in)
			}
		}
		if err == nil { // a shard may have split before it got the record
			err = n.shards.SyncDocument(ctx)
		}
	}
	if refusal, ok := errors.AsType[*NotApplied](err); ok && len(version) > 0 {
		err = &Unknown{Reason: fmt.Sprintf("%d of %d shards have done it; repeat it to be sure of all: %s", len(version)/len(records), len(n.shards.Core().Shards), refusal.Reason)}
	}
	return cmp.Or(status, fsm.Absent), version, err
}

// Replace gives the segment title the memberships of the segment with, which is gone then. The error
// is a *NotFound if there is no such segment, a *Refused if it is a spent draft or one is protected, a *NotApplied or an *Unknown. A
// repetition with the same key, unless that is empty, changes nothing, even if a late write has made the segment with again.
//
// It must be neither half done nor done twice: in the shards that have it, with is absent, and a
// second time would empty the title. So it is written to the cluster's document first, one at a time,
// and under a number that makes a shard apply it once. The cluster group's leader carries it out,
// whoever that is by then, and takes it out of the document when all shards have it.
func (n *Node) Replace(title, with, key []byte) ([]ShardIndex, error) {
	r := cluster.Replacement{Title: string(title), With: string(with)}
	if draft.UploadOf(r.Title) != 0 || draft.UploadOf(r.With) != 0 {
		return nil, &Refused{Reason: "a temporary segment of an upload can only be used through that upload: nothing was replaced"}
	}
	r.Key = keyOf(r, cmp.Or(string(key), rand.Text()))
	if id, ok := draft.Parse(r.With); ok {
		r.Key = id.Mark() + r.Key
	}
	return n.replace(func(ctx context.Context) error { return n.replaceSegment(ctx, r) })
}

func keyOf(r cluster.Replacement, request string) string {
	sum := sha256.Sum256(fmt.Appendf(nil, "%q %q %s", r.Title, r.With, request))
	return hex.EncodeToString(sum[:keyBytes])
}

// replace calls do if this node can begin a replacement, and returns a version that includes it.
func (n *Node) replace(do func(context.Context) error) ([]ShardIndex, error) {
	c, err := n.writable()
	if err == nil {
		err = n.peers.Require(peers.VersionLists)
	}
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(n.ctx, n.options.WriteTimeout)
	defer cancel()
	for _, r := range c.Replicas() {
		if err := r.CheckUndisputed(); err != nil { // readers would wait for it
			return nil, err
		}
	}
	if err := do(ctx); err != nil {
		return nil, err
	}
	// Every shard has applied it, so what their leaders have now includes it.
	version, err := n.latestVersion()
	if err != nil {
		return nil, &Unknown{Reason: "the segment was replaced, but the version to read is not known: " + err.Error()}
	}
	return version, nil
}

func (n *Node) latestVersion() ([]ShardIndex, error) {
	least, err := n.reader.Latest()
	version := make([]ShardIndex, len(least))
	for shard, index := range least {
		version[shard] = ShardIndex{Shard: uint32(shard), Index: index}
	}
	return version, err
}

// carryOutPause is after how long a replacement that has failed is tried again.
const carryOutPause = 100 * time.Millisecond

// keyBytes is how much of its hash the key of a replacement has.
const keyBytes = 12

// replaceSegment has a replacement carried out, or joins it if it is under way.
func (n *Node) replaceSegment(ctx context.Context, r cluster.Replacement) error {
	joined, synced, refusals := false, false, 0
	unmarked := r.Key[max(len(r.Key)-2*keyBytes, 0):] // as an earlier release stores it
	isKey := func(key string) bool { return key == r.Key || key == unmarked }
	for {
		changed := n.shards.Core().Outdated
		state := n.document.Newest()
		if p := state.Replacement; slices.ContainsFunc(state.Replaced, isKey) && (p == nil || !isKey(p.Key)) {
			return nil
		} else if p != nil {
			same := p.Title == r.Title && p.With == r.With
			if err := n.awaitReplacement(ctx, p.Number, same); err != nil {
				return err
			}
			joined = joined || same
			continue
		}
		if r.Title != r.With && refuseProtected(state, r.Title, r.With) != nil { // the replacement's number names this revision
			if err := n.checkUnprotected(ctx, r.Title, r.With); err != nil {
				return err
			}
			continue
		}
		switch count, err := n.Count(Read{Linearizable: true}, []byte(r.With)); {
		case r.Title == r.With: // see [Node.spend]: it needs no members
		case err != nil && refusals > 0:
			return &Unknown{Reason: err.Error()}
		case err != nil:
			return &NotApplied{Reason: "nothing was replaced: " + err.Error(), RetryAfter: time.Second}
		case joined && (count == 0 || isSpent(state, r.With)):
			return nil
		case isSpent(state, r.With):
			return &Refused{Reason: fmt.Sprintf("%q is a temporary segment of an import, and has been used or emptied already: nothing was replaced", r.With)}
		case count == 0 && refusals > 0:
			return &Unknown{Reason: fmt.Sprintf("there is no segment %q any more: another request has used it, or an earlier attempt at this one", r.With)}
		case count == 0 && !synced: // the shards may be ahead of this node's document, which then lacks the key
			if err := n.shards.SyncDocument(ctx); err != nil {
				return &NotApplied{Reason: "this attempt has replaced nothing: " + err.Error(), RetryAfter: time.Second}
			}
			synced = true
			continue
		case count == 0:
			return &NotFound{Reason: fmt.Sprintf("there is no segment %q, or nobody is in it: nothing was replaced", r.With)}
		}
		r.Number = state.Revision + 1
		err := n.topology.BeginReplacement(ctx, r)
		var refusal *Refused
		if !errors.As(err, &refusal) {
			if err != nil {
				return err
			}
			return n.awaitReplacement(ctx, r.Number, true)
		}
		// The document has changed since. That may be this very request, if its first reply was lost.
		refusals++
		select {
		case <-changed:
		case <-ctx.Done():
			return &Unknown{Reason: "the cluster's document has changed meanwhile: " + refusal.Reason}
		}
	}
}

// awaitReplacement waits until all shards have a replacement that the document has, or is about to
// have on this node.
func (n *Node) awaitReplacement(ctx context.Context, number uint64, mine bool) error {
	for {
		changed := n.shards.Core().Outdated
		state := n.document.Newest()
		if state.Revision >= number && (state.Replacement == nil || state.Replacement.Number != number) {
			return nil
		}
		select {
		case <-changed:
		case <-ctx.Done():
			if mine {
				return &Unknown{Reason: "the replacement is under way, and will be finished as soon as every shard takes writes"}
			}
			return &NotApplied{Reason: "another replacement is not done in all shards yet: see whether each has a leader", RetryAfter: time.Second}
		}
	}
}

// finishReplacements carries out what the document asks for, until ctx ends.
func (n *Node) finishReplacements(ctx context.Context) {
	for ctx.Err() == nil {
		changed := n.document.Changed()
		r := n.document.Applied().Replacement
		if r != nil {
			if err := n.carryOut(ctx, *r); err != nil {
				n.logger.Warn("segment not replaced in all shards yet", "segment", r.Title, "with", r.With, "err", err)
				wait.Pause(ctx, carryOutPause)
				continue
			}
			n.logger.Info("segment replaced", "segment", r.Title, "with", r.With)
		}
		select {
		case <-changed:
		case <-ctx.Done():
		}
	}
}

func (n *Node) carryOut(ctx context.Context, r cluster.Replacement) error {
	_, err := n.timely()
	if err != nil {
		return err
	}
	failpoint.Reach(failpoint.ReplacementNoted, groups.ClusterName)
	// Shards that have it already ignore it.
	_, _, err = n.writeEverywhere(ctx, fsm.Record{Op: fsm.OpReplace, Segment: []byte(r.Title), With: []byte(r.With), Number: r.Number})
	if err != nil {
		return err
	}
	failpoint.Reach(failpoint.ReplacementWritten, groups.ClusterName)
	return n.topology.Apply(ctx, cluster.Command{EndReplacement: r.Number})
}
