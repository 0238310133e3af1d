package pgurl

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"strings"

	"github.com/jackc/pgservicefile"
)

// settings are the parameters of an address, by libpq's names. pgx has the same syntax, but does not show what it has
// read: neither whether a value is a default, nor those that it drops.
type settings map[string]setting

type setting struct {
	value    string
	variable string // of the environment, if it is from there
}

func (s settings) get(name string) string { return s[name].value }

func (s settings) set(name, value string) {
	if name == "database" { // pgx's word
		name = "dbname"
	}
	s[name] = setting{value: value}
}

// refuse names a parameter as the user has written it.
func (s settings) refuse(name, format string, args ...any) error {
	if variable := s[name].variable; variable != "" {
		name += " (from $" + variable + ")"
	}
	return fmt.Errorf("%s %w", name, fmt.Errorf(format, args...))
}

// url returns the settings for pgx.
func (s settings) url() string {
	query := url.Values{}
	for name, setting := range s {
		query.Set(name, setting.value)
	}
	return "postgres://?" + strings.ReplaceAll(query.Encode(), "+", "%20")
}

// readSettings lets the address override its service, and that the environment.
func readSettings(address string) (settings, error) {
	given, read := settings{}, settings.readKeywords
	if strings.HasPrefix(address, "postgres://") || strings.HasPrefix(address, "postgresql://") {
		read = settings.readURL
	}
	if err := read(given, address); err != nil {
		return nil, err
	}
	s := settings{}
	for name, p := range parameters {
		if value := os.Getenv(p.variable); value != "" {
			s[name] = setting{value, p.variable}
		}
	}
	maps.Copy(s, given)
	if _, named := s["service"]; named {
		if err := s.readService(); err != nil {
			return nil, err
		}
		maps.Copy(s, given)
	}
	// libpq would send an address that names its own host to the server that the environment is about.
	if s.get("host") != "" && s["host"].variable == "" && s["hostaddr"].variable != "" {
		delete(s, "hostaddr")
	}
	return s, nil
}

func (s settings) readService() error {
	home, _ := os.UserHomeDir() // without one, the file is not found
	path := cmp.Or(s.get("servicefile"), filepath.Join(home, ".pg_service.conf"))
	file, err := pgservicefile.ReadServicefile(path)
	if err != nil {
		return s.refuse("service", "needs a file, which PGSERVICEFILE can name: %w", err)
	}
	service, err := file.GetService(s.get("service"))
	if err != nil {
		return s.refuse("service", "names no section of %s", path)
	}
	for name, value := range service.Settings {
		if name != "service" && name != "servicefile" {
			s.set(name, value)
		}
	}
	return nil
}

var (
	keywordValue = regexp.MustCompile(`(?s)^([^\s\v=]+)[\s\v]*=[\s\v]*(?:'((?:[^'\\]|\\.)*)'|([^\s\v'\\]|\\.?)((?:[^\s\v\\]|\\.?)*)|$)[\s\v]*`)
	backslashed  = regexp.MustCompile(`(?s)\\(.?)`)

	errKeywords = errors.New("write postgres://user:password@host:5432/database, or keyword=value with '' around a value that is empty or has spaces")
)

func (s settings) readKeywords(text string) error {
	for text = strings.TrimLeft(text, " \t\n\r\v\f"); text != ""; {
		match := keywordValue.FindStringSubmatch(text)
		if match == nil {
			return errKeywords
		}
		name, quoted, bare := match[1], match[2], match[3]+match[4]
		// Messages would show a password in a URL with a wrong scheme, or one that an empty value has swallowed.
		if strings.ContainsAny(name, ":/@") || strings.HasPrefix(bare, "password=") && name != "password" {
			return errKeywords
		}
		if value := backslashed.ReplaceAllString(quoted+bare, "$1"); value != "" || name != "user" {
			s.set(name, value)
		}
		text = text[len(match[0]):]
	}
	return nil
}

var (
	// urlParts are the user, the password, the hosts with their ports, the database and the query. net/url would refuse
	// some of libpq's URLs, and read others differently.
	urlParts = regexp.MustCompile(`(?s)^\w+://(?:([^:@/]*)(?::([^@/]*))?@)?([^/?]*)(?:/([^?]*))?(?:\?(.*))?$`)
	hostPort = regexp.MustCompile(`^(?:\[([^\]]+)\]|([^\[:@][^:@]*|))(?::([^@]*))?$`)

	errURL = errors.New("it is not a well-formed URL: write postgres://user:password@host:5432/database?name=value&name=value, " +
		"with special characters of the password and the values as %40 and the like")
)

func (s settings) readURL(text string) error {
	parts := urlParts.FindStringSubmatch(text)
	var hosts, ports []string
	for element := range strings.SplitSeq(parts[3], ",") {
		match := hostPort.FindStringSubmatch(element)
		if match == nil {
			return errURL
		}
		hosts, ports = append(hosts, match[1]+match[2]), append(ports, match[3])
	}
	for name, encoded := range map[string]string{
		"user": parts[1], "password": parts[2], "host": strings.Join(hosts, ","), "port": strings.Join(ports, ","), "dbname": parts[4],
	} {
		if value, ok := decode(encoded); !ok {
			return errURL
		} else if encoded != "" {
			s.set(name, value)
		}
	}
	for query := parts[5]; query != ""; {
		var pair string
		pair, query, _ = strings.Cut(query, "&")
		encodedName, encodedValue, _ := strings.Cut(pair, "=")
		name, nameOK := decode(encodedName)
		value, valueOK := decode(encodedValue)
		if !nameOK || !valueOK || strings.Count(pair, "=") != 1 {
			return errURL
		}
		if name == "ssl" && value == "true" { // JDBC's spelling
			name, value = "sslmode", "require"
		}
		s.set(name, value)
	}
	return nil
}

func decode(encoded string) (string, bool) {
	encoded = strings.Trim(encoded, " ")
	text, err := url.PathUnescape(encoded)
	return text, err == nil && !strings.Contains(encoded, " ")
}
