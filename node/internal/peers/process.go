package peers

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"headcount/cluster"
	"headcount/transport"
)

// A data directory and its copy are one node to the others. Two processes that run with them would
// vote, and confirm writes, as one: what only one of them has confirmed could be lost.
//
// So each process has a name, and registers with every node before it sends that a Raft message: with all
// that answer before it opens its groups, and with the others later ([Peers.introduce]). A node that is
// asked to register a process looks for another one with the same data: at the address that it knows, and
// at that of the process that it has registered. If it finds one, one of the two ends, be it the copy or
// the original: see [process.yieldsTo].
//
// Two processes that a partition keeps from being seen by the same node meet once it is over, by their reports.
//
// Only the reply of another living process counts. So a node may crash, move, and start again at once.

const (
	// otherProcessTimeout bounds the question at one address. A node that has moved may have left one that
	// never answers.
	otherProcessTimeout = 500 * time.Millisecond
	// introduceTimeout bounds how much later a node starts because another one does not answer.
	introduceTimeout = 1200 * time.Millisecond
)

// process is one run of a node.
type process struct {
	Process  string `json:"process,omitempty"` // its name: see newProcess.
	Running  bool   `json:"running,omitempty"` // it has registered, and takes part
	Instance string `json:"instance"`          // of its data directory
	Peer     string `json:"peer,omitempty"`    // where it answers
}

// newProcess returns a name that no other process has. By these names processes are in the order of their
// starts, as far as clocks agree.
func newProcess() string { return fmt.Sprintf("%016x-%s", time.Now().UnixNano(), rand.Text()) }

// yieldsTo says whether a process ends because another one with the same data answers. One that starts
// yields to one that runs; of two that start, the later one does. Of two that run, which is rare, the one
// that asks yields: better both end than that both take part.
func (p process) yieldsTo(other process) bool {
	return other.Running || !p.Running && other.Process < p.Process
}

func (p *Peers) ownProcess() *process {
	return &process{p.Process, p.Life.State().IsRegistered(), p.Dir.Instance, p.Self.Peer}
}

// register notes which process runs as a node. If another one with the same data stays in its place,
// register changes nothing, and returns where that one answers.
func (p *Peers) register(ctx context.Context, id string, asker process) (other string) {
	for {
		registered := p.processOf(id)
		if registered.Process == asker.Process {
			return ""
		}
		known, _ := p.Address(id)
		for _, address := range [...]string{registered.Peer, known} {
			if address != "" && p.findsOther(ctx, id, address, asker) {
				return address
			}
		}
		if p.setProcess(id, registered, asker) {
			return ""
		}
	}
}

// CheckMoved fails if a process says that its node has moved, while another one with the same data answers at the old address.
func (p *Peers) CheckMoved(ctx context.Context, moved cluster.Node, name string) error {
	if at := p.register(ctx, moved.ID, process{name, true, moved.Instance, moved.Peer}); at != "" {
		return fmt.Errorf("node %s has not moved: it answers at %s", moved.ID, at)
	}
	return nil
}

// findsOther reports whether a process answers at an address to which the asker yields.
func (p *Peers) findsOther(ctx context.Context, id, address string, asker process) bool {
	ctx, cancel := context.WithTimeout(ctx, otherProcessTimeout)
	defer cancel()
	h, err := p.Greet(ctx, transport.To(id, address))
	return err == nil && h.Instance == asker.Instance && h.Process != asker.Process && asker.yieldsTo(process{Process: h.Process, Running: h.Running})
}

// introduce registers this process with the node at an address of [transport.To], unless it has done so.
func (p *Peers) introduce(ctx context.Context, to string) error {
	if _, done := p.introduced.Load(to); done {
		return nil
	}
	id, _, _ := strings.Cut(to, "@")
	h, err := p.sayHello(ctx, to, helloRequest{ID: p.Self.ID, Register: p.ownProcess(), Seen: p.seenOf(id)})
	if err != nil {
		return err
	}
	p.yieldTo(h.ID, h.Ancestry)
	if h.Other != "" {
		return p.secondTo(h.Other)
	}
	if err := p.checkVersion(h.ID, h.Version); err != nil {
		return err
	}
	if err := p.meet(h.ID, h.Seen); err != nil {
		return err
	}
	p.introduced.Store(to, true)
	return nil
}

// IntroduceToAll registers this process with all nodes that answer. It returns an error if another process
// runs with this node's data, or if the cluster is still run by nodes below [VersionMin].
func (p *Peers) IntroduceToAll(ctx context.Context) error {
	nodes := p.Document.Newest().Nodes
	if nodes[p.Self.ID].Instance != p.Dir.Instance {
		return nil // in no cluster yet
	}
	p.Transport.ServeRequests() // the others look for this process too
	if at := p.register(ctx, p.Self.ID, *p.ownProcess()); at != "" {
		return p.secondTo(at)
	}
	ctx, cancel := context.WithTimeout(ctx, introduceTimeout)
	defer cancel()
	var asking errgroup.Group
	for id, known := range nodes {
		if id == p.Self.ID {
			continue
		}
		asking.Go(func() error {
			if err := p.introduce(ctx, transport.To(id, known.Peer)); p.forbidsStart(err) {
				return err
			}
			return nil
		})
	}
	return asking.Wait()
}

// forbidsStart reports whether the outcome of an introduction must end this process before it opens its groups. An older
// node does so only while the cluster is its own: this node's data is then left as the older release can read it.
func (p *Peers) forbidsStart(err error) bool {
	_, isSecond := errors.AsType[*secondProcess](err)
	_, isOlder := errors.AsType[*olderRelease](err)
	return isSecond || isOlder && !p.InForce(VersionMin)
}

// introduceStream registers this process with a node before a Raft stream is opened. A second process ends.
func (p *Peers) introduceStream(ctx context.Context, to string) error {
	err := p.introduce(ctx, to)
	if second := new(secondProcess); errors.As(err, &second) {
		p.Fatal(err)
	}
	return err
}

// secondProcess is why a process ends when another one runs with its data.
type secondProcess struct{ id, data, at string } // the last is where the other one answers

func (p *Peers) secondTo(other string) *secondProcess {
	return &secondProcess{p.Self.ID, p.Dir.Path, other}
}

func (e *secondProcess) Error() string {
	return fmt.Sprintf("another process runs as node %s at %s, with this data directory (%s) or a copy of it: only one of them may run. "+
		"Stop the one that is not wanted, and remove its directory: a new node begins with an empty one, and an id of its own",
		e.id, e.at, e.data)
}

// processOf returns the process that is registered as a node.
func (p *Peers) processOf(id string) process {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.mu.processes[id]
}

// setProcess registers a process in the place of another, if that is still registered.
func (p *Peers) setProcess(id string, old, now process) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.mu.processes[id] != old {
		return false
	}
	p.mu.processes[id] = now
	return true
}
