package pgurl

import (
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"fmt"
	"math/big"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"headcount/pg/pglocal"
)

// issued is a certificate with its key.
type issued struct {
	*x509.Certificate
	key *ecdsa.PrivateKey
}

// issue makes a root if there is no issuer. A name with a dot is a server's.
func issue(t *testing.T, name string, serial int64, issuer *issued) *issued {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	must(t, err)
	template := &x509.Certificate{
		SerialNumber: big.NewInt(serial), Subject: pkix.Name{CommonName: name}, NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().Add(time.Hour),
		BasicConstraintsValid: true, IsCA: true, KeyUsage: x509.KeyUsageCertSign | x509.KeyUsageCRLSign,
	}
	if strings.Contains(name, ".") {
		template.IsCA, template.KeyUsage, template.DNSNames = false, x509.KeyUsageDigitalSignature, []string{name}
	}
	if issuer == nil {
		issuer = &issued{template, key}
	}
	return sign(t, template, key, issuer)
}

func sign(t *testing.T, template *x509.Certificate, key *ecdsa.PrivateKey, issuer *issued) *issued {
	der, err := x509.CreateCertificate(rand.Reader, template, issuer.Certificate, key.Public(), issuer.key)
	must(t, err)
	certificate, err := x509.ParseCertificate(der)
	must(t, err)
	return &issued{certificate, key}
}

func asPEM(kind string, der []byte) string {
	return string(pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: der}))
}

func (i *issued) pem() string { return asPEM("CERTIFICATE", i.Raw) }

func (i *issued) keyPEM(t *testing.T) string {
	key, err := x509.MarshalPKCS8PrivateKey(i.key)
	must(t, err)
	return asPEM("PRIVATE KEY", key)
}

// list returns a revocation list that holds for so long.
func (i *issued) list(t *testing.T, holds time.Duration, revoked ...*issued) string {
	list := &x509.RevocationList{Number: big.NewInt(1), ThisUpdate: time.Now().Add(-2 * time.Hour), NextUpdate: time.Now().Add(holds)}
	for _, r := range revoked {
		list.RevokedCertificateEntries = append(list.RevokedCertificateEntries, x509.RevocationListEntry{SerialNumber: r.SerialNumber, RevocationTime: list.ThisUpdate})
	}
	der, err := x509.CreateRevocationList(rand.Reader, list, i.Certificate, i.key)
	must(t, err)
	return asPEM("X509 CRL", der)
}

// server is a real PostgreSQL with a certificate for db.test, which no resolver knows.
type server struct {
	t                  *testing.T
	address, home      string
	root, middle, leaf *issued
}

// startServer gives the certificate only a common name unless hasAlternativeName is set.
func startServer(t *testing.T, hasAlternativeName bool) *server {
	dir := t.TempDir()
	must(t, os.Chmod(filepath.Dir(dir), 0o755)) // for PostgreSQL's user
	start := func() *pglocal.Server {
		running, err := pglocal.Start(t.Context(), pglocal.Options{Dir: dir})
		must(t, err)
		t.Cleanup(running.Stop)
		return running
	}
	s := &server{t: t, home: isolate(t), root: issue(t, "root", 1, nil)}
	s.middle = issue(t, "middle", 2, s.root)
	s.leaf = issue(t, "db.test", 3, s.middle)
	if !hasAlternativeName {
		s.leaf.DNSNames, s.leaf.Extensions = nil, nil
		s.leaf = sign(t, s.leaf.Certificate, s.leaf.key, s.middle)
	}

	// The server writes its own files, so that they belong to its user.
	plain := start()
	conn, err := Connect(t.Context(), plain.URL())
	must(t, err)
	var data string
	must(t, conn.QueryRow(t.Context(), `SHOW data_directory`).Scan(&data))
	for name, text := range map[string]string{"server.crt": s.leaf.pem() + s.middle.pem(), "server.key": s.leaf.keyPEM(t), "clients.crt": s.root.pem()} {
		path := filepath.Join(data, name)
		_, err = conn.Exec(t.Context(), fmt.Sprintf(`COPY (SELECT regexp_split_to_table('%s', '\n')) TO '%s'`, text, path))
		must(t, err)
		must(t, os.Chmod(path, 0o600))
	}
	for _, setting := range []string{`ssl = on`, `ssl_ca_file = 'clients.crt'`} {
		_, err = conn.Exec(t.Context(), `ALTER SYSTEM SET `+setting)
		must(t, err)
	}
	must(t, conn.Close(t.Context()))
	plain.Stop()

	c := mustParse(t, start().URL())
	s.address = fmt.Sprintf("postgres://%s:%s@db.test:%d/%s?hostaddr=%s&sslmode=verify-full&sslrootcert=%s&",
		c.User, c.Password, c.Port, c.Database, c.Host, s.file("root.crt", s.root.pem()))
	return s
}

