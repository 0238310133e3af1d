package audience

import (
	"fmt"
	"strconv"
	"strings"
)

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
		text.WriteString(e.Operands[t.Operand].String())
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

// String returns the operand as an expression has it.
func (o Operand) String() string {
	switch {
	case o.Kind == Sample:
		percent := strconv.FormatFloat(float64(o.Share)/sharePerPercent, 'f', -1, 64)
		return fmt.Sprintf("SAMPLE(%s%%, %s)", percent, quote(o.Name))
	case o.Kind == Category && o.Name == "":
		return "*"
	case o.Kind == Category:
		return spell(o.Name) + "*"
	}
	return spell(o.Name)
}

// escaper is enough for a JSON string, because a title has no control characters.
var escaper = strings.NewReplacer(`\`, `\\`, `"`, `\"`)

// spell returns a title as a word if it is one, and otherwise in quotes.
func spell(title string) string {
	if strings.IndexFunc(title, beginsWord) == 0 && leadingWord(title) == title && kindOfWord(title) == tokenOperand {
		return title
	}
	return quote(title)
}

func quote(name string) string { return `"` + escaper.Replace(name) + `"` }
