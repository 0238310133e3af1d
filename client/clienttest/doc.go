// Package clienttest serves Headcount's HTTP API from a plain map, for the tests of its clients. The server acts as one node
// with one shard, and stores nothing on disk.
//
// Write statuses, the order of counts and the shape of replies match the real API, but problems and rejections have no code.
// Inject faults with [Server.FailNext].
//
// The module that make client-module writes lacks this package. To use it, depend on the whole clone, with go mod edit
// -require headcount@v0.0.0 -replace headcount=PATH_OF_THE_CLONE. That raises your module's Go version, and the libraries that
// it shares with Headcount, to Headcount's versions.
package clienttest