func (s *server) file(name, text string) string {
	path := filepath.Join(s.home, name)
	must(s.t, os.MkdirAll(filepath.Dir(path), 0o700))
	must(s.t, os.WriteFile(path, []byte(text), 0o600))
	return path
}

func (s *server) connect(t *testing.T, query string) *pgx.Conn {
	t.Helper()
	conn, err := Connect(t.Context(), s.address+query)
	if err != nil {
		t.Fatalf("%s: %v", query, err)
	}
	t.Cleanup(func() { _ = conn.Close(context.Background()) })
	return conn
}

func (s *server) wantRefusal(t *testing.T, query, words string) {
	t.Helper()
	_, err := Connect(t.Context(), s.address+query)
	wantError(t, query, err, words)
}

func TestWithARealServer(t *testing.T) {
	s := startServer(t, true)
	t.Run("settings", s.testSettings)
	t.Run("rotation", s.testRotation)
	t.Run("protection", s.testProtection)
	t.Run("revocations", s.testRevocations)
}

func TestACertificateWithOnlyACommonName(t *testing.T) {
	s := startServer(t, false)
	s.connect(t, "")
	s.wantRefusal(t, "host=other.test", "x509")
	s.wantRefusal(t, "sslrootcert="+s.file("stranger.crt", issue(t, "root", 1, nil).pem()), "unknown authority")
}

// A pool that is open already reads the password, the client's certificate and the authorities for each new connection.
func (s *server) testRotation(t *testing.T) {
	admin := s.connect(t, "")
	_, err := admin.Exec(t.Context(), `CREATE ROLE rotated LOGIN`)
	must(t, err)
	rotate := func(name string, root *issued) (query string) {
		_, err := admin.Exec(t.Context(), `ALTER ROLE rotated PASSWORD '`+name+`'`)
		must(t, err)
		own := issue(t, name+".test", 4, s.root)
		return fmt.Sprintf("passfile=%s&sslcert=%s&sslkey=%s&sslrootcert=%s", s.file("rotated/password", "*:*:*:*:"+name),
			s.file("rotated/crt", own.pem()), s.file("rotated/key", own.keyPEM(t)), s.file("rotated/root", root.pem()))
	}
	_, server, _ := strings.Cut(s.address, "@")
	address := "postgres://rotated@" + server + rotate("first", issue(t, "root", 1, nil))
	pool, err := OpenPool(address, PoolOptions{IdleMax: time.Minute, Guard: func() string { return "" }})
	must(t, err)
	defer pool.Close()
	wantError(t, "another authority", pool.Ping(t.Context()), "unknown authority")

	for _, name := range []string{"second", "third"} {
		rotate(name, s.root)
		pool.Reset()
		var subject string
		must(t, pool.QueryRow(t.Context(), `SELECT client_dn FROM pg_stat_ssl WHERE pid = pg_backend_pid()`).Scan(&subject))
		if subject != "/CN="+name+".test" {
			t.Errorf("the %s connection has the certificate %s", name, subject)
		}
		beside, err := pgx.ConnectConfig(t.Context(), pool.Config().ConnConfig)
		must(t, err)
		must(t, beside.Close(t.Context()))
	}
}

func (s *server) testSettings(t *testing.T) {
	const version = `SELECT version FROM pg_stat_ssl WHERE pid = pg_backend_pid()`
	for _, c := range []struct{ query, sql, want string }{
		{"search_path=a,b", `SHOW search_path`, "a,b"},
		{"options=-c%20work_mem%3D5MB", `SHOW work_mem`, "5MB"},
		{"fallback_application_name=b", `SHOW application_name`, "b"},
		{"fallback_application_name=b&application_name=a", `SHOW application_name`, "a"},
		{"client_encoding=auto", `SHOW client_encoding`, "UTF8"},
		{"tcp_user_timeout=9s", `SHOW tcp_user_timeout`, "9000"},
		{"ssl_min_protocol_version=TLSv1.3", version, "TLSv1.3"},
		{"ssl_max_protocol_version=tlsv1.2", version, "TLSv1.2"},
		{"keepalives=1&keepalives_idle=30&keepalives_interval=5&keepalives_count=3&gssencmode=prefer&gsslib=gssapi&gssdelegation=0&krbsrvname=x&" +
			"sslcompression=0&load_balance_hosts=disable&replication=false&requiressl=1&sslnegotiation=postgres&sslcertmode=allow&" +
			"channel_binding=require&require_auth=scram-sha-256&pool_max_conns=3&tcp_user_timeout=&oauth_scope=", version, "TLSv1.3"},
	} {
		var got string
		if err := s.connect(t, c.query).QueryRow(t.Context(), c.sql).Scan(&got); err != nil || got != c.want {
			t.Errorf("%s: %q, %v: want %q", c.query, got, err, c.want)
		}
	}
}

