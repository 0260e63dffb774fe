package link

import (
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"

	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/cmd/firn/cli"
	"github.com/firnlog/firn/internal/human"
)

func createCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "create NAME --from HOST:PORT",
		Short: "Start copying another cluster",
		Long: "Start copying the topics and groups of another cluster, including those created later. Consumers can\n" +
			"read a linked topic and commit at once. Producers wait until it is promoted.\n\n" + patternHelp,
		Example: "  firn link create old --from kafka:9092\n" +
			"  firn link create archive --from kafka:9092 --topics 'flights,weather.*' --keep --rate 50MB",
	}
	server, options := cli.AddHTTPFlag(cmd), addOptionFlags(cmd)
	dryRun := cmd.Flags().Bool("dry-run", false, "create nothing, and print the result of firn link check")
	cmd.Args = takesName(cobra.MatchAll(cobra.ExactArgs(1), func(*cobra.Command, []string) error {
		if len(options.From) == 0 {
			return errors.New("missing --from")
		}
		return nil
	}))
	return cli.PrintEither(cmd, func([]string) bool { return *dryRun },
		func(cmd *cobra.Command, args []string) (*created, error) {
			return post[created](cmd, server, pathOf(args[0]), options)
		},
		func(cmd *cobra.Command, args []string) (*checked, error) { return check(cmd, server, args[0], options) })
}

// created is the result of `link create`.
type created view.Link

func (c *created) WriteText(w io.Writer) error {
	fmt.Fprintf(w, "Created link %s from %s", c.Name, strings.Join(c.Options.From, ","))
	if len(c.Topics) > 0 {
		fmt.Fprintf(w, ", with %s", human.Count(len(c.Topics), "topic"))
	}
	fmt.Fprintf(w, ". `firn link status %s` shows its progress.\n", c.Name)
	writeWarnings(w, (*view.Link)(c))
	return nil
}
