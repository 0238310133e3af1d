package source

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"headcount/internal/record"
	"headcount/internal/shell"
)

// The names, as [plainName] has them, of columns that may say that a user is no member.
var (
	namesNo     = regexp.MustCompile(`unsub|opt(ed)?out|donot|^(is|has|to|hard|email)?(delete|remove|erase|suppress|block|blocklist|blacklist|bounce|disable|archive|inactive|exclude)(e?d)?(at|on|date|time|flag)?$`)
	namesYes    = regexp.MustCompile(`consent|opt(ed)?in$|subscribed$|^(is)?(active|enabled|member)$|^accepts`)
	namesLink   = regexp.MustCompile(`(token|link|url|hash)$`) // every subscriber has an unsubscribe_token
	namesStatus = regexp.MustCompile(`status|state$|subscription|action$|operation`)
)

// traits are what the name of a column suggests.
type traits struct {
	plainName   string
	saysNo      func(value string) bool  // nil: the name does not suggest how a value would
	classOf     func(value string) class // see [classifier]
	mayNameUser bool
	isMark      bool // see [marksRecords]
	end         endKind
	namesUnit   bool // see [File.doubtUnit]
}

// traitsOf remembers its answers, since each object of a file may have other fields.
func (n *Notes) traitsOf(column string) traits {
	if n == nil || len(column) > record.NameBytesMax {
		return traits{mayNameUser: mayNameUser(column)}
	}
	t, known := n.traits[column]
	if !known {
		if n.traits == nil || len(n.traits) == namesKeptMax {
			n.traits = map[string]traits{}
		}
		name := plainName(column)
		t = traits{name, wayByName(column), classifier(column), mayNameUser(column), marksRecords(column), endByName(column), namesUnit.MatchString(name)}
		n.traits[column] = t
	}
	return t
}

func wayByName(column string) func(value string) bool {
	switch name, mark := plainName(column), markOf(column); {
	case mark == record.MarkOperation:
		return isDeletion
	case mark != record.NoMark:
		return func(value string) bool { return value != "" && mark.SaysDeleted([]byte(value)) }
	case namesLink.MatchString(name):
	case namesNo.MatchString(name): // bounced = 1, unsubscribed_at = 2027-01-02
		return func(value string) bool {
			return value != "" && !isFalse(value) && !strings.Contains(value, "://") && !zeroTime.MatchString(value)
		}
	case namesYes.MatchString(name):
		return isNo
	case namesStatus.MatchString(name):
		return isRefusal
	}
	return nil
}

func isNo(value string) bool { return isFalse(value) || isRefusal(value) }

func isFalse(value string) bool {
	return slices.ContainsFunc([]string{"0", "0.0", "f", "false", "n", "no", "off"}, func(no string) bool { return strings.EqualFold(value, no) })
}

// isRefusal reports whether a value is a status of somebody who has left a list. It sees most cells of a wide file, so it
// allocates nothing.
func isRefusal(value string) bool {
	word := make([]byte, 0, len("never_subscribed"))
	if len(value) > cap(word) {
		return false
	}
	for i := range len(value) {
		if c := value[i]; c != ' ' && c != '_' && c != '-' {
			word = append(word, c|' ') // lower case
		}
	}
	switch string(word) {
	case "unsubscribe", "unsubscribed", "notsubscribed", "nonsubscribed", "neversubscribed", "optout", "optedout", "donotcontact",
		"unreachable", "bounced", "cleaned", "complained", "suppressed", "blocked", "blocklisted", "blacklisted",
		"delete", "deleted", "remove", "removed", "erased", "inactive", "disabled", "revoked", "denied", "exited":
		return true
	}
	return false
}

// doubtNo doubts an addition of somebody who has left, according to a column.
func (f *File) doubtNo(r *rawRecord, column, value string) {
	column, value = fmt.Sprintf("%.100s", column), fmt.Sprintf("%.40s", value)
	removeIf, where := column+"="+value, column+"!="+value
	switch {
	case isTrue(value):
		removeIf = column
	case aTime.MatchString(value), f.isPastTime(value):
		removeIf, where = column, column+"="
	}
	r.doubtFile("the column %q says %q, and the user would be added all the same: if the segment lists those who have left, say --all-records; "+
		"if not, leave such records out with --where %s or end their memberships with --remove-if %s",
		column, value, shell.Quote(where), shell.Quote(removeIf))
}
