package peers

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"

	"headcount/internal/finding"
	"headcount/transport"
)

// relays lists the other nodes that are worth asking to relay: those heard lately, or all if none was, as after a start.
func (p *Peers) relays() []string {
	all := slices.DeleteFunc(p.Document.Newest().NodeIDs(), func(id string) bool { return id == p.Self.ID })
	heard := slices.DeleteFunc(slices.Clone(all), func(id string) bool { return !p.Alive(id) })
	if len(heard) == 0 {
		return all
	}
	return heard
}

// DetourFindings names the nodes that this one reaches through another.
func (p *Peers) DetourFindings() []finding.Finding {
	var detours []string
	for id, relay := range p.Transport.Detours() {
		detours = append(detours, fmt.Sprintf("node %s only through node %s", id, relay))
	}
	if detours == nil {
		return nil
	}
	slices.Sort(detours)
	return []finding.Finding{finding.New(finding.LinkDown, "the node can reach %s", strings.Join(detours, ", and ")).On(p.Self.ID)}
}

// IdentifyJoiner is [Peers.Identify] for a node that wants to join. No tunnel leads to it before it is
// a member, so if it cannot be reached from here, another node asks it who it is.
func (p *Peers) IdentifyJoiner(ctx context.Context, address string) (Hello, error) {
	h, err := p.Identify(ctx, address)
	if err == nil || errors.Is(err, transport.ErrRefused) || errors.Is(err, transport.ErrTLS) {
		return h, err
	}
	others := p.relays()
	if len(others) == 0 {
		return h, err
	}
	ctx, cancel := context.WithTimeout(ctx, HelloTimeout)
	defer cancel()
	reply, failed := p.Call(ctx, others[rand.IntN(len(others))], KindIdentify, []byte(address))
	if failed != nil {
		return h, err
	}
	err = json.Unmarshal(reply, &h)
	return h, err
}

// answerIdentify serves KindIdentify.
func (p *Peers) answerIdentify(ctx context.Context, address []byte) ([]byte, error) {
	h, err := p.Identify(ctx, string(address))
	if err != nil {
		return nil, err
	}
	return json.Marshal(h)
}
