// Package snapstore keeps the snapshots of one Raft group. [Store] uses the file format of hashicorp/raft's file
// store, and adds the guarantees below.
//
// # Guarantees
//
//   - The snapshot that [Open] offers has been read in full and matches its checksums. Newer ones that
//     do not are reported by [Store.Damaged], and stay on disk until the caller has made sure that the
//     log can replace them.
//   - The last two snapshots are kept, unless a purge retires the older. A reader of a retired one can
//     read on until a purge closes its file.
//   - Writing or deleting a snapshot does not hold up the log's syncs on the same disk for long.
//   - [Open] removes what an earlier process left unfinished.
//
// # Workarounds for hashicorp/raft v1.8.0
//
//	a snapshot reaches the disk only at its end         sink.go
//	a sink that fails leaves its files, and one open    sink.go
//	an old snapshot is deleted all at once              store.go
//	a snapshot's checksum is slow                       meta.go
//	that checksum leaves out meta.json                  meta.go
//	a snapshot's index is fixed before it is written    meta.go
package snapstore
