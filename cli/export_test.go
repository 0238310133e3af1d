package cli

import (
	"bytes"
	"strings"
	"testing"
)

func TestWrongExportsSayWhatToDo(t *testing.T) {
	for args, says := range map[string]string{
		"--segment=":                      `--segment "":`,
		"--segment=a\x01":                 "control",
		"--audience=":                     "the expression is empty",
		"--audience=NOT(a)":               "use NOT to narrow",
		"--segment a --segment b":         "--audience 'a OR b'",
		"--segment a --audience b":        "give one",
		"--saved=":                        "--saved is empty",
		"--saved a --segment b":           "give one",
		"--saved a --all":                 "--all does not go",
		"--segment a --all":               "--all does not go",
		"--segment a --wait 1s --no-wait": "not both",
		"--all --allow-incomplete":        "was erased",
	} {
		var out bytes.Buffer
		status := Main(t.Context(), strings.Fields("export --dsn postgres://127.0.0.1:1/x "+args), &out, &out)
		if status != exitUsage || !strings.Contains(out.String(), says) {
			t.Errorf("export %s: status %d, %q; want %q", args, status, &out, says)
		}
	}
}
