package audience

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"testing"
	"unicode/utf8"
)

// tree shows the structure of a term, without the help of [Expr.String].
func tree(e Expr, t Term) string {
	if t.Op == Member {
		o := e.Operands[t.Operand]
		return [...]string{Segment: "", Category: "prefix", Sample: fmt.Sprint(o.Share)}[o.Kind] + "<" + o.Name + ">"
	}
	var args []string
	for _, arg := range t.Args {
		args = append(args, tree(e, arg))
	}
	return [...]string{And: "and", Or: "or", Not: "not"}[t.Op] + "(" + strings.Join(args, " ") + ")"
}

var accepted = []struct{ text, tree, canonical string }{
	{"a", "<a>", "a"},
	{" ((a))\n", "<a>", "a"},
	{`(sports OR "New York") AND NOT optout`, "and(or(<sports> <New York>) not(<optout>))", `(sports OR "New York") AND NOT optout`},
	{"a OR b AND c OR d", "or(<a> and(<b> <c>) <d>)", "a OR b AND c OR d"},
	{"NOT a AND b", "and(not(<a>) <b>)", "NOT a AND b"},
	{"a OR (b AND c)", "or(<a> and(<b> <c>))", "a OR b AND c"},
	{"a AND (b AND c)", "and(<a> and(<b> <c>))", "a AND (b AND c)"},
	{"(a or b) And not c", "and(or(<a> <b>) not(<c>))", "(a OR b) AND NOT c"},
	{`"a"AND(b)AND NOT(c)`, "and(<a> <b> not(<c>))", "a AND b AND NOT c"},
	{"a\u00a0OR\tA", "or(<a> <A>)", "a OR A"},
	{"NOT (NOT a)", "not(not(<a>))", "NOT NOT a"},
	{"NOT (NOT a OR b)", "not(or(not(<a>) <b>))", "NOT (NOT a OR b)"},
	{"a AND NOT a", "and(<a> not(<a>))", "a AND NOT a"},
	{`CA OR "OR" OR "not"`, "or(<CA> <OR> <not>)", `CA OR "OR" OR "not"`},
	{"android OR notes OR or-1", "or(<android> <notes> <or-1>)", "android OR notes OR or-1"},
	{"geo:de/by_1.5 OR 501 OR Köln OR हिन्दी", "or(<geo:de/by_1.5> <501> <Köln> <हिन्दी>)", "geo:de/by_1.5 OR 501 OR Köln OR हिन्दी"},
	{`"TV 55\" \\ \u00e9\/\ud83d\ude00\uFFFD"`, "<TV 55\" \\ é/😀\uFFFD>", "\"TV 55\\\" \\\\ é/😀\uFFFD\""},
	{`"-1" OR " a"`, "or(<-1> < a>)", `"-1" OR " a"`},
	{"intent:auto:* and not (ads-*)", "and(prefix<intent:auto:> not(prefix<ads->))", "intent:auto:* AND NOT ads-*"},
	{`"a*" OR a* OR "New York:"* OR "a*"*`, "or(<a*> prefix<a> prefix<New York:> prefix<a*>)", `"a*" OR a* OR "New York:"* OR "a*"*`},
	{`* OR ""* OR not*`, "or(prefix<> prefix<> prefix<not>)", `* OR * OR "not"*`},
	{`a AND NOT sample ( 10 % ,"x y" )`, "and(<a> not(100000<x y>))", `a AND NOT SAMPLE(10%, "x y")`},
	{`a AND (SAMPLE(0.0001%, or) OR SAMPLE(100.000000%,b) OR SAMPLE(33.3333%, b))`, "and(<a> or(1<or> 1000000<b> 333333<b>))", `a AND (SAMPLE(0.0001%, "or") OR SAMPLE(100%, "b") OR SAMPLE(33.3333%, "b"))`},
	{"SAMPLE AND (sample OR SAMPLE*)", "and(<SAMPLE> or(<sample> prefix<SAMPLE>))", "SAMPLE AND (sample OR SAMPLE*)"},
}

func TestParse(t *testing.T) {
	for _, c := range accepted {
		e, err := Parse(c.text)
		if err != nil {
			t.Errorf("%s: %v", c.text, err)
		} else if got := tree(e, e.Root); got != c.tree || e.String() != c.canonical {
			t.Errorf("%s is %s, written %s; want %s, written %s", c.text, got, e, c.tree, c.canonical)
		}
	}
}

