package transport

import (
	"crypto/tls"
	"errors"
	"io"
	"strings"
	"syscall"
	"testing"
)

func TestTunnelsLeadOnlyToMembers(t *testing.T) {
	onMeshes(t, "a b c", func(t *testing.T, m *mesh) {
		_, outside := startPeer(t, peerOptions{})
		for _, to := range [][2]string{{"b", outside}, {"x", outside}, {"x", m.addresses["b"]}, {"c", m.addresses["c"]}, {"", ""}} {
			if _, err := m.nodes["a"].openTunnel(t.Context(), "c", to[0], to[1]); err == nil || !strings.Contains(err.Error(), "knows no other node") {
				t.Errorf("a tunnel to %q: %v", to, err)
			}
		}
	})
}

func TestErrorsThroughARelayAreAboutTheTarget(t *testing.T) {
	onMeshes(t, "a b c", func(t *testing.T, m *mesh) {
		connect := func() error {
			_, err := m.nodes["a"].connect(t.Context(), "c", m.addresses["b"], header{carries: carriesRaftRequests, node: "b", instance: Instance{1}})
			return err
		}
		slots := m.nodes["c"].tunnels
		for range tunnelsMax {
			slots <- struct{}{}
		}
		if err := connect(); err == nil || errors.Is(err, ErrRefused) || !strings.Contains(err.Error(), "too many") {
			t.Errorf("a full relay: %v", err)
		}
		for range tunnelsMax {
			<-slots
		}
		if err := connect(); !errors.Is(err, ErrRefused) || !strings.Contains(err.Error(), "another data directory") {
			t.Errorf("another instance: %v", err)
		}
		m.end("b")
		if err := connect(); !errors.Is(err, syscall.ECONNREFUSED) {
			t.Errorf("a target that has ended: %v", err)
		}
		m.end("c")
		if err := connect(); err == nil || errors.Is(err, syscall.ECONNREFUSED) {
			t.Errorf("a relay that has ended: %v", err)
		}
	})
}

func TestAPausedRelayDropsWhatWasGivenUp(t *testing.T) {
	dialler, in, err := socketPair()
	must(t, err)
	defer in.Close()
	out, target, err := socketPair()
	must(t, err)
	defer target.Close()
	_, err = dialler.Write([]byte("given up"))
	must(t, err)
	abort(tls.Client(tls.Client(dialler, nil), nil))
	await(t, "the reset", func() bool { return isAborted(in) })
	pass(out, in)
	if got, err := io.ReadAll(target); len(got) > 0 || !errors.Is(err, syscall.ECONNRESET) {
		t.Errorf("the target got %q, %v", got, err)
	}
}
