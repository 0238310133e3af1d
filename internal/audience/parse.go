package audience

import (
	"fmt"
	"slices"
	"unicode/utf8"
)

// The bounds of an expression. They limit the work of counting it, so a title counts each time that it is named. A category
// or a sample counts as one title.
const (
	TitlesMax = 256
	LevelsMax = 32 // a level begins at each opening parenthesis, and at a NOT that follows a NOT
)

// Error says why a text is not an audience, and what to change.
type Error struct {
	Reason   string
	Position int // in characters, from 1; one past the last if the text ends too early
}

func (e *Error) Error() string { return fmt.Sprintf("%s (at character %d)", e.Reason, e.Position) }

// The reasons for which a sequence of tokens is refused.
const (
	reasonEmpty       = "the expression is empty: write one like (sports OR news) AND NOT optout"
	reasonEnds        = "the expression ends too early: add a title"
	reasonNoTitle     = "a title is missing before the closing parenthesis: add one"
	reasonNoOperator  = "an operator is missing: add AND or OR, or put a title with spaces in double quotes"
	reasonBareNot     = "an operator is missing before NOT: write AND NOT to leave users out"
	reasonUnclosed    = "this parenthesis is never closed: add a closing one"
	reasonUnopened    = "this parenthesis closes nothing: remove it, or add an opening one"
	reasonTitlesMany  = "the expression names more than 256 titles, repeated ones included: name fewer"
	reasonDeep        = "the expression is nested more than 32 levels deep: use fewer parentheses or NOTs"
	reasonUnbounded   = "the expression includes users who are in none of its segments: use NOT to narrow a segment down, as in customers AND NOT optout"
	reasonSampleAlone = `a sample includes users who are in no segment: use it to narrow a segment down, as in customers AND SAMPLE(10%, "spring")`
)

// Parse reads an expression. Its error is an [*Error].
//
//	expression = all { "OR" all }
//	all        = term { "AND" term }
//	term       = "NOT" term | "(" expression ")" | name | [ name ] "*" | "SAMPLE" "(" number "%" "," name ")"
//	name       = word | JSON string
//
// Keywords may be in any case. A word consists of letters, digits and _ - . : /, does not begin with a hyphen, and is
// not a keyword. A star follows its prefix without a space. Nothing is guessed: the notations of other languages are refused with advice.
func Parse(text string) (Expr, error) {
	p := parser{lexer: lexer{text: text}}
	if p.advance(); p.token.kind == tokenEnd {
		p.fail(0, reasonEmpty)
	}
	root := p.expression()
	if p.token.kind == tokenClose {
		p.fail(p.token.at, reasonUnopened)
	}
	if p.err != nil {
		return Expr{}, p.err
	}
	e := Expr{Operands: p.operands, Root: root}
	if e.isBounded(root) {
		return e, nil
	}
	blamed := p.unbounding[e.firstUnbounded(root)]
	if blamed.kind == tokenNot {
		return Expr{}, errorAt(text, blamed.at, reasonUnbounded)
	}
	return Expr{}, errorAt(text, blamed.at, reasonSampleAlone)
}

func errorAt(text string, offset int, reason string) *Error {
	return &Error{Reason: reason, Position: utf8.RuneCountInString(text[:offset]) + 1}
}

// parser descends recursively. After the first error the lexer reports the end of the text, so all calls return.
type parser struct {
	lexer
	operands   Operands
	mentions   int
	levels     int
	unbounding []token // the NOTs and the samples, in the order of the text
}

func (p *parser) expression() Term { return p.chain(Or, tokenOr, p.all) }

func (p *parser) all() Term {
	t := p.chain(And, tokenAnd, p.term)
	switch p.token.kind {
	case tokenNot:
		p.fail(p.token.at, reasonBareNot)
	case tokenOperand, tokenOpen:
		reason := reasonNoOperator
		if p.token.operand.Kind == Category {
			reason += `, and a category's star after them, as in "New York:"*`
		}
		p.fail(p.token.at, reason)
	}
	return t
}

// chain reads terms with an operator between them. A single term stands for itself.
func (p *parser) chain(op Op, operator tokenKind, read func() Term) Term {
	args := []Term{read()}
	for p.token.kind == operator {
		p.advance()
		args = append(args, read())
	}
	if len(args) == 1 {
		return args[0]
	}
	return Term{Op: op, Args: args}
}

func (p *parser) term() Term {
	switch first := p.token; first.kind {
	case tokenOperand:
		return p.member()
	case tokenNot:
		return p.negation()
	case tokenOpen:
		return p.nested(p.group)
	case tokenClose:
		p.fail(first.at, reasonNoTitle)
	case tokenEnd:
		p.fail(first.at, reasonEnds)
	default:
		p.fail(first.at, fmt.Sprintf("a title is missing before %s: add one, or write %[1]q in double quotes if that is the title", first.text))
	}
	return Term{}
}

func (p *parser) member() Term {
	i := slices.Index(p.operands, p.token.operand)
	if i < 0 {
		i, p.operands = len(p.operands), append(p.operands, p.token.operand)
	}
	if p.token.operand.Kind == Sample {
		p.unbounding = append(p.unbounding, p.token)
	}
	if p.mentions++; p.mentions > TitlesMax {
		p.fail(p.token.at, reasonTitlesMany)
	}
	p.advance()
	return Term{Op: Member, Operand: i}
}

func (p *parser) negation() Term {
	not := p.token
	p.unbounding = append(p.unbounding, not)
	switch p.advance(); p.token.kind {
	case tokenNot:
		return Term{Op: Not, Args: []Term{p.nested(p.negation)}}
	case tokenOperand, tokenOpen:
	default:
		p.fail(not.at, fmt.Sprintf("a title is missing after %s: add one, or write %[1]q in double quotes if that is the title", not.text))
	}
	return Term{Op: Not, Args: []Term{p.term()}}
}

func (p *parser) group() Term {
	open := p.token
	p.advance()
	t := p.expression()
	if p.token.kind != tokenClose {
		p.fail(open.at, reasonUnclosed)
	}
	p.advance()
	return t
}

// nested reads a term one level further down.
func (p *parser) nested(read func() Term) Term {
	if p.levels == LevelsMax {
		p.fail(p.token.at, reasonDeep)
		return Term{}
	}
	p.levels++
	defer func() { p.levels-- }()
	return read()
}
