package client

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"unicode/utf8"
)

// Audience is the size of the set of users that an expression describes.
type Audience struct {
	UsersCount    uint64   `json:"usersCount"`    // the number of distinct users
	EmptySegments []string `json:"emptySegments"` // titles of the expression without members: perhaps misspelled. A category ends in *
}

// Ranking is an audience with the other segments that most of its users are in.
type Ranking struct {
	Audience
	Segments []SegmentCount `json:"segments"` // each with its users who are in the audience; most first, ties by title
}

// AsOf makes a read count an audience at a present or future instant, assuming that no membership is renewed. A list of members
// then has those of today's users who will be in the audience at that instant too.
func AsOf(s UnixSeconds) ReadOption { return instant("at", s) }

var quoteEscaper = strings.NewReplacer(`\`, `\\`, `"`, `\"`)

// Quote returns a title as it is written in an expression. Use it for every title that is not a constant, so that
// one like "rock or pop" is not read as two.
func Quote(title string) string { return `"` + quoteEscaper.Replace(title) + `"` }

// Category returns what stands in an expression for all segments whose titles begin with a prefix. It needs nodes of 0.8.0 or later.
func Category(prefix string) string { return Quote(prefix) + "*" }

// Sample returns what stands in an expression for a stable share of the users. percent may have four decimals. It needs nodes of
// 0.8.0 or later.
func Sample(percent float64, name string) string {
	return fmt.Sprintf("SAMPLE(%.4f%%, %s)", percent, Quote(name))
}

// Audience counts the users of an expression such as
//
//	(sports OR "New York") AND NOT optout
//	intent:auto:* AND NOT SAMPLE(10%, "spring")
//
// Counting may take a node up to 30 seconds, so raise [Options.AttemptTimeout] for a large cluster. If a node is busy, the
// client asks another. See [Quote], [Category], [Sample] and [AsOf].
func (c *Client) Audience(ctx context.Context, expression string, options ...ReadOption) (Audience, error) {
	var audience Audience
	err := c.audience(ctx, "count the audience", "/audience/count", expression, options, &audience)
	return audience, err
}

// AudienceSegments ranks the segments that the users of an expression are in, except the segments that the expression names.
// It returns the first 20, or as many as [Limit] says. See [Client.Audience].
func (c *Client) AudienceSegments(ctx context.Context, expression string, options ...ReadOption) (Ranking, error) {
	var ranking Ranking
	err := c.audience(ctx, "rank the segments of the audience", "/audience/segments", expression, options, &ranking)
	return ranking, err
}

// ReplacedSince reports whether a segment of an expression may have been emptied or replaced after version v. Pass nil in the
// first call, and the returned latest in the next. Use it to check that several reads of an audience saw the same lists.
func (c *Client) ReplacedSince(ctx context.Context, expression string, v Version) (replaced bool, latest Version, err error) {
	var reply struct {
		Replaced bool
		Version  string
	}
	err = c.audience(ctx, "ask whether a segment was replaced", "/audience/replaced", expression, []ReadOption{AtLeast(v)}, &reply)
	if err != nil {
		return false, nil, err
	}
	latest, err = ParseVersion(reply.Version)
	return reply.Replaced, latest, err
}

func (c *Client) audience(ctx context.Context, doing, path, expression string, options []ReadOption, value any) error {
	if !utf8.ValidString(expression) {
		return fmt.Errorf("%s: the expression is not valid UTF-8", doing)
	}
	return c.ask(ctx, request{doing: doing, path: path}.with(options), map[string]string{"q": expression}, value)
}

// ask sends a read whose question is too long for a URL. Its strings must be valid UTF-8: encoding/json would
// replace what is not, and so ask about another name.
func (c *Client) ask(ctx context.Context, r request, question, value any) (err error) {
	if r.body, err = json.Marshal(question); err != nil {
		return fmt.Errorf("%s: %w", r.doing, err)
	}
	return c.askEncoded(ctx, r, value)
}

// askEncoded is [Client.ask] for a request that has its body.
func (c *Client) askEncoded(ctx context.Context, r request, value any) (err error) {
	_, err = c.do(ctx, r.asking(), value)
	return err
}

// asking makes the request a POST that only reads.
func (r request) asking() request {
	r.method, r.contentType, r.question, r.idempotent = http.MethodPost, "application/json", true, true
	return r
}
