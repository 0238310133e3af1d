package api

import "headcount/node"

const reasonDismissKey = "there is an unknown key: the keys are code and node, written exactly so"

// dismissing is a [Service] that has findings.
type dismissing interface {
	Dismiss(code, node string) error
}

var _ dismissing = (*node.Node)(nil)

// postDismiss hides the findings of a code, or the one that concerns a node.
func (x *exchange) postDismiss() {
	if !x.openBody(x.server.options.BodyBytesMax) || !x.readText() {
		return
	}
	code, id, f := decodeDismissal(x.text)
	if f.found() {
		x.problem(problemBadRequest, f.text())
		return
	}
	service, ok := x.server.service.(dismissing)
	if !ok {
		x.problem(problemNotFound, "the service behind this server does not offer the path: ask a Headcount node")
		return
	}
	if x.subject = code; id != "" {
		x.subject += "@" + id
	}
	if err := service.Dismiss(code, id); err != nil {
		x.failure(err, problemUnknown)
		return
	}
	x.reply(200, statusBody("dismissed"))
}

// decodeDismissal refuses an empty node, which must not be taken for all nodes.
func decodeDismissal(data []byte) (code, id string, f fault) {
	s := scanner{data: data}
	s.object(func(key []byte) {
		switch string(key) {
		case "code":
			s.once("code", code != "")
			code = string(s.name("code"))
		case "node":
			s.once("node", id != "")
			id = string(s.name("node"))
		default:
			s.fail("", reasonDismissKey)
		}
	})
	if code == "" {
		s.fail("code", reasonMissing)
	}
	return code, id, s.fault
}
