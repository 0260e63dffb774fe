package schemas

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"

	"github.com/spf13/cobra"

	"github.com/firnlog/firn/cmd/firn/cli"
	"github.com/firnlog/firn/internal/schema"
)

type checked struct {
	Subject    string   `json:"subject"`
	New        bool     `json:"new_subject"`
	Compatible bool     `json:"is_compatible"`
	Messages   []string `json:"messages"`
}

func (c *checked) WriteText(w io.Writer) error {
	text := strings.Join(c.Messages, "\n")
	switch {
	case c.Compatible && c.New:
		text = fmt.Sprintf("The subject %s has no versions, so the schema would be its first.", c.Subject)
	case c.Compatible:
		text = fmt.Sprintf("The schema is compatible with %s.", c.Subject)
	}
	_, err := fmt.Fprintln(w, text)
	return err
}

func checkCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "check SUBJECT[:VERSION] FILE",
		Short: "Check whether a schema is compatible, without registering it",
		Long: "Check a schema against the versions that the subject's compatibility level covers, or against one\n" +
			"version. If it is incompatible, print the reasons and exit with status 1.\n\n" + fileHelp,
		Example: "  firn schema check orders-value order.avsc",
		Args:    cli.Takes(cobra.ExactArgs(2)),
	}
	flags := addFileFlags(cmd)
	return cli.PrintResult(cmd, func(cmd *cobra.Command, args []string) (*checked, error) {
		subject, number, err := schema.ParseVersion(args[0])
		if err != nil {
			return nil, cli.UsageError(cmd, err)
		}
		client, candidate, err := flags.open(cmd, args[1])
		if err != nil {
			return nil, err
		}
		result := &checked{Subject: subject}
		post := func(path string) error {
			path = "/compatibility" + path + "?verbose=true" + flags.query("&")
			return client.Do(cmd.Context(), http.MethodPost, path, candidate, result)
		}
		if subject == args[0] {
			err = result.againstSubject(cmd.Context(), client, post)
		} else {
			err = post(schema.VersionPath(subject, number))
		}
		if err != nil {
			return nil, fmt.Errorf("check the %s schema: %w", candidate.Type, advise(err))
		}
		result.Messages = append([]string{}, result.Messages...)
		if !result.Compatible {
			return result, fmt.Errorf("the schema is not compatible with %s", args[0])
		}
		return result, nil
	})
}

// againstSubject runs the compatibility check that registering the schema under the subject would run.
func (c *checked) againstSubject(ctx context.Context, client *schema.Client, post func(path string) error) error {
	_, err := client.Version(ctx, c.Subject, schema.Latest)
	if c.New = errors.Is(err, schema.ErrNotFound); err != nil && !c.New {
		return err
	}
	err = post(schema.SubjectPath(c.Subject) + "/versions")
	if errors.Is(err, schema.ErrNoRoute) { // some registries check only single versions
		err = post(schema.VersionPath(c.Subject, schema.Latest))
	}
	if c.New && errors.Is(err, schema.ErrNotFound) {
		c.Compatible = true
		return nil
	}
	return err
}
