// Package pgurl turns the address of a PostgreSQL database into a configuration of pgx, and sets up the [Session] of its
// connections. Every command goes through it, and a node's connections are in its [Pool]s.
//
// An address is a URL or a list of keyword=value, as for libpq, and is completed from a service file and the PG*
// environment variables. pgx knows only some of libpq's parameters. It sends the others to the server as settings, or
// overlooks them if they are in the environment. Here each parameter of libpq 18 is honoured or refused by name: see
// parameters. Names that libpq does not have are options of pgx, or settings for the server such as search_path.
//
// Unlike libpq, it has no default sslmode for a server on another machine. The manual has the other differences that a user
// is likely to meet. These are the rest:
//
//   - PGHOSTADDR does not concern an address or a service that names a host.
//   - connect_timeout is in whole seconds, and 0 stands for the Connect of [Limits].
//   - Keepalives are on by default: after 15 s, every 15 s, 9 times.
//   - tcp_user_timeout is set on the socket on Linux, and is also sent to the server unless [IsPooled].
//   - client_encoding only decides the check for names in the wrong encoding. Names are always sent as UTF-8.
//   - verify-full takes the common name of a certificate without alternative names, unless an authority has name constraints.
//   - sslcert and sslkey must be given together.
//   - sslcrl and sslcrldir need verify-ca or verify-full, and a current list of version 2 from every authority in the chain.
//     Without either, ~/.postgresql/root.crl is used if it exists.
//   - ssl=true in a URL means sslmode=require, and so does requiressl=1 without an sslmode.
//   - pool_max_conns lowers a node's [Budget].
//
// No error repeats the address, which may have a password.
package pgurl

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgxpool"
)

// Parse reads an address and the files that it names, and makes no connection. Pass the result's ConnConfig to
// [SetUp] before connecting. If a file cannot be read, the error has a [*fs.PathError].
func Parse(address string) (*pgxpool.Config, error) {
	config, err := parse(address)
	if err != nil {
		return nil, fmt.Errorf("the address of PostgreSQL cannot be used: %w", err)
	}
	return config, nil
}

// Configure is [Parse] and [SetUp], for connections outside of a [Pool].
func Configure(address string, l Limits) (*pgx.ConnConfig, error) {
	config, err := Parse(address)
	if err != nil {
		return nil, err
	}
	_, err = SetUp(config.ConnConfig, l)
	return config.ConnConfig, err
}

// Connect opens one connection for [Transact], with no limits but those of the address.
func Connect(ctx context.Context, address string) (*pgx.Conn, error) {
	config, err := Configure(address, Limits{})
	if err != nil {
		return nil, err
	}
	return Dial(ctx, config)
}

// Dial opens one connection for [Transact].
func Dial(ctx context.Context, config *pgx.ConnConfig) (*pgx.Conn, error) {
	conn, err := pgx.ConnectConfig(ctx, config)
	if err != nil {
		return nil, fmt.Errorf("connecting to PostgreSQL: %w", err)
	}
	return conn, nil
}

// End calls a connection's Close or a transaction's Rollback, and waits a second at most. Without an answer the
// connection is closed, which rolls back too.
func End(end func(context.Context) error) {
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	_ = end(ctx)
}

// IsPooled reports whether the address says that a pooler such as PgBouncer may give every transaction another
// connection. Then nothing is kept on one: neither prepared statements nor settings.
func IsPooled(config *pgx.ConnConfig) bool {
	return config.DefaultQueryExecMode == pgx.QueryExecModeExec || config.DefaultQueryExecMode == pgx.QueryExecModeSimpleProtocol
}

func parse(address string) (*pgxpool.Config, error) {
	s, err := readSettings(address)
	if err != nil {
		return nil, err
	}
	if err := s.check(); err != nil {
		return nil, err
	}
	s.translate()
	if err := s.checkSSLMode(); err != nil {
		return nil, err
	}
	config, err := pgxpool.ParseConfig(s.url())
	if err != nil {
		return nil, withoutAddress(err)
	}
	conn := config.ConnConfig
	for name, value := range conn.RuntimeParams {
		if p, ofLibpq := parameters[name]; ofLibpq && (!p.forServer || value == "") {
			delete(conn.RuntimeParams, name)
		}
	}
	if IsPooled(conn) {
		delete(conn.RuntimeParams, "tcp_user_timeout")
	}
	conn.DialFunc = s.dialer(conn.ConnectTimeout).DialContext

	// The hosts are named in the attempts until they are routed.
	attempts := append([]*pgconn.FallbackConfig{{Host: conn.Host, Port: conn.Port, TLSConfig: conn.TLSConfig}}, conn.Fallbacks...)
	if err := errors.Join(s.secure(attempts), s.route(attempts)); err != nil {
		return nil, err
	}
	conn.Host = attempts[0].Host
	return config, nil
}

// translate puts parameters that pgx lacks in terms of parameters that it has.
func (s settings) translate() {
	if s.get("requiressl") == "1" && s.get("sslmode") == "" {
		s.set("sslmode", "require")
	}
	if name := s.get("fallback_application_name"); name != "" && s.get("application_name") == "" {
		s.set("application_name", name)
	}
	if s.get("client_encoding") == "auto" {
		s.set("client_encoding", "UTF8")
	}
	s.nameHosts()
}

// withoutAddress takes out of an error of pgx the address, in which it hides passwords only as well as it can.
func withoutAddress(err error) error {
	parsing, ok := errors.AsType[*pgconn.ParseConfigError](err)
	if !ok {
		return err
	}
	if _, ofFile := errors.AsType[*fs.PathError](err); ofFile {
		return parsing.Unwrap()
	}
	parsing.ConnString = ""
	return errors.New(strings.TrimPrefix(parsing.Error(), "cannot parse ``: "))
}
