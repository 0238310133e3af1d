package source

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"headcount/internal/record"
)

// saidNoMax is how many columns that say no are warned of.
const saidNoMax = 10

// The names, as [plainName] has them, of columns that may say that a user is no member.
var (
	namesNo     = regexp.MustCompile(`unsub|opt(ed)?out|donot|^(is|has|to|hard|email)?(delete|remove|erase|suppress|block|blocklist|blacklist|bounce|disable|archive|inactive|exclude)(e?d)?(at|on|date|time|flag)?$`)
	namesYes    = regexp.MustCompile(`consent|opt(ed)?in$|subscribed$|^(is)?(active|enabled|member)$|^accepts`)
	namesStatus = regexp.MustCompile(`status|state$|subscription|action$|operation`)
)

// traits are what the name of a column suggests.
type traits struct {
	saysNo      func(value string) bool  // nil: the name does not suggest how a value would
	classOf     func(value string) class // see [classifier]
	mayNameUser bool
}

// traitsOf remembers its answers, since each object of a file may have other fields.
func (n *Notes) traitsOf(column string) traits {
	if n == nil || len(column) > record.NameBytesMax {
		return traits{mayNameUser: mayNameUser(column)}
	}
	t, known := n.traits[column]
	if !known {
		if n.traits == nil || len(n.traits) == unreadNamesMax {
			n.traits = map[string]traits{}
		}
		t = traits{wayByName(column), classifier(column), mayNameUser(column)}
		n.traits[column] = t
	}
	return t
}

func wayByName(column string) func(value string) bool {
	switch name := plainName(column); {
	case namesNo.MatchString(name), namesDeleted.MatchString(name): // delete = 1, unsubscribed_at = 2027-01-02
		return func(value string) bool { return value != "" && !isFalse(value) && !strings.Contains(value, "://") }
	case namesYes.MatchString(name):
		return func(value string) bool { return isFalse(value) || isRefusal(value) }
	case column == "__$operation": // of SQL Server
		return func(value string) bool { return value == "1" }
	case namesOperation.MatchString(name):
		return isDeletion
	case namesStatus.MatchString(name):
		return isRefusal
	}
	return nil
}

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

func (n *Notes) warnOfNo(column, value string) {
	if slices.Contains(n.saidNo, column) || len(n.saidNo) == saidNoMax {
		return
	}
	advice := fmt.Sprintf("end such memberships with %s, or choose the records with --where '%.100s=VALUE' or --where '%.100[2]s!=%.40s'", removalAdvice(column, value), column, value)
	n.saidNo = append(n.saidNo, column)
	n.warning = joined(n.warning, fmt.Sprintf("the column %.100q says %.40q, and the user is added all the same: %s", column, value, advice))
}
