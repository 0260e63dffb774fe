package group

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/firnlog/firn/cmd/firn/cli"
)

// Command is `firn group`.
func Command() *cobra.Command {
	return cli.CommandGroup(&cobra.Command{
		Use:   "group",
		Short: "Manage consumer groups and their offsets",
	},
		listCommand(),
		describeCommand(),
		seekCommand(),
		configCommand(),
		deleteCommand(),
		offsetDeleteCommand(),
	)
}

// completeGroups returns a shell completion function that offers group names for the first limit arguments, or for all
// if limit is 0. The function behind, if not nil, completes the remaining arguments.
func completeGroups(brokers *cli.BrokerFlag, limit int, behind cobra.CompletionFunc) cobra.CompletionFunc {
	groups := cli.CompleteNames(brokers, 0, func(ctx context.Context, admin *kadm.Client) ([]string, error) {
		listed, err := admin.ListGroups(ctx)
		return listed.Groups(), err
	})
	return func(cmd *cobra.Command, args []string, typed string) ([]string, cobra.ShellCompDirective) {
		switch {
		case limit == 0 || len(args) < limit:
			return groups(cmd, args, typed)
		case behind == nil:
			return nil, cobra.ShellCompDirectiveNoFileComp
		}
		return behind(cmd, args[limit:], typed)
	}
}

// noOffsets returns the error for a group without committed offsets in the selected partitions.
func noOffsets(group string, choice cli.PartitionChoice) error {
	where := ""
	if len(choice) > 0 {
		where = " in the selected partitions"
	}
	return fmt.Errorf("group %s has no committed offset%s: `firn group describe` shows its offsets", group, where)
}
