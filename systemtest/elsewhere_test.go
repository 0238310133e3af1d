package systemtest

import (
	"bytes"
	"os/exec"
	"regexp"
	"strings"
	"testing"

	"headcount/systemtest/internal/harness"
)

// A program of another module uses the client of a clone, by the line that docs/CLIENTS.md has.
func TestProgramBesideAClone(t *testing.T) {
	harness.ParallelHeavy(t)
	c, dir := harness.NewCluster(t, 1, harness.Settings{}), t.TempDir()
	c.StartAll()
	c.WaitReady(c.Nodes...)
	harness.WriteText(t, `package main

import ("context"; "fmt"; "os"; "headcount/client")

func main() {
	c, _ := client.New(client.Options{}, os.Args[1])
	put, err := c.Put(context.Background(), client.Membership{ID: "u1", Segment: "sports"})
	fmt.Println(put.Status, err)
}`, dir, "main.go")
	steps := regexp.MustCompile(`make -C PATH_OF_THE_CLONE .*\ngo mod edit .*`).FindString(harness.ReadText(t, "../docs/CLIENTS.md"))
	script := `git clone -q .. "$1/headcount"; cd "$1"; mkdir app; mv main.go app; cd app; go mod init app; ` +
		strings.ReplaceAll(steps, "PATH_OF_THE_CLONE", "../headcount") + `; go run . "$2"`
	if said, err := exec.Command("sh", "-ec", script, "sh", dir, c.Nodes[0].Base).CombinedOutput(); !bytes.Contains(said, []byte("created <nil>")) {
		t.Errorf("%v: %s", err, said)
	}
}
