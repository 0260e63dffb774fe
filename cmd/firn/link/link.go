package link

import (
	"encoding/json"
	"errors"
	"net/url"

	"github.com/spf13/cobra"

	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/cmd/firn/cli"
)

// Command is `firn link`.
func Command() *cobra.Command {
	return cli.CommandGroup(&cobra.Command{
		Use:   "link",
		Short: "Copy another Kafka cluster with the same offsets, to migrate or as a standby",
		Long: "A link copies the topics, settings and committed offsets of another cluster, its source. To migrate,\n" +
			"run check, create, status and promote, in that order: see docs/guides/migrate.md.\n\n" +
			"-b, --http and --command-config refer to the firn cluster. Its nodes connect to the source, with the\n" +
			"client properties in NAME.properties in their firn.link.config.dir, or in firn.link.NAME.config.\n\n" +
			"status requires Describe on the cluster, and the others Alter.",
	}, checkCommand(), createCommand(), statusCommand(), promoteCommand(), pauseCommand(), resumeCommand(),
		deleteCommand(), usersCommand())
}

// takesName extends an argument check to reject the link names "", "." and "..", whose URLs would select another route.
func takesName(count cobra.PositionalArgs) cobra.PositionalArgs {
	return cli.Takes(cobra.MatchAll(count, func(_ *cobra.Command, args []string) error {
		if len(args) > 0 && (args[0] == "" || args[0] == "." || args[0] == "..") {
			return errors.New("the link needs a name")
		}
		return nil
	}))
}

func pathOf(name string) string { return view.PathLinks + "/" + url.PathEscape(name) }

// post sends a JSON request and decodes the response. It sets no timeout, because the node enforces one.
func post[T any](cmd *cobra.Command, server *cli.HTTPFlag, path string, request any) (*T, error) {
	body, err := json.Marshal(request)
	if err != nil {
		return nil, err
	}
	var result T
	if err := server.Upload(cmd.Context(), path, body, &result); err != nil {
		return nil, err
	}
	return &result, nil
}
