// Package audience describes a set of users by the segments that they are in, such as
//
//	(sports OR "New York") AND NOT optout
//	intent:auto:* AND NOT SAMPLE(10%, "spring")
//
// It has the language and the types that the API, the nodes and the state machine share. Package fsm does the
// counting.
package audience

import "time"

// Op says what a [Term] is.
type Op uint8

// The kinds of term.
const (
	Member Op = iota // the users of an operand
	And              // the users who are in all of two or more terms
	Or               // the users who are in any of two or more terms
	Not              // the users who are not in one term
)

// Term is a node of an expression's tree.
type Term struct {
	Op      Op
	Operand int    // of a Member: an index into [Expr.Operands]
	Args    []Term // of And, Or and Not
}

// Expr is an audience. A user who is in none of its segments is never part of it.
type Expr struct {
	Operands Operands // distinct, in the order in which they first appear
	Root     Term
}

// OfSegment returns the audience that is one segment.
func OfSegment(title string) Expr { return Expr{Operands: Segments(title)} }

// Query asks one shard about an audience.
type Query struct {
	Expr Expr
	Now  int64 // the reader's time, in Unix seconds
	At   int64 // count the memberships that last beyond this instant; one before Now means Now
	Rank bool  // also count the audience's users in every segment
}

// Result answers a [Query]. Shards have disjoint users, so their results add up.
type Result struct {
	Users int64   // in the audience
	Sizes []int64 // the memberships of each of [Expr.Operands], at the same instant; 0 for a sample

	// Segments is set for [Query.Rank]: how many users of the audience are in each segment that has any.
	Segments map[string]int64
}

// Pass is the result of one scan of a shard that evaluates many terms at once.
type Pass struct {
	Users []int64 // by term
	Sizes []int64 // by operand

	// Content changes with every write that changes a membership, and when a membership of these operands expires.
	Content uint64
	Worked  time.Duration // without its pauses
}
