//go:build linux

// Package netns joins network namespaces by links that can be cut, lose packets or delay them. Use it only in a
// process that has namespaces of its own: see harness.InNamespaces.
package netns

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"net/netip"
	"os"
	"runtime"
	"slices"
	"sync"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

// Network joins hosts, each in a network namespace of its own. This process carries every packet
// from one to the other, or loses it, or is late. Host 0 is the process itself, with the clients.
type Network struct {
	Hosts []*Host

	mu    sync.RWMutex
	links map[[2]int]Link // from one host to another; missing: a good one
}

// Link is what happens to packets in one direction.
type Link struct {
	LossPercent int
	Delay       time.Duration
}

// Cut is a link that loses every packet.
var Cut = Link{LossPercent: 100}

// Host is a network namespace with one address.
type Host struct {
	Number    int
	Address   string
	namespace int      // file descriptor
	device    *os.File // packets that leave the host are read from it, and others written to it
}

const networkBytesMax = 16_000 // of a packet: fewer packets cost less time than on a real network

// New returns a network with only host 0. The process must have a network namespace of its own.
func New(t testing.TB) (*Network, error) {
	net := &Network{links: map[[2]int]Link{}}
	t.Cleanup(func() {
		for _, h := range net.Hosts {
			if err := errors.Join(h.device.Close(), unix.Close(h.namespace)); err != nil {
				t.Errorf("removing the host %s: %v", h.Address, err)
			}
		}
	})
	_, err := net.AddHost()
	return net, err
}

// AddHost makes a namespace, except for host 0.
func (net *Network) AddHost() (*Host, error) {
	runtime.LockOSThread() // a namespace belongs to a thread
	home, err := unix.Open("/proc/thread-self/ns/net", unix.O_RDONLY|unix.O_CLOEXEC, 0)
	if err != nil {
		return nil, err
	}
	defer func() { _ = unix.Close(home) }()
	h := &Host{Number: len(net.Hosts), Address: fmt.Sprintf("10.77.0.%d", len(net.Hosts)+1)}
	if h.Number > 0 {
		err = unix.Unshare(unix.CLONE_NEWNET)
	}
	if err == nil {
		h.namespace, err = unix.Open("/proc/thread-self/ns/net", unix.O_RDONLY|unix.O_CLOEXEC, 0)
	}
	if err == nil {
		h.device, err = openDevice(h.Address)
	}
	if back := unix.Setns(home, unix.CLONE_NEWNET); back != nil {
		return nil, errors.Join(err, back) // the thread ends with its goroutine
	}
	runtime.UnlockOSThread()
	if err != nil {
		return nil, fmt.Errorf("making a host: %w", err)
	}
	net.mu.Lock()
	net.Hosts = append(net.Hosts, h)
	net.mu.Unlock()
	go net.carry(h)
	return h, nil
}

// openDevice gives the thread's namespace a loopback device, and one with the address whose other
// end is the file.
func openDevice(address string) (*os.File, error) {
	device, err := unix.Open("/dev/net/tun", unix.O_RDWR|unix.O_CLOEXEC|unix.O_NONBLOCK, 0)
	if err != nil {
		return nil, fmt.Errorf("/dev/net/tun: %w", err)
	}
	socket, err := unix.Socket(unix.AF_INET, unix.SOCK_DGRAM|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return nil, err
	}
	defer func() { _ = unix.Close(socket) }()
	set := func(file int, name string, request uint, value func(*unix.Ifreq) error) {
		interfaceRequest, _ := unix.NewIfreq(name) // fails for long names only
		err = errors.Join(err, value(interfaceRequest), unix.IoctlIfreq(file, request, interfaceRequest))
	}
	number := func(n uint16) func(*unix.Ifreq) error {
		return func(r *unix.Ifreq) error { r.SetUint16(n); return nil }
	}
	ip := func(a ...byte) func(*unix.Ifreq) error { return func(r *unix.Ifreq) error { return r.SetInet4Addr(a) } }
	set(socket, "lo", unix.SIOCSIFFLAGS, number(unix.IFF_UP))
	set(device, "net0", unix.TUNSETIFF, number(unix.IFF_TUN|unix.IFF_NO_PI))
	set(socket, "net0", unix.SIOCSIFADDR, ip(netip.MustParseAddr(address).AsSlice()...))
	set(socket, "net0", unix.SIOCSIFNETMASK, ip(255, 255, 255, 0))
	set(socket, "net0", unix.SIOCSIFMTU, func(r *unix.Ifreq) error { r.SetUint32(networkBytesMax); return nil })
	set(socket, "net0", unix.SIOCSIFFLAGS, number(unix.IFF_UP))
	if err != nil {
		_ = unix.Close(device)
		return nil, fmt.Errorf("setting up a network device: %w", err)
	}
	return os.NewFile(uintptr(device), "net0"), nil
}

// carry takes each packet that leaves a host to the host it is for, until the device is closed.
func (net *Network) carry(from *Host) {
	packet := make([]byte, networkBytesMax)
	for {
		n, err := from.device.Read(packet)
		if err != nil {
			return
		}
		if n < 20 || packet[0]>>4 != 4 { // not IPv4
			continue
		}
		to := int(packet[19]) - 1 // the last byte of the destination
		net.mu.RLock()
		state := net.links[[2]int{from.Number, to}]
		known := to >= 0 && to < len(net.Hosts)
		var device *os.File
		if known {
			device = net.Hosts[to].device
		}
		net.mu.RUnlock()
		switch {
		case !known || rand.IntN(100) < state.LossPercent:
		case state.Delay > 0:
			late := slices.Clone(packet[:n])
			time.AfterFunc(state.Delay, func() { _, _ = device.Write(late) })
		default:
			_, _ = device.Write(packet[:n]) // a packet may be lost
		}
	}
}

// Set changes one direction of a link.
func (net *Network) Set(from, to *Host, state Link) {
	net.mu.Lock()
	defer net.mu.Unlock()
	net.links[[2]int{from.Number, to.Number}] = state
}

// Heal makes every link a good one.
func (net *Network) Heal() {
	net.mu.Lock()
	defer net.mu.Unlock()
	clear(net.links)
}

// Enter runs f in the host's namespace: processes that it starts stay there.
func (h *Host) Enter(f func()) {
	runtime.LockOSThread()
	home, err := unix.Open("/proc/thread-self/ns/net", unix.O_RDONLY|unix.O_CLOEXEC, 0)
	if err == nil {
		err = unix.Setns(h.namespace, unix.CLONE_NEWNET)
	}
	if err != nil {
		panic(fmt.Sprintf("entering the namespace of %s: %v", h.Address, err))
	}
	f()
	if err := unix.Setns(home, unix.CLONE_NEWNET); err != nil {
		panic(fmt.Sprintf("leaving the namespace of %s: %v", h.Address, err))
	}
	_ = unix.Close(home)
	runtime.UnlockOSThread()
}
