package config

import (
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"headcount/internal/access"
)

// Security says how nodes authenticate each other and their clients.
type Security struct {
	Certs      string // directory
	PeerTLS    Mode   // off, accept, dial or require; of gossip's encryption too
	Tokens     []access.Token
	TokensFile string // a file with further tokens
	Metrics    string // token or open
}

// Mode is the stage that a port has reached in its move to TLS. Each mode includes the modes before it.
type Mode int

// The modes.
const (
	Off     Mode = iota
	Accept       // TLS beside plain text
	Dial         // other nodes are dialled with TLS
	Require      // plain text is refused
	Mutual       // clients without a certificate are refused too
)

var modeNames = []string{"off", "accept", "dial", "require", "mutual"}

func (m Mode) String() string { return modeNames[m] }

func mode(name string, target *Mode, allowed ...string) key {
	return value(name, target, func(node *yaml.Node) (Mode, error) {
		if isOff(node) {
			return Off, nil
		}
		word, err := inAcceptedCase(node.Value, oneOf(allowed...))
		return Mode(slices.Index(modeNames, word)), err
	})
}

// HasTokens reports whether clients need a token. If there is a tokens file they do, even if it is empty.
func (s Security) HasTokens() bool { return len(s.Tokens) > 0 || s.TokensFile != "" }

// LoadTokens returns the tokens of cluster.yml and of the tokens file.
func (s Security) LoadTokens() ([]access.Token, error) {
	if s.TokensFile == "" {
		return s.Tokens, nil
	}
	data, err := readFile(s.TokensFile)
	if err != nil {
		return nil, fmt.Errorf("security.tokens_file: %w", err)
	}
	more, err := explained(s.TokensFile, data, parseTokens)
	return slices.Concat(s.Tokens, more), err
}

func parseTokens(name string, data []byte) (more []access.Token, _ []*Problem) {
	r := newReader(name)
	if root := r.document(data); root != nil && (len(root.Content) > 0 || root.Value != "") {
		tokens(&more).read(r, "tokens", root)
	}
	return more, r.problems
}

// tokensMax is about as many as fit into a file.
const tokensMax = 10_000

func tokens(target *[]access.Token) key {
	return list("tokens", target, tokensMax, func(t *access.Token) []key {
		return []key{
			text("name", &t.Name, checkName).required("what the log is to call it"),
			words("roles", &t.Roles, parseRoles).required("some of [read, write, members, monitor, operate]"),
			text("prefix", &t.Prefix, checkPrefix),
			value("hash", &t.Hash, func(node *yaml.Node) (access.Hash, error) { return access.ParseHash(node.Value) }).required("what headcount token new prints"),
		}
	}, func(*access.Token) {})
}

func parseRoles(names []string) (access.Roles, error) {
	for i, name := range names {
		names[i] = strings.ToLower(name)
	}
	return access.ParseRoles(names)
}

func checkPrefix(s string) error {
	if s == "" {
		return errors.New("is empty: leave it out for a token of all titles")
	}
	return nil
}

// CheckName says what is wrong with the name of a node, a token or a client.
func CheckName(s string) error { return checkName(s) }

// parseOrigins returns origins as browsers write them.
func parseOrigins(list []string) (origins []string, _ error) {
	for _, origin := range list {
		origin = strings.ToLower(strings.TrimSuffix(origin, "/"))
		u, err := url.Parse(origin)
		if err != nil || u.Host == "" || origin != u.Scheme+"://"+u.Host || strings.Contains(origin, "*") {
			return nil, fmt.Errorf("%q is no origin: write one such as https://dash.example.com, without a path or a wildcard", shown(origin))
		}
		origins = append(origins, strings.TrimSuffix(origin, map[string]string{"http": ":80", "https": ":443"}[u.Scheme]))
	}
	return origins, nil
}
