package cli

import (
	"os"
	"testing"

	"headcount/internal/config"
)

func TestCheckSaysWhatItDidNotTry(t *testing.T) {
	t.Chdir(t.TempDir())
	t.Setenv(config.PostgresURLEnv, "postgres://u@/d?host=/nowhere")
	const file = `
nodes: [{id: n1, http: "127.0.0.1:8000", peer: "127.0.0.1:8010", gossip: "127.0.0.1:8020", data: cluster.yml/data}]
http: {tls: require}
backup: {to: cluster.yml/backups}`
	if err := os.WriteFile("cluster.yml", []byte(file), 0o644); err != nil {
		t.Fatal(err)
	}
	wantExit(t, "serve --check", exitOK, "is valid", "not tried: a node's certificates and keys (give --node)", "PostgreSQL (give --try); backup.to (give --try)")
	wantExit(t, "serve --check --try", exitUsage, "needs --node")
	wantExit(t, "serve --check --try --node n1", exitFailed, "security.certs")
	wantExit(t, "cert ca", exitOK, "wrote")
	wantExit(t, "cert node n1", exitOK, "wrote")
	wantExit(t, "serve --check --node n1", exitOK, "not tried: the data directory")
	wantExit(t, "serve --try --node n1", exitFailed, "the data directory: ", "PostgreSQL: ", "backup.to: ")
}

func TestCheckWarnsOfLikelyMistakes(t *testing.T) {
	t.Chdir(t.TempDir())
	setFileText(t, "cluster.yml", `
nodes: [{id: n1, http: "127.0.0.1:8000", peer: "127.0.0.1:8010", gossip: "127.0.0.1:8020", data: "${DATA}/n1"}]
backup: {to: ~/backups}
postgres: {retention: 3m}`)
	wantExit(t, "serve --check", exitOK, `n1 is "${DATA}/n1", which is taken literally`, `backup.to is "~/backups"`, "postgres.retention is 3m, and m means minutes: for months, write 90d")
	if warnings := likelyMistakes(config.Default()); len(warnings) > 0 {
		t.Errorf("the defaults get warnings: %q", warnings)
	}
}
