package pgurl

import (
	"errors"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"
)

// parameter says what becomes of a parameter of libpq. An empty value is as good as none.
type parameter struct {
	variable  string                    // of the environment that gives its default
	objection func(value string) string // "": the value is honoured; nil: pgx checks it
	forServer bool                      // it is a setting of the server too

	// The environment is shared with other programs. So a variable whose value is not honoured is passed over, if that
	// is harmless.
	harmless bool
}

const (
	noGSS   = "is not supported, because Headcount has no GSSAPI: "
	noOAuth = "is not supported: log in with a password or a client certificate"
	noSCRAM = "is not supported: give the password"
)

// parameters are all of libpq 18, and requiressl, which it still reads.
var parameters = map[string]parameter{
	// pgx honours these.
	"host":                 {variable: "PGHOST"},
	"port":                 {variable: "PGPORT"},
	"dbname":               {variable: "PGDATABASE"},
	"user":                 {variable: "PGUSER"},
	"password":             {variable: "PGPASSWORD"},
	"passfile":             {variable: "PGPASSFILE"},
	"service":              {variable: "PGSERVICE"},
	"servicefile":          {variable: "PGSERVICEFILE"},
	"connect_timeout":      {variable: "PGCONNECT_TIMEOUT"},
	"target_session_attrs": {variable: "PGTARGETSESSIONATTRS"},
	"min_protocol_version": {variable: "PGMINPROTOCOLVERSION"},
	"max_protocol_version": {variable: "PGMAXPROTOCOLVERSION"},
	"require_auth":         {variable: "PGREQUIREAUTH", objection: objectToLogins},
	"channel_binding":      {variable: "PGCHANNELBINDING"},
	"sslmode":              {variable: "PGSSLMODE"},
	"sslrootcert":          {variable: "PGSSLROOTCERT"},
	"sslcert":              {variable: "PGSSLCERT"},
	"sslkey":               {variable: "PGSSLKEY"},
	"sslpassword":          {variable: "PGSSLPASSWORD"},
	"sslcertmode":          {variable: "PGSSLCERTMODE"},
	"options":              {variable: "PGOPTIONS", forServer: true},
	"application_name":     {variable: "PGAPPNAME", forServer: true},
	"client_encoding":      {forServer: true}, // not PGCLIENTENCODING, which is for terminals: names are UTF-8

	// This package honours these, or sees that pgx does.
	"fallback_application_name": {},
	"hostaddr":                  {variable: "PGHOSTADDR"},
	"keepalives":                {objection: numberUpTo(math.MaxInt32)},
	"keepalives_idle":           {objection: numberUpTo(math.MaxInt16)},
	"keepalives_interval":       {objection: numberUpTo(math.MaxInt16)},
	"keepalives_count":          {objection: numberUpTo(math.MaxInt8)},
	"tcp_user_timeout":          {objection: objectToTimeout, forServer: true},
	"requiressl":                {variable: "PGREQUIRESSL", objection: only("must be 0 or 1: preferably, use sslmode instead", "0", "1")},
	"sslnegotiation":            {variable: "PGSSLNEGOTIATION", objection: only("must be postgres or direct", "postgres", "direct")},
	"sslsni":                    {variable: "PGSSLSNI", objection: only("must be 0 or 1", "0", "1")},
	"sslcrl":                    {variable: "PGSSLCRL"},
	"sslcrldir":                 {variable: "PGSSLCRLDIR"},
	"ssl_min_protocol_version":  {variable: "PGSSLMINPROTOCOLVERSION", objection: objectToVersion},
	"ssl_max_protocol_version":  {variable: "PGSSLMAXPROTOCOLVERSION", objection: objectToVersion},

	// These matter only to a login with GSSAPI, which fails.
	"krbsrvname": {},
	"gsslib":     {},

	// These are refused, unless they ask for nothing.
	"gssencmode":          {variable: "PGGSSENCMODE", objection: only("other than disable or prefer "+noGSS+"encrypt with sslmode=verify-full", "disable", "prefer")},
	"gssdelegation":       {variable: "PGGSSDELEGATION", objection: only(noGSS+"remove it", "0"), harmless: true},
	"sslcompression":      {variable: "PGSSLCOMPRESSION", objection: only("is not supported: remove it", "0"), harmless: true},
	"load_balance_hosts":  {variable: "PGLOADBALANCEHOSTS", objection: only("is not supported: remove it, and the hosts are tried in order", "disable"), harmless: true},
	"replication":         {objection: only("would allow no ordinary statements: remove it", "0", "false", "off", "no")},
	"requirepeer":         {variable: "PGREQUIREPEER"}, // see settings.secure
	"sslkeylogfile":       {objection: only("is not supported: remove it")},
	"scram_client_key":    {objection: only(noSCRAM)},
	"scram_server_key":    {objection: only(noSCRAM)},
	"oauth_issuer":        {objection: only(noOAuth)},
	"oauth_client_id":     {objection: only(noOAuth)},
	"oauth_client_secret": {objection: only(noOAuth)},
	"oauth_scope":         {objection: only(noOAuth)},
}

