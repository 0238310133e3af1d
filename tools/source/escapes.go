package source

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"unicode"
)

// Escapes says what a backslash means in a CSV.
type Escapes string

// The styles of escapes, by the programs that write them by default.
const (
	AnyEscapes       Escapes = ""          // found out from the file
	NoEscapes        Escapes = "none"      // a backslash is a character like any other (RFC 4180)
	MySQLEscapes     Escapes = "mysql"     // it escapes the next character in every field
	SparkEscapes     Escapes = "spark"     // only within quotes
	SnowflakeEscapes Escapes = "snowflake" // only outside quotes
)

// A style says where a backslash escapes the next character.
type style uint8

const (
	inQuotes style = 1 << iota
	outsideQuotes
	styleCount
)

// styles returns the styles that a file may have, the style with the fewest escapes first.
func (e Escapes) styles() []style {
	switch e {
	case NoEscapes:
		return []style{0}
	case SparkEscapes:
		return []style{inQuotes}
	case SnowflakeEscapes:
		return []style{outsideQuotes}
	case MySQLEscapes:
		return []style{inQuotes | outsideQuotes}
	}
	return []style{0, inQuotes, outsideQuotes, inQuotes | outsideQuotes}
}

// settle reads a row with a backslash in a file whose style is not given.
//
// A file does not say which style it has, but its rows give it away: "55\" TV" is malformed without escapes, a\,b has
// a field too many, and no writer with escapes leaves CORP\anna alone. So each such row is read in every style, and
// rules out those in which it is written worse than in another. The row may mean two things if the styles that are left
// give different values, as for CORP\\anna, or if one that is ruled out reads it better.
func (c *csvRows) settle() (*cut, error) {
	var penalties [styleCount]int
	best := unusable
	for _, s := range c.styles {
		penalties[s] = unusable + 1 // which rules it out in any case, since trying it again would take as long
		if err := c.parse(s); err == nil {
			penalties[s] = c.penalty(&c.cuts[s])
		} else if !errors.Is(err, errRecordTooLong) {
			return nil, err
		}
		best = min(best, penalties[s])
	}
	left := slices.DeleteFunc(slices.Clone(c.styles), func(s style) bool { return penalties[s] > best })
	if len(left) == 0 {
		return nil, errRecordTooLong
	}
	chosen, before := &c.cuts[left[0]], c.styles
	c.styles = left
	for s := range styleCount {
		other, rival := &c.cuts[s], best < unusable && slices.Contains(left, s)
		if !slices.Contains(before, s) {
			last := c.err == io.EOF && chosen.length == len(c.unread)
			rival = other.parse(c.unread[:chosen.length], c.delimiter, s, last) && c.penalty(other) < best
		}
		if !rival || c.sampling && chosen.length == other.length {
			continue
		}
		switch one, another := c.difference(chosen, other); {
		case one == another:
		case c.verbatim && !c.sampling:
			c.styles = left[:1]
		default:
			return nil, c.twoMeanings(one, another)
		}
	}
	return chosen, nil
}

// unusable is the penalty of a row that would be refused for how it is written.
const unusable = 10

// penalty rates how unlikely it is that a program has written a row so.
func (c *csvRows) penalty(row *cut) (penalty int) {
	fields := withoutSurplus(row.fields, len(c.header.names))
	if row.unclosed || len(fields) > len(c.header.names) || len(fields) <= slices.Max(c.header.at[:]) {
		return unusable
	}
	var flaws flaw
	for i, field := range fields {
		flaws |= row.flaws[i]
		if c.header.reads(i) && (row.flaws[i]&afterQuote != 0 || strings.ContainsFunc(strings.TrimSpace(field), unicode.IsControl)) {
			return unusable
		}
	}
	for _, unlikely := range [...]bool{flaws&afterQuote != 0, flaws&strayEscape != 0, len(fields) < len(c.header.names)} {
		if unlikely {
			penalty++
		}
	}
	return penalty
}

// difference returns a value that a rival reads otherwise, in both readings. They are equal if there is none.
func (c *csvRows) difference(chosen, other *cut) (one, another string) {
	for i := range min(len(chosen.fields), len(other.fields)) {
		if c.header.reads(i) && chosen.fields[i] != other.fields[i] {
			return chosen.fields[i], other.fields[i]
		}
	}
	if chosen.length != other.length {
		return string(c.unread[:chosen.length]), string(c.unread[:other.length])
	}
	return "", ""
}

func (c *csvRows) twoMeanings(one, another string) error {
	advice := "say --escapes mysql, spark or snowflake if the file's backslashes are escapes, or --escapes none"
	if c.delimiter[0] == '\t' {
		advice += ", or --from copy if PostgreSQL's COPY has written it"
	}
	return fmt.Errorf("line %d may mean %#.100q or %#.100q: %s", c.line, one, another, advice)
}
