package migrate

import (
	"regexp"
	"slices"
	"strings"
	"testing"
)

func TestAllThatAMigrationDropsIsChecked(t *testing.T) {
	drops := regexp.MustCompile(`DROP TABLE (?:IF EXISTS )?([^;]+);|ALTER TABLE (\w+) DROP COLUMN (\w+)`)
	for _, m := range migrations() {
		var want, checked []string
		for _, match := range drops.FindAllStringSubmatch(m.down, -1) {
			if match[1] == "" {
				want = append(want, match[2]+"."+match[3])
			}
			want = append(want, strings.Fields(strings.ReplaceAll(match[1], ",", " "))...)
		}
		want = slices.DeleteFunc(want, func(table string) bool { return table == "headcount_feed" || table == "headcount_hash_keys" })
		for _, d := range droppedBy[m.name] {
			checked = append(checked, d.String())
		}
		slices.Sort(want)
		if slices.Sort(checked); !slices.Equal(checked, want) {
			t.Errorf("%s drops %v, but %v are checked", m.name, want, checked)
		}
	}
}
