// Package secure provides TLS for a node's ports ([Ports]), and issues and loads the certificates and keys ([Dir]). All
// cryptography is the standard library's.
//
// # Files
//
//	ca.crt                the authorities that are trusted; several while one replaces another
//	ca.key                signs certificates; no node needs it
//	node-ID.crt, .key     one node, on both ports. It names the node by the URI headcount:node:ID
//	client-NAME.crt, .key a client of the HTTP port; it names no node, so the peer port refuses it
//	gossip.keys           one key on each line; the first encrypts, all decrypt
//
// # Who is a node
//
// Whoever has a certificate of a trusted authority for the ID of a known node. The side that dials also
// checks that it has reached the node that it meant. Addresses play no part, so nodes may move. Nodes
// trust each other in everything.
//
// # Changes
//
// [Ports.Update] takes other files and modes while the node runs. Both ports tell TLS from plain text
// by a connection's first byte, so that they can accept both while a cluster and its clients change
// over. An update ends the connections with other nodes that would not be accepted any more.
//
// A client's certificate is checked only when it connects. So when the trusted authorities change, a node that requires
// such certificates answers the next request on each open connection with 503, and closes the connection.
package secure
