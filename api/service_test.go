package api

import (
	"reflect"
	"testing"

	"headcount/node"
)

// A method of the node that is renamed, or gets another parameter, would turn its routes into 404s.
func TestANodeHasAllExtras(t *testing.T) {
	for group, methods := range reflect.ValueOf(extrasOf(new(node.Node))).Fields() {
		if methods.IsNil() {
			t.Errorf("a node lacks the methods of %s, or extrasOf does not look for them", group.Name)
		}
	}
}
