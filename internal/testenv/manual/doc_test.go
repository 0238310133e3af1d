// Package manual has the tests that keep the manual true. They run the examples of the README and of these pages against real
// clusters: TUTORIAL, CLIENTS, ERASING and RECIPES, the production cluster of OPERATIONS, and the recovery of one segment.
// They compare docs/COMMANDS.md with the program's help.
// Package deploy checks the links and citations, and that no page names a commit.
//
// What docs/CLIENTS.md says of the Go, Python and Node.js clients is tested once for all three: see scenario_test.go.
//
// In a page, a block of code is followed by a block "text" with what it prints, or else prints nothing. In that
// block, … stands for any text within a line, and a line that has only … for any number of lines. The amount of
// space between words is not compared. The tests move the ports 8000 to 8039 to free ones.
package manual
