// Package clienttest serves Headcount's HTTP API from a plain map, for the tests of its clients. The server acts as one node
// with one shard, and stores nothing on disk.
//
// Write statuses, the order of counts and the shape of replies match the real API, but problems and rejections have no code.
// Inject faults with [Server.FailNext].
package clienttest
