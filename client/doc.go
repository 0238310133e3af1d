// Package client talks to a Headcount cluster over its HTTP API.
//
//	headcount, err := client.New(client.Options{RetriesMax: 5}, "http://10.0.0.1:8000", "http://10.0.0.2:8000")
//	put, err := headcount.Put(ctx, client.Membership{ID: "u104010", Segment: "sports"})
//	counts, err := headcount.Counts(ctx, client.AtLeast(put.Version))
//
// To write on every page view without waiting for the network, use a [Writer].
//
// # Guarantees
//
// If a write returns a nil error, the write is committed: a majority of its shard's replicas has it on disk. Every error of a
// write matches, with [errors.Is], exactly one of [ErrNotApplied] and [ErrUnknown]; an error of a read matches neither. Where
// a node gave a reason, [errors.As] finds it as a [*Problem].
//
// # Choice of the node
//
// Any node answers any request. A round asks each URL at most once, beginning with the URL that answered last. It continues
// with the next URL when a node was not reached or replied 503, and, for a read, when the reply was lost or was a 502, 503 or
// 504 from a node or a proxy. A write whose outcome is unknown ends the round, since the next URL would repeat it; but see
// below for frozen nodes.
//
// Rounds are repeated up to [Options.RetriesMax] times, after the time that the nodes give in
// Retry-After plus a random backoff that grows. Repeating a Put changes nothing. Repeating a Delete
// or an Erase whose outcome is unknown may also end a membership that was written in between.
//
// # Frozen nodes
//
// With several URLs, a node that has been silent for a second during a request is probed with HEAD /healthz. If the node
// leaves the probe unanswered for another second while another node answers, it counts as frozen. Both times are at most a
// quarter of what the context has left. A node that works on a long request answers its probes, and gets its time.
//
// A read, a put, a change with an [Order] and a Replace then go on to the next URL in the same round.
//
// Any other write is preceded by a probe, and so is a put to a node that has not answered for a second. These writes are
// therefore not sent to a node that is already frozen. If the node freezes during a write that may not go on to the next URL,
// the outcome is unknown, and only a further round repeats the write. A stream, of Backup, AllMembers, Resync or a download,
// fails if its node freezes after it has begun.
//
// # Order
//
// An attempt whose outcome is unknown may take effect after later writes, for up to 25 seconds with the cluster's defaults.
// [Client.WriteAll] waits for that time to pass before it sends what such an attempt could undo: a removal after an addition,
// or the reverse. [Options.KeepOrder] makes the other writes of memberships wait too, and [Client.Settle] waits on behalf of
// other clients. Changes with an [Order] never wait for each other. The client learns a longer bound from the replies to
// WriteAll. A Replace that fails with [ErrUnknown] may be finished at any later time.
//
// # Failures
//
//	no URL was reached           not applied, next round
//	no certificate is trusted    not applied, returned once every URL was asked
//	503 of a node                not applied, next URL, then next round
//	4xx                          not applied, returned at once; of PutAll, mostly: outcome unknown
//	504, or the reply was lost   outcome unknown, next round
//	502 or 503 of a proxy        the same: the proxy may have sent the request on
//	any other status             outcome unknown, returned at once
//	the context ended            the outcome of the attempts so far, no further round
//
// A write whose kept-alive connection ends without a reply is sent once more within its round, unless it removes without an
// [Order]. The first attempt counts as one with an unknown outcome. The same holds for a write whose stream of HTTP/2 is refused.
//
// The client distinguishes a node's reply from a proxy's by the type of the problem document.
//
// One attempt whose outcome is unknown makes the whole write's outcome unknown,
// whatever the attempts after it said, unless one of them succeeds.
//
// # Bounds
//
// Except for streams, a reply has at most 16 MiB, and an attempt takes at most [Options.AttemptTimeout]. A probe before the
// attempt has the same limit. [ChangesQuery.Wait] is added to the attempt's limit. [Client.PutAll] holds one request of at
// most 10,000 memberships and less than 1 MiB, which is what nginx takes by default. After a 413, PutAll sends smaller
// requests.
//
// # Concurrency
//
// A [Client] may be used from any number of goroutines at once. The goroutines that it starts for probes end with the call.
// Connections are kept alive and shared.
package client
