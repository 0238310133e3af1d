package api

import (
	"encoding/json"
	"net"
	"slices"
	"strconv"

	"headcount/cluster"
)

// The keys of a request to change the nodes, and why their values are refused.
const (
	keyNodeID  = "id"
	keyAddress = "address"
	keyShards  = "shards"

	nodeIDBytesMax  = 64
	addressBytesMax = 300 // a host name of 253 bytes, a colon and a port

	reasonJoinKey  = "there is an unknown key: the keys are id and address, written exactly so"
	reasonLeaveKey = "there is an unknown key: the only key is id, written exactly so"
	reasonNodeID   = "must be 1 to 64 of a-z A-Z 0-9 . _ - and neither . nor .. : give the id of the node's own configuration"
	reasonShards   = `say how many shards the cluster is to have, like {"shards":4}`
	reasonAddress  = "must be host:port, with a port from 1 to 65535: give the node's peer address"
)

var (
	replyJoined = statusBody("joined")
	replyLeft   = statusBody("left")
)

// nodeRequest is a node as a client names it.
type nodeRequest struct{ id, address []byte }

// getCluster is for people and for dashboards: how fast it is does not matter.
func (x *exchange) getCluster() {
	body, err := json.Marshal(x.server.reporter.Cluster())
	if err != nil {
		x.failure(err, problemInternal)
		return
	}
	x.reply(200, append(body, '\n'))
}

func (x *exchange) postJoin() {
	n, ok := x.readNode(true)
	if !ok {
		return
	}
	if err := x.server.service.Join(string(n.id), string(n.address)); err != nil {
		x.failure(err, problemUnknown)
		return
	}
	x.reply(200, replyJoined)
}

func (x *exchange) postLeave() {
	n, ok := x.readNode(false)
	if !ok {
		return
	}
	if err := x.server.service.Leave(string(n.id)); err != nil {
		x.failure(err, problemUnknown)
		return
	}
	x.reply(200, replyLeft)
}

func (x *exchange) postSetting() {
	if !x.openBody(x.server.options.BodyBytesMax) || !x.readText() {
		return
	}
	given, f := decodeNames(x.text, "key", "value")
	if f.found() {
		x.problem(problemBadRequest, f.text())
		return
	}
	key, value := string(given[0]), string(given[1])
	if x.subject = key; slices.Contains(cluster.SettingKeys(), key) { // another may be a password
		x.subject += "=" + value
	}
	if err := x.server.service.Set(key, value); err != nil {
		x.failure(err, problemUnknown)
		return
	}
	x.reply(200, statusBody("set"))
}

func (x *exchange) postSplit() {
	if !x.openBody(x.server.options.BodyBytesMax) || !x.readText() {
		return
	}
	shards, s := 0, scanner{data: x.text}
	s.object(func(key []byte) {
		start := s.at
		s.once(keyShards, shards != 0)
		s.skipValue(0)
		if shards, _ = strconv.Atoi(string(s.data[start:s.at])); string(key) != keyShards || shards == 0 {
			s.failAt(start, "", reasonShards)
		}
	})
	if shards == 0 {
		s.fail("", reasonShards)
	}
	if s.failed() {
		x.problem(problemBadRequest, s.fault.text())
		return
	}
	x.subject = strconv.Itoa(shards)
	if err := x.server.service.Split(shards); err != nil {
		x.failure(err, problemUnknown)
		return
	}
	x.reply(200, statusBody("splitting"))
}

// readNode reads the body of a request, or refuses it.
func (x *exchange) readNode(withAddress bool) (nodeRequest, bool) {
	if !x.openBody(x.server.options.BodyBytesMax) || !x.readText() {
		return nodeRequest{}, false
	}
	n, f := decodeNode(x.text, withAddress)
	if f.found() {
		x.problem(problemBadRequest, f.text())
		return nodeRequest{}, false
	}
	x.subject = string(n.id)
	return n, true
}

func decodeNode(data []byte, withAddress bool) (nodeRequest, fault) {
	var n nodeRequest
	s := scanner{data: data}
	s.object(func(key []byte) {
		switch {
		case string(key) == keyNodeID:
			s.once(keyNodeID, n.id != nil)
			n.id = s.nodeID(withAddress)
		case withAddress && string(key) == keyAddress:
			s.once(keyAddress, n.address != nil)
			n.address = s.address()
		case withAddress:
			s.fail("", reasonJoinKey)
		default:
			s.fail("", reasonLeaveKey)
		}
	})
	if n.id == nil {
		s.fail(keyNodeID, reasonMissing)
	}
	if withAddress && n.address == nil {
		s.fail(keyAddress, reasonMissing)
	}
	return n, s.fault
}

// nodeID reads a name. That of a node that is to be added must be one that a node can
// have; another cannot be known, which is for the cluster to say.
func (s *scanner) nodeID(added bool) []byte {
	start := s.at
	if !added {
		return s.name(keyNodeID)
	}
	id := s.text(keyNodeID)
	if !s.failed() && !isNodeID(id) {
		s.at = start
		s.fail(keyNodeID, reasonNodeID)
	}
	return id
}

// isNodeID has the rule of a node's configuration.
func isNodeID(id []byte) bool {
	for _, b := range id {
		letter := b >= 'a' && b <= 'z' || b >= 'A' && b <= 'Z'
		if !letter && !isDigit(b) && b != '.' && b != '_' && b != '-' {
			return false
		}
	}
	return len(id) > 0 && len(id) <= nodeIDBytesMax && string(id) != "." && string(id) != ".."
}

// address reads a string that is host:port.
func (s *scanner) address() []byte {
	start := s.at
	value := s.text(keyAddress)
	if s.failed() {
		return nil
	}
	host, port, err := net.SplitHostPort(string(value))
	number, portErr := strconv.ParseUint(port, 10, 16)
	if err != nil || portErr != nil || number == 0 || checkName([]byte(host)) != "" || len(value) > addressBytesMax {
		s.at = start
		s.fail(keyAddress, reasonAddress)
		return nil
	}
	return value
}
