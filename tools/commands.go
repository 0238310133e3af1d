package tools

import (
	"context"
	"io"
	"time"

	"headcount/client"
	"headcount/tools/internal/dial"
	"headcount/tools/internal/export"
	"headcount/tools/internal/importer"
	"headcount/tools/internal/resize"
	"headcount/tools/internal/seed"
	"headcount/tools/internal/verify"
)

// The options of the commands. The packages below internal describe their fields, and what each command guarantees:
// see `go doc ./tools/internal/importer Options` and the like.
type (
	// Credentials are what a command shows to nodes, and whom it trusts. Their methods are Dial, Status, StatusJSON and Check.
	Credentials           = dial.Credentials
	ImportOptions         = importer.Options
	EraseOptions          = importer.EraseOptions
	Receipt               = importer.Receipt
	ExportOptions         = export.ExportOptions
	AudienceExportOptions = export.AudienceOptions
	VerifyOptions         = verify.Options
	SeedOptions           = seed.Options
)

// The errors of [Verify].
var (
	ErrDifferent = verify.ErrDifferent // the cluster and PostgreSQL differ
	ErrUndecided = verify.ErrUndecided // segments changed all the time
)

// EnvironmentCredentials returns HEADCOUNT_TOKEN, HEADCOUNT_CA and HEADCOUNT_CERT.
func EnvironmentCredentials() Credentials { return dial.FromEnvironment() }

// Import posts the memberships of a source. It may be interrupted and started again.
func Import(ctx context.Context, o ImportOptions) error { return importer.Run(ctx, o) }

// OpenAndImport is [Import] with the From and the File that open returns. It does not undo what is written while open waits,
// as for a pipe, unless there is a State.
func OpenAndImport(ctx context.Context, o ImportOptions, open func() (from Source, file string, err error)) error {
	return importer.OpenAndRun(ctx, o, open)
}

// Erase erases the users of a source, once it has read all of it. The receipt is nil unless all were erased.
func Erase(ctx context.Context, o EraseOptions) (*Receipt, error) { return importer.Erase(ctx, o) }

// Sync makes a segment equal to a saved audience.
func Sync(ctx context.Context, o ImportOptions, name, title string) error {
	return importer.Sync(ctx, o, name, title)
}

// Export writes the memberships that PostgreSQL has, in the format of [Import].
func Export(ctx context.Context, o ExportOptions) error { return export.Memberships(ctx, o) }

// ExportAudience writes the users of an expression, once PostgreSQL has caught up.
func ExportAudience(ctx context.Context, o AudienceExportOptions) error {
	return export.Audience(ctx, o)
}

// Verify compares the members of each segment, and their expiries, in the cluster and in PostgreSQL.
func Verify(ctx context.Context, o VerifyOptions) error { return verify.Run(ctx, o) }

// Seed posts random users, or the users of the demonstration.
func Seed(ctx context.Context, o SeedOptions) error { return seed.Run(ctx, o) }

// Status writes what the first node that answers reports. It is the method Status of the zero [Credentials].
func Status(ctx context.Context, url string, out io.Writer) error {
	return Credentials{}.Status(ctx, url, out)
}

// Join adds a node, and reports the progress until the node has its shards.
func Join(ctx context.Context, headcount *client.Client, id, address string, progress io.Writer) error {
	return resize.Join(ctx, headcount, id, address, progress)
}

// ReplaceNode adds a node in the place of another.
func ReplaceNode(ctx context.Context, headcount *client.Client, old, id, address string, progress io.Writer) error {
	return resize.ReplaceNode(ctx, headcount, old, id, address, progress)
}

// Leave removes a node, and reports the progress until the node is out. A node that does not answer needs force.
func Leave(ctx context.Context, headcount *client.Client, id string, force bool, progress io.Writer) error {
	return resize.Leave(ctx, headcount, id, force, progress)
}

// Drain marks a node as drained, and waits for at most patience until other nodes lead in its place.
func Drain(ctx context.Context, headcount *client.Client, id string, patience time.Duration) error {
	return resize.Drain(ctx, headcount, id, patience)
}

// Split splits shards until there are total, or one more than now if total is 0. It returns the final number of shards as a text.
func Split(ctx context.Context, headcount *client.Client, total int, progress io.Writer) (string, error) {
	return resize.Split(ctx, headcount, total, progress)
}
