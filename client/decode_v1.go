//go:build !go1.27 || !goexperiment.jsonv2

package client

import "encoding/json"

// decodeLarge decodes what a node sends in bulk.
func decodeLarge(text []byte, value any) error { return json.Unmarshal(text, value) }
