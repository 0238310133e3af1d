package transport

import (
	"context"
	"errors"
	"io"
	"net"
	"os"
	"sync"
	"testing"
	"time"

	"github.com/hashicorp/raft"
)

func TestKeptConnectionsLeaveACutLink(t *testing.T) {
	t.Parallel()
	for name, direction := range map[string][2]string{"requests are lost": {"a", "b"}, "replies are lost": {"b", "a"}} {
		t.Run(name, func(t *testing.T) {
			onMeshes(t, "a b c", func(t *testing.T, m *mesh) {
				must(t, errors.Join(m.call(kindEcho, patience), m.call(KindRaft, patience)))
				m.cut(direction[0], direction[1])
				patient := make(chan error, 1)
				go func() { patient <- m.call(KindRaft, patience) }()
				m.awaitDetour()
				if err := <-patient; !errors.Is(err, ErrNoReply) || !errors.Is(err, errWayFailed) {
					t.Errorf("a request on the other connection: %v", err)
				}
				must(t, m.call(KindRaft, patience))
			})
		})
	}
}

func sendByte(from, to net.Conn) error {
	if _, err := from.Write([]byte{1}); err != nil {
		return err
	}
	_, err := io.ReadFull(to, make([]byte, 1))
	return err
}

func TestReturnToTheDirectLinkFailsNothing(t *testing.T) {
	onMeshes(t, "a b c", func(t *testing.T, m *mesh) {
		m.cut("a", "b")
		dialled, accepted := m.stream() // the dial that meets the cut takes the detour itself
		must(t, sendByte(dialled, accepted))

		const kindSlow = kindEcho + 1
		arrived, slow := make(chan struct{}), make(chan error, 1)
		detour := m.nodes["a"].wayTo("b")
		m.nodes["b"].Handle(kindSlow, func(_ context.Context, payload []byte) ([]byte, error) {
			close(arrived)
			select {
			case <-detour.inUse.Done():
				time.Sleep(silenceMax * 3 / 2)
			case <-t.Context().Done():
			}
			return payload, nil
		})
		go func() { slow <- m.call(kindSlow, patience) }()
		<-arrived
		m.cuts.Clear()
		await(t, "the slow reply", func() bool {
			must(t, m.call(kindEcho, patience))
			return len(slow) > 0
		})
		must(t, errors.Join(<-slow, sendByte(dialled, accepted), sendByte(accepted, dialled)))
		if err := sendByte(dialled, accepted); !errors.Is(err, errLinkBack) {
			t.Errorf("the next exchange on a relayed stream: %v", err)
		}
		await(t, "the end of all tunnels", func() bool { return len(m.nodes["c"].tunnels) == 0 })
	})
}

func TestARelayThatFailsIsReplaced(t *testing.T) {
	t.Parallel()
	for name, fail := range map[string]func(m *mesh, relay string){
		"it ends":    (*mesh).end,
		"first leg":  func(m *mesh, relay string) { m.cut(relay, "a") },
		"second leg": func(m *mesh, relay string) { m.cut(relay, "b") },
	} {
		t.Run(name, func(t *testing.T) {
			onMeshes(t, "a b c d", func(t *testing.T, m *mesh) {
				m.cut("a", "b")
				first := m.awaitDetour()
				dialled, _ := m.stream()
				fail(m, first)
				if _, err := dialled.Read(make([]byte, 1)); err == nil || os.IsTimeout(err) {
					t.Errorf("a stream through the relay: %v", err)
				}
				await(t, "another relay", func() bool { return m.awaitDetour() != first })
				await(t, "the end of its tunnels", func() bool { return len(m.nodes[first].tunnels) == 0 })
			})
		})
	}
}

func TestRejectedDialsTakeADetourUntilTheNodeEnds(t *testing.T) {
	onMeshes(t, "a b c", func(t *testing.T, m *mesh) {
		m.rejects.Store([2]string{"a", "b"}, nil)
		m.awaitDetour()
		m.end("b")
		await(t, "the end of the detour", func() bool { return len(m.nodes["a"].Detours()) == 0 })
	})
}

func TestAPausedNodeCausesFewDials(t *testing.T) {
	onMeshes(t, "a b c d e f g h i j", func(t *testing.T, m *mesh) {
		for id := range m.nodes {
			m.cut("b", id)
		}
		const groups = 64
		began := time.Now()
		var dials sync.WaitGroup
		for number := range uint32(groups) {
			group, err := m.nodes["a"].Group(number)
			must(t, err)
			dials.Go(func() {
				if _, err := group.Dial(raft.ServerAddress(To("b", m.addresses["b"])), time.Second); err == nil {
					t.Error("a stream to a paused node")
				}
			})
		}
		dials.Wait()
		const legs = 2
		if extra, surveys := m.dials.Load()-groups, 1+int64(time.Since(began)/surveyPause); extra > surveys*relaysPerSurvey*legs {
			t.Errorf("%d dials in search of a detour", extra)
		}
	})
}
