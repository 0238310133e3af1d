package uploads

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"headcount/fsm"
	"headcount/internal/upload"
	"headcount/node/internal/fault"
)

// CheckOpen fails if an upload has ended. It asks other nodes only if this one does not know the upload.
func (co *Coordinator) CheckOpen(ctx context.Context, id upload.ID) error {
	if co.Document.Newest().Upload(id) == nil {
		if err := co.Topology.Sync(ctx); err != nil {
			return undecided(err)
		}
	}
	_, err := find(co.Document.Newest(), id)
	return err
}

func undecided(err error) error {
	return &fault.NotApplied{Reason: "this node cannot learn the state of the upload: " + err.Error(), RetryAfter: time.Second}
}

// Progress returns the progress of an open upload.
func (co *Coordinator) Progress(ctx context.Context, id upload.ID, title string) (upload.Progress, error) {
	if err := co.CheckOpen(ctx, id); err != nil {
		return upload.Progress{}, err
	}
	p, err := co.Reader.UploadProgress(id, title)
	if err != nil {
		return p, undecided(err)
	}
	if p.Stage == upload.Ended {
		_ = co.Topology.Sync(ctx) // only to learn the cause
		return p, cmp.Or[error](co.CheckOpen(ctx, id), ended(id, unknownCause))
	}
	return p, nil
}

// CheckReplace fails unless an upload can replace a segment, or has done so. The argument sent counts the memberships
// acknowledged to the upload's client. The shards have fewer only if all their disks were reverted to an older state,
// which the shards cannot detect in any other way.
func (co *Coordinator) CheckReplace(ctx context.Context, id upload.ID, title string, sent uint64) (done bool, err error) {
	switch p, err := co.Progress(ctx, id, title); {
	case err != nil:
		return false, err
	case p.Stage == upload.Replaced:
		return true, nil
	case p.Stage != upload.Open:
		return false, refusal(p.Stage, title)
	case p.Memberships < sent:
		cause := fmt.Sprintf("the cluster has only %d of the upload's %d memberships: the client's total is wrong, or writes were lost in a restore", p.Memberships, sent)
		co.giveUp(ctx, id, "", cause)
		return false, ended(id, cause)
	}
	return false, nil
}

// Explain returns the error of a record that a shard has found outdated.
func (co *Coordinator) Explain(ctx context.Context, r fsm.Record) error {
	p, err := co.Progress(ctx, upload.ID(r.Upload), string(r.Segment))
	if err != nil {
		return err
	}
	return refusal(p.Stage, string(r.Segment))
}

func refusal(stage upload.Stage, title string) error {
	switch stage {
	case upload.NoRoom:
		return fault.Refusedf("%q would exceed cluster.segments_max: raise that limit, or empty a segment", title)
	case upload.Outdated:
		return fault.Refusedf("%q was emptied, renamed, or replaced with a newer list after this upload began, and stays as it is", title)
	case upload.Replaced:
		return fault.Refusedf("this upload has replaced %q already, so further records for that segment change nothing", title)
	default:
		return fault.Refusedf("%q is not among the segments of this upload: name it first", title)
	}
}
