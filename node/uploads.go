package node

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"headcount/cluster"
	"headcount/fsm"
	"headcount/internal/draft"
	"headcount/internal/upload"
	"headcount/node/internal/peers"
)

// BeginUpload begins one with a lease in seconds. Its records go to [Node.WriteAll]. The error is a *Refused until all
// nodes are upgraded. All later requests fail with a *NotFound once the upload has ended.
func (n *Node) BeginUpload(id upload.ID, lease int64, targets []string) error {
	c, err := n.writable()
	if err != nil {
		return err
	}
	if !n.peers.InForce(peers.Version060) {
		if err := n.topology.Sync(n.ctx); err != nil { // this node may have missed the end of the upgrade
			return err
		}
	}
	if refusal, ok := errors.AsType[*NotApplied](n.peers.Require(peers.Version060)); ok {
		return &Refused{Reason: "uploads cannot be used yet: " + refusal.Reason}
	}
	for _, s := range c.Shards {
		if err := s.CheckUp(); err != nil {
			return err
		}
	}
	if err := n.checkTargets(targets); err != nil {
		return err
	}
	return n.uploads.Begin(n.ctx, id, lease, targets)
}

// RenewUpload begins the lease anew, and adds targets.
func (n *Node) RenewUpload(id upload.ID, targets []string) error {
	if _, err := n.timely(); err != nil {
		return err
	}
	if err := n.checkTargets(targets); err != nil {
		return err
	}
	return n.uploads.Renew(n.ctx, id, targets)
}

// UploadTally returns what has happened since an upload began.
func (n *Node) UploadTally(id upload.ID) (upload.Tally, error) {
	p, err := n.uploads.Progress(n.ctx, id, "")
	return p.Tally, err
}

// EndUpload ends one, if it is open. The segments that it has not replaced stay as they are.
func (n *Node) EndUpload(id upload.ID) error {
	if _, err := n.timely(); err != nil {
		return err
	}
	if err := n.uploads.End(n.ctx, id); err != nil {
		return err
	}
	n.uploads.AwaitTidy(n.ctx, id)
	return nil
}

// ReplaceFromUpload is [Node.Replace] with an upload's draft, which may be empty. sent is how many memberships of the upload
// were acknowledged. The error is a *Refused if the upload cannot replace that segment. A repetition changes nothing.
func (n *Node) ReplaceFromUpload(id upload.ID, title string, sent uint64) ([]ShardIndex, error) {
	return n.replace(func(ctx context.Context) error {
		r := cluster.Replacement{Title: title, With: draft.For(id, title)}
		r.Key = keyOf(r, "")
		for ctx.Err() == nil {
			if err := n.tryTarget(ctx, id, r, sent); !errors.Is(err, errDocumentChanged) {
				return err
			}
		}
		return &Unknown{Reason: errDocumentChanged.Error()}
	})
}

var errDocumentChanged = errors.New("the cluster's document has changed meanwhile")

// tryTarget checks and begins a replacement in one revision of the document. So no newer upload replaces the segment in
// between, and this one does not end.
func (n *Node) tryTarget(ctx context.Context, id upload.ID, r cluster.Replacement, sent uint64) error {
	if err := n.topology.Sync(ctx); err != nil {
		return err
	}
	state := n.document.Newest()
	if p := state.Replacement; p != nil {
		return cmp.Or(n.awaitReplacement(ctx, p.Number, p.Key == r.Key), errDocumentChanged)
	}
	if slices.Contains(state.Replaced, r.Key) {
		return nil
	}
	if done, err := n.uploads.CheckReplace(ctx, id, r.Title, sent); done || err != nil {
		return err
	}
	if err := refuseProtected(state, r.Title); err != nil {
		return err
	}
	r.Number = state.Revision + 1
	if err := n.topology.BeginReplacement(ctx, r); errors.As(err, new(*Refused)) {
		return errDocumentChanged
	} else if err != nil {
		return err
	}
	return n.awaitReplacement(ctx, r.Number, true)
}

// endForDraft ends an upload, so that one of its drafts can be emptied.
func (n *Node) endForDraft(ctx context.Context, id upload.ID) error {
	if err := n.uploads.End(ctx, id); err != nil || !n.document.Newest().NeedsUpload(id) {
		return err
	}
	return &NotApplied{Reason: "the upload of that temporary segment is replacing a segment right now", RetryAfter: time.Second}
}

// explainOutdated turns the statuses of an upload's refused records into an error.
func (n *Node) explainOutdated(records []fsm.Record, statuses []fsm.Status) (err error) {
	for i := range records {
		if statuses[i] != fsm.Outdated {
			continue
		}
		statuses[i] = fsm.NotApplied
		if err == nil {
			err = n.uploads.Explain(n.ctx, records[i])
		}
	}
	return err
}
