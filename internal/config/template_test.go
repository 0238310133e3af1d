package config_test

import (
	"os"
	"reflect"
	"strings"
	"testing"

	"go.yaml.in/yaml/v3"
)

// A template may put every value in quotes.
func TestEveryValueInQuotes(t *testing.T) {
	sample, err := os.ReadFile("../../cluster.yml")
	if err != nil {
		t.Fatal(err)
	}
	var quote func(node *yaml.Node)
	quote = func(node *yaml.Node) {
		if node.Kind == yaml.ScalarNode {
			node.Tag, node.Style = "!!str", yaml.DoubleQuotedStyle
		}
		for _, child := range node.Content {
			quote(child)
		}
	}
	for _, text := range []string{everyKey, string(sample)} {
		var root yaml.Node
		if err := yaml.Unmarshal([]byte(text), &root); err != nil {
			t.Fatal(err)
		}
		quote(&root)
		quoted, err := yaml.Marshal(&root)
		if err != nil {
			t.Fatal(err)
		}
		if got, want := mustParse(t, string(quoted)), mustParse(t, text); !reflect.DeepEqual(got, want) {
			t.Errorf("\n got %+v\nwant %+v", got, want)
		}
	}
}

func TestAdviceForAnUnknownKey(t *testing.T) {
	for text, want := range map[string]string{
		"write: {retention: 30d}": "write.retention: unknown key: put the key \"retention\" into the section postgres",
		"keep: 3":                 "keep: unknown key: put the key \"keep\" into the section changes, or the key \"keep\" into the section backup",
		"backup.to: /backups":     "backup.to: unknown key: put the key \"to\" into the section backup",
		"write: {memory: 8GiB}":   "write.memory: unknown key: did you mean memory_bytes_max?",
		"postgres: {window: 1h}":  "postgres.window: unknown key: did you mean window_bytes_max or window_max?",
	} {
		wantProblems(t, oneNode+text, "cluster.yml:6: "+want)
	}
}

// The sample begins with a short file in a comment, which users copy.
func TestTheShortFileInTheSampleIsValid(t *testing.T) {
	sample, err := os.ReadFile("../../cluster.yml")
	if err != nil {
		t.Fatal(err)
	}
	head, _, _ := strings.Cut(string(sample), "\n\n")
	var short strings.Builder
	for line := range strings.Lines(head) {
		if text, isIndented := strings.CutPrefix(line, "#   "); isIndented {
			short.WriteString(text)
		}
	}
	if c := mustParse(t, short.String()); len(c.Nodes) != 3 || c.Backup.To == "" {
		t.Errorf("this gives %+v:\n%s", c, short.String())
	}
}

func TestWordsInAnyCase(t *testing.T) {
	token := `security: {tokens: [{name: App, prefix: EU-, hash: "sha256:` + strings.Repeat("0", 64) + `", roles: `
	for written, meant := range map[string]string{
		"log: {level: INFO, format: Json}":             "log: {level: info, format: json}",
		"log: {level: Warn}":                           "log: {level: warn}",
		"raft: {log_store: BOLT}":                      "raft: {log_store: bolt}",
		"security: {metrics: OPEN, peer_tls: Require}": "security: {metrics: open, peer_tls: require}",
		"http: {tls: ACCEPT}":                          "http: {tls: accept}",
		"http: {tls: OFF}":                             "http: {tls: off}",
		"http: {tls: false}":                           "http: {tls: off}",
		`security: {peer_tls: "False"}`:                "security: {peer_tls: off}",
		"cluster: {split_at: Auto}":                    "cluster: {split_at: auto}",
		"cluster: {split_at: false}":                   "cluster: {split_at: off}",
		`tick: {schedule: "@HOURLY", time_zone: utc}`:  `tick: {schedule: "@hourly", time_zone: UTC}`,
		token + "[READ, Monitor]}]}":                   token + "[read, monitor]}]}",
	} {
		if got, want := mustParse(t, oneNode+written), mustParse(t, oneNode+meant); !reflect.DeepEqual(got, want) {
			t.Errorf("%s:\n got %+v\nwant %+v", written, got, want)
		}
	}
	c := mustParse(t, oneNode+"cluster: {name: Prod}\nbackup: {to: /Backups}\n"+token+"[read]}]}")
	if got := []string{c.Cluster.Name, c.Backup.To, c.Security.Tokens[0].Prefix}; !reflect.DeepEqual(got, []string{"Prod", "/Backups", "EU-"}) {
		t.Errorf("names have changed their case: %q", got)
	}
}

func TestWhatTemplatesGetWrong(t *testing.T) {
	for text, want := range map[string]string{
		`cluster: {shards: ""}`:         `cluster.shards: is the text "": write a whole number from 1 to 64`,
		`cluster: {shards: "010"}`:      `cluster.shards: is the text "010": write a whole number from 1 to 64`,
		`cluster: {shards: "2.5"}`:      `cluster.shards: is the text "2.5": write a whole number from 1 to 64`,
		`cluster: {shards: "65"}`:       `cluster.shards: is the text "65": write a whole number from 1 to 64`,
		`cluster: {shards: "${SHARD}"}`: `cluster.shards: is the text "${SHARD}": write a whole number from 1 to 64`,
		`log: {level: VERBOSE}`:         `log.level: is "VERBOSE": write debug or info or warn or error`,
		`http: {tls: true}`:             `http.tls: is "true": write off or accept or require or mutual`,
		`http: {tls: DIAL}`:             `http.tls: is "DIAL": write off or accept or require or mutual`,
	} {
		wantProblems(t, oneNode+text, "cluster.yml:6: "+want)
	}
}
