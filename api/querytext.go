package api

import (
	"net/url"

	"headcount/api/internal/decode"
	"headcount/internal/schema"
)

// queryText reads the value of a parameter that is free text. A plus sign is a space, as forms and most libraries
// write it.
func queryText(name string, raw []byte) (text, reason string) {
	text, err := url.QueryUnescape(string(raw))
	if err != nil {
		return "", name + " " + decode.ReasonPercent
	}
	return text, ""
}

// queryBound reads the value of a parameter that titles are compared with. It may be empty.
func queryBound(name string, raw []byte) (text, reason string) {
	if text, reason = queryText(name, raw); text == "" {
		return "", reason
	}
	if reason = schema.CheckName([]byte(text)); reason != "" {
		return "", name + " " + reason
	}
	return text, ""
}
