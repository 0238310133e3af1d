package s3

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"headcount/internal/testenv/minio"
)

func noise(n int) []byte {
	data := make([]byte, n)
	rand.NewChaCha8([32]byte{}).Read(data)
	return data
}

func put(t *testing.T, key string, data []byte) error {
	return Replace(t.Context(), minio.URL+key, func(w io.Writer) error { _, err := w.Write(data); return err })
}

func open(t *testing.T, key string) *io.SectionReader {
	t.Helper()
	object, err := Open(t.Context(), minio.URL+key)
	if err != nil {
		t.Fatal(err)
	}
	return object
}

func wantContent(t *testing.T, object io.Reader, want []byte) {
	t.Helper()
	if got, err := io.ReadAll(object); err != nil || !bytes.Equal(got, want) {
		t.Errorf("read %d bytes, %v; want the %d that were written", len(got), err, len(want))
	}
}

// wantError also checks what holds for every error.
func wantError(t *testing.T, err error, words string) {
	t.Helper()
	if err == nil || !strings.Contains(err.Error(), words) || errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
		t.Fatalf("%v, want %q and no end of file", err, words)
	}
	for _, secret := range []string{"hunter2", "127.0.0.1", os.Getenv("AWS_ACCESS_KEY_ID"), os.Getenv("AWS_SECRET_ACCESS_KEY")} {
		if secret != "" && strings.Contains(err.Error(), secret) {
			t.Errorf("%q shows %q", err, secret)
		}
	}
}

// sendSome sends at most so many bytes of the store's reply, and reports whether there were more.
func sendSome(w http.ResponseWriter, r *http.Request, store http.Handler, n int) bool {
	reply := httptest.NewRecorder()
	store.ServeHTTP(reply, r)
	maps.Copy(w.Header(), reply.Header())
	w.WriteHeader(reply.Code)
	w.Write(reply.Body.Next(n))
	w.(http.Flusher).Flush()
	return reply.Body.Len() > 0
}

func shortenSilence(t *testing.T, limit time.Duration) {
	before := silenceMax
	silenceMax = limit
	t.Cleanup(func() { silenceMax = before })
}

func TestUploadsArePlainAndComeBack(t *testing.T) {
	minio.Start(t).Intercept(t, func(w http.ResponseWriter, r *http.Request, store http.Handler) {
		if found := regexp.MustCompile(`(?i)checksum|trailer|aws-chunked|streaming`).FindString(fmt.Sprint(r.Header)); found != "" || r.ContentLength < 0 {
			t.Errorf("%s %s has %q, and the length %d", r.Method, r.URL, found, r.ContentLength)
		}
		if r.URL.Query().Has("partNumber") && r.ContentLength != partBytes && r.ContentLength != 1 {
			t.Errorf("a part has %d bytes", r.ContentLength)
		}
		store.ServeHTTP(w, r)
	})
	const key = "a b+c/%41?ü#&=.csv"
	for _, size := range []int{0, 1, tailBytes + 1, partBytes, partBytes + 1, 2 * partBytes} {
		if err := put(t, key, noise(size)); err != nil {
			t.Fatal(err)
		}
		wantContent(t, open(t, key), noise(size))
	}
}

func TestAFailedUploadLeavesWhatWasThere(t *testing.T) {
	server := minio.Start(t)
	server.Put(t, "key", []byte("old"))
	for words, fault := range map[string]func(t *testing.T, interrupt func()) error{
		"the source failed": func(*testing.T, func()) error { return errors.New("the source failed") },
		"interrupted":       func(_ *testing.T, interrupt func()) error { interrupt(); return nil },
		"AccessDenied": func(t *testing.T, _ func()) error {
			server.Refuse(t, func(r *http.Request) bool { return r.Method == http.MethodPost })
			return nil
		},
		"BadDigest": func(t *testing.T, _ func()) error {
			server.Intercept(t, func(w http.ResponseWriter, r *http.Request, store http.Handler) {
				r.Body = io.NopCloser(bytes.NewReader(make([]byte, r.ContentLength)))
				store.ServeHTTP(w, r)
			})
			return nil
		},
	} {
		t.Run(words, func(t *testing.T) {
			ctx, interrupt := context.WithCancel(t.Context())
			defer interrupt()
			wantError(t, Replace(ctx, minio.URL+"key", func(w io.Writer) error {
				if _, err := w.Write(noise(partBytes + 100)); err != nil || !server.HasUpload(t, "key") {
					t.Errorf("no upload has begun: %v", err)
				}
				return fault(t, interrupt)
			}), "was not written: "+words)
			if wantContent(t, open(t, "key"), []byte("old")); server.HasUpload(t, "key") {
				t.Error("the upload was not aborted")
			}
		})
	}
}

func TestADownloadIsWholeOrFails(t *testing.T) {
	server, data := minio.Start(t), noise(blockBytes+2*tailBytes)
	server.Put(t, "key", data)
	t.Run("breaks", func(t *testing.T) {
		server.Intercept(t, func(w http.ResponseWriter, r *http.Request, store http.Handler) { sendSome(w, r, store, 500_000) })
		wantContent(t, open(t, "key"), data)
		server.Intercept(t, func(w http.ResponseWriter, r *http.Request, store http.Handler) {
			sendSome(w, r, store, 60*strings.Count(r.Header.Get("Range"), "=0-"))
		})
		_, err := io.ReadAll(open(t, "key"))
		wantError(t, err, "keeps breaking off, at byte 60 ")
	})
	t.Run("silence", func(t *testing.T) {
		shortenSilence(t, 2*time.Second)
		t.Setenv("AWS_MAX_ATTEMPTS", "10") // a busy machine is silent too
		server.Intercept(t, func(w http.ResponseWriter, r *http.Request, store http.Handler) {
			if sendSome(w, r, store, blockBytes-1) {
				<-r.Context().Done()
			}
		})
		wantContent(t, open(t, "key"), data)
	})
	for _, other := range [][]byte{make([]byte, len(data)), data[:10]} {
		server.Put(t, "key", data)
		object := open(t, "key")
		wantContent(t, io.LimitReader(object, 10), data[:10])
		server.Put(t, "key", other)
		_, err := io.ReadAll(object)
		wantError(t, err, "replaced or deleted")
	}
}

