package encode

import "testing"

func TestFileNamesAreHarmless(t *testing.T) {
	for name, want := range map[string]string{
		"geo-fr":       `filename="geo-fr-users.csv"`,
		`../a\b";%2F`:  `filename="a_b___2F-users.csv"`,
		"-rf":          `filename="rf-users.csv"`,
		"CON.x\u202ey": `filename="CON_x_y-users.csv"`,
		"é":            `filename*=utf-8''%C3%A9-users.csv; filename="users.csv"`,
	} {
		if got := Attachment(name, "-users.csv"); got != "attachment; "+want {
			t.Errorf("%q: %s, want %s", name, got, want)
		}
	}
}