// check refuses every parameter that cannot be honoured, whatever the others say.
func (s settings) check() error {
	var refusals []error
	for _, name := range slices.Sorted(maps.Keys(s)) {
		p, ofLibpq := parameters[name]
		switch given := s[name]; {
		case !ofLibpq && isAboutTLS(name):
			// The server would refuse it too, but only after a login without the protection that was meant.
			refusals = append(refusals, s.refuse(name, "is not a libpq parameter: correct its name, or write sslmode"))
		case p.objection == nil, given.value == "", p.harmless && given.variable != "":
		case p.objection(given.value) != "":
			refusals = append(refusals, s.refuse(name, "%s", p.objection(given.value)))
		}
	}
	return errors.Join(refusals...)
}

// isAboutTLS reports whether a name looks like a TLS parameter. ssl_renegotiation_limit does not count: it is the only such
// setting that a client may give the server.
func isAboutTLS(name string) bool {
	name = strings.ToLower(name)
	return strings.HasPrefix(name, "ssl") && name != "ssl_renegotiation_limit"
}

func only(objection string, values ...string) func(string) string {
	return func(value string) string {
		if slices.Contains(values, value) {
			return ""
		}
		return objection
	}
}

// numberUpTo keeps to the limits of Linux, beyond which Go would silently leave a socket as it is.
func numberUpTo(most int) func(string) string {
	return func(value string) string {
		if n, err := strconv.Atoi(value); err != nil || n < 0 || n > most {
			return "must be a number from 0 to " + strconv.Itoa(most)
		}
		return ""
	}
}

// objectToLogins refuses a list of methods with which no login could succeed. pgx checks the rest.
func objectToLogins(value string) string {
	if slices.ContainsFunc(strings.Split(value, ","), func(method string) bool { return method != "gss" && method != "sspi" && method != "oauth" }) {
		return ""
	}
	return "allows only methods that Headcount does not have: write scram-sha-256"
}

func objectToTimeout(value string) string {
	if _, ok := parseTimeout(value); !ok {
		return "must be a number of milliseconds"
	}
	return ""
}

// parseTimeout also takes the units of the server's setting of the same name.
func parseTimeout(value string) (time.Duration, bool) {
	units := map[string]time.Duration{
		"": time.Millisecond, "us": time.Microsecond, "ms": time.Millisecond, "s": time.Second, "min": time.Minute, "h": time.Hour, "d": 24 * time.Hour,
	}
	number := strings.TrimRight(value, "usminhd")
	unit, known := units[value[len(number):]]
	n, err := strconv.ParseFloat(strings.TrimSpace(number), 64)
	n *= float64(unit)
	return time.Duration(n), known && err == nil && n >= 0 && n <= float64(math.MaxInt32*time.Millisecond)
}

func objectToVersion(value string) string {
	if tlsVersion(value) == 0 {
		return "must be TLSv1, TLSv1.1, TLSv1.2 or TLSv1.3"
	}
	return ""
}
