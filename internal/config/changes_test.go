package config_test

import (
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"
	"time"

	"headcount/internal/config"
)

func TestWebhookWithItsSecretsInAFile(t *testing.T) {
	file := filepath.Join(t.TempDir(), "secret")
	c := mustParse(t, oneNode+fmt.Sprintf("changes: {webhooks: [{name: crm, url: 'https://h/x', segments: all, secret_file: %q}]}", file))
	if _, err := c.Changes.LoadWebhooks(); err == nil || !strings.Contains(err.Error(), file) {
		t.Errorf("without the file: %v", err)
	}
	if err := os.WriteFile(file, fmt.Appendf(nil, "whsec_%s\nwhsec_%s\n", strings.Repeat("YWFh", 8), strings.Repeat("YmJi", 8)), 0o600); err != nil {
		t.Fatal(err)
	}
	want := []config.Webhook{{
		Name: "crm", URL: "https://h/x", SecretFile: file, Timeout: 15 * time.Second, BatchMax: 1000,
		Secrets: [][]byte{[]byte(strings.Repeat("a", 24)), []byte(strings.Repeat("b", 24))},
	}}
	if got, err := c.Changes.LoadWebhooks(); err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v, %v", got, err)
	}
}

func TestWrongWebhooksAreRefusedWithoutTheirSecrets(t *testing.T) {
	fill := strings.NewReplacer("URL", "https://u:geheim@h/geheim", "KEY", "whsec_"+strings.Repeat("geheim", 6))
	const good = "{name: a, url: URL, secret: KEY, segments: [s]},"
	for hooks, want := range map[string]string{
		"URL":                                 "not a list",
		"[URL]":                               "not a group of keys",
		"[{name: a, secret: KEY}]":            "url: missing",
		"[{name: a, url: h/geheim}]":          "not an HTTP URL",
		"[{name: a, url: URL%}]":              "not an HTTP URL",
		"[{name: a, url: URL}]":               "exactly one",
		"[{name: a, url: URL, secret:KEY}]":   "unknown key",
		"[{name: a, secret: whsec_geheimAA}]": "no valid secret",
		"[{name: a, secret: KEY!}]":           "no valid secret",
		"[{name: a, secret: ''}]":             "no valid secret",
		"[{name: a, segments: []}]":           "names no segment",
		"[{name: a, segments: sports}]":       "names no segment",
		"[{name: a, url: URL, secret: KEY}]":  "segments: missing",
		"[{name: a, segments: ['']}]":         "use 1 to 128 bytes",
		"[" + good + good + "]":               "twice",
		"[" + strings.Repeat(good, 17) + "]":  "at most 16",

		"[{name: a, url: URL, secret: KEY, secret_file: a}]":     "exactly one",
		"[{name: a, headers: 'X: geheim'}]":                      "not a header",
		"[{name: a, headers: {Bearer geheim: a}}]":               "not a header",
		`[{name: a, headers: {X: "geheim\n"}}]`:                  "not a header",
		"[{name: a, headers: {Webhook-id: geheim}}]":             "sets itself",
		"[{name: a, headers: {X: geheim}, headers_file: a}]":     "keep one",
		"[{name: a, url: URL, segments: all, secret_file: KEY}]": "no such file",
	} {
		c, err := config.Parse("cluster.yml", []byte(oneNode+"changes:\n  webhooks: "+fill.Replace(hooks)))
		if err == nil {
			_, err = c.Changes.LoadWebhooks()
		}
		if got := fmt.Sprint(err); !strings.Contains(got, want) || strings.Contains(got, "geheim") {
			t.Errorf("%s: got %s, want %q and no secret", hooks, got, want)
		}
	}
}

func TestWebhookHeadersInlineOrInAFile(t *testing.T) {
	file := filepath.Join(t.TempDir(), "headers")
	if err := os.WriteFile(file, []byte("\ufeffAuthorization: Bearer a:b\r\n\r\nX-Tenant:  7"), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, headers := range []string{`headers: {Authorization: "Bearer a:b", X-Tenant: 7}`, fmt.Sprintf("headers_file: %q", file)} {
		c := mustParse(t, oneNode+fmt.Sprintf("changes: {webhooks: [{name: crm, url: 'https://h', segments: all, secret: whsec_%s, %s}]}", strings.Repeat("YWFh", 8), headers))
		want := map[string]string{"Authorization": "Bearer a:b", "X-Tenant": "7"}
		if got, err := c.Changes.LoadWebhooks(); err != nil || !reflect.DeepEqual(got[0].Headers, want) {
			t.Errorf("%s: got %+v, %v", headers, got, err)
		}
	}
}
