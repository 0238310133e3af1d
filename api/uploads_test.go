package api

import (
	"headcount/internal/upload"
	"headcount/node"
)

// The town takes every upload. Their rules are tested with real nodes, in systemtest.
func (t *town) BeginUpload(upload.ID, int64, []string) error { return t.nodesErr }
func (t *town) RenewUpload(upload.ID, []string) error        { return t.nodesErr }
func (t *town) EndUpload(upload.ID) error                    { return t.nodesErr }
func (t *town) UploadTally(upload.ID) (upload.Tally, error)  { return upload.Tally{}, t.readErr }

func (t *town) ReplaceFromUpload(upload.ID, string, uint64) ([]node.ShardIndex, error) {
	return nil, t.nodesErr
}
