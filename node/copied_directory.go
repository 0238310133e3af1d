package node

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"headcount/transport"
)

// A data directory and its copy are one node to the others. Two processes that run with them would
// vote, and confirm writes, as one: what only one of them has confirmed could be lost.
//
// So each process has a name, and registers with every node before it sends that a Raft message: with all
// that answer before it opens its groups, and with the others later ([Node.introduce]). A node that is
// asked to register a process looks for another one with the same data: at the address that it knows, and
// at that of the process that it has registered. If it finds one, one of the two ends, be it the copy or
// the original: see [process.yieldsTo].
//
// Two that a partition keeps from being seen by the same node meet once it is over, by their reports.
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
	Process  string `json:"process,omitempty"` // its name: see newProcess. "" from nodes of version 1
	Running  bool   `json:"running,omitempty"` // it has registered, and takes part
	Instance string `json:"instance"`          // of its data directory
	Peer     string `json:"peer,omitempty"`    // where it answers
}

// newProcess returns a name that no other process has. By these names processes are in the order of their
// starts, as far as clocks agree.
func newProcess() string { return fmt.Sprintf("%016x-%s", time.Now().UnixNano(), rand.Text()) }

// yieldsTo says whether a process ends because another one with the same data answers. One that starts
// yields to one that runs; of two that start, the later one does. Of two that run, which is rare, the one
// that asks yields: better both end than that both take part. One of version 1 cannot be told to end.
func (p process) yieldsTo(other process) bool {
	return other.Process == "" || other.Running || !p.Running && other.Process < p.Process
}

func (n *Node) ownProcess() *process {
	return &process{n.process, n.running.Load(), n.who.Instance, n.options.Self.Peer}
}

// register notes which process runs as a node. If another one with the same data stays in its place,
// register changes nothing, and returns where that one answers.
func (n *Node) register(ctx context.Context, id string, p process) (other string) {
	for {
		registered := n.peers.processOf(id)
		if registered.Process == p.Process {
			return ""
		}
		known, _ := n.peers.address(id)
		for _, address := range [...]string{registered.Peer, known} {
			if address != "" && n.findsOther(ctx, id, address, p) {
				return address
			}
		}
		if n.peers.setProcess(id, registered, p) {
			return ""
		}
	}
}

// findsOther reports whether a process answers at an address to which p yields.
func (n *Node) findsOther(ctx context.Context, id, address string, p process) bool {
	ctx, cancel := context.WithTimeout(ctx, otherProcessTimeout)
	defer cancel()
	h, err := n.sayHello(ctx, transport.To(id, address), helloRequest{ID: n.options.Self.ID})
	return err == nil && h.Instance == p.Instance && h.Process != p.Process && p.yieldsTo(process{Process: h.Process, Running: h.Running})
}

// introduce registers this process with the node at an address of [transport.To], unless it has done so.
func (n *Node) introduce(ctx context.Context, to string) error {
	if _, done := n.introduced.Load(to); done {
		return nil
	}
	h, err := n.sayHello(ctx, to, helloRequest{ID: n.options.Self.ID, Register: n.ownProcess()})
	if err != nil {
		return err
	}
	n.yieldTo(h.ID, h.ancestry)
	if h.Other != "" {
		return n.secondTo(h.Other)
	}
	n.introduced.Store(to, true)
	return nil
}

// introduceToAll registers this process with all nodes that answer. It returns an error if another process
// runs with this node's data.
func (n *Node) introduceToAll() error {
	nodes := n.document().Nodes
	if nodes[n.options.Self.ID].Instance != n.who.Instance {
		return nil // in no cluster yet
	}
	n.transport.ServeRequests() // the others look for this process too
	if at := n.register(n.ctx, n.options.Self.ID, *n.ownProcess()); at != "" {
		return n.secondTo(at)
	}
	ctx, cancel := context.WithTimeout(n.ctx, introduceTimeout)
	defer cancel()
	var asking sync.WaitGroup
	var second atomic.Pointer[secondProcess]
	for id, known := range nodes {
		if id != n.options.Self.ID {
			asking.Go(func() {
				if refused := new(secondProcess); errors.As(n.introduce(ctx, transport.To(id, known.Peer)), &refused) {
					second.Store(refused)
				}
			})
		}
	}
	asking.Wait()
	if refused := second.Load(); refused != nil {
		return refused
	}
	return nil
}

// introduceStream does the same before a Raft stream is opened. A second process ends.
func (n *Node) introduceStream(ctx context.Context, to string) error {
	err := n.introduce(ctx, to)
	if second := new(secondProcess); errors.As(err, &second) {
		n.options.Fatal(err)
	}
	return err
}

// secondProcess is why a process ends when another one runs with its data.
type secondProcess struct{ id, data, at string } // the last is where the other one answers

func (n *Node) secondTo(other string) *secondProcess {
	return &secondProcess{n.options.Self.ID, n.options.DataDir, other}
}

func (e *secondProcess) Error() string {
	return fmt.Sprintf("another process runs as node %s at %s, with this data directory (%s) or a copy of it: only one of them may run. "+
		"Stop the one that is not wanted, and remove its directory: a new node begins with an empty one, and an id of its own",
		e.id, e.at, e.data)
}
