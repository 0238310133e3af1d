package cli

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"headcount/client"
	"headcount/internal/access"
	"headcount/internal/config"
)

func tokenCommand() *cobra.Command {
	var (
		name, prefix, path string
		roleNames          []string
	)
	c := &cobra.Command{
		Use: "new", Short: "make a token, and print it with the line to add to security.tokens or security.tokens_file",
		Example: "  headcount token new --name app --role read,write\n" +
			"  headcount token new --name tagger --role add            # adds and renews memberships, and nothing else\n" +
			"  headcount token new --name prometheus --role monitor    # /metrics and headcount status: no users, no changes\n" +
			"  headcount token new --name admin --role operate         # also changes the cluster, and downloads backups",
		RunE: func(c *cobra.Command, _ []string) error {
			roles, err := access.ParseRoles(roleNames)
			if err != nil {
				return wrongUsage("--role: %v", err)
			}
			if prefix == "" && c.Flags().Changed("prefix") {
				return wrongUsage("--prefix is empty: leave it out for a token of all titles")
			}
			token, secret := access.NewToken(name, roles, prefix)
			token.Name = cmp.Or(name, fmt.Sprintf("%s-%x", roleNames[0], token.Hash[:3]))
			if err := config.CheckName(token.Name); err != nil {
				return wrongUsage("--name %v", err)
			}
			warnOfEmptyFlags(c)
			if hasTokenNamed(path, token.Name) {
				warn(c, fmt.Sprintf("%s already has a token named %s: both work, and the audit log cannot tell them apart", path, token.Name))
			}
			line := "- " + token.Entry() + "\n"
			if path == "" {
				_, err = fmt.Fprintf(c.OutOrStdout(), "The token, which is stored nowhere:\n%s\n\nIts line, for security.tokens or the file security.tokens_file of every node:\n%s", secret, line)
			} else if err = appendLine(path, line); err == nil {
				_, err = fmt.Fprintln(c.OutOrStdout(), secret)
			}
			return err
		},
	}
	f := c.Flags()
	f.StringSliceVar(&roleNames, "role", nil, "`roles`, separated by commas: read, add, write, curate, members, monitor, operate")
	f.StringVar(&prefix, "prefix", "", "limit the token to segments and audiences with names that begin with this `text`")
	f.StringVar(&name, "name", "", "`name` of the token in the audit log (default: its first role and some digits)")
	f.StringVar(&path, "add-to", "", "add the token's line to this `file` of tokens, and print only the token")
	return parent("token", "make tokens for clients", c, tokenShowCommand())
}

func tokenShowCommand() *cobra.Command {
	var asJSON bool
	c := ask("show", "print the name, the roles and the prefix of HEADCOUNT_TOKEN, as a node knows them", client.Options{},
		func(ctx context.Context, headcount *client.Client, _ []string) (any, error) {
			t, err := headcount.TokenInfo(ctx)
			if asJSON {
				text, _ := json.Marshal(t) // strings and numbers cannot fail
				return string(text), err
			}
			return aligned([]string{"NAME\tROLES\tPREFIX", cmp.Or(t.Name, "-") + "\t" + strings.Join(t.Roles, ",") + "\t" + cmp.Or(t.Prefix, "-")}), err
		})
	c.Flags().BoolVar(&asJSON, "json", false, "print JSON, which for a token that may write also has the protected segments")
	return c
}

// hasTokenNamed reports whether a file of tokens, if there is one, has that name.
func hasTokenNamed(path, name string) bool {
	tokens, _ := config.Security{TokensFile: path}.LoadTokens() // a file that is missing is made
	return slices.ContainsFunc(tokens, func(t access.Token) bool { return t.Name == name })
}

func appendLine(path, line string) error {
	if before, _ := os.ReadFile(path); len(before) > 0 && before[len(before)-1] != '\n' { // OpenFile tells of errors
		line = "\n" + line
	}
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		return err
	}
	file, err := os.OpenFile(path, os.O_WRONLY|os.O_APPEND|os.O_CREATE, 0o644)
	if err != nil {
		return err
	}
	_, err = file.WriteString(line)
	return errors.Join(err, file.Close())
}
