package source

import (
	"fmt"
	"strings"

	"golang.org/x/text/cases"
	"golang.org/x/text/unicode/norm"
)

// spellings finds titles that differ only in case or Unicode form. The cluster would keep them apart, so an audience that
// excludes one would hand out the members of the other.
type spellings struct {
	seen   map[string]bool
	byForm map[string]string // the first title of each folded form
}

// add returns a doubt if an earlier title looks like this one, or that of a protected segment does.
func (s *spellings) add(title string, protected []string) error {
	if s.seen == nil {
		s.seen, s.byForm = map[string]bool{}, map[string]string{}
		for _, title := range protected {
			s.seen[title], s.byForm[foldedForm(title)] = true, title
		}
	}
	if s.seen[title] || len(s.seen) >= titlesKeptMax {
		return nil
	}
	title = strings.Clone(title)
	form := foldedForm(title)
	if first, found := s.byForm[form]; found {
		return fmt.Errorf("the titles %+q and %+q differ only in case or Unicode form, and would be two segments: spell them alike, or say --verbatim if they are two", first, title)
	}
	s.seen[title], s.byForm[form] = true, title
	return nil
}

func foldedForm(title string) string {
	return norm.NFKC.String(cases.Fold().String(norm.NFKC.String(title)))
}
