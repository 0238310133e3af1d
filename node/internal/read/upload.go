package read

import (
	"context"

	"headcount/internal/audience"
	"headcount/internal/upload"
	"headcount/node/internal/peers"
	"headcount/node/internal/replica"
)

type uploadOf struct {
	ID    upload.ID
	Title string
}

var uploadQuery = query[uploadOf, upload.Progress]{peers.KindUpload, lookupTimeout, func(_ context.Context, _ *Reader, r *replica.Replica, q uploadOf) (upload.Progress, error) {
	return r.Machine.UploadProgress(q.ID, q.Title), nil
}}

// UploadProgress adds up an upload's progress in all shards. It is linearizable.
func (rd *Reader) UploadProgress(id upload.ID, title string) (upload.Progress, error) {
	return fresh(rd, Freshness{Linearizable: true}, func(c *core, least floor) (sum upload.Progress, err error) {
		err = uploadQuery.askAll(rd.ctx, c, least, uploadOf{id, title}, sum.Add, audience.Titled(title))
		return sum, err
	})
}
