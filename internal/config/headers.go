package config

import (
	"errors"
	"fmt"
	"regexp"
	"strings"
	"unicode"

	"go.yaml.in/yaml/v3"
)

// headersMax is as many fields as Apache and Envoy take in a request by default.
const headersMax = 100

// No message repeats anything of a header, since a value may stand in the place of a name.
var (
	errHeader = errors.New("has something that is not a header: write a name of letters, digits and hyphens, a colon, a space, " +
		"and the value on the same line, such as X-Api-Key: 123")
	errOwnHeader = errors.New("has a header that Headcount sets itself: leave out Host, Connection, Transfer-Encoding, and those that begin with Content- or Webhook-")
	errHeaders   = fmt.Errorf("has more than %d headers: keep those that the receiver needs", headersMax)

	headerName = regexp.MustCompile(`^[\w-]+$`)
	ownHeader  = regexp.MustCompile(`(?i)^(host$|connection$|transfer-encoding$|content-|webhook-)`)
)

func parseHeaders(node *yaml.Node) (headers map[string]string, _ error) {
	if len(node.Content) > 2*headersMax { // Decode compares each name with every other
		return nil, errHeaders
	}
	if !isFlat(node) || node.Decode(&headers) != nil {
		return nil, errHeader
	}
	return headers, checkHeaders(headers)
}

func parseHeaderLines(text string) (map[string]string, error) {
	headers := make(map[string]string)
	for line := range strings.Lines(strings.TrimPrefix(text, "\ufeff")) {
		if line = strings.TrimSpace(line); line != "" {
			name, value, _ := strings.Cut(line, ":")
			headers[name] = strings.TrimSpace(value)
		}
	}
	return headers, checkHeaders(headers)
}

func checkHeaders(headers map[string]string) error {
	if len(headers) > headersMax {
		return errHeaders
	}
	for name, value := range headers {
		if !headerName.MatchString(name) || value == "" || strings.ContainsFunc(value, unicode.IsControl) {
			return errHeader
		} else if ownHeader.MatchString(name) {
			return errOwnHeader
		}
	}
	return nil
}
