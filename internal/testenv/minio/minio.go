// Package minio runs MinIO, an S3 server, for tests. [Start] points the environment at it, so such a test cannot be parallel.
package minio

import (
	"bytes"
	"crypto/rand"
	"encoding/pem"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/credentials"
	"github.com/aws/aws-sdk-go-v2/service/s3"

	"headcount/internal/child"
	"headcount/internal/testenv"
)

// URL is the URL of the server's only bucket.
const URL = "s3://" + bucket + "/"

const (
	bucket = "bucket"
	region = "eu-north-1" // not in the environment, so clients have to find it
)

// Server is MinIO behind a proxy with TLS, without which the SDK would never send trailers. Its methods go past the proxy.
type Server struct {
	client    *s3.Client
	intercept atomic.Pointer[Interceptor]
}

// Interceptor answers a request, or lets the store do so.
type Interceptor func(w http.ResponseWriter, r *http.Request, store http.Handler)

// Isolate replaces the tester's own settings for AWS, so that the test and its processes can ask only this endpoint.
func Isolate(t testing.TB, endpoint string) {
	for _, pair := range os.Environ() {
		if name, _, _ := strings.Cut(pair, "="); strings.HasPrefix(name, "AWS_") {
			t.Setenv(name, "") // restores it afterwards
			must(t, os.Unsetenv(name))
		}
	}
	t.Setenv("AWS_EC2_METADATA_DISABLED", "true")
	t.Setenv("AWS_CONFIG_FILE", os.DevNull)
	t.Setenv("AWS_SHARED_CREDENTIALS_FILE", os.DevNull)
	t.Setenv("AWS_ENDPOINT_URL", endpoint)
	t.Setenv("AWS_ACCESS_KEY_ID", rand.Text()[:20])
	t.Setenv("AWS_SECRET_ACCESS_KEY", rand.Text())
	t.Setenv("AWS_MAX_ATTEMPTS", "1") // the SDK waits for seconds between them
}

// Start runs a server until the test ends, and points the environment at it. So the test cannot be parallel.
func Start(t testing.TB) *Server {
	t.Helper()
	program, dir, s := installed(t), t.TempDir(), new(Server)
	front, back := listen(t), listen(t)
	direct := &url.URL{Scheme: "http", Host: back.Addr().String()}
	quiet := log.New(io.Discard, "", 0)
	store := testenv.NewProxy(direct)
	store.ErrorLog = quiet
	proxy := &httptest.Server{Listener: front, Config: &http.Server{ErrorLog: quiet, Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if intercept := s.intercept.Load(); intercept != nil {
			(*intercept)(w, r, store)
		} else {
			store.ServeHTTP(w, r)
		}
	})}}
	proxy.StartTLS()
	t.Cleanup(proxy.Close)
	Isolate(t, proxy.URL)
	authority := filepath.Join(dir, "ca.pem")
	must(t, os.WriteFile(authority, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: proxy.Certificate().Raw}), 0o600))
	t.Setenv("AWS_CA_BUNDLE", authority)

	id, secret := os.Getenv("AWS_ACCESS_KEY_ID"), os.Getenv("AWS_SECRET_ACCESS_KEY")
	var said strings.Builder
	command := exec.Command(program, "server", "--quiet", "--address", direct.Host, filepath.Join(dir, "data"))
	command.Stdout, command.Stderr = &said, &said
	command.Env = []string{
		"HOME=" + dir, "MINIO_ROOT_USER=" + id, "MINIO_ROOT_PASSWORD=" + secret, "MINIO_SITE_REGION=" + region,
		"MINIO_UPDATE=off", "MINIO_BROWSER=off", "MINIO_CI_CD=on", "AWS_EC2_METADATA_DISABLED=true",
	}
	must(t, back.Close())
	ended, err := child.Start(command, syscall.SIGKILL)
	must(t, err)
	t.Cleanup(func() {
		_ = command.Process.Kill() // it may have ended
		if <-ended; t.Failed() {
			t.Logf("minio said:\n%s", &said)
		}
	})
	s.client = s3.New(s3.Options{
		BaseEndpoint: new(direct.String()), UsePathStyle: true, Region: region, RetryMaxAttempts: 1,
		Credentials: credentials.NewStaticCredentialsProvider(id, secret, ""),
	})
	for end := time.Now().Add(time.Minute); ; time.Sleep(20 * time.Millisecond) {
		if _, err := s.client.CreateBucket(t.Context(), &s3.CreateBucketInput{Bucket: new(bucket)}); err == nil || time.Now().After(end) {
			must(t, err)
			return s
		}
	}
}

func installed(t testing.TB) string {
	t.Helper()
	testenv.Long(t, "needs MinIO")
	program, err := exec.LookPath("minio")
	if err != nil {
		if program, err = exec.LookPath(os.ExpandEnv("$HOME/.cache/headcount/minio/bin/minio")); err != nil {
			testenv.Unavailable(t, fmt.Errorf("%w: make test-all installs it", err))
		}
	}
	return program
}

// listen takes a port below the ports of outgoing connections, one of which could take it before MinIO does.
func listen(t testing.TB) (listener net.Listener) {
	var err error
	for i := range 1000 {
		if listener, err = net.Listen("tcp4", fmt.Sprint("127.0.0.1:", 21000+(os.Getpid()*2+i)%1000)); err == nil {
			break
		}
	}
	must(t, err)
	return listener
}

// Intercept has all requests go through a function, until the test ends or names another.
func (s *Server) Intercept(t testing.TB, intercept Interceptor) {
	s.intercept.Store(&intercept)
	t.Cleanup(func() { s.intercept.Store(nil) })
}

// Refuse answers some requests as if the permission for them were missing.
func (s *Server) Refuse(t testing.TB, refused func(*http.Request) bool) {
	s.Intercept(t, func(w http.ResponseWriter, r *http.Request, store http.Handler) {
		if refused(r) {
			_, _ = io.Copy(io.Discard, r.Body) // or the client may see a reset in place of the reply
			http.Error(w, "<Error><Code>AccessDenied</Code><Message>Access Denied.</Message></Error>", http.StatusForbidden)
		} else {
			store.ServeHTTP(w, r)
		}
	})
}

// Put writes an object. Any goroutine may call it.
func (s *Server) Put(t testing.TB, key string, content []byte) {
	t.Helper()
	if _, err := s.client.PutObject(t.Context(), &s3.PutObjectInput{Bucket: new(bucket), Key: &key, Body: bytes.NewReader(content)}); err != nil {
		t.Error(err)
	}
}

// Keys returns the first 1,000 keys that have a prefix, in order.
func (s *Server) Keys(t testing.TB, prefix string) (keys []string) {
	t.Helper()
	page, err := s.client.ListObjectsV2(t.Context(), &s3.ListObjectsV2Input{Bucket: new(bucket), Prefix: &prefix})
	must(t, err)
	for _, o := range page.Contents {
		keys = append(keys, *o.Key)
	}
	return keys
}

// BeginUpload leaves a multipart upload unfinished.
func (s *Server) BeginUpload(t testing.TB, key string) {
	t.Helper()
	_, err := s.client.CreateMultipartUpload(t.Context(), &s3.CreateMultipartUploadInput{Bucket: new(bucket), Key: &key})
	must(t, err)
}

// HasUpload reports whether a multipart upload to a key is unfinished.
func (s *Server) HasUpload(t testing.TB, key string) bool {
	t.Helper()
	page, err := s.client.ListMultipartUploads(t.Context(), &s3.ListMultipartUploadsInput{Bucket: new(bucket), Prefix: &key})
	must(t, err)
	return len(page.Uploads) > 0
}

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
