package manual

import (
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"headcount/cli"
)

var renew = flag.Bool("renew", false, "write docs/COMMANDS.md")

const commandsHead = `# Commands

This page has the help of every command, as ` + "`headcount help COMMAND`" + ` prints it. It is generated: to change it,
change the help in package ` + "`cli`" + ` and run ` + "`make commands`" + `. The [tutorial](TUTORIAL.md) shows the commands in use.

A command exits with 0 if it succeeds, 1 if it fails and 2 if it is called wrongly, unless its help says otherwise.
`

var (
	helpList  = regexp.MustCompile(`(?m)^(\S.*):\n((?:  [a-z-]+ +\S.*\n)+)`)
	helpEntry = regexp.MustCompile(`(?m)^  (\S+) +(.*)`)
)

func TestCommandsPageIsCurrent(t *testing.T) {
	t.Setenv("HEADCOUNT_CA", "") // the help shows these as defaults
	t.Setenv("HEADCOUNT_CERT", "")
	var index, sections strings.Builder
	for _, list := range commandLists(help(t, "")) {
		fmt.Fprintf(&index, "\n| %s | |\n|---|---|\n", list[1])
		fmt.Fprintf(&sections, "\n## %s\n", list[1])
		for _, entry := range helpEntry.FindAllStringSubmatch(list[2], -1) {
			fmt.Fprintf(&index, "| [`%s`](#headcount-%[1]s) | %s |\n", entry[1], strings.ReplaceAll(entry[2], "|", `\|`))
			describe(t, &sections, "###", entry[1])
		}
	}
	page := commandsHead + index.String() + sections.String()
	if *renew {
		if err := os.WriteFile(filepath.Join(repository, "docs/COMMANDS.md"), []byte(page), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	if read(t, "docs/COMMANDS.md") != page {
		t.Error("docs/COMMANDS.md differs from the help of the commands: run `make commands`")
	}
}

// describe writes the sections of a command and of its subcommands.
func describe(t *testing.T, page *strings.Builder, heading, command string) {
	text := help(t, command)
	fmt.Fprintf(page, "\n%s headcount %s\n\n```text\n%s```\n", heading, command, text)
	for _, list := range commandLists(text) {
		for _, entry := range helpEntry.FindAllStringSubmatch(list[2], -1) {
			describe(t, page, heading+"#", command+" "+entry[1])
		}
	}
}

// commandLists returns the lists of commands in a help text, each with its title at 1 and its lines at 2.
func commandLists(help string) (lists [][]string) {
	_, help, _ = strings.Cut(help, "Usage:")
	for _, list := range helpList.FindAllStringSubmatch(help, -1) {
		if list[1] != "Examples" && !strings.HasSuffix(list[1], "Flags") {
			lists = append(lists, list)
		}
	}
	return lists
}

func help(t *testing.T, command string) string {
	var out strings.Builder
	if status := cli.Main(t.Context(), strings.Fields(command+" --help"), &out, &out); status != 0 {
		t.Fatalf("headcount %s --help: status %d: %s", command, status, &out)
	}
	return out.String()
}
