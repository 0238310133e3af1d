package transport

import (
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"sync"
	"time"
)

const (
	// suspectAfter is how long a dial goes unanswered before a detour is sought, and directWaitMin
	// how long the direct way then gets after a relay has answered. Together they leave half of the
	// second that Raft allows a dial.
	suspectAfter  = 200 * time.Millisecond
	directWaitMin = 300 * time.Millisecond

	probeTimeout    = time.Second
	surveyPause     = time.Second
	relaysPerSurvey = 3
	probesToLeave   = 2 // missed in a row, since leaving a relay aborts the snapshots that it carries
	probesToReturn  = 3 // direct probes answered in a row, so that a flapping link stays unused
)

// Why a way is left.
var (
	errWayFailed = errors.New("the route to the peer has failed")
	errLinkBack  = errors.New("the direct link to the peer is back")
)

// way is how new connections reach a node.
type way struct {
	relay string          // "": directly
	inUse context.Context // ends with errWayFailed, errLinkBack or the transport
	leave context.CancelCauseFunc
}

// link is what this node knows about reaching another. [Transport.mu] guards it.
//
// Dials do not search: each takes the link's way, and a dial that fails or is slow starts a watcher for the link. The watcher
// alone probes and changes the way. So a dead node costs relaysPerSurvey probes per surveyPause, however many groups dial it.
type link struct {
	way     *way
	watched bool
}

// Detours returns a new map from the ID of each node that is now reached through a relay to the ID of that relay.
func (t *Transport) Detours() map[string]string {
	t.mu.Lock()
	defer t.mu.Unlock()
	relays := make(map[string]string)
	for node, l := range t.mu.links {
		if l.way.relay != "" {
			relays[node] = l.way.relay
		}
	}
	return relays
}

func (t *Transport) newWay(relay string) *way {
	w := &way{relay: relay}
	w.inUse, w.leave = context.WithCancelCause(t.ctx)
	return w
}

func (t *Transport) wayTo(node string) *way {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.mu.links[node] == nil {
		t.mu.links[node] = &link{way: t.newWay("")}
	}
	return t.mu.links[node].way
}

// suspect starts a watcher for the link to a node, unless the link has a watcher already.
func (t *Transport) suspect(node string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if l := t.mu.links[node]; !l.watched && !t.mu.closed {
		l.watched = true
		t.done.Go(func() { t.watch(node, l) })
	}
}

// watch surveys the ways to a node, and again for as long as it is reached through a relay.
func (t *Transport) watch(node string, l *link) {
	for answers, watched := 0, true; watched; {
		current := t.wayTo(node).relay
		relay, direct := t.survey(node, current)
		if answers++; !direct {
			answers = 0
		}
		switch {
		case t.ctx.Err() != nil:
		case !direct:
			t.changeWay(node, l, relay, errWayFailed)
		case relay != current:
			t.changeWay(node, l, "", errWayFailed)
		case answers >= probesToReturn:
			t.changeWay(node, l, "", errLinkBack)
		}
		select {
		case <-time.After(surveyPause):
		case <-t.ctx.Done():
			return
		}
		t.mu.Lock()
		watched = l.way.relay != ""
		l.watched = watched
		t.mu.Unlock()
	}
}

// survey finds a relay through which a node answers, the current one if it can. If there is such a relay, survey reports
// whether the node also answers directly. The direct way is probed last, or a node that has just started or resumed would be
// taken for a node behind a cut link.
func (t *Transport) survey(node, current string) (relay string, direct bool) {
	var took time.Duration
	for missed := 0; current != "" && relay == "" && missed < probesToLeave; missed++ {
		relay, took = t.quickest(node, []string{current})
	}
	if relay == "" {
		relay, took = t.quickest(node, t.chooseRelays(node))
	}
	return relay, relay != "" && t.probe(t.ctx, node, "", max(directWaitMin, 2*took))
}

// chooseRelays draws from the nodes that this one reaches directly.
func (t *Transport) chooseRelays(node string) []string {
	detours := t.Detours()
	relays := slices.DeleteFunc(t.config.Relays(), func(id string) bool {
		return id == node || id == t.config.Node || detours[id] != ""
	})
	rand.Shuffle(len(relays), func(i, j int) { relays[i], relays[j] = relays[j], relays[i] })
	return relays[:min(len(relays), relaysPerSurvey)]
}

// quickest returns the relay through which a node answers first, or "".
func (t *Transport) quickest(node string, relays []string) (relay string, took time.Duration) {
	ctx, cancel := context.WithCancel(t.ctx)
	defer cancel()
	began := time.Now()
	var first sync.Once
	var probes sync.WaitGroup
	for _, candidate := range relays {
		probes.Go(func() {
			if t.probe(ctx, node, candidate, probeTimeout) {
				first.Do(func() { relay, took = candidate, time.Since(began) })
				cancel()
			}
		})
	}
	probes.Wait()
	return relay, took
}

// probe reports whether a node accepts a connection through a relay, or directly if that is "".
func (t *Transport) probe(ctx context.Context, node, relay string, timeout time.Duration) bool {
	address, ok := t.config.AddressOf(node)
	if !ok {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	conn, err := t.connect(ctx, relay, address, header{carries: carriesRequests, node: node})
	if err == nil {
		_ = conn.Close()
	}
	return err == nil
}

// changeWay has new connections to a node go through a relay, or directly if that is "".
func (t *Transport) changeWay(node string, l *link, relay string, why error) {
	old := t.wayTo(node)
	if old.relay == relay {
		return
	}
	t.mu.Lock()
	l.way = t.newWay(relay)
	t.mu.Unlock()
	old.leave(why)
	if relay != "" {
		t.config.Logger.Warn("no direct link to a node: reaching it through another node", "peer", node, "relay", relay)
	} else {
		t.config.Logger.Info("no longer reaching a node through another node", "peer", node, "relay", old.relay, "reason", why)
	}
}