func TestBlocksAreFetchedOnceAndForgotten(t *testing.T) {
	const columns, columnBytes = 4, 3 * blockBytes
	data, fetched := noise(columns*columnBytes), 0
	b := &blocks{object: Object{Size: int64(len(data))}, fetch: func(p []byte, at int64) error { fetched += copy(p, data[at:]); return nil }}
	page := make([]byte, columnBytes/16) // some lie in two blocks
	for row := 0; row < columnBytes; row += len(page) {
		for at := row; at < len(data); at += columnBytes {
			if _, err := b.ReadAt(page, int64(at)); err != nil || !bytes.HasPrefix(data[at:], page) {
				t.Fatalf("wrong bytes at %d: %v", at, err)
			}
		}
	}
	if fetched != len(data) || len(b.recent) > blocksMax {
		t.Errorf("fetched %d bytes of %d, and kept %d blocks", fetched, len(data), len(b.recent))
	}
}

func useProfile(t *testing.T, settings string) {
	path := filepath.Join(t.TempDir(), "config")
	if err := os.WriteFile(path, []byte("[profile p]\n"+os.ExpandEnv(settings)), 0o600); err != nil {
		t.Fatal(err)
	}
	t.Setenv("AWS_CONFIG_FILE", path)
	t.Setenv("AWS_PROFILE", "p")
	t.Setenv("AWS_ACCESS_KEY_ID", "")
	t.Setenv("AWS_SECRET_ACCESS_KEY", "")
}

func TestSettingsAreTakenAndNeverShown(t *testing.T) {
	minio.Start(t)
	for _, c := range []struct{ variable, value, words string }{
		{"AWS_SECRET_ACCESS_KEY", "hunter2", "was not written: SignatureDoesNotMatch"},
		{"AWS_ACCESS_KEY_ID", "hunter2", "check the credentials"},
		{"AWS_ACCESS_KEY_ID", "", "no credentials"},
		{"AWS_CA_BUNDLE", "", "AWS_CA_BUNDLE"},
		{"AWS_PROFILE", "absent", "absent"},
		{"AWS_ENDPOINT_URL_S3", strings.Replace(os.Getenv("AWS_ENDPOINT_URL"), "//", "//me:hunter2@", 1), "https://HOST:PORT"},
	} {
		t.Run(c.variable, func(t *testing.T) {
			t.Setenv(c.variable, c.value)
			wantError(t, put(t, "key", nil), c.words)
		})
	}
	t.Run("credential_process", func(t *testing.T) {
		useProfile(t, "credential_process = echo hunter2")
		wantError(t, put(t, "key", nil), "credential_process")
	})
	useProfile(t, "aws_access_key_id = $AWS_ACCESS_KEY_ID\naws_secret_access_key = $AWS_SECRET_ACCESS_KEY\nendpoint_url = $AWS_ENDPOINT_URL")
	if err := put(t, "key", nil); err != nil {
		t.Error(err)
	}
	endpoint := os.Getenv("AWS_ENDPOINT_URL")
	os.Unsetenv("AWS_ENDPOINT_URL") // no request may follow: if the profile were ignored, it would go to AWS
	if b, _, err := configure(t.Context(), minio.URL); err != nil || *b.client.Options().BaseEndpoint != endpoint {
		t.Errorf("the profile's endpoint is not used: %v", err)
	}
}

func TestFaultyStores(t *testing.T) {
	var hangs atomic.Bool
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch {
		case hangs.Load():
			<-r.Context().Done()
		case r.Method == http.MethodPut:
			http.Error(w, fmt.Sprintf("<Error><Code>Echo</Code><Message>%s %s</Message></Error>", r.Host, r.Header["Authorization"]), http.StatusBadRequest)
		default:
			fmt.Fprint(w, "<ListBucketResult><IsTruncated>true</IsTruncated></ListBucketResult>")
		}
	}))
	defer server.Close()
	minio.Isolate(t, server.URL)
	for _, url := range []string{"s3://", "s3:///key", "s3://me:hunter2@bucket/key", "s3://me:hunter2/x@bucket"} {
		wantError(t, Check(t.Context(), url), "s3://BUCKET/KEY")
	}
	wantError(t, put(t, "folder/", nil), "add a name")
	wantError(t, put(t, "key", nil), "Echo")
	b, _, err := Connect(t.Context(), minio.URL)
	if err != nil {
		t.Fatal(err)
	}
	_, err = b.List(t.Context(), "")
	wantError(t, err, "no next page")
	wantError(t, b.fetch(t.Context(), Object{Key: "key", Size: 68}, make([]byte, 5), 5), "must support range requests")
	hangs.Store(true)
	shortenSilence(t, 50*time.Millisecond)
	wantError(t, put(t, "key", nil), "timeout")
}
