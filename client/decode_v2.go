//go:build go1.27 && goexperiment.jsonv2

package client

import "encoding/json/v2"

// decodeLarge decodes what a node sends in bulk. Unlike version 1 of the package, version 2 reads the text only once.
func decodeLarge(text []byte, value any) error { return json.Unmarshal(text, value) }
