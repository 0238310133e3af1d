package config

import (
	"cmp"
	"encoding/base64"
	"errors"
	"fmt"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"time"

	"go.yaml.in/yaml/v3"

	"headcount/internal/record"
)

// webhooksMax bounds the readers that share a node's connections to the feed.
const webhooksMax = 16

// Changes says how long the feed keeps its events, and where they are sent.
type Changes struct {
	Keep     time.Duration
	Webhooks []Webhook
}

// Webhook is a receiver of the feed.
type Webhook struct {
	Name       string   // its position is stored under it
	URL        string   // may hold a password or a token: never log it
	Secrets    [][]byte // decoded; each gives a signature. Never log them
	SecretFile string   // holds the secrets instead, see [Changes.LoadWebhooks]
	Segments   []string // none: all that are watched, which the file asks for with the word all
	Timeout    time.Duration
	BatchMax   int // events in a request

	Headers     map[string]string // of every request. Never log their values
	HeadersFile string            // holds the headers instead, see [Changes.LoadWebhooks]
}

// LoadWebhooks returns the webhooks with the secrets and headers from their files.
func (c Changes) LoadWebhooks() ([]Webhook, error) {
	hooks := slices.Clone(c.Webhooks)
	for i := range hooks {
		w := &hooks[i]
		if err := load(w.SecretFile, &w.Secrets, parseSecrets); err != nil {
			return nil, fmt.Errorf("changes.webhooks[%d].secret_file: %w", i, err)
		}
		if err := load(w.HeadersFile, &w.Headers, parseHeaderLines); err != nil {
			return nil, fmt.Errorf("changes.webhooks[%d].headers_file: %w", i, err)
		}
	}
	return hooks, nil
}

// load reads a value from a file, if one is named.
func load[T any](path string, target *T, parse func(string) (T, error)) error {
	if path == "" {
		return nil
	}
	data, err := readFile(path)
	if err == nil {
		*target, err = parse(string(data))
	}
	if err != nil {
		return errors.New(withoutSecrets(err.Error()))
	}
	return nil
}

func webhookKeys(w *Webhook) []key {
	return []key{
		text("name", &w.Name, checkName).required("a name of its own, such as crm"),
		text("url", &w.URL, checkWebhookURL).required("where the changes are sent"),
		value("secret", &w.Secrets, func(node *yaml.Node) ([][]byte, error) { return parseSecrets(node.Value) }),
		text("secret_file", &w.SecretFile, anyText),
		value("headers", &w.Headers, parseHeaders),
		text("headers_file", &w.HeadersFile, anyText),
		value("segments", &w.Segments, parseSegments).required(segmentsAdvice),
		span("timeout", &w.Timeout, 100*time.Millisecond, time.Minute),
		number("batch_max", &w.BatchMax, 1, 10_000),
	}
}

func finishWebhook(w *Webhook) {
	w.Timeout, w.BatchMax = cmp.Or(w.Timeout, 15*time.Second), cmp.Or(w.BatchMax, 1000)
}

func (r *reader) webhookRules(hooks []Webhook) {
	const list = "changes.webhooks"
	for i, w := range hooks {
		if w.Name == "" {
			continue // it was refused
		}
		path := fmt.Sprintf("%s[%d]", list, i)
		line := r.lines[path+".name"]
		if slices.ContainsFunc(hooks[:i], func(other Webhook) bool { return other.Name == w.Name }) {
			r.refuse(line, path+".name", "%s is there twice: give each webhook a name of its own", w.Name)
		}
		if _, inline := r.lines[path+".secret"]; inline == (w.SecretFile != "") {
			r.refuse(line, path, "needs either secret or secret_file: give exactly one")
		}
		if w.Headers != nil && w.HeadersFile != "" {
			r.refuse(line, path, "has headers and headers_file: keep one of them")
		}
	}
}

func checkWebhookURL(s string) error {
	if u, err := url.Parse(s); err != nil || u.Hostname() == "" || u.Scheme != "http" && u.Scheme != "https" {
		return errors.New("is not an HTTP URL: begin with https:// or http:// and a host, and write special characters as %40 and the like")
	}
	return nil
}

var errSecret = errors.New("has no valid secret: write whsec_ and then 24 to 64 bytes in base64 on one line, as from openssl rand -base64 32; " +
	"a second secret may follow after a space")

// parseSecrets reads a secret in the form of Standard Webhooks, or two while one replaces the other.
func parseSecrets(s string) (secrets [][]byte, _ error) {
	for word := range strings.FieldsSeq(s) {
		encoded, marked := strings.CutPrefix(word, "whsec_")
		secret, err := base64.StdEncoding.DecodeString(encoded)
		if !marked || err != nil || len(secret) < 24 || len(secret) > 64 {
			return nil, errSecret
		}
		secrets = append(secrets, secret)
	}
	if len(secrets) < 1 || len(secrets) > 2 {
		return nil, errSecret
	}
	return secrets, nil
}

const segmentsAdvice = "the titles that the receiver may get, as in [sports, news], or all for every segment that anybody watches"

// parseSegments returns no titles for the bare word all. In a list, as in [all], that word is the title of one segment.
func parseSegments(node *yaml.Node) (titles []string, _ error) {
	if node.Kind == yaml.ScalarNode && strings.EqualFold(node.Value, "all") {
		return nil, nil
	}
	if !decodeList(node, &titles) || len(titles) == 0 {
		return nil, errors.New("names no segment: write " + segmentsAdvice)
	}
	for _, title := range titles {
		if reason := record.CheckName([]byte(title)); reason != "" {
			return nil, fmt.Errorf("%q %s", shown(title), reason)
		}
	}
	return titles, nil
}

var secretText = regexp.MustCompile(`(://|whsec_)[^\s"]+`)

// withoutSecrets hides the secrets in a message that quotes a misplaced value, since messages reach logs and findings.
func withoutSecrets(message string) string { return secretText.ReplaceAllString(message, "${1}...") }
