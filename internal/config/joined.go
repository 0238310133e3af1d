package config

import (
	"regexp"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"
)

// lineBreak matches what the YAML parser counts as the end of a line.
var lineBreak = regexp.MustCompile(`\r\n|[\r\n\x{85}\x{2028}\x{2029}]`)

// sourceLines is the text of a document, indexed as the parser counts lines and columns.
type sourceLines [][]rune

func linesOf(text string) (lines sourceLines) {
	for _, line := range lineBreak.Split(strings.TrimPrefix(text, "\ufeff"), -1) {
		lines = append(lines, []rune(line))
	}
	return lines
}

// isJoined reports whether a value without quotes goes on in the next line. The parser keeps no trace of that, except that the
// value is longer than what its own line has.
func (lines sourceLines) isJoined(node *yaml.Node) bool {
	if node.Kind != yaml.ScalarNode || node.Style != 0 || node.Line > len(lines) {
		return false
	}
	line, value := lines[node.Line-1], []rune(node.Value)
	written := line[min(node.Column-1, len(line)):]
	return len(written) < len(value) || !slices.Equal(written[:len(value)], value)
}

// refuseJoined refuses each entry of a list that runs over several lines. YAML makes one name of two entries if the second is
// indented too far, or if its dash or the comma between them is missing.
func (r *reader) refuseJoined(node *yaml.Node, lines sourceLines) {
	for _, child := range node.Content {
		if node.Kind == yaml.SequenceNode && lines.isJoined(child) {
			r.refuse(child.Line, "", "this entry of a list goes on in the next line, so it reads %q: "+
				"indent all dashes alike, or in brackets put a comma after each entry", shown(child.Value))
		}
		r.refuseJoined(child, lines)
	}
}
