package systemtest

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"runtime"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

// insideName is set in a test process that has namespaces of its own, to the command under test.
const insideName = "HEADCOUNT_SYSTEMTEST_INSIDE"

// inNamespaces runs the calling test once more, in a process with network and mount namespaces of
// its own, and returns true when the caller is that process. Everything made there, addresses and
// mounts, ends with it. Where the kernel forbids that, it returns an error.
func inNamespaces(t *testing.T) (inside bool, err error) {
	t.Helper()
	if os.Getenv(insideName) != "" {
		return true, nil
	}
	if err := unix.Access("/dev/net/tun", unix.R_OK|unix.W_OK); err != nil {
		return false, fmt.Errorf("using /dev/net/tun: %w", err)
	}
	args := append(slices.Clone(os.Args[1:]), "-test.run=^"+strings.ReplaceAll(t.Name(), "/", "$/^")+"$", "-test.v=true", "-test.count=1")
	again := exec.CommandContext(t.Context(), "/proc/self/exe", args...)
	again.Env = append(os.Environ(), insideName+"="+headcountPath)
	again.Stdout, again.Stderr = t.Output(), t.Output()
	again.SysProcAttr = &syscall.SysProcAttr{Unshareflags: syscall.CLONE_NEWNET | syscall.CLONE_NEWNS, Pdeathsig: syscall.SIGKILL}
	if uid, gid := os.Getuid(), os.Getgid(); uid != 0 { // who may not, may where a user namespace is around it
		again.SysProcAttr.Cloneflags = syscall.CLONE_NEWUSER
		again.SysProcAttr.UidMappings = []syscall.SysProcIDMap{{ContainerID: uid, HostID: uid, Size: 1}}
		again.SysProcAttr.GidMappings = []syscall.SysProcIDMap{{ContainerID: gid, HostID: gid, Size: 1}}
		again.SysProcAttr.AmbientCaps = []uintptr{unix.CAP_NET_ADMIN, unix.CAP_SYS_ADMIN}
	}
	if err := again.Start(); err != nil {
		return false, fmt.Errorf("making network and mount namespaces: %w", err)
	}
	if err := again.Wait(); err != nil {
		t.Errorf("in namespaces of its own: %v", err)
	}
	return false, nil
}

// network joins hosts, each in a network namespace of its own. This process carries every packet
// from one to the other, or loses it, or is late. Host 0 is the process itself, with the clients.
type network struct {
	t     testing.TB
	hosts []*host

	mu    sync.RWMutex
	links map[[2]int]link // from one host to another; missing: a good one
}

// link is what happens to packets in one direction.
type link struct {
	lossPercent int
	delay       time.Duration
}

var cut = link{lossPercent: 100}

type host struct {
	number    int
	address   string
	namespace int      // file descriptor
	device    *os.File // packets that leave the host are read from it, and others written to it
}

const networkBytesMax = 16_000 // of a packet: fewer packets cost less time than on a real network

func newNetwork(t testing.TB) (*network, error) {
	net := &network{t: t, links: map[[2]int]link{}}
	t.Cleanup(func() {
		for _, h := range net.hosts {
			h.device.Close()
			unix.Close(h.namespace)
		}
	})
	_, err := net.addHost()
	return net, err
}

// addHost makes a namespace, except for host 0.
func (net *network) addHost() (*host, error) {
	runtime.LockOSThread() // a namespace belongs to a thread
	home, err := unix.Open("/proc/thread-self/ns/net", unix.O_RDONLY|unix.O_CLOEXEC, 0)
	if err != nil {
		return nil, err
	}
	defer unix.Close(home)
	h := &host{number: len(net.hosts), address: fmt.Sprintf("10.77.0.%d", len(net.hosts)+1)}
	if h.number > 0 {
		err = unix.Unshare(unix.CLONE_NEWNET)
	}
	if err == nil {
		h.namespace, err = unix.Open("/proc/thread-self/ns/net", unix.O_RDONLY|unix.O_CLOEXEC, 0)
	}
	if err == nil {
		h.device, err = openDevice(h.address)
	}
	if back := unix.Setns(home, unix.CLONE_NEWNET); back != nil {
		return nil, errors.Join(err, back) // the thread ends with its goroutine
	}
	runtime.UnlockOSThread()
	if err != nil {
		return nil, fmt.Errorf("making a host: %w", err)
	}
	net.mu.Lock()
	net.hosts = append(net.hosts, h)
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
	defer unix.Close(socket)
	set := func(file int, name string, request uint, value func(*unix.Ifreq) error) {
		interfaceRequest, _ := unix.NewIfreq(name) // fails for long names only
		err = errors.Join(err, value(interfaceRequest), unix.IoctlIfreq(file, request, interfaceRequest))
	}
	number := func(n uint16) func(*unix.Ifreq) error {
		return func(r *unix.Ifreq) error { r.SetUint16(n); return nil }
	}
	ip := func(a ...byte) func(*unix.Ifreq) error { return func(r *unix.Ifreq) error { return r.SetInet4Addr(a) } }
	var last byte
	fmt.Sscanf(address, "10.77.0.%d", &last)
	set(socket, "lo", unix.SIOCSIFFLAGS, number(unix.IFF_UP))
	set(device, "net0", unix.TUNSETIFF, number(unix.IFF_TUN|unix.IFF_NO_PI))
	set(socket, "net0", unix.SIOCSIFADDR, ip(10, 77, 0, last))
	set(socket, "net0", unix.SIOCSIFNETMASK, ip(255, 255, 255, 0))
	set(socket, "net0", unix.SIOCSIFMTU, func(r *unix.Ifreq) error { r.SetUint32(networkBytesMax); return nil })
	set(socket, "net0", unix.SIOCSIFFLAGS, number(unix.IFF_UP))
	if err != nil {
		unix.Close(device)
		return nil, fmt.Errorf("setting up a network device: %w", err)
	}
	return os.NewFile(uintptr(device), "net0"), nil
}

// carry takes each packet that leaves a host to the host it is for, until the device is closed.
func (net *network) carry(from *host) {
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
		state := net.links[[2]int{from.number, to}]
		known := to >= 0 && to < len(net.hosts)
		var device *os.File
		if known {
			device = net.hosts[to].device
		}
		net.mu.RUnlock()
		switch {
		case !known || rand.IntN(100) < state.lossPercent:
		case state.delay > 0:
			late := slices.Clone(packet[:n])
			time.AfterFunc(state.delay, func() { device.Write(late) })
		default:
			device.Write(packet[:n])
		}
	}
}

// set changes one direction of a link.
func (net *network) set(from, to *host, state link) {
	net.mu.Lock()
	defer net.mu.Unlock()
	net.links[[2]int{from.number, to.number}] = state
}

// heal makes every link a good one.
func (net *network) heal() {
	net.mu.Lock()
	defer net.mu.Unlock()
	clear(net.links)
}

// enter runs f in the host's namespace: processes that it starts stay there.
func (h *host) enter(f func()) {
	runtime.LockOSThread()
	home, err := unix.Open("/proc/thread-self/ns/net", unix.O_RDONLY|unix.O_CLOEXEC, 0)
	if err == nil {
		err = unix.Setns(h.namespace, unix.CLONE_NEWNET)
	}
	if err != nil {
		panic(fmt.Sprintf("entering the namespace of %s: %v", h.address, err))
	}
	f()
	if err := unix.Setns(home, unix.CLONE_NEWNET); err != nil {
		panic(fmt.Sprintf("leaving the namespace of %s: %v", h.address, err))
	}
	unix.Close(home)
	runtime.UnlockOSThread()
}
