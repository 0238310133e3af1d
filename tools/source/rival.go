package source

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"headcount/internal/shell"
)

// The names, as [plainName] has them, of columns that may hold the user beside a column "id", and the words that only end like one.
var (
	namesUser = regexp.MustCompile(`(id|idfk|mailaddress|username|login|msisdn|idfa|requestedby)s?$|` +
		`(user|customer|contact|subscriber|person|account|member|requester|requestor|subject|client|player|visitor|recipient|mail|phone|mobile)` +
		`(s|key|no|nr|number|ref|code|hash|md5|sha256)?$|device(key|no|nr|number|ref|code|hash|md5|sha256)$`)
	namesNoID = regexp.MustCompile(`(paid|valid|void|android|hybrid|grid|bid|liquid|rapid|solid|covid|said|kid)s?$`)
)

// hasBareID reports whether the ID was recognized only by the name "id", which is also what a table calls its own key.
func (f *File) hasBareID(names []string, at layout) bool {
	return at[roleID] >= 0 && plainName(names[at[roleID]]) == "id" && isOpen(f.Columns, roleID) && ownNames(names) == nil
}

// expectsAddresses reports whether the ID was recognized by a name such as "email".
func (f *File) expectsAddresses(names []string, at layout) bool {
	return at[roleID] >= 0 && strings.Contains(plainName(names[at[roleID]]), "mail") && isOpen(f.Columns, roleID)
}

// rivalOfID returns the name of a column that may hold the user in place of a bare ID, or "".
func (n *Notes) rivalOfID(names []string, at layout) string {
	for i, column := range names {
		if !slices.Contains(at[:], i) && n.traitsOf(column).mayNameUser {
			return column
		}
	}
	return ""
}

func mayNameUser(column string) bool {
	name := plainName(column)
	return namesUser.MatchString(name) && !namesNoID.MatchString(name) && !namesGroup.MatchString(name)
}

func (r *rawRecord) doubtRival(taken, rival string) {
	r.doubtFile("the column %.100q would be taken for the user, but the user may be in %.100q: say --columns %s or --columns %s",
		taken, rival, shell.Quote(fmt.Sprintf("%.100s", taken)), shell.Quote(fmt.Sprintf("%.100s", rival)))
}

var anAddress = regexp.MustCompile(`^[^@\s]+@[^@\s]+\.[^@\s]+$`)

func isAddress(value string) bool {
	return strings.IndexByte(value, '@') > 0 && anAddress.MatchString(value)
}
