//go:build linux

package kubelet

import (
	"errors"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"time"

	"headcount/systemtest/internal/harness"
)

// secretCommands finds the block of docs/OPERATIONS.md#kubernetes that makes the certificates, the token and their secrets.
var secretCommands = regexp.MustCompile("(?s)```sh\\s+(headcount cert ca\n.*?)```")

// createSecrets runs that block with a kubectl that only notes its arguments.
func (p *Pods) createSecrets() {
	p.t.Helper()
	block := secretCommands.FindStringSubmatch(harness.ReadText(p.t, "../docs/OPERATIONS.md"))
	if block == nil {
		p.t.Fatal("the manual does not say how to create the secrets")
	}
	const functions = `headcount() { "$0" "$@"; }; kubectl() { echo "$@" >>kubectl.calls; }; `
	shell := exec.CommandContext(p.t.Context(), "sh", "-ec", functions+block[1], harness.Program)
	shell.Dir = p.t.TempDir()
	shell.Env = harness.EnvironWithoutSettings()
	if said, err := shell.CombinedOutput(); err != nil {
		p.t.Fatalf("creating the secrets: %v\n%s", err, said)
	}
	for call := range strings.Lines(harness.ReadText(p.t, shell.Dir, "kubectl.calls")) {
		words := strings.Fields(call) // create secret TYPE NAME FLAG=PATH...
		data := map[string]string{}
		for _, word := range words[4:] {
			flag, path, _ := strings.Cut(word, "=")
			key := map[string]string{"--cert": "tls.crt", "--key": "tls.key", "--from-file": filepath.Base(path)}[flag]
			data[key] = harness.ReadText(p.t, shell.Dir, path)
		}
		p.Secrets[words[3]] = data
	}
	p.Certs = filepath.Join(shell.Dir, "certs")
	p.Token = strings.TrimSpace(harness.ReadText(p.t, p.Certs, "admin.token"))
}

// Command runs a command as the administrator, through a port that is forwarded to a pod.
func (p *Pods) Command(n *harness.Node, args ...string) harness.Result {
	p.t.Helper()
	environment := []string{"HEADCOUNT_URL=https://" + n.HTTP, "HEADCOUNT_CA=" + filepath.Join(p.Certs, "ca.crt"), "HEADCOUNT_TOKEN=" + p.Token}
	return harness.CommandWith(p.t, environment, args...)
}

// WaitSaying repeats [Pods.Command] until it says these words.
func (p *Pods) WaitSaying(n *harness.Node, words string, args ...string) {
	p.t.Helper()
	harness.Eventually(p.t, 20*time.Second, words, func() error {
		if got := p.Command(n, args...); !strings.Contains(got.Stdout+got.Stderr, words) {
			return errors.New(got.Stdout + got.Stderr)
		}
		return nil
	})
}
