package pgurl

import (
	"net"
	"net/netip"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/jackc/pgx/v5/pgconn"
)

// dialer applies the keepalives and tcp_user_timeout, which have been checked.
func (s settings) dialer(timeout time.Duration) *net.Dialer {
	// For Go, 0 is its own default and a negative number the system's. For libpq, 0 is the system's.
	number := func(name string) int {
		n, err := strconv.Atoi(s.get(name))
		if err == nil && n == 0 {
			return -1
		}
		return n
	}
	d := &net.Dialer{Timeout: timeout, KeepAlive: -1, KeepAliveConfig: net.KeepAliveConfig{
		Enable:   number("keepalives") >= 0,
		Idle:     time.Duration(number("keepalives_idle")) * time.Second,
		Interval: time.Duration(number("keepalives_interval")) * time.Second,
		Count:    number("keepalives_count"),
	}}
	if limit, _ := parseTimeout(s.get("tcp_user_timeout")); limit > 0 {
		d.Control = func(network, _ string, socket syscall.RawConn) error {
			if network == "unix" {
				return nil
			}
			return setUserTimeout(socket, limit)
		}
	}
	return d
}

func isSocket(host string) bool { return filepath.IsAbs(host) }

// nameHosts lets each hostaddr stand for a host that has no name. pgx would take that for a socket, and use no TLS.
func (s settings) nameHosts() {
	if s.get("hostaddr") == "" {
		return
	}
	addresses, hosts := strings.Split(s.get("hostaddr"), ","), strings.Split(s.get("host"), ",")
	if s.get("host") == "" {
		hosts = addresses
	}
	for i := range min(len(hosts), len(addresses)) {
		if addresses[i] != "" && (hosts[i] == "" || isSocket(hosts[i])) {
			hosts[i] = addresses[i]
		}
	}
	s.set("host", strings.Join(hosts, ","))
}

// route sends the attempts to hostaddr. The names have served for the certificates and the password file by then.
func (s settings) route(attempts []*pgconn.FallbackConfig) error {
	if s.get("hostaddr") == "" {
		return nil
	}
	addresses := strings.Split(s.get("hostaddr"), ",")
	if hosts := strings.Count(s.get("host"), ",") + 1; hosts != len(addresses) {
		return s.refuse("hostaddr", "must have one address for each host: it has %d for %d", len(addresses), hosts)
	}
	perHost := 1
	if plain, encrypted := countAttempts(attempts); plain > 0 && encrypted > 0 {
		perHost = 2
	}
	for _, address := range addresses {
		n := perHost
		if isSocket(attempts[0].Host) {
			n = 1
		}
		if address != "" {
			if _, err := netip.ParseAddr(address); err != nil {
				return s.refuse("hostaddr", "must have IP addresses: give names as host")
			}
			for _, attempt := range attempts[:n] {
				attempt.Host = address
			}
		}
		attempts = attempts[n:]
	}
	return nil
}

// countAttempts counts the unencrypted attempts over TCP, and the attempts with TLS.
func countAttempts(attempts []*pgconn.FallbackConfig) (plain, encrypted int) {
	for _, attempt := range attempts {
		if attempt.TLSConfig != nil {
			encrypted++
		} else if !isSocket(attempt.Host) {
			plain++
		}
	}
	return plain, encrypted
}
