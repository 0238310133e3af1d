package access_test

import (
	"crypto/sha256"
	"fmt"
	"strings"
	"testing"

	"headcount/internal/access"
)

func TestParseRoles(t *testing.T) {
	for names, want := range map[string]access.Roles{
		"read":               access.Read,
		"write":              access.Write,
		"operate":            access.Operate,
		"monitor":            access.Monitor,
		"read read":          access.Read,
		"operate read":       access.Read | access.Operate,
		"read write operate": access.All,
	} {
		got, err := access.ParseRoles(strings.Fields(names))
		if got != want || err != nil {
			t.Errorf("%q: %v, %v, want %v", names, got, err, want)
		}
		if again, err := access.ParseRoles(strings.Split(got.String(), ", ")); again != got || err != nil {
			t.Errorf("%q is read as %v, %v", got, again, err)
		}
	}
	for _, names := range [][]string{nil, {""}, {"Read"}, {"all"}, {"read", "admin"}} {
		if got, err := access.ParseRoles(names); got != 0 || err == nil {
			t.Errorf("%q: %v, %v, want a refusal", names, got, err)
		}
	}
}

// The SHA-256 of "abc". Hashes are stored in cluster.yml, so the function must not change.
const abcDigits = "ba7816bf8f01cfea414140de5dae2223b00361a396177a9cb410ff61f20015ad"

func TestParseHash(t *testing.T) {
	hash, err := access.ParseHash("sha256:" + abcDigits)
	if err != nil {
		t.Fatal(err)
	}
	if access.NewTokens(access.Token{Hash: hash}).Find([]byte("Bearer abc")) == nil {
		t.Error("the secret does not match its hash")
	}
	_, secret := access.NewToken("ci", access.Read, "")
	for _, text := range []string{
		secret, "sha256:" + secret, abcDigits, "sha512:" + abcDigits,
		"sha256:" + abcDigits[2:], "sha256:" + abcDigits + "00", "sha256:" + abcDigits + "0",
	} {
		if _, err := access.ParseHash(text); err == nil {
			t.Errorf("%q is accepted", text)
		} else if strings.Contains(err.Error(), strings.TrimPrefix(text, "sha256:")) {
			t.Errorf("the error repeats what may be a secret: %v", err)
		}
	}
}

func TestEntryHasTheHashOfANewSecret(t *testing.T) {
	seen := map[string]bool{}
	for prefix, want := range map[string]string{
		"":     `{name: "a: b", roles: [read, operate], hash: "sha256:%x"}`,
		`eu-"`: `{name: "a: b", roles: [read, operate], prefix: "eu-\"", hash: "sha256:%x"}`,
	} {
		token, secret := access.NewToken("a: b", access.Read|access.Operate, prefix)
		if want := fmt.Sprintf(want, sha256.Sum256([]byte(secret))); token.Entry() != want {
			t.Errorf("got  %s\nwant %s", token.Entry(), want)
		}
		const digitsMin = 26 // 128 bits in base32
		if digits, ok := strings.CutPrefix(secret, "hc_"); !ok || len(digits) < digitsMin || seen[secret] {
			t.Errorf("the secret %q is short, repeated or lacks its prefix", secret)
		}
		seen[secret] = true
	}
}

func TestCovers(t *testing.T) {
	for _, c := range []struct {
		prefix, title string
		want          bool
	}{
		{"", "sports", true},
		{"eu-", "eu-sports", true},
		{"eu-", "eu-", true},
		{"eu-", "eu", false},
		{"eu-", "", false},
		{"eu-", "EU-sports", false},
		{"eu-", "not-eu-sports", false},
	} {
		if got := (&access.Token{Prefix: c.prefix}).Covers([]byte(c.title)); got != c.want {
			t.Errorf("prefix %q covers %q: %t, want %t", c.prefix, c.title, got, c.want)
		}
	}
}

func TestFind(t *testing.T) {
	reader, reads := access.NewToken("reader", access.Read, "")
	writer, writes := access.NewToken("writer", access.Write, "")
	tokens := access.NewTokens(reader, writer, access.Token{Name: "of no secret", Hash: sha256.Sum256(nil)})
	for header, want := range map[string]string{
		"Bearer " + reads:                     "reader",
		"Bearer " + writes:                    "writer",
		"bEARER   " + reads + " ":             "reader",
		"":                                    "",
		"Bearer":                              "",
		"Bearer  ":                            "",
		reads:                                 "",
		"Bearer" + reads:                      "",
		"Basic " + reads:                      "",
		"Bearer " + reads[:len(reads)-1]:      "",
		"Bearer " + strings.ToLower(reads):    "",
		fmt.Sprintf("Bearer %x", reader.Hash): "",
	} {
		got := ""
		if token := tokens.Find([]byte(header)); token != nil {
			got = token.Name
		}
		if got != want {
			t.Errorf("%q finds %q, want %q", header, got, want)
		}
	}
	header := []byte("Bearer " + reads)
	if allocations := testing.AllocsPerRun(100, func() { tokens.Find(header) }); allocations != 0 {
		t.Errorf("%v allocations, want none", allocations)
	}
}

func TestNilAdmitsEverybodyAndTheEmptySetNobody(t *testing.T) {
	for _, header := range []string{"", "Bearer abc"} {
		if got := access.Tokens(nil).Find([]byte(header)); got == nil || got.Roles != access.All || got.Prefix != "" {
			t.Errorf("without tokens, %q finds %+v", header, got)
		}
		if got := access.NewTokens().Find([]byte(header)); got != nil {
			t.Errorf("in the empty set, %q finds %+v", header, got)
		}
	}
}
