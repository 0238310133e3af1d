// Package transport is a node's TCP port for its peers: it carries the Raft streams
// of every group, and requests with a reply.
//
// # Guarantee
//
// Each connection begins with a header that names the protocol, the cluster, the
// node instance that is meant, and what the connection carries. A mismatch is refused,
// and the dialling side gets the reason as its error. So a node of another cluster, or
// one that came back with an empty disk under its old ID, takes part in nothing.
//
// Raft streams are connections of their own: hashicorp/raft's NetworkTransport runs over a [StreamLayer] per group, so a
// snapshot never holds up a heartbeat. Requests share one kept connection per peer, and are answered in any order; the kinds
// from [KindRaft] to 127 share a second connection.
//
// # Failures of a request
//
//	could not connect, or was refused     [ErrNotSent]: the peer has not seen it
//	no reply, for whatever reason          [ErrNoReply]: the peer may have done it
//	the peer's handler failed              [RemoteError], with its kind and its words
//
// A request that its caller gives up is still carried out, unless its kind was passed to [Transport.MakeCancelable].
//
// # Cut links
//
// When a dial to a member fails or goes unanswered, up to three other members are asked for a tunnel to it. If the member
// answers through a tunnel and still not directly, new connections take that detour. Both ways are probed every second or so,
// until the direct way has answered three times in a row. Requests under way then finish where they are. The transport never
// sends a request twice.
//
// A kept connection notices a cut by a request that times out in silence. The dial that follows finds
// the detour, which ends the other kept connection to that peer too.
//
// # Security
//
// TLS comes from [Config.Listener] and [Config.Secure]: everything else works on net.Conn.
// A relay only copies bytes, and only to a member: TLS and the header are checked end to end.
//
// # Concurrency
//
// Every method may be called from any goroutine. [Transport.Close] ends every
// connection but Raft's streams, and waits for every goroutine that the transport started.
package transport
