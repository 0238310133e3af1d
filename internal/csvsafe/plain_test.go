package csvsafe

import (
	"encoding/base64"
	"math/rand/v2"
	"testing"
)

func TestAPlainCellIsNoFormula(t *testing.T) {
	for name, want := range map[string]string{
		"=SUM(1+1)": "'=SUM(1+1)", "+1+1": "'+1+1", "-2+3": "'-2+3", "-A1": "'-A1", "@SUM(A1)": "'@SUM(A1)",
		"+SUM(A1:A9)": "'+SUM(A1:A9)", "-2+3+cmd|' /C calc'!A0": "'-2+3+cmd|' /C calc'!A0",
		`=HYPERLINK("a","b")`: `"'=HYPERLINK(""a"",""b"")"`, "a;=1": `"a;=1"`, " =1": `" =1"`,
		"'=1": "''=1", "'+49": "''+49", "'007": "''007",
	} {
		if got := string(AppendPlain(nil, name)); got != want {
			t.Errorf("%s is written as %s, want %s", name, got, want)
		}
	}
}

func TestUsualIDsStayExactInAPlainCell(t *testing.T) {
	ids := []string{
		"", "ann@example.com", "007", "'90s", "+4915112345678", "+1 (555) 123-4567", "+49 30/123.456",
		"-5", "-0.5", "-1e+21", "-9223372036854775808", "+/8=", "-NxYz_3kq-9TbVw1aQzLm",
	}
	random := rand.NewChaCha8([32]byte{})
	for size := 6; size <= 64; size++ {
		hash := make([]byte, size)
		random.Read(hash)
		hash[0] = 62 << 2 // + or -
		for _, encoding := range []*base64.Encoding{base64.StdEncoding, base64.RawStdEncoding, base64.URLEncoding, base64.RawURLEncoding} {
			ids = append(ids, encoding.EncodeToString(hash))
		}
	}
	for _, id := range ids {
		if got := string(AppendPlain(nil, id)); got != id {
			t.Errorf("%s is written as %s", id, got)
		}
	}
}
