package peers

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"sync"
	"time"

	"headcount/cluster"
	"headcount/node/internal/clock"
	"headcount/node/internal/datadir"
	"headcount/transport"
)

// HelloTimeout bounds a request that asks a node who it is.
const HelloTimeout = 2 * time.Second

// Hello is what a node answers to whoever asks who it is.
type Hello struct {
	clock.Report
	Ancestry
	ID          string `json:"id"`
	Instance    string `json:"instance"`
	HTTP        string `json:"http"`
	Peer        string `json:"peer"`
	Gossip      string `json:"gossip"`
	Incarnation string `json:"incarnation,omitempty"` // of its cluster, if it is in one
	// Known is the instance that its cluster has for the asking node's ID.
	Known   string `json:"known,omitempty"`
	Process string `json:"process,omitempty"` // see [process]
	Version int    `json:"version,omitempty"` // of the protocol
	Zone    string `json:"zone,omitempty"`
	Running bool   `json:"running,omitempty"`
	Other   string `json:"other,omitempty"` // where another process runs with the data of the process to be registered

	Seen datadir.Stamp `json:"seen,omitzero"` // of the one to be registered

	Outbox cluster.Settings `json:"outbox,omitzero"` // the settings of the copy, if it has a PostgreSQL URL

	// Share is the digest of its [datadir.Share], while it is in no cluster. Incarnation is [NotLoaded] then, so that no
	// cluster admits it.
	Share string `json:"share,omitempty"`
}

// NotLoaded stands for the incarnation of a node that has data of a cluster, but has not read
// yet of which.
const NotLoaded = "not loaded yet"

type helloRequest struct {
	ID string `json:"id"` // who asks
	// Register is the asking process, before it sends Raft messages.
	Register *process      `json:"register,omitempty"`
	Seen     datadir.Stamp `json:"seen,omitzero"` // of the node that is asked; with Register
}

func (p *Peers) answerHello(ctx context.Context, payload []byte) ([]byte, error) {
	var asking helloRequest
	if err := json.Unmarshal(payload, &asking); err != nil {
		return nil, fmt.Errorf("hello: %w", err)
	}
	self := p.Self
	h := Hello{
		Report: p.Clock.Report(), Ancestry: p.Ancestry(),
		ID: self.ID, Instance: p.Dir.Instance, HTTP: self.HTTP, Peer: self.Peer, Gossip: self.Gossip,
		Process: p.Process, Running: p.Life.State().IsRegistered(), Version: Version, Zone: p.Zone, Outbox: p.Outbox,
	}
	if asking.Register != nil {
		if err := p.meet(asking.ID, asking.Seen); err != nil {
			return nil, err
		}
		h.Other, h.Seen = p.register(ctx, asking.ID, *asking.Register), p.seenOf(asking.ID)
	}
	share := p.Dir.Share() // before the document, whose arrival removes it
	if state := p.Document.Applied(); state.Birth != nil {
		h.Incarnation = state.Birth.Incarnation
		h.Known = state.Nodes[asking.ID].Instance
	} else if p.Local.HasData() {
		h.Incarnation = NotLoaded
	} else if share != nil {
		h.Incarnation, h.Share = NotLoaded, share.Digest
	}
	return json.Marshal(h)
}

// Identify asks the node at an address who it is.
func (p *Peers) Identify(ctx context.Context, address string) (h Hello, err error) {
	ctx, cancel := context.WithTimeout(ctx, HelloTimeout)
	defer cancel()
	sent := p.Clock.Read()
	h, err = p.Greet(ctx, address)
	if err != nil {
		return h, err
	}
	p.Clock.Heard(h.ID, h.Report, sent, p.Clock.Read())
	return h, nil
}

// Greet asks the node at an address who it is, and unlike [Peers.Identify] takes no note of its clock.
func (p *Peers) Greet(ctx context.Context, address string) (Hello, error) {
	return p.sayHello(ctx, address, helloRequest{ID: p.Self.ID})
}

func (p *Peers) sayHello(ctx context.Context, address string, request helloRequest) (h Hello, err error) {
	payload, err := json.Marshal(request)
	if err != nil {
		return h, err
	}
	reply, err := p.Transport.Call(ctx, address, KindHello, payload)
	if err != nil {
		return h, err
	}
	return h, json.Unmarshal(reply, &h)
}

// Silent asks the given nodes now, and lists those that do not answer with their data. It does not rely on status reports,
// which may be seconds old.
func (p *Peers) Silent(ctx context.Context, ids []string) []string {
	silent := make([]string, len(ids))
	var asking sync.WaitGroup
	for i, id := range ids {
		if id == p.Self.ID {
			continue
		}
		asking.Go(func() {
			address, _ := p.Address(id) // without one it does not answer
			if h, err := p.Identify(ctx, transport.To(id, address)); err != nil || h.Instance != p.Document.Newest().Nodes[id].Instance {
				silent[i] = id
			}
		})
	}
	asking.Wait()
	return slices.DeleteFunc(silent, func(id string) bool { return id == "" })
}
