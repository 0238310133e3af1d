package query

import (
	"net/url"

	"headcount/api/internal/decode"
	"headcount/internal/record"
)

// parseText reads the value of a parameter that is free text. A plus sign is a space, as forms and most libraries
// write it.
func parseText(name string, raw []byte) (text, reason string) {
	text, err := url.QueryUnescape(string(raw))
	if err != nil {
		return "", name + " " + decode.ReasonPercent
	}
	return text, ""
}

// parseBound reads the value of a parameter that titles are compared with. It may be empty.
func parseBound(name string, raw []byte) (text, reason string) {
	if text, reason = parseText(name, raw); text == "" {
		return "", reason
	}
	if reason = record.CheckName([]byte(text)); reason != "" {
		return "", name + " " + reason
	}
	return text, ""
}
