package client_test

import (
	"fmt"
	"iter"
	"net/http"
	"net/http/httptest"
	"net/url"
	"testing"

	"headcount/client"
	"headcount/client/clienttest"
	"headcount/internal/testenv"
)

// users yields n memberships of sports; every unnamedEvery-th has no ID.
func users(n, unnamedEvery int) iter.Seq[client.Membership] {
	return func(yield func(client.Membership) bool) {
		for i := 1; i <= n; i++ {
			m := client.Membership{ID: fmt.Sprintf("u%06d", i), Segment: "sports"}
			if i%unnamedEvery == 0 {
				m.ID = ""
			}
			if !yield(m) {
				return
			}
		}
	}
}

func TestAStreamIsPutInSeveralRequests(t *testing.T) {
	server := clienttest.New(t)
	c := newClient(t, client.Options{}, server.URL)
	result, err := c.PutAll(t.Context(), users(25_000, 200))
	if err != nil {
		t.Fatal(err)
	}
	if requests := len(server.Requests()); requests != 3 {
		t.Errorf("%d requests, want 3", requests)
	}
	if result.Created != 24_875 || result.Rejected != 125 || server.Memberships() != 24_875 {
		t.Errorf("%d created, %d rejected, %d held", result.Created, result.Rejected, server.Memberships())
	}
	if len(result.Rejections) != 100 {
		t.Fatalf("%d rejections, want the first 100", len(result.Rejections))
	}
	for i, rejection := range result.Rejections {
		if want := int64(200 * (i + 1)); rejection.Record != want || rejection.Reason == "" {
			t.Fatalf("rejection %d: %+v, want record %d of the stream", i, rejection, want)
		}
	}
	if n, err := c.Count(t.Context(), "sports", client.AtLeast(result.Version)); err != nil || n != 24_875 {
		t.Errorf("count at version %s: %d, %v", result.Version, n, err)
	}
}

func TestAllRejectionsAreListedAndCountedOnce(t *testing.T) {
	for _, every := range []int{1, 3, 70, 5000} {
		server := clienttest.New(t)
		result, err := newClient(t, client.Options{AllRejections: true}, server.URL).PutAll(t.Context(), users(21_000, every))
		bad := 21_000 / every
		if err != nil || result.Rejected != int64(bad) || len(result.Rejections) != bad || result.Created != int64(21_000-bad) || result.Unchanged+result.Renewed != 0 {
			t.Fatalf("every %d: %d rejected, %d listed, %d created, %v", every, result.Rejected, len(result.Rejections), result.Created, err)
		}
		for i, rejection := range result.Rejections {
			if rejection.Record != int64(every*(i+1)) {
				t.Fatalf("every %d: rejection %d is of record %d", every, i, rejection.Record)
			}
		}
		if requests := len(server.Requests()); requests > 6+bad/100 {
			t.Errorf("every %d: %d requests", every, requests)
		}
	}
}

func TestAStreamStopsAtAFailedRequest(t *testing.T) {
	server := clienttest.New(t)
	c := newClient(t, client.Options{}, server.URL)
	server.FailNext(clienttest.Fault{Status: 503})
	result, err := c.PutAll(t.Context(), users(15_000, 20_000))
	requireOutcome(t, err, client.ErrNotApplied)
	if result.Created != 0 || server.Memberships() != 0 {
		t.Errorf("%+v, %d held: want nothing", result, server.Memberships())
	}
}

func TestARefusedRequestOfAStreamMayBeAppliedInPart(t *testing.T) {
	server := clienttest.New(t)
	server.FailNext(clienttest.Fault{Status: 400})
	_, err := newClient(t, client.Options{}, server.URL).PutAll(t.Context(), users(10, 20))
	requireOutcome(t, err, client.ErrUnknown)
}

// A proxy in front of the nodes that takes less than they do.
func TestAStreamPassesAProxyThatTakesLittle(t *testing.T) {
	server := clienttest.New(t)
	node, err := url.Parse(server.URL)
	if err != nil {
		t.Fatal(err)
	}
	for _, bytesMax := range []int64{1<<20 - 1, 300_000, 4_000} {
		refused := 0
		to := testenv.NewProxy(node)
		proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if r.ContentLength > bytesMax {
				refused++
				http.Error(w, "<h1>413 Request Entity Too Large</h1>", http.StatusRequestEntityTooLarge)
				return
			}
			to.ServeHTTP(w, r)
		}))
		defer proxy.Close()
		result, err := newClient(t, client.Options{}, proxy.URL).PutAll(t.Context(), func(yield func(client.Membership) bool) {
			for i := range 20_000 {
				m := client.Membership{ID: fmt.Sprintf("%d-%057d", bytesMax, i), Segment: "sports"}
				if i == 17_000 {
					m.ID = ""
				}
				if !yield(m) {
					return
				}
			}
		})
		if err != nil || result.Created != 19_999 {
			t.Fatalf("at most %d bytes: %+v, %v", bytesMax, result, err)
		}
		if len(result.Rejections) != 1 || result.Rejections[0].Record != 17_001 {
			t.Errorf("at most %d bytes: the rejected record is %v, want 17001", bytesMax, result.Rejections)
		}
		if refused > 20 {
			t.Errorf("at most %d bytes: %d requests were too large", bytesMax, refused)
		}
	}
}

// One record that is too large cannot be halved.
func TestAStreamStopsAtARecordThatIsTooLarge(t *testing.T) {
	server := clienttest.New(t)
	server.FailNext(clienttest.Fault{Status: 413}, clienttest.Fault{Status: 413})
	result, err := newClient(t, client.Options{}, server.URL).PutAll(t.Context(), users(2, 3))
	requireOutcome(t, err, client.ErrNotApplied)
	if result.Created != 0 || len(server.Requests()) != 2 {
		t.Errorf("%+v after %d requests", result, len(server.Requests()))
	}
}

func TestAStreamIsRepeatedFromTheFailedRequest(t *testing.T) {
	server := clienttest.New(t)
	c := newClient(t, client.Options{RetriesMax: 1}, server.URL)
	server.FailNext(clienttest.Fault{Applied: true}) // the reply of the first request is lost
	result, err := c.PutAll(t.Context(), users(15_000, 20_000))
	if err != nil {
		t.Fatal(err)
	}
	if result.Unchanged+result.Renewed != 10_000 || result.Created != 5_000 || server.Memberships() != 15_000 {
		t.Errorf("%+v, %d held", result, server.Memberships())
	}
}

func TestAnEmptyStreamSendsNothing(t *testing.T) {
	server := clienttest.New(t)
	if _, err := newClient(t, client.Options{}, server.URL).PutAll(t.Context(), users(0, 1)); err != nil {
		t.Error(err)
	}
	if n := len(server.Requests()); n != 0 {
		t.Errorf("%d requests", n)
	}
}
