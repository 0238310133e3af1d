package api

import (
	"bytes"
	"io"
	"net/http"
	"strings"

	"headcount/api/fastpath"
	"headcount/api/internal/decode"
	"headcount/api/internal/encode"
	"headcount/api/internal/problem"
	"headcount/node"
)

// postPersonalData answers an access request with all that is held about one user. A large answer is streamed. If that breaks
// off, it is not valid JSON.
func (x *exchange) postPersonalData() {
	var id string
	if !x.readFields("the only key is ID", decode.Name("ID", &id)) {
		return
	}
	data, ok := x.personalData([]byte(id))
	if !ok {
		return
	}
	stored, rest := []byte("null"), io.ReadCloser(nil)
	if data.Postgres != nil {
		stored, rest = data.Postgres.First, data.Postgres.Rest
	}
	const envelopeBytes = len(`,"suppressedUntil":253402300799,"time":253402300799,"postgres":}` + "\n")
	if !x.mayList(rest != nil, "") || !x.reserveReply(userReplyBytes([]byte(id), data.Memberships, "")+len(stored)+envelopeBytes) {
		data.Close()
		return
	}
	x.guardIDs()
	reply := bytes.TrimSuffix(encode.User(x.scratch, []byte(id), data.Memberships, ""), []byte("}"))
	reply = append(append(encode.Number(reply, `,"time":`, data.Time), `,"postgres":`...), stored...)
	if rest == nil {
		x.scratch = append(reply, '}')
		x.replyScratch(http.StatusOK)
		return
	}
	x.scratch = nil // the stream outlives the exchange
	rest = x.server.lists.hold(x.memory, rest)
	x.replyStream("application/json", personBody{io.MultiReader(bytes.NewReader(reply), rest, strings.NewReader("}\n")), rest, cap(reply)})
}

// personalData asks the service, or refuses the request. A large answer may take the place of a slow download.
func (x *exchange) personalData(id []byte) (data node.PersonalData, ok bool) {
	ctx, stop := fastpath.UntilDisconnect(x.ctx.Conn())
	defer stop()
	err := x.server.lists.begin(x.server.memory, func() (err error) {
		data, err = x.server.service.PersonalData(ctx, id)
		return err
	})
	if err != nil {
		x.failure(err, problem.Internal)
	}
	return data, err == nil
}

// personBody is a [buffered] stream. Its beginning is no smaller than the batches that follow.
type personBody struct {
	io.Reader
	io.Closer
	firstBytes int
}

func (b personBody) BufferBytes() int { return b.firstBytes }
