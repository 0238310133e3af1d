// Package access defines the tokens of the HTTP API: their roles, and the prefix of the segment titles that each may use.
// [Tokens.Find] returns the token of a request.
//
// A token has 128 random bits, so a plain SHA-256 is enough to store it, and the time that it takes to
// look one up by its hash tells nothing about it.
//
// # Prefixes
//
// A reply must not tell a token what lies outside its prefix. So a request that names such a segment gets 403 whether or
// not the segment exists, and lists omit such segments before their limit applies. Findings and the cluster's status show
// their titles as "…", and show all titles so to a token without the role read, members or operate. A bulk request
// rejects the records outside the prefix, and gets 403 only if that leaves nothing to apply.
//
// A saved audience is visible if its name and all of its titles have the prefix, and then only with the history of its
// present expression. A name outside the prefix gets 403. If only a title is outside, reading or deleting the audience
// gets 404, and saving under its name gets 403.
package access

import (
	"bytes"
	"crypto/rand"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"
	"strings"

	"headcount/internal/draft"
)

// Roles is a set of roles. No bit implies another: a request names every role that allows it.
type Roles uint8

// The roles.
const (
	Read    Roles = 1 << iota // counts and users
	Write                     // memberships
	Operate                   // the cluster: its state, its changes and its backups
	Monitor                   // the cluster's state and metrics, which have no user's ID
	Members                   // the lists of the IDs in a segment or an audience, and the feed of changes
	Curate                    // saved audiences and watches, which Write allows too
	Add                       // adding and renewing memberships, which Write allows too

	// All is the set of roles that allows every request except those that need Members. Operate allows whatever Monitor does.
	All = Read | Write | Operate
)

var roleNames = []string{"read", "write", "operate", "monitor", "members", "curate", "add"}

// ParseRoles reads the names of at least one role.
func ParseRoles(names []string) (roles Roles, err error) {
	for _, name := range names {
		i := slices.Index(roleNames, name)
		if i < 0 {
			return 0, fmt.Errorf("%.40q is not a role: the roles are read, add, write, curate, members, monitor and operate", name)
		}
		roles |= 1 << i
	}
	if roles == 0 {
		return 0, errors.New("no role is given: the roles are read, add, write, curate, members, monitor and operate")
	}
	return roles, nil
}

// String lists the roles, separated by commas.
func (r Roles) String() string {
	var names []string
	for i, name := range roleNames {
		if r&(1<<i) != 0 {
			names = append(names, name)
		}
	}
	return strings.Join(names, ", ")
}

// Hash is the SHA-256 of a token's secret. The secret itself is not stored.
type Hash [sha256.Size]byte

// ParseHash reads a hash as [Token.Entry] writes it. Its error repeats nothing of the text, which may be a secret.
func ParseHash(text string) (Hash, error) {
	digits, ok := strings.CutPrefix(text, "sha256:")
	hash, err := hex.DecodeString(digits)
	if !ok || err != nil || len(hash) != sha256.Size {
		return Hash{}, errors.New("must be sha256: followed by 64 hexadecimal digits: take the line that headcount token new prints, not the token")
	}
	return Hash(hash), nil
}

// Token is what the holder of a secret may do.
type Token struct {
	Name   string // for the log
	Hash   Hash
	Roles  Roles
	Prefix string // of all segment titles that the token may see or change
}

// NewToken generates a random secret, and returns it with its token.
func NewToken(name string, roles Roles, prefix string) (t Token, secret string) {
	secret = "hc_" + rand.Text()
	return Token{name, sha256.Sum256([]byte(secret)), roles, prefix}, secret
}

// Entry returns the token as an entry of a list in YAML.
func (t Token) Entry() string {
	prefix := ""
	if t.Prefix != "" {
		prefix = fmt.Sprintf(" prefix: %q,", t.Prefix)
	}
	return fmt.Sprintf(`{name: %q, roles: [%s],%s hash: "sha256:%x"}`, t.Name, t.Roles, prefix, t.Hash)
}

// Covers reports whether a title is within the token's prefix. A temporary segment counts as the segment that it will replace.
func (t *Token) Covers(title []byte) bool {
	if t.Prefix != "" && draft.MayBeOne(title) {
		return draft.Within(string(title), t.Prefix)
	}
	return len(title) >= len(t.Prefix) && string(title[:len(t.Prefix)]) == t.Prefix
}

// MayRemove reports whether the records that the token posts may end memberships.
func (t *Token) MayRemove() bool { return t.Roles&Write != 0 }

// Anybody stands for every client where there are no tokens.
var Anybody = &Token{Roles: All}

// Tokens is the set of valid tokens. A nil set makes every client [Anybody]; an empty set lets nobody in.
type Tokens map[Hash]*Token

// NewTokens returns a set that is not nil.
func NewTokens(list ...Token) Tokens {
	tokens := Tokens{}
	for _, t := range list {
		tokens[t.Hash] = &t
	}
	return tokens
}

// Find returns the token of an Authorization header, nil if there is none. It allocates nothing.
func (tokens Tokens) Find(authorization []byte) *Token {
	if tokens == nil {
		return Anybody
	}
	scheme, secret, _ := bytes.Cut(authorization, []byte(" "))
	if secret = bytes.TrimSpace(secret); len(secret) == 0 || !bytes.EqualFold(scheme, []byte("Bearer")) {
		return nil
	}
	return tokens[sha256.Sum256(secret)]
}
