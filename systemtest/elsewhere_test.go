package systemtest

import (
	"bytes"
	"os/exec"
	"regexp"
	"testing"
)

// A program of another module uses the client of a clone, by the line that the README has.
func TestProgramBesideAClone(t *testing.T) {
	parallelHeavy(t)
	c, dir := newCluster(t, 1, settings{}), t.TempDir()
	c.startAll()
	c.waitReady(c.nodes...)
	writeText(t, `package main

import ("context"; "fmt"; "os"; "headcount/client")

func main() {
	c, _ := client.New(client.Options{}, os.Args[1])
	put, err := c.Put(context.Background(), client.Membership{ID: "u1", Segment: "sports"})
	fmt.Println(put.Status, err)
}`, dir, "main.go")
	script := `git clone -q .. "$1/headcount"; cd "$1"; mkdir app; mv main.go app; cd app; go mod init app; ` +
		regexp.MustCompile(`go mod edit .*`).FindString(readText(t, "../README.md")) + `; go run . "$2"`
	if said, err := exec.Command("sh", "-ec", script, "sh", dir, c.nodes[0].base).CombinedOutput(); !bytes.Contains(said, []byte("created <nil>")) {
		t.Errorf("%v: %s", err, said)
	}
}
