package tools

import (
	"context"

	"headcount/tools/internal/source"
)

// What an import reads. Package internal/source describes the fields.
type (
	Source    = source.Source    // gives memberships in order, from a mark on
	Found     = source.Found     // a membership, or why a record is none
	File      = source.File      // a Source in CSV, JSON or the format of COPY
	Files     = source.Files     // a Source in files, folders and zip archives, also in Parquet and workbooks
	Table     = source.Table     // a Source in PostgreSQL
	Format    = source.Format    // how a file is written
	Escapes   = source.Escapes   // what a backslash means in a CSV
	Values    = source.Values    // how the values of a file's records are read
	Condition = source.Condition // what a record must meet to be read
	Removal   = source.Removal   // which values of a column mark a removal
	Notes     = source.Notes     // what the files of one import have told about how they are read
)

// The formats, and the styles of escapes. Those that begin with Any are found out from the file.
const (
	AnyFormat = source.AnyFormat
	CSV       = source.CSV
	Copy      = source.Copy
	JSON      = source.JSON
	Parquet   = source.Parquet
	Workbook  = source.Workbook

	AnyEscapes       = source.AnyEscapes
	NoEscapes        = source.NoEscapes
	MySQLEscapes     = source.MySQLEscapes
	SparkEscapes     = source.SparkEscapes
	SnowflakeEscapes = source.SnowflakeEscapes
)

// DefaultColumns are the names of the columns that [Export] writes: the ID, the segment and the expiry.
var DefaultColumns = source.DefaultColumns

// OpenFiles finds the files under the paths, of which "-" is standard input. Each will be read with the options of like.
func OpenFiles(ctx context.Context, paths []string, like File) (*Files, error) {
	return source.OpenFiles(ctx, paths, like)
}
