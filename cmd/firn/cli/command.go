package cli

import (
	"errors"
	"fmt"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// groupAnnotation marks a command that only has subcommands, and takes no arguments of its own.
const groupAnnotation = "group"

// CommandGroup makes cmd a parent of subcommands. Run without a subcommand, it prints its help and fails.
func CommandGroup(cmd *cobra.Command, children ...*cobra.Command) *cobra.Command {
	cmd.Args = cobra.ArbitraryArgs
	cmd.Annotations = map[string]string{groupAnnotation: "true"}
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if len(args) == 0 {
			if err := cmd.Help(); err != nil {
				return err
			}
			return UsageError(cmd, errors.New("missing command"))
		}
		return unknownCommand(cmd, args)
	}
	cmd.AddCommand(children...)
	return cmd
}

// Takes wraps a cobra argument check, so that a wrong count is a usage error that shows the expected arguments.
func Takes(check cobra.PositionalArgs) cobra.PositionalArgs {
	return func(cmd *cobra.Command, args []string) error {
		if err := check(cmd, args); err != nil {
			return UsageError(cmd, fmt.Errorf("%w: %s %s", err, cmd.Parent().CommandPath(), cmd.Use))
		}
		return nil
	}
}

// KafkaFlagNames is a pflag normalization function that makes --bootstrap-server and --replication-factor, known from
// Kafka's scripts, aliases of firn's flags.
func KafkaFlagNames(_ *pflag.FlagSet, name string) pflag.NormalizedName {
	switch name {
	case "bootstrap-server":
		return "brokers"
	case "replication-factor":
		return "replicas"
	}
	return pflag.NormalizedName(name)
}
