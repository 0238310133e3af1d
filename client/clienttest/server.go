package clienttest

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"sync"
	"testing"
	"time"
)

// Fault describes a failure that replaces the normal reply to one request.
type Fault struct {
	Status     int    // the HTTP status of the reply; 0: the connection is cut
	Detail     string // the detail of the problem document
	RetryAfter string // the header Retry-After; "": none
	Applied    bool   // the write takes effect before the fault
	Proxy      bool   // the reply is a proxy's: Detail as plain text
}

// Server is a fake node that serves the API until the test ends. It is safe for concurrent use.
type Server struct {
	URL string // the base URL, for client.New

	mu struct {
		sync.Mutex
		memberships map[membership]int64 // to the expiry, in Unix seconds
		orders      map[membership]order // the highest
		index       uint64               // of the last write
		faults      []Fault
		seen        []*http.Request // every request, in order, without its body
		cluster     any             // what GET /cluster says
	}
}

type membership struct{ id, segment string }

type order struct {
	value   uint64
	removes bool
}

// New starts a server without any memberships. The test's cleanup stops it.
func New(t testing.TB) *Server {
	s := &Server{}
	s.mu.memberships, s.mu.orders = map[membership]int64{}, map[membership]order{}
	s.mu.cluster = json.RawMessage(clusterJSON)

	mux := http.NewServeMux()
	mux.HandleFunc("POST /users", s.putUsers)
	mux.HandleFunc("GET /users/{id}", s.getUser)
	mux.HandleFunc("GET /users/{id}/segments/{title}", s.getMembership)
	mux.HandleFunc("POST /users/lookup", s.lookUp)
	mux.HandleFunc("DELETE /users", s.eraseUsers)
	mux.HandleFunc("DELETE /users/{id}", s.eraseUser)
	mux.HandleFunc("DELETE /users/{id}/segments/{title}", s.deleteMembership)
	mux.HandleFunc("DELETE /segments/{title}", s.emptySegment)
	mux.HandleFunc("GET /segments/count", s.counts)
	mux.HandleFunc("GET /segments/{title}/count", s.count)
	mux.HandleFunc("GET /segments/{title}/forecast", s.forecast)
	mux.HandleFunc("GET /segments/{title}/history", s.history)
	mux.HandleFunc("GET /segments/overlap", s.overlap)
	mux.HandleFunc("/audience/count", s.audience)
	mux.HandleFunc("/audience/segments", s.audience)
	mux.HandleFunc("GET /cluster", s.clusterStatus)
	mux.HandleFunc("POST /cluster/{change}", s.changeCluster)
	mux.HandleFunc("GET /readyz", func(w http.ResponseWriter, _ *http.Request) { reply(w, 200, map[string]string{}) })

	listening := httptest.NewServer(s.withFaults(mux))
	t.Cleanup(listening.Close)
	s.URL = listening.URL
	return s
}

// FailNext queues faults for the next requests, one fault per request.
func (s *Server) FailNext(faults ...Fault) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.mu.faults = append(s.mu.faults, faults...)
}

// Requests returns the requests so far, the failed ones too, without their bodies.
func (s *Server) Requests() []*http.Request {
	s.mu.Lock()
	defer s.mu.Unlock()
	return append([]*http.Request(nil), s.mu.seen...)
}

// Memberships returns the number of memberships that have not expired.
func (s *Server) Memberships() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	n := 0
	for _, expiry := range s.mu.memberships {
		if expiry > time.Now().Unix() {
			n++
		}
	}
	return n
}

// SetCluster makes the document the answer of GET /cluster.
func (s *Server) SetCluster(document any) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.mu.cluster = document
}

// withFaults notes each request and lets the next fault, if any, happen to it.
func (s *Server) withFaults(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodHead && r.URL.Path == "/healthz" {
			return // a probe of the client's own, which is no request of the test
		}
		s.mu.Lock()
		s.mu.seen = append(s.mu.seen, r)
		var fault *Fault
		if len(s.mu.faults) > 0 {
			fault, s.mu.faults = &s.mu.faults[0], s.mu.faults[1:]
		}
		s.mu.Unlock()

		switch {
		case fault == nil:
			next.ServeHTTP(w, r)
			return
		case fault.Applied:
			next.ServeHTTP(httptest.NewRecorder(), r)
		}
		if fault.Status == 0 {
			panic(http.ErrAbortHandler) // net/http's way to cut a connection
		}
		if fault.RetryAfter != "" {
			w.Header().Set("Retry-After", fault.RetryAfter)
		}
		if fault.Proxy {
			http.Error(w, fault.Detail, fault.Status)
			return
		}
		problem(w, fault.Status, fault.Detail)
	})
}

// written adds the headers of a write that took effect. Called with mu held.
func (s *Server) written(w http.ResponseWriter) {
	s.mu.index++
	w.Header().Set("Headcount-Version", fmt.Sprintf("0:%d", s.mu.index))
}

func reply(w http.ResponseWriter, status int, document any) {
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(status)
	_ = json.NewEncoder(w).Encode(document) // the client may be gone
}

// problemTypes are some of the types of the API's problem documents.
var problemTypes = map[int]string{
	400: "bad-request", 404: "not-found", 413: "body-too-large", 500: "internal", 503: "not-applied", 504: "outcome-unknown",
}

func problem(w http.ResponseWriter, status int, detail string) {
	w.Header().Set("Content-Type", "application/problem+json")
	w.WriteHeader(status)
	_ = json.NewEncoder(w).Encode(map[string]any{
		"type": "urn:headcount:problem:" + problemTypes[status], "status": status, "detail": detail,
	})
}
