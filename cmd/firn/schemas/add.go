package schemas

import (
	"errors"
	"fmt"
	"io"
	"net/http"

	"github.com/spf13/cobra"

	"github.com/firnlog/firn/cmd/firn/cli"
	"github.com/firnlog/firn/internal/schema"
)

type added struct{ version }

func (a *added) WriteText(w io.Writer) error {
	_, err := fmt.Fprintf(w, "The %s schema is version %d of %s, with id %d.\n", a.Type, a.Version, a.Subject, a.ID)
	return err
}

func addCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "add SUBJECT FILE",
		Short: "Register a schema as the next version of a subject",
		Long: "Register a schema, unless the subject already has it. By default, serializers use the subjects\n" +
			"TOPIC-value and TOPIC-key.\n\n" + fileHelp,
		Example: "  firn schema add orders-value order.avsc\n" +
			"  firn schema add payments-value payment.proto -r shop/money.proto=money:1",
		Args: cli.Takes(cobra.ExactArgs(2)),
	}
	flags := addFileFlags(cmd)
	return cli.PrintResult(cmd, func(cmd *cobra.Command, args []string) (*added, error) {
		if args[0] == "" {
			return nil, cli.UsageError(cmd, errors.New("SUBJECT is empty"))
		}
		client, candidate, err := flags.open(cmd, args[1])
		if err != nil {
			return nil, err
		}
		ctx, path, query := cmd.Context(), schema.SubjectPath(args[0]), flags.query("?")
		stored := schema.Stored{Subject: args[0], Type: candidate.Type}
		if err := client.Do(ctx, http.MethodPost, path+"/versions"+query, candidate, &stored); err != nil {
			return nil, fmt.Errorf("register the %s schema: %w", candidate.Type, err)
		}
		if stored.Version == 0 { // some registries return only the id
			if err := client.Do(ctx, http.MethodPost, path+query, candidate, &stored); err != nil {
				return nil, fmt.Errorf("the schema is registered with id %d, but its version is unknown: %w", stored.ID, err)
			}
		}
		return &added{versionOf(stored)}, nil
	})
}
