package schemas

import (
	"fmt"
	"io"
	"net/http"

	"github.com/spf13/cobra"

	"github.com/firnlog/firn/cmd/firn/cli"
	"github.com/firnlog/firn/internal/human"
	"github.com/firnlog/firn/internal/schema"
)

type deleted struct {
	Subject   string  `json:"subject"`
	Versions  []int32 `json:"versions"`
	Permanent bool    `json:"permanent"`
}

func (d *deleted) WriteText(w io.Writer) error {
	verb := "Soft-deleted"
	if d.Permanent {
		verb = "Permanently deleted"
	}
	_, err := fmt.Fprintf(w, "%s %s of %s: %s\n", verb, human.Count(len(d.Versions), "version"), d.Subject,
		cli.JoinIDs(d.Versions))
	return err
}

func deleteCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use: "delete SUBJECT[:VERSION]", Aliases: []string{"rm"},
		Short: "Delete a subject or one of its versions",
		Long: "Soft-delete all versions of a subject, or one. Records that use them can still be decoded. A second\n" +
			"deletion with --permanent removes them, which makes those records unreadable and cannot be undone.",
		Example: "  firn schema delete orders-value:1\n  firn schema delete orders-value",
		Args:    cli.Takes(cobra.ExactArgs(1)),
	}
	permanent := cmd.Flags().Bool("permanent", false, "remove what is already soft-deleted")
	registry := cli.AddRegistryFlag(cmd)
	return cli.PrintResult(cmd, func(cmd *cobra.Command, args []string) (*deleted, error) {
		subject, number, err := schema.ParseVersion(args[0])
		if err != nil {
			return nil, cli.UsageError(cmd, err)
		}
		result := &deleted{Subject: subject, Permanent: *permanent}
		path, into := schema.SubjectPath(subject), any(&result.Versions)
		if subject != args[0] {
			result.Versions = []int32{0}
			path, into = schema.VersionPath(subject, number), &result.Versions[0]
		}
		client, err := registry.Open(cmd.Context(), nil)
		if err != nil {
			return nil, err
		}
		path += fmt.Sprint("?permanent=", *permanent)
		if err := client.Do(cmd.Context(), http.MethodDelete, path, nil, into); err != nil {
			return nil, fmt.Errorf("delete %s: %w", args[0], advise(err))
		}
		return result, nil
	})
}
