package systemtest

import (
	"bytes"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/santhosh-tekuri/jsonschema/v6"
)

// getJSON returns a reply as the validator wants it, and as text.
func getJSON(t *testing.T, url string) (value any, text string, err error) {
	got, err := send(t.Context(), request{method: http.MethodGet, url: url})
	if err != nil {
		return nil, "", err
	}
	value, err = jsonschema.UnmarshalJSON(bytes.NewReader(got.body))
	return value, string(got.body), err
}

// closeObjects forbids the fields that a schema does not describe. Clients must allow them, for later releases.
func closeObjects(schema any) {
	if object, ok := schema.(map[string]any); ok {
		for _, member := range object {
			closeObjects(member)
		}
		if object["type"] == "object" && object["properties"] != nil {
			object["additionalProperties"] = false
		}
	}
}

// clusterSchema returns what a node's own /openapi.json says of GET /cluster.
func clusterSchema(t *testing.T, n *node) *jsonschema.Schema {
	t.Helper()
	var document any
	eventually(t, 30*time.Second, "reading openapi.json", func() (err error) {
		document, _, err = getJSON(t, n.base+"/openapi.json")
		return err
	})
	closeObjects(document)
	compiler := jsonschema.NewCompiler()
	compiler.AssertFormat()
	if err := compiler.AddResource("openapi.json", document); err != nil {
		t.Fatal(err)
	}
	schema, err := compiler.Compile("openapi.json#/paths/~1cluster/get/responses/200/content/application~1json/schema")
	if err != nil {
		t.Fatal(err)
	}
	return schema
}

// Every reply on the way to each state is validated too.
func TestTheClusterReplyIsAsDescribed(t *testing.T) {
	parallelLight(t)
	plain := newCluster(t, 1, settings{})
	plain.startAll()
	schema := clusterSchema(t, plain.nodes[0])
	awaitReply := func(n *node, parts ...string) (reply any) {
		t.Helper()
		eventually(t, findingWithin, fmt.Sprint("a reply with ", parts), func() error {
			value, text, err := getJSON(t, n.base+"/cluster")
			if err != nil {
				return err
			}
			if err := schema.Validate(value); err != nil {
				t.Fatalf("%v\nin %s", err, text)
			}
			for _, part := range parts {
				if !strings.Contains(text, part) {
					return fmt.Errorf("no %s in %s", part, text)
				}
			}
			reply = value
			return nil
		})
		return reply
	}
	reply := awaitReply(plain.nodes[0], `"configured":false`, `"vitals"`, `"role":"leader"`)
	if reply.(map[string]any)["tick"].(map[string]any)["new"] = true; schema.Validate(reply) == nil {
		t.Error("a field that is not described goes unnoticed")
	}

	c := newCluster(t, 3, settings{shards: 3, postgresURL: newDatabase(t), more: "write: {memory_bytes_max: 2GiB}\n"})
	first := c.nodes[0]
	c.start(first)
	awaitReply(first, `"incarnation":""`)
	c.start(c.nodes[1])
	c.start(c.nodes[2])
	c.waitReady(c.nodes...)
	runTool(t, "put", "u1", "sports", "--url", first.base).want(t, 0, "created")
	awaitReply(first, `"findings":[]`, `"copy"`, `"streams":[{`, `"budgetBytes"`, `"postgres":{"rows"`)
	c.kill(c.nodes[2])
	awaitReply(first, `"code":"node-down"`, `"alive":false`)
}
