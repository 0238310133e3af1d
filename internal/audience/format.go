package audience

import "strings"

// String returns the text that [Parse] reads as e. It has only the parentheses that the tree needs, so it is never
// nested deeper than the text that e came from.
func (e Expr) String() string {
	var text strings.Builder
	e.write(&text, e.Root)
	return text.String()
}

var (
	keywords   = [...]string{And: " AND ", Or: " OR ", Not: "NOT "}
	precedence = [...]int{Or: 1, And: 2, Not: 3, Member: 4}
)

func (e Expr) write(text *strings.Builder, t Term) {
	if t.Op == Member {
		text.WriteString(spell(e.Titles[t.Title]))
	}
	for i, arg := range t.Args {
		if i > 0 || t.Op == Not {
			text.WriteString(keywords[t.Op])
		}
		if arg.Op == Not || precedence[arg.Op] > precedence[t.Op] {
			e.write(text, arg)
			continue
		}
		text.WriteByte('(')
		e.write(text, arg)
		text.WriteByte(')')
	}
}

// escaper is enough for a JSON string, because a title has no control characters.
var escaper = strings.NewReplacer(`\`, `\\`, `"`, `\"`)

// spell returns a title as a word if it is one, and otherwise in quotes.
func spell(title string) string {
	if strings.IndexFunc(title, beginsWord) == 0 && leadingWord(title) == title && kindOfWord(title) == tokenTitle {
		return title
	}
	return `"` + escaper.Replace(title) + `"`
}
