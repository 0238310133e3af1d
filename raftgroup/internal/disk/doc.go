// Package disk provides the file handling that a group's log and its snapshots both need: the layout of
// the group's directory, syncs, the deletion of large files, and the error for damaged data.
//
// # Guarantees
//
//   - A [Damage] means that synced data is missing or has changed. A lack of permissions, memory,
//     space or descriptors is never reported as one: see [IsDamage].
//   - A [Deleter] frees space slowly enough that syncs on the same disk do not wait for it for long.
package disk
