package schemas

import (
	"errors"
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"github.com/firnlog/firn/cmd/firn/cli"
	"github.com/firnlog/firn/internal/schema"
)

type found struct {
	version
	References []schema.Reference `json:"references"`
	Schema     string             `json:"schema"`
}

func (f *found) WriteText(w io.Writer) error {
	_, err := fmt.Fprintln(w, schema.Indent(f.Schema))
	return err
}

func getCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "get [SUBJECT[:VERSION]]",
		Short: "Print a schema by subject, id or GUID",
		Long: "Print the latest version of a subject, another version even if it is soft-deleted, or the schema with\n" +
			"an id. The text is the schema alone, so that it can be saved to a file. JSON adds its id and references.",
		Example: "  firn schema get orders-value >order.avsc\n  firn schema get orders-value:1 -f json\n" +
			"  firn schema get --id 1",
		Args: cli.Takes(cobra.MaximumNArgs(1)),
	}
	idText := cmd.Flags().String("id", "", "the schema's id or GUID, in place of a subject")
	registry := cli.AddRegistryFlag(cmd)
	return cli.PrintResult(cmd, func(cmd *cobra.Command, args []string) (_ *found, err error) {
		var id schema.ID
		var stored schema.Stored
		switch {
		case (len(args) == 0) == (*idText == ""):
			err = errors.New("specify either SUBJECT or --id")
		case len(args) == 0:
			id, err = schema.ParseID(*idText)
		default:
			stored.Subject, stored.Version, err = schema.ParseVersion(args[0])
		}
		if err != nil {
			return nil, cli.UsageError(cmd, err)
		}
		client, err := registry.Open(cmd.Context(), nil)
		if err != nil {
			return nil, err
		}
		if len(args) == 0 {
			stored, err = client.Schema(cmd.Context(), id)
		} else {
			stored, err = client.Version(cmd.Context(), stored.Subject, stored.Version)
		}
		if err != nil {
			return nil, advise(err)
		}
		references := append([]schema.Reference{}, stored.References...)
		return &found{version: versionOf(stored), References: references, Schema: stored.Text}, nil
	})
}
