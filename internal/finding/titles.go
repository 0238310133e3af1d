package finding

import (
	"fmt"
	"regexp"
	"strconv"
)

// Messages pass between nodes and releases as plain text, so their form is all that marks a title: it stands in a list like
// ["buyers" "optout"], and nothing else does.

// Titles returns some for a message, or for an error that may become one.
func Titles(titles ...string) string { return fmt.Sprintf("%q", titles) }

const quotedPattern = `"(?:[^"\\]|\\.)*"`

var (
	quoted    = regexp.MustCompile(quotedPattern)
	titleList = regexp.MustCompile(`\[(?:` + quotedPattern + `,? ?)+\]`)
)

// HideTitles returns a message with "…" in the place of each title that is not to be shown.
func HideTitles(message string, shown func(title string) bool) string {
	return titleList.ReplaceAllStringFunc(message, func(list string) string {
		return quoted.ReplaceAllStringFunc(list, func(one string) string {
			if title, err := strconv.Unquote(one); err == nil && shown(title) {
				return one
			}
			return `"…"`
		})
	})
}
