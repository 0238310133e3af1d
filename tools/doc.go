// Package tools implements `headcount seed`, `status`, `import`, `export` and `verify`. They are
// clients of a running cluster and of PostgreSQL.
//
// Each function takes the URL of a node, or of several, separated by commas, and writes its report
// to the writer given. [Seed] and [Import] show a progress bar on a terminal. Errors are one line.
//
// # Bounds
//
// [Seed] sends at most 8 requests at once and 1,000,000 users in all. [Status] waits at most 10
// seconds. In memory, [Import] has one request of at most 10,000 records, [Export] one row, and
// [Verify] the counts of all segments, twice. An import that replaces also has up to 16 MiB of records
// and the titles of at most 100,000 segments, and one of Parquet a page of each column that it reads.
package tools
