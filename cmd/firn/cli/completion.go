package cli

import (
	"context"
	"slices"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
)

// completionTimeout keeps the shell responsive when the cluster is unreachable.
const completionTimeout = time.Second

// CompleteTopics returns a shell completion function for topic names. It completes at most limit arguments, or any
// number if limit is 0.
func CompleteTopics(brokers *BrokerFlag, limit int) cobra.CompletionFunc {
	return CompleteNames(brokers, limit, func(ctx context.Context, admin *kadm.Client) ([]string, error) {
		topics, err := admin.ListTopics(ctx)
		return topics.Names(), err
	})
}

// CompleteNames returns a shell completion function that offers the names from list, except those already given as
// arguments. It completes at most limit arguments, or any number if limit is 0.
func CompleteNames(
	brokers *BrokerFlag, limit int, list func(context.Context, *kadm.Client) ([]string, error),
) cobra.CompletionFunc {
	return func(cmd *cobra.Command, args []string, _ string) ([]string, cobra.ShellCompDirective) {
		if limit > 0 && len(args) >= limit {
			return nil, cobra.ShellCompDirectiveNoFileComp
		}
		parent := cmd.Context()
		if parent == nil {
			parent = context.Background()
		}
		ctx, stop := context.WithTimeout(parent, completionTimeout)
		defer stop()
		client, err := brokers.Connect(ctx)
		if err != nil {
			return nil, cobra.ShellCompDirectiveNoFileComp | cobra.ShellCompDirectiveError
		}
		defer client.Close()
		names, err := list(ctx, client.Admin)
		if err != nil {
			return nil, cobra.ShellCompDirectiveNoFileComp | cobra.ShellCompDirectiveError
		}
		names = slices.DeleteFunc(names, func(name string) bool {
			return slices.Contains(args, name) || Printable(name) != name
		})
		return names, cobra.ShellCompDirectiveNoFileComp
	}
}
