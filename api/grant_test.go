package api

import (
	"bufio"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"

	"headcount/api/internal/bulk"
	"headcount/internal/access"
	"headcount/node"
)

// The tokens change when the first chunk of an upload has been applied.
func TestUploadWhileTokensChange(t *testing.T) {
	token, secret := access.NewToken("app", access.Write, "s")
	with := func(roles access.Roles, prefix string) access.Tokens {
		return access.NewTokens(access.Token{Name: token.Name, Hash: token.Hash, Roles: roles, Prefix: prefix})
	}
	lines := func(prefix string, n int) string {
		var b strings.Builder
		for i := range n {
			fmt.Fprintf(&b, `{"ID":"%s%d","segment":"sports"}`+"\n", prefix, i)
		}
		return b.String()
	}
	first, second := lines("u", bulk.ChunkRecordsMax), lines("v", 10)
	for name, c := range map[string]struct {
		before, after access.Tokens
		status        int
	}{
		"revoked":           {with(access.Write, "s"), access.NewTokens(), 401},
		"without its role":  {with(access.Write, "s"), with(access.Read, "s"), 403},
		"with fewer titles": {with(access.Write, "s"), with(access.Write, "sa"), 403},
		"tokens begin":      {nil, access.NewTokens(), 401},
		"read again":        {with(access.Write, "s"), with(access.Write, "s"), 200},
		"with more rights":  {with(access.Write, "s"), with(access.All, ""), 200},
		"tokens have it":    {nil, with(access.Write, ""), 200},
	} {
		t.Run(name, func(t *testing.T) {
			s := serve(t, newTown(), Options{})
			s.SetPolicy(Policy{Tokens: c.before})
			conn := s.dial(t)
			defer conn.Close()
			request := requestText("POST", "/users", first+second, asNDJSON, "Authorization: Bearer "+secret)
			fmt.Fprint(conn, strings.TrimSuffix(request, second))
			waitFor(t, "the first chunk is applied", func() bool { return len(s.town.snapshot()) == bulk.ChunkRecordsMax })
			s.SetPolicy(Policy{Tokens: c.after})
			fmt.Fprint(conn, second)

			got, held := readReply(t, bufio.NewReader(conn), "POST"), len(s.town.snapshot())
			if c.status == 200 {
				if got.status != 200 || held != bulk.ChunkRecordsMax+10 {
					t.Errorf("%v, with %d memberships", got, held)
				}
				return
			}
			p := got.problem(t, c.status)
			if held != bulk.ChunkRecordsMax || p.Created != bulk.ChunkRecordsMax || !strings.Contains(p.Detail, fmt.Sprint(bulk.ChunkRecordsMax, " were applied")) {
				t.Errorf("%v, with %d memberships", got, held)
			}
			if challenged := strings.Contains(got.header.Get("WWW-Authenticate"), "invalid_token"); challenged != (c.status == 401) {
				t.Errorf("%v", got)
			}
			if !strings.Contains(s.log.String(), "action=refused") {
				t.Errorf("the audit log: %s", s.log)
			}
		})
	}
}

// A body that is applied only as a whole is not applied at all.
func TestRevocationBeforeTheEndOfABody(t *testing.T) {
	const record = `{"ID":"u1","segment":"sports"}`
	for target, body := range map[string]string{"/users": record, "/users?strict=true": "[" + record + "]", "/cluster/join": `{"id":"n4","address":"n4:8010"}`} {
		s := serve(t, newTown(), Options{})
		token, secret := access.NewToken("app", access.All, "")
		s.SetPolicy(Policy{Tokens: access.NewTokens(token)})
		conn := s.dial(t)
		defer conn.Close()
		request := requestText("POST", target, body, "Authorization: Bearer "+secret)
		fmt.Fprint(conn, request[:len(request)-1])
		waitFor(t, "the request is being served", func() bool { return s.routed.Load() == 1 })
		s.SetPolicy(Policy{Tokens: access.NewTokens()})
		fmt.Fprint(conn, request[len(request)-1:])
		if got := readReply(t, bufio.NewReader(conn), "POST"); got.status != 401 || len(s.town.snapshot()) > 0 {
			t.Errorf("%s: %v, with %v", target, got, s.town.snapshot())
		}
	}
}

// largeTown has a backup that is larger than the buffers of a connection.
type largeTown struct{ *town }

func (largeTown) Backup(node.Read) (io.ReadCloser, error) {
	return io.NopCloser(io.LimitReader(rand.Reader, 256<<20)), nil
}

func TestRevocationCutsOffABackup(t *testing.T) {
	s := serve(t, newTown(), Options{})
	s.service = largeTown{s.town}
	operator := s.withTokens()["operate"]
	conn := s.dial(t)
	defer conn.Close()
	fmt.Fprint(conn, requestText("GET", "/cluster/backup", "", operator))
	response, err := http.ReadResponse(bufio.NewReader(conn), nil)
	if err != nil || response.StatusCode != 200 {
		t.Fatalf("%v, %v", response, err)
	}
	defer response.Body.Close()
	s.SetPolicy(Policy{Tokens: access.NewTokens()})
	if n, err := io.Copy(io.Discard, response.Body); !errors.Is(err, io.ErrUnexpectedEOF) {
		t.Errorf("the download ends after %d bytes with %v", n, err)
	}
	waitFor(t, "the log says why", func() bool { return strings.Contains(s.log.String(), "a download was cut off") })
}
