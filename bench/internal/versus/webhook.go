package versus

import (
	"bytes"
	"context"
	"encoding/base64"
	"fmt"
	"io"
	"net"
	"net/http"
	"sync/atomic"
	"time"
)

// eventsPerPost is the size of a page that plain SQL posts.
const eventsPerPost = 1000

// receiver counts the events that are posted to it.
type receiver struct {
	url    string
	server *http.Server
	events atomic.Int64
}

func startReceiver(port int) (*receiver, error) {
	listener, err := net.Listen("tcp", fmt.Sprint("127.0.0.1:", port))
	if err != nil {
		return nil, err
	}
	r := &receiver{url: "http://" + listener.Addr().String() + "/"}
	r.server = &http.Server{ReadHeaderTimeout: time.Minute, Handler: http.HandlerFunc(func(w http.ResponseWriter, post *http.Request) {
		body, _ := io.ReadAll(post.Body) // a sender that has failed sends again
		r.events.Add(int64(bytes.Count(body, []byte(`"entered"`))))
		w.WriteHeader(http.StatusNoContent)
	})}
	go func() { _ = r.server.Serve(listener) }() // until close
	return r, nil
}

func (r *receiver) close() { _ = r.server.Close() } // nothing is under way

// setting returns the line of cluster.yml for a webhook of one segment.
func (r *receiver) setting(title string) string {
	secret := base64.StdEncoding.EncodeToString(make([]byte, 32))
	return fmt.Sprintf("webhooks: [{name: bench, url: %q, secret: whsec_%s, segments: [%s]}]", r.url, secret, title)
}

func (s *site) awaitWebhook(ctx context.Context) error {
	return s.await(ctx, func() (bool, error) { return s.receiver.events.Load() >= int64(s.watchedMembers()), nil })
}

// postEvents does the work of a webhook for the table of plain SQL, without signatures and without storing its position.
func (s *site) postEvents(ctx context.Context) error {
	const sqlPage = `SELECT max(number), json_agg(page) FROM (SELECT * FROM events WHERE segment = 'hooked' AND number > $1 ORDER BY number LIMIT $2) AS page`
	for last := new(int64(0)); ; {
		var page []byte
		if err := s.plain.QueryRow(ctx, sqlPage, *last, eventsPerPost).Scan(&last, &page); err != nil || last == nil {
			return err
		}
		post, err := http.NewRequestWithContext(ctx, http.MethodPost, s.receiver.url, bytes.NewReader(page))
		if err != nil {
			return err
		}
		reply, err := http.DefaultClient.Do(post)
		if err != nil {
			return err
		}
		_ = reply.Body.Close() // it is empty
	}
}
