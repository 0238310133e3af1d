package manual

import (
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"headcount/cli"
)

var renew = flag.Bool("renew", false, "write docs/COMMANDS.md")

const commandsHead = `# Commands

This page has the help of every command, which ` + "`headcount help COMMAND`" + ` also prints. It is generated: to change it,
change the help in package ` + "`cli`" + ` and run ` + "`make manual`" + `. The [tutorial](TUTORIAL.md) shows the commands in use.

A command exits with 0 if it succeeds, 1 if it fails and 2 if it is called wrongly, unless its help says otherwise.
Messages, tables and JSON show a control character or a mark of direction as an escape, such as \u202e. Lists of IDs,
CSV and NDJSON are not escaped.

| Topic | Commands |
|---|---|
`

const commonHead = `
## Common flags

Every command takes ` + "`-h` or `--help`" + `. Each command below says which of these flags it also takes:

`

// commonFrom is how many commands must have a flag with the same help for the page to print it only once.
const commonFrom = 4

var (
	helpList  = regexp.MustCompile(`(?m)^(\S.*):\n((?:  [a-z-]+ +\S.*\n)+)`)
	helpEntry = regexp.MustCompile(`(?m)^  (\S+) +(.*)`)
	helpFlags = regexp.MustCompile(`\nFlags:\n((?:  .*\n)+)`)
	helpFlag  = regexp.MustCompile(`^ +((?:-\w, )?--\S+)( \S+)?  +(.*)\n`)
	// helpOfSubcommands matches what the sections of the subcommands make redundant.
	helpOfSubcommands = regexp.MustCompile(`\nAvailable Commands:\n(?:  .*\n)+|\nUse ".*" for more information about a command.\n`)
)

type commandFlag struct{ name, value, help string }

// commandHelp is the help of a command, with the flags apart from the other text.
type commandHelp struct {
	name, text string
	flags      []commandFlag
}

func TestCommandsPageIsCurrent(t *testing.T) {
	t.Setenv("HEADCOUNT_CA", "") // the help shows these as defaults
	t.Setenv("HEADCOUNT_CERT", "")
	page := commandsPage(t)
	if *renew {
		if err := os.WriteFile(filepath.Join(repository, "docs/COMMANDS.md"), []byte(page), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	if read(t, "docs/COMMANDS.md") != page {
		t.Error("docs/COMMANDS.md differs from the help of the commands: run `make manual`")
	}
}

func commandsPage(t *testing.T) string {
	var index, sections strings.Builder
	lists := commandLists(help(t, ""))
	topics := make([][]commandHelp, len(lists))
	for i, list := range lists {
		var links []string
		for _, entry := range helpEntry.FindAllStringSubmatch(list[2], -1) {
			links = append(links, fmt.Sprintf("[`%s`](#headcount-%[1]s)", entry[1]))
			topics[i] = append(topics[i], withSubcommands(t, entry[1])...)
		}
		fmt.Fprintf(&index, "| %s | %s |\n", list[1], strings.Join(links, ", "))
	}
	common := commonFlags(t, slices.Concat(topics...))
	for i, list := range lists {
		fmt.Fprintf(&sections, "\n## %s\n", list[1])
		for _, command := range topics[i] {
			sections.WriteString(command.section(common))
		}
	}
	return commandsHead + index.String() + commonHead + "```text\n" + flagLines(common) + "```\n" + sections.String()
}

// withSubcommands returns the help of a command, followed by that of its subcommands.
func withSubcommands(t *testing.T, name string) []commandHelp {
	text := help(t, name)
	if name == "completion" { // one section for all shells, which have the same flags
		return []commandHelp{{name, helpFlags.ReplaceAllString(text, ""), flagsIn(t, help(t, "completion bash"))}}
	}
	commands := []commandHelp{{name, helpOfSubcommands.ReplaceAllString(helpFlags.ReplaceAllString(text, ""), ""), flagsIn(t, text)}}
	for _, list := range commandLists(text) {
		for _, entry := range helpEntry.FindAllStringSubmatch(list[2], -1) {
			commands = append(commands, withSubcommands(t, name+" "+entry[1])...)
		}
	}
	return commands
}

// flagsIn returns the flags in a help text, except --help.
func flagsIn(t *testing.T, help string) (flags []commandFlag) {
	for _, list := range helpFlags.FindAllStringSubmatch(help, -1) {
		for line := range strings.Lines(list[1]) {
			parts := helpFlag.FindStringSubmatch(line)
			if parts == nil {
				t.Fatalf("not the help of a flag: %q", line)
			} else if parts[1] != "-h, --help" {
				flags = append(flags, commandFlag{parts[1], parts[2], parts[3]})
			}
		}
	}
	return flags
}

func commonFlags(t *testing.T, commands []commandHelp) (common []commandFlag) {
	uses := map[commandFlag]int{}
	for _, command := range commands {
		for _, f := range command.flags {
			if uses[f]++; uses[f] != commonFrom {
				continue
			}
			if slices.ContainsFunc(common, func(other commandFlag) bool { return other.name == f.name }) {
				t.Fatalf("%s is common with two meanings, which the page cannot tell apart", f.name)
			}
			common = append(common, f)
		}
	}
	return common
}

// section prints the command's own flags in full, and only the names of the common ones.
func (c commandHelp) section(common []commandFlag) string {
	var own []commandFlag
	var names []string
	for _, f := range c.flags {
		if slices.Contains(common, f) {
			names = append(names, f.name)
		} else {
			own = append(own, f)
		}
	}
	text := c.text
	if len(own) > 0 {
		text += "\nFlags:\n" + flagLines(own)
	}
	if len(names) > 0 {
		text += "\nCommon flags: " + strings.Join(names, ", ") + "\n"
	}
	heading := strings.Repeat("#", 3+strings.Count(c.name, " "))
	return fmt.Sprintf("\n%s headcount %s\n\n```text\n%s```\n", heading, c.name, text)
}

func flagLines(flags []commandFlag) string {
	width := 0
	for _, f := range flags {
		width = max(width, len(f.name+f.value))
	}
	var lines strings.Builder
	for _, f := range flags {
		fmt.Fprintf(&lines, "  %-*s   %s\n", width, f.name+f.value, f.help)
	}
	return lines.String()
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