var refused = []struct {
	text     string
	position int
	advice   string
}{
	{"", 1, "is empty"},
	{" \n", 1, "is empty"},
	{"a AND", 6, "ends too early"},
	{"a AND ()", 8, "before the closing parenthesis"},
	{"CA OR OR", 7, `write "OR" in double quotes`},
	{"and", 1, `write "and" in double quotes`},
	{"a AND not", 7, `write "not" in double quotes`},
	{"New York", 5, "title with spaces in double quotes"},
	{"a (b)", 3, "operator is missing"},
	{"a XOR b", 3, "add AND or OR"},
	{"a NOT b", 3, "write AND NOT"},
	{"a AND (b OR (c)", 7, "never closed"},
	{"a) OR b", 2, "closes nothing"},
	{"a && b", 3, "write AND,"},
	{"R&B", 2, "double quotes"},
	{"a||b", 2, "write OR,"},
	{"a AND !b", 7, "write NOT"},
	{"a -b", 3, "AND NOT"},
	{"a,b", 2, "write AND or OR"},
	{"ads-?", 5, "end a prefix with a star"},
	{"ads-%", 5, "end a prefix with a star"},
	{"a OR intent:*:auto", 6, "only at the end"},
	{"*auto", 1, "only at the end"},
	{"ads-**", 1, "only at the end"},
	{"New York:*", 5, `"New York:"*`},
	{"a * b", 3, "operator is missing"},
	{`a AND SAMPLE(10, "x")`, 7, "a percentage and a name"},
	{`a AND SAMPLE(10%)`, 7, "a percentage and a name"},
	{`a AND SAMPLE(2,5%, x)`, 7, "a percentage and a name"},
	{`a AND SAMPLE(-1%, x)`, 7, "a percentage and a name"},
	{`a AND SAMPLE(10%, x y)`, 7, "a percentage and a name"},
	{`a AND SAMPLE(10%, "x)`, 7, "does not end"},
	{`a AND SAMPLE(100.1%, x)`, 7, "between 0% and 100%"},
	{`a AND SAMPLE(0.00001%, x)`, 7, "four decimals"},
	{`a AND SAMPLE(10%, "")`, 7, "name of this sample"},
	{`a AND "SAMPLE"(10%, x)`, 15, "operator is missing"},
	{`SAMPLE(10%, x)`, 1, "narrow a segment down"},
	{`a AND NOT b OR SAMPLE(10%, x)`, 16, "a sample includes"},
	{`a AND SAMPLE(1%, x) OR NOT SAMPLE(10%, x)`, 24, "none of its segments"},
	{"[a OR b]", 1, "use parentheses"},
	{"'New York'", 1, "straight double quotes"},
	{"Köln OR “New York”", 9, "straight double quotes"},
	{"country=DE", 8, "= needs quotes"},
	{"a\u200b", 2, "U+200B"},
	{`a OR "b`, 6, "does not end"},
	{`"b\"`, 1, "does not end"},
	{`"b\`, 1, "does not end"},
	{`"CORP\users"`, 1, "unknown escape"},
	{`"\ud83d"`, 1, "surrogate"},
	{`"\\ufffd\ud83d"`, 1, "surrogate"},
	{`""`, 1, "title is empty"},
	{`"a\n"`, 1, "control character"},
	{"\"a\tb\"", 1, "control character"},
	{`"\u0085"`, 1, "control character"},
	{"a\xff", 2, "invalid UTF-8"},
	{"\"a\xff\"", 1, "invalid UTF-8"},
	{"NOT a", 1, "none of its segments"},
	{"NOT a AND NOT b", 1, "none of its segments"},
	{"a AND NOT b OR NOT c", 16, "none of its segments"},
	{"NOT NOT a OR (b OR NOT c) AND NOT d", 20, "none of its segments"},
}

func TestErrorsGiveThePositionAndAdvice(t *testing.T) {
	for _, c := range refused {
		_, err := Parse(c.text)
		if e, ok := errors.AsType[*Error](err); !ok || e.Position != c.position || !strings.Contains(e.Reason, c.advice) {
			t.Errorf("%q: %v; want %q at %d", c.text, err, c.advice, c.position)
		}
	}
}

func TestBounds(t *testing.T) {
	repeat := strings.Repeat
	for name, c := range map[string]struct {
		text   func(n int) string
		most   int
		reason string
	}{
		"mentions":         {func(n int) string { return "a" + repeat(" OR a", n-1) }, TitlesMax, reasonTitlesMany},
		"parentheses":      {func(n int) string { return repeat("(", n) + "a" + repeat(")", n) }, LevelsMax, reasonDeep},
		"negated groups":   {func(n int) string { return repeat("a AND NOT (b OR ", n) + "c" + repeat(")", n) }, LevelsMax, reasonDeep},
		"repeated NOTs":    {func(n int) string { return "a AND NOT " + repeat("NOT ", n) + "b" }, LevelsMax, reasonDeep},
		"bytes of a word":  {func(n int) string { return "é" + repeat("a", n-2) }, titleBytesMax, reasonTitleLong},
		"bytes, unescaped": {func(n int) string { return `"` + repeat(`\u0061`, n) + `"` }, titleBytesMax, reasonTitleLong},
		"groups in a row":  {func(n int) string { return "(a)" + repeat(" OR (a)", n-1) }, TitlesMax, reasonTitlesMany},
	} {
		if e, err := Parse(c.text(c.most)); err != nil {
			t.Errorf("%d %s: %v", c.most, name, err)
		} else {
			checkRoundTrip(t, e)
		}
		for _, n := range []int{c.most + 1, 100_000} {
			if _, err := Parse(c.text(n)); err == nil || !strings.Contains(err.Error(), c.reason) {
				t.Errorf("%d %s: %v", n, name, err)
			}
		}
	}
}

func checkRoundTrip(t *testing.T, e Expr) {
	t.Helper()
	if again, err := Parse(e.String()); err != nil || !reflect.DeepEqual(again, e) {
		t.Fatalf("%s is written %s, which is read as %+v, %v", tree(e, e.Root), e, again, err)
	}
}

// awkwardTitles are six, so that a bit set of 64 has one bit for each way to be in them.
var awkwardTitles = [...]string{"a", "Or", "New York", `"\`, "-é", "(x)"}

// randomTerm adds its titles to e. Bit u of users is set if the term includes a user who is in the awkwardTitles
// whose bits are set in u.
func randomTerm(r *rand.Rand, e *Expr, depth int) (t Term, users uint64) {
	if depth > 0 {
		t.Op = Op(r.IntN(4))
	}
	if t.Op == Member {
		i := r.IntN(len(awkwardTitles))
		o := Operand{Kind: Kind(i % 2), Name: awkwardTitles[i]}
		if !slices.Contains(e.Operands, o) {
			e.Operands = append(e.Operands, o)
		}
		for u := range uint64(64) {
			users |= u >> i & 1 << u
		}
		return Term{Operand: slices.Index(e.Operands, o)}, users
	}
	first, users := randomTerm(r, e, depth-1)
	if t.Args = []Term{first}; t.Op == Not {
		return t, ^users
	}
	for range 1 + r.IntN(2) {
		arg, its := randomTerm(r, e, depth-1)
		if t.Args = append(t.Args, arg); t.Op == And {
			users &= its
		} else {
			users |= its
		}
	}
	return t, users
}

func TestRandomExpressionsAreReadBack(t *testing.T) {
	seed := rand.Uint64()
	t.Log("seed", seed)
	r := rand.New(rand.NewPCG(seed, 0))
	for range 3000 {
		var e Expr
		var users uint64
		e.Root, users = randomTerm(r, &e, 5)
		for u := range 64 {
			in := func(title int) bool { return u>>slices.Index(awkwardTitles[:], e.Operands[title].Name)&1 == 1 }
			if got := e.Root.Includes(in); got != (users>>u&1 == 1) {
				t.Fatalf("%s includes the user %06b: %v", e, u, got)
			}
		}
		if users&1 == 0 {
			checkRoundTrip(t, e)
			continue
		}
		_, err := Parse(e.String())
		if p, ok := errors.AsType[*Error](err); !ok || p.Reason != reasonUnbounded || !strings.HasPrefix(string([]rune(e.String())[p.Position-1:]), "NOT ") {
			t.Fatalf("%s includes users outside its segments: %v", e, err)
		}
	}
}

// A text is refused at a position within it, or is an audience within the bounds that is read back as it is written.
func FuzzParse(f *testing.F) {
	for _, c := range accepted {
		f.Add(c.text)
	}
	for _, c := range refused {
		f.Add(c.text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		e, err := Parse(text)
		if err != nil {
			p, ok := errors.AsType[*Error](err)
			if !ok || p.Position < 1 || p.Position > utf8.RuneCountInString(text)+1 || !utf8.ValidString(p.Reason) {
				t.Fatalf("%q: %v", text, err)
			}
			return
		}
		if len(e.Operands) > TitlesMax || e.Root.Includes(func(int) bool { return false }) {
			t.Fatalf("%q is accepted", text)
		}
		for i, o := range e.Operands {
			if o != (Operand{Kind: Category}) && checkTitle(o.Name) != "" || !utf8.ValidString(o.Name) || slices.Index(e.Operands, o) != i {
				t.Fatalf("%q has the operands %q", text, e.Operands)
			}
		}
		checkRoundTrip(t, e)
	})
}

func ExampleParse() {
	e, _ := Parse(`(sports or "New York") and not (optout)`)
	fmt.Println(e)
	_, err := Parse("sports && news")
	fmt.Println(err)
	// Output:
	// (sports OR "New York") AND NOT optout
	// & is not an operator: write AND, or put the title in double quotes if this character is part of the title (at character 8)
}
