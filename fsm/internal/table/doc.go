// Package table holds the memberships of a shard as one row per user: the user's key, stored once, and a word of a
// few bytes for each of the user's segments.
//
// # Structure
//
//	directory               leaf, about six cache lines
//	┌─────┐                 ┌────────┬──────────────────────┬──────┬─────────────────┐
//	│ 000 ├───────────────> │ header │ word, word, word, …  │ free │ …, key 1, key 0 │
//	│ 001 ├──> …            └────────┴──────────────────────┴──────┴─────────────────┘
//	│  …  │                            word = user │ segment │ bucket
//	└─────┘
//
// The first bits of a key choose a leaf. The directory grows and shrinks one leaf at a time, by linear hashing (Litwin,
// 1980), so that leaves keep their average size. A leaf is as large as its rows need, and never overflows.
//
// A word has the number of its user's key within the leaf, the number of the segment, and the bucket in which the
// membership ends. Each leaf gives these fields as many bits as its own values need. The words are sorted, so those of
// a user are adjacent, and a scan by segment reads no key.
//
// The table does not know which buckets are drained or which segments exist. Its owner ignores such memberships, and
// removes them with [Table.Sweep].
//
// # Views
//
// A [View] reads the table as it was when the view was opened, while writes go on.
//
// # Concurrency
//
// The caller has a lock. It holds it shared for what only reads the table, which includes reading a view, and
// exclusively for the rest.
package table
