package s3

import (
	"compress/gzip"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"slices"
	"sync/atomic"
	"testing"

	"headcount/internal/testenv/minio"
)

// compress sends the store's reply in gzip, as proxies do it.
func compress(w http.ResponseWriter, r *http.Request, store http.Handler) {
	reply := httptest.NewRecorder()
	store.ServeHTTP(reply, r)
	maps.Copy(w.Header(), reply.Header())
	w.Header().Del("Content-Length")
	w.Header().Set("Content-Encoding", "gzip")
	w.WriteHeader(reply.Code)
	packer := gzip.NewWriter(w)
	_, _ = reply.Body.WriteTo(packer) // the client may be gone
	_ = packer.Close()
}

// weakening marks an ETag as weak.
type weakening struct{ http.ResponseWriter }

func (w weakening) WriteHeader(status int) {
	w.Header().Set("Etag", "W/"+w.Header().Get("Etag"))
	w.ResponseWriter.WriteHeader(status)
}

func TestAProxyMayChangeHeaders(t *testing.T) {
	server, data := minio.Start(t), noise(partBytes+1)
	for _, encodings := range [][]string{nil, {"identity,gzip(gfe)"}, {"gzip"}} {
		server.Intercept(t, func(w http.ResponseWriter, r *http.Request, store http.Handler) {
			r.Header["Accept-Encoding"] = encodings
			r.Header.Set("User-Agent", "proxy")
			r.Header.Del("Amz-Sdk-Invocation-Id")
			r.Header.Del("Amz-Sdk-Request")
			if r.URL.Query().Has("list-type") {
				r.Header.Del("Accept-Encoding")
				compress(w, r, store)
			} else if r.Method == http.MethodHead {
				store.ServeHTTP(weakening{w}, r)
			} else {
				store.ServeHTTP(w, r)
			}
		})
		must(t, put(t, "a/key", data))
		wantContent(t, open(t, "a/key"), data)
		_, err := Open(t.Context(), minio.URL+"a/")
		wantError(t, err, `such as "`+minio.URL+`a/key"`)
	}
	object := open(t, "a/key")
	server.Intercept(t, compress)
	_, err := io.ReadAll(object)
	wantError(t, err, "must send it as it is stored")
}

func TestARepeatedRequestHasItsWholeBody(t *testing.T) {
	server, data := minio.Start(t), noise(partBytes+1)
	t.Setenv("AWS_MAX_ATTEMPTS", "")
	var attempts atomic.Int64
	server.Intercept(t, func(w http.ResponseWriter, r *http.Request, store http.Handler) {
		if r.Method == http.MethodPut && attempts.Add(1) <= 3 { // as many as the SDK makes
			w.WriteHeader(http.StatusServiceUnavailable)
		} else {
			store.ServeHTTP(w, r)
		}
	})
	must(t, put(t, "key", data))
	wantContent(t, open(t, "key"), data)
}

func TestListingsKeepEveryKey(t *testing.T) {
	server, want := minio.Start(t), []string{"a +/\x01", "a +/%41 ü", "a +/b+c"}
	for _, key := range want {
		server.Put(t, key, nil)
	}
	server.BeginUpload(t, want[1])
	b, _, err := Connect(t.Context(), minio.URL)
	must(t, err)
	objects, err := b.List(t.Context(), "a +/")
	if err != nil || !slices.EqualFunc(objects, want, func(o Object, key string) bool { return o.Key == key }) {
		t.Errorf("listed %+v, %v; want %q", objects, err, want)
	}
	must(t, b.AbortUploads(t.Context(), func(key string) bool { return key == want[1] }))
	if server.HasUpload(t, want[1]) {
		t.Error("the upload was not aborted")
	}
	if got := listedKey(&want[1], ""); got != want[1] {
		t.Errorf("a store that does not encode has listed %q", got)
	}
}
