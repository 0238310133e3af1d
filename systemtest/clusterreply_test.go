package systemtest

import (
	"bytes"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/santhosh-tekuri/jsonschema/v6"

	"headcount/systemtest/internal/harness"
	"headcount/systemtest/internal/postgres"
)

// getJSON returns a reply as the validator wants it, and as text.
func getJSON(t *testing.T, url string) (value any, text string, err error) {
	got, err := harness.Send(t.Context(), harness.Request{Method: http.MethodGet, URL: url})
	if err != nil {
		return nil, "", err
	}
	value, err = jsonschema.UnmarshalJSON(bytes.NewReader(got.Body))
	return value, string(got.Body), err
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
func clusterSchema(t *testing.T, n *harness.Node) *jsonschema.Schema {
	t.Helper()
	var document any
	harness.Eventually(t, 30*time.Second, "reading openapi.json", func() (err error) {
		document, _, err = getJSON(t, n.Base+"/openapi.json")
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
	harness.ParallelLight(t)
	plain := harness.NewCluster(t, 1, harness.Settings{})
	plain.StartAll()
	schema := clusterSchema(t, plain.Nodes[0])
	awaitReply := func(n *harness.Node, parts ...string) (reply any) {
		t.Helper()
		harness.Eventually(t, harness.FindingWithin, fmt.Sprint("a reply with ", parts), func() error {
			value, text, err := getJSON(t, n.Base+"/cluster")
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
	reply := awaitReply(plain.Nodes[0], `"configured":false`, `"vitals"`, `"role":"leader"`)
	if reply.(map[string]any)["tick"].(map[string]any)["new"] = true; schema.Validate(reply) == nil {
		t.Error("a field that is not described goes unnoticed")
	}

	c := harness.NewCluster(t, 3, harness.Settings{
		Shards: 3, PostgresURL: postgres.NewDatabase(t),
		More: "write: {memory_bytes_max: 2GiB}\n" + webhookTo(t, func(http.ResponseWriter, *http.Request) {}),
	})
	first := c.Nodes[0]
	c.Start(first)
	awaitReply(first, `"incarnation":""`)
	c.Start(c.Nodes[1])
	c.Start(c.Nodes[2])
	c.WaitReady(c.Nodes...)
	harness.Command(t, "put", "u1", "sports", "--url", first.Base).Want(t, 0, "created")
	awaitReply(first, `"findings":[]`, `"copy"`, `"streams":[{`, `"budgetBytes"`, `"postgres":{"rows"`, `"outboxBytesMax"`, `"webhooks":[{"name":"crm"`)
	c.Kill(c.Nodes[2])
	awaitReply(first, `"code":"node-down"`, `"alive":false`)
}