func (s *server) testProtection(t *testing.T) {
	for query, want := range map[string]string{"": "db.test", "sslsni=0": "", "sslsni=0&sslmode=verify-ca&host=other.test": ""} {
		if sent := s.connect(t, query).PgConn().Conn().(*tls.Conn).ConnectionState().ServerName; sent != want {
			t.Errorf("%s: the name %q is sent, want %q", query, sent, want)
		}
	}
	stranger := "sslrootcert=" + s.file("stranger.crt", issue(t, "root", 1, nil).pem())
	for query, words := range map[string]string{
		"host=other.test":                         "not other.test",
		"host=other.test&sslsni=0":                "not other.test",
		"sslsni=0&" + stranger:                    "unknown authority",
		"sslsni=0&sslmode=verify-ca&" + stranger:  "unknown authority",
		"channel_binding=require&sslmode=disable": "channel binding",
		"require_auth=md5":                        "require_auth",
		"sslcertmode=require":                     "sslcertmode",
		"requiressl=1&sslmode=prefer":             "requiressl",
		"requirepeer=postgres":                    "requirepeer",
	} {
		s.wantRefusal(t, query, words)
	}

	_, err := s.connect(t, "").Exec(t.Context(), `ALTER SYSTEM SET ssl_max_protocol_version = 'TLSv1.2'`)
	must(t, err)
	_, err = s.connect(t, "").Exec(t.Context(), `SELECT pg_reload_conf()`)
	must(t, err)
	for deadline := time.Now().Add(time.Minute); time.Now().Before(deadline); time.Sleep(20 * time.Millisecond) {
		conn := s.connect(t, "")
		version := conn.PgConn().Conn().(*tls.Conn).ConnectionState().Version
		must(t, conn.Close(t.Context()))
		if version == tls.VersionTLS12 {
			break
		}
	}
	t.Setenv("PGSSLMINPROTOCOLVERSION", "TLSv1.3")
	s.wantRefusal(t, "", "protocol version")
}

func (s *server) testRevocations(t *testing.T) {
	ofRoot, ofMiddle := s.root.list(t, time.Hour, issue(t, "other", 9, s.root)), s.middle.list(t, time.Hour)
	revoking := ofRoot + s.middle.list(t, time.Hour, s.leaf)
	for _, mode := range []string{"verify-full", "verify-ca", "require"} {
		query := func(lists string) string { return "sslmode=" + mode + "&sslcrl=" + s.file("lists.crl", lists) }
		s.connect(t, query(ofRoot+ofMiddle))
		s.wantRefusal(t, query(revoking), `"CN=db.test" is revoked`)
		s.wantRefusal(t, query(s.root.list(t, time.Hour, s.middle)+ofMiddle), `"CN=middle" is revoked`)
		bundle := "&sslrootcert=" + s.file("bundle.crt", s.root.pem()+s.middle.pem())
		s.connect(t, query(ofRoot+ofMiddle)+bundle)
		s.wantRefusal(t, query(s.root.list(t, time.Hour, s.middle)+ofMiddle)+bundle, `"CN=middle" is revoked`)
		s.wantRefusal(t, query(ofMiddle), `no current revocation list of "CN=root"`)
		s.wantRefusal(t, query(ofRoot+s.middle.list(t, -time.Hour)), `no current revocation list of "CN=middle"`)
		s.wantRefusal(t, query(ofRoot+issue(t, "middle", 2, s.root).list(t, time.Hour)), `no current revocation list of "CN=middle"`)
	}
	s.wantRefusal(t, "host=other.test&sslcrl="+s.file("lists.crl", ofRoot+ofMiddle), "not other.test")

	// A node keeps its configuration for as long as it runs.
	dir := filepath.Dir(s.file("lists/0123abcd.r0", ofRoot+ofMiddle))
	config, err := Parse(s.address + "sslcrldir=" + dir)
	must(t, err)
	s.connect(t, "sslcrldir="+dir)
	s.file("lists/0123abcd.r1", revoking)
	_, err = pgx.ConnectConfig(t.Context(), config.ConnConfig)
	wantError(t, "a list that came later", err, "is revoked")

	s.file(".postgresql/root.crl", revoking)
	s.wantRefusal(t, "", "is revoked")
	t.Setenv("PGSSLCRL", s.file("lists.crl", ofRoot+ofMiddle))
	s.connect(t, "")
	s.file("lists.crl", revoking)
	s.wantRefusal(t, "", "is revoked")
}
