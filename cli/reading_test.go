package cli

import (
	"bytes"
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"
	"testing/iotest"

	"github.com/spf13/cobra"

	"headcount/internal/access"
)

// printed runs a command whose arguments are separated by |, and wants it to succeed.
func printed(t *testing.T, args string) (out, errs string) {
	t.Helper()
	var o, e strings.Builder
	root := headcount()
	root.SetOut(&o)
	root.SetErr(&e)
	root.SetArgs(strings.Split(args, "|"))
	if err := root.ExecuteContext(t.Context()); err != nil {
		t.Errorf("headcount %s: %v", args, err)
	}
	return o.String(), e.String()
}

func TestReadingFromARealNode(t *testing.T) {
	serveWith(t, "id,segment\nann,sports\nbob,sports\nbob,spa day\nbob,sp$(x)\n")
	printed(t, "saved|put|fans|sports")

	t.Run("a title that is none gets one warning", func(t *testing.T) {
		for title, says := range map[string]string{"typo": `"typo" has no members`, "fans": `"fans" is a saved audience`, "a AND b": "looks like an expression"} {
			for args, output := range map[string]string{
				"count|%s": "0\n", "count|%s|--at|1d": "0\n", "count|%s|--json": "{", "history|%s": "TICK", "forecast|%s": "AT", "overlap|sports|%s": "SEGMENT",
				"get|ann|%s": "absent\n", "rm|ann|%s": "absent\n", "empty|%s": "absent\n",
				`audience|sports AND NOT "%s"`: "2\n", `rank|"%s"`: "SEGMENT", `saved|put|other|"%s"|--replace`: "saved\n",
			} {
				args = fmt.Sprintf(args, title)
				if out, errs := printed(t, args); !strings.HasPrefix(out, output) || !strings.Contains(errs, says) || strings.Count(errs, "\n") != 1 {
					t.Errorf("headcount %s: %q, errors %q", args, out, errs)
				}
			}
		}
	})

	t.Run("completion", func(t *testing.T) {
		const noFiles, files, directories = ":4", ":0", ":16"
		for args, want := range map[string]string{
			"count|sp":                         "spa day|sports|" + noFiles,
			"overlap|a|b|spo":                  "sports|" + noFiles,
			"get|sp":                           noFiles,
			"changes|--segment|spo":            "sports|" + noFiles,
			"saved|count|f":                    "fans|" + noFiles,
			"members|--saved|f":                "fans|" + noFiles,
			"export|--saved|f":                 "fans|" + noFiles,
			"count|--url|http://127.0.0.1:1|s": noFiles,
			"token|new|--role|read,m":          "read,members|read,monitor|" + noFiles,
			"import|--from|p":                  "postgres|parquet|" + noFiles,
			"set|cluster.segments_":            "cluster.segments_max|" + noFiles,
			"dismiss|memory-":                  "memory-full|" + noFiles,
			"migrate|u":                        "up|" + noFiles,
			"cert|client|":                     noFiles,
			"put|--expires-in|":                noFiles,
			"import|a.csv|":                    files,
			"backup|verify|":                   files,
			"serve|--config|":                  files,
			"dev|--data|":                      directories,
		} {
			if out, _ := printed(t, cobra.ShellCompNoDescRequestCmd+"|"+args); out != strings.ReplaceAll(want, "|", "\n")+"\n" {
				t.Errorf("%s is completed with %q, want %s", args, out, want)
			}
		}
	})
}

func TestChoicesAreThoseOfTheHelp(t *testing.T) {
	for key, values := range choices {
		path, name, _ := strings.Cut(key, " --")
		c, _, err := headcount().Find(strings.Fields(path))
		if err != nil || c.Flag(name) == nil {
			t.Fatalf("there is no %s: %v", key, err)
		}
		if i := slices.IndexFunc(strings.Fields(values), func(v string) bool { return !strings.Contains(c.Flag(name).Usage, v) }); i >= 0 {
			t.Errorf("the help of %s does not name %s", key, strings.Fields(values)[i])
		}
	}
	if roles, err := access.ParseRoles(strings.Fields(choices["token new --role"])); err != nil || roles.String() != (^access.Roles(0)).String() {
		t.Errorf("only the roles %s are offered: %v", roles, err)
	}
}

func TestABrokenDownloadEndsWithAWholeLine(t *testing.T) {
	for rest, end := range map[string]error{"": io.ErrUnexpectedEOF, "u2": io.ErrUnexpectedEOF, "u3": io.EOF} {
		var out bytes.Buffer
		err := printFile(&out, io.NopCloser(io.MultiReader(strings.NewReader("id\nu1\n"+rest), iotest.ErrReader(end))))
		if out.String() != "id\nu1\n" || err == nil || !strings.Contains(err.Error(), "incomplete") {
			t.Errorf("%q and %v: %q, %v", rest, end, &out, err)
		}
	}
}
