package pgurl

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgxpool"
)

const secret = "geheim"

// isolate keeps the tester's own variables and files out.
func isolate(t *testing.T) (home string) {
	t.Helper()
	for _, pair := range os.Environ() {
		if name, _, _ := strings.Cut(pair, "="); strings.HasPrefix(name, "PG") {
			t.Setenv(name, "") // for its return
			must(t, os.Unsetenv(name))
		}
	}
	home = t.TempDir()
	t.Setenv("HOME", home)
	return home
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func mustParse(t *testing.T, address string) *pgconn.Config {
	t.Helper()
	config, err := Parse(address)
	must(t, err)
	return &config.ConnConfig.Config
}

func wantError(t *testing.T, what string, err error, words string) {
	t.Helper()
	if err == nil || !strings.Contains(err.Error(), words) || strings.Contains(err.Error(), secret) {
		t.Errorf("%s: %v: want an error with %q, and without the password", what, err, words)
	}
}

// route lists the attempts to connect.
func route(c *pgconn.Config) string {
	var all []string
	for _, a := range append([]*pgconn.FallbackConfig{{Host: c.Host, Port: c.Port, TLSConfig: c.TLSConfig}}, c.Fallbacks...) {
		text := fmt.Sprintf("%s:%d", a.Host, a.Port)
		if a.TLSConfig != nil {
			text += "/tls:" + a.TLSConfig.ServerName
		}
		all = append(all, text)
	}
	return strings.Join(all, " ")
}

// The names are those that PQconndefaults of libpq 18 returns.
func TestEveryParameterOfLibpqIsKnown(t *testing.T) {
	for name := range strings.FieldsSeq(`service user password passfile channel_binding connect_timeout dbname host hostaddr port
		client_encoding options application_name fallback_application_name keepalives keepalives_idle keepalives_interval
		keepalives_count tcp_user_timeout sslmode sslnegotiation sslcompression sslcert sslkey sslcertmode sslpassword sslrootcert
		sslcrl sslcrldir sslsni requirepeer require_auth min_protocol_version max_protocol_version ssl_min_protocol_version
		ssl_max_protocol_version gssencmode krbsrvname gsslib gssdelegation replication target_session_attrs load_balance_hosts
		scram_client_key scram_server_key oauth_issuer oauth_client_id oauth_client_secret oauth_scope sslkeylogfile`) {
		if _, known := parameters[name]; !known {
			t.Errorf("%s would be sent to the server", name)
		}
	}
}

func TestRefusalsNameTheParameterWhereverItIsGiven(t *testing.T) {
	for _, c := range []struct{ name, value, more string }{
		{"gssencmode", "require", ""},
		{"gssdelegation", "1", ""},
		{"require_auth", "gss,sspi", ""},
		{"sslcompression", "1", ""},
		{"load_balance_hosts", "random", ""},
		{"replication", "database", ""},
		{"sslkeylogfile", "keys", ""},
		{"requirepeer", "postgres", "host=/nowhere"},
		{"scram_client_key", secret, ""},
		{"scram_server_key", secret, ""},
		{"oauth_issuer", "x", ""},
		{"oauth_client_id", "x", ""},
		{"oauth_client_secret", secret, ""},
		{"oauth_scope", "x", ""},
		{"sslmdoe", "require", ""},
		{"ssl", "1", ""},
		{"keepalives", "yes", ""},
		{"keepalives_idle", "40000", ""},
		{"keepalives_interval", "-1", ""},
		{"keepalives_count", "128", ""},
		{"tcp_user_timeout", "soon", ""},
		{"hostaddr", "db", ""},
		{"hostaddr", "127.0.0.1,127.0.0.2", ""},
		{"ssl_min_protocol_version", "1.3", ""},
		{"ssl_max_protocol_version", "TLSv1.1", ""},
		{"sslsni", "off", ""},
		{"sslnegotiation", "Direct", ""},
		{"sslnegotiation", "direct", "sslmode=allow"},
		{"requiressl", "yes", ""},
		{"sslcrl", "missing", "sslmode=verify-full"},
		{"sslcrl", "pgurl.go", "sslmode=verify-ca"},
		{"sslcrl", "any", "sslmode=require"},
		{"sslcrldir", ".", "sslmode=verify-full"},
		{"sslcrldir", "any", ""},
		{"channel_binding", "yes", ""},
		{"require_auth", "magic", ""},
		{"sslcertmode", "maybe", ""},
		{"service", "missing", ""},
	} {
		t.Run(c.name+"="+c.value, func(t *testing.T) {
			home, pair := isolate(t), c.name+"="+c.value
			t.Setenv("PGSSLMODE", "prefer")
			keywords := "host=db password=" + secret + " " + c.more
			addresses := []string{"postgres://u:" + secret + "@db/d?" + pair + "&" + c.more, keywords + " " + pair}
			if c.name != "service" {
				must(t, os.WriteFile(filepath.Join(home, ".pg_service.conf"), []byte("[ours]\n"+pair), 0o600))
				addresses = append(addresses, keywords+" service=ours")
			}
			for _, address := range addresses {
				_, err := Parse(address)
				wantError(t, address, err, c.name)
			}
			if p := parameters[c.name]; p.variable != "" {
				t.Setenv(p.variable, c.value)
				t.Setenv("PGHOST", "db")
				if _, err := Parse(strings.TrimPrefix(keywords, "host=db")); p.harmless {
					must(t, err)
				} else {
					wantError(t, p.variable, err, c.name)
				}
			}
		})
	}
}

func TestNoErrorShowsThePassword(t *testing.T) {
	isolate(t)
	for _, address := range []string{
		"postgres://u:p@" + secret + "@db/d", "postgres://u:" + secret + "/x@db/d", "postgres://u:" + secret + "%@db/d",
		"postgres://db/d?password=x&" + secret, "postgres://db/d?password=" + secret + "&port=x", "postgre://u:" + secret + "@db/d?a=b c",
		"password=x " + secret + " host=db", "password='" + secret, "user= password=" + secret, "mysql://u:" + secret + "@db/d?tls=true",
	} {
		_, err := Parse(address)
		wantError(t, address, err, "cannot be used")
	}
}

func TestRoutes(t *testing.T) {
	for _, c := range []struct{ address, variable, want string }{
		{"hostaddr=127.0.0.1", "", "127.0.0.1:5432/tls: 127.0.0.1:5432"},
		{"hostaddr=127.0.0.1,::1 port=1,2 sslmode=disable", "", "127.0.0.1:1 ::1:2"},
		{"host=db,db hostaddr=127.0.0.1,127.0.0.2", "", "127.0.0.1:5432/tls:db 127.0.0.1:5432 127.0.0.2:5432/tls:db 127.0.0.2:5432"},
		{"host=/run,/run,db hostaddr=,127.0.0.1, sslmode=require", "", "/run:5432 127.0.0.1:5432/tls: db:5432/tls:db"},
		{"postgres://db/d?sslmode=verify-full", "PGHOSTADDR=127.0.0.1", "db:5432/tls:db"},
		{"postgres:///d?sslmode=disable", "PGHOSTADDR=127.0.0.1", "127.0.0.1:5432"},
		{"host=db sslmode=disable", "PGSSLNEGOTIATION=direct", "db:5432"},
		{"host=db requiressl=1", "", "db:5432/tls:db"},
		{"host=db", "PGREQUIRESSL=1", "db:5432/tls:db"},
		{"host=db sslmode=disable", "PGREQUIRESSL=1", "db:5432"},
		{"host=db sslmode=disable", "PGSSLCRL=missing", "db:5432"},
		{"host=db sslmode=disable", "PGREQUIREPEER=postgres", "db:5432"},
		{"host=db sslmode=disable gssencmode=disable", "PGGSSENCMODE=require", "db:5432"},
	} {
		t.Run(c.variable+" "+c.address, func(t *testing.T) {
			isolate(t)
			if name, value, given := strings.Cut(c.variable, "="); given {
				t.Setenv(name, value)
			}
			if got := route(mustParse(t, c.address)); got != c.want {
				t.Errorf("%s, want %s", got, c.want)
			}
		})
	}
}

// Releases gave the address to pgx. Whatever it read there and a server could take must be read alike.
func TestAddressesAreReadAsPgxReadsThem(t *testing.T) {
	home := isolate(t)
	must(t, os.WriteFile(filepath.Join(home, ".pg_service.conf"), []byte("[s]\nhost=served\ndbname=served\nwork_mem=1MB"), 0o600))
	must(t, os.WriteFile(filepath.Join(home, ".pgpass"), []byte("db:*:*:*:filed"), 0o600))
	t.Setenv("PGDATABASE", "environment")
	t.Setenv("PGTZ", "UTC")
	t.Setenv("PGSSLMODE", "prefer")
	seed := rand.Uint64()
	t.Logf("seed %d", seed)
	rng := rand.New(rand.NewPCG(seed, 0))
	some := func(most int, pieces ...string) (text string) {
		for range rng.IntN(most + 1) {
			text += pieces[rng.IntN(len(pieces))]
		}
		return text
	}
	describe := func(p *pgxpool.Config) string {
		c := p.ConnConfig
		return fmt.Sprintf("%q %q %q %q %q %v %v %v", route(&c.Config), c.User, c.Password, c.Database, c.RuntimeParams, c.ConnectTimeout, c.DefaultQueryExecMode, p.MaxConns)
	}
	pairs := []string{
		"sslmode=disable", "sslmode=verify-full", "service=s", "dbname=a", "database=b", "host=db", "port=7", "user=", "user=v", "password=p",
		"search_path=a,b", "options=-c%20x%3Dy+z", "connect_timeout=3", "default_query_exec_mode=exec", "pool_max_conns=9", "a.b=ä",
	}
	compared := 0
	for range 5000 {
		var address string
		if rng.IntN(2) == 0 {
			address = "postgres://" + some(3, "u", ":", "p%40", "?", "#", "+", " ") + some(1, "@") +
				some(3, "db", ":5", ",", "[::1]", "%2Frun") + some(2, "/", "/d", "%20", "#") + "?"
			for range rng.IntN(4) {
				address += some(1, append(pairs, "ssl=true")...) + "&"
			}
		} else {
			for range rng.IntN(4) {
				address += some(1, pairs...) + some(1, " x = ", " password=") + some(3, "'", `\`, "a", " ", "=", "''", "\v") + " "
			}
			address = strings.TrimSuffix(address, some(1, " "))
		}
		theirs, err := pgxpool.ParseConfig(address)
		if err != nil || strings.Contains(route(&theirs.ConnConfig.Config), "@") {
			continue
		}
		ours, err := Parse(address)
		if err != nil {
			// Beyond its own syntax, pgx takes what no server does, and a password that an empty value swallows.
			isOdd := func(name string) bool { return strings.ContainsAny(name, `'\:@/?`) || isAboutTLS(name) }
			if !slices.ContainsFunc(slices.Collect(maps.Keys(theirs.ConnConfig.RuntimeParams)), isOdd) && !swallowed.MatchString(address) {
				t.Errorf("%q: %v", address, err)
			}
			continue
		}
		if compared++; describe(ours) != describe(theirs) {
			t.Errorf("%q:\n%s, want\n%s", address, describe(ours), describe(theirs))
		}
	}
	if compared < 1000 {
		t.Errorf("only %d addresses were compared", compared)
	}
}

var swallowed = regexp.MustCompile(`=[\s\v]*password=`)
