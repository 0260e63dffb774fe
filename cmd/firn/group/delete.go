package group

import (
	"fmt"
	"io"
	"maps"
	"slices"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/firnlog/firn/cmd/firn/cli"
)

// groupOutcomes is the result of `group delete`.
type groupOutcomes struct {
	Groups []groupOutcome `json:"groups"`
}

// groupOutcome is the result of deleting one group.
type groupOutcome struct {
	Group  string `json:"group"`
	Status string `json:"status"`
	Error  string `json:"error,omitempty"`
}

func (o *groupOutcomes) WriteText(w io.Writer) error {
	rows := make([][]string, 0, len(o.Groups))
	for _, group := range o.Groups {
		rows = append(rows, []string{group.Group, cli.StatusText(group.Status, group.Error)})
	}
	return cli.Table(w, []string{"GROUP", "STATUS"}, rows)
}

func deleteCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "delete GROUP…",
		Short: "Delete empty groups and their committed offsets",
		Args:  cli.Takes(cobra.MinimumNArgs(1)),
	}
	brokers := cli.AddBrokerFlag(cmd)
	cmd.ValidArgsFunction = completeGroups(brokers, 0, nil)
	return cli.PrintConnected(cmd, brokers, func(client *cli.Session, names []string) (*groupOutcomes, error) {
		// After a partial failure, err applies only to the groups that are missing from responses.
		responses, err := deleteGroups(client, names)
		if len(responses) == 0 && err != nil {
			return nil, fmt.Errorf("delete groups: %w", cli.BrokerFailure(err))
		}
		return deletedGroups(names, responses)
	})
}

// deleteGroups deletes groups. If a coordinator is down, it retries only the groups that have no response yet.
func deleteGroups(client *cli.Session, names []string) (kadm.DeleteGroupResponses, error) {
	all, left := kadm.DeleteGroupResponses{}, slices.Clone(names)
	return cli.RetryCoordinator(client, func() (kadm.DeleteGroupResponses, error) {
		responses, err := client.Admin.DeleteGroups(client.Ctx, left...)
		maps.Copy(all, responses)
		left = slices.DeleteFunc(left, func(name string) bool {
			_, done := all[name]
			return done
		})
		return all, err
	})
}

func deletedGroups(names []string, responses kadm.DeleteGroupResponses) (*groupOutcomes, error) {
	deleted := &groupOutcomes{Groups: []groupOutcome{}}
	var failed []error
	for _, name := range names {
		outcome := groupOutcome{Group: name, Status: "deleted"}
		response, ok := responses[name]
		err := response.Err
		if !ok {
			err = cli.ErrIncompleteResponse
		}
		if err != nil {
			outcome.Status, outcome.Error = "failed", err.Error()
			failed = append(failed, fmt.Errorf("delete group %s: %w", name, err))
		}
		deleted.Groups = append(deleted.Groups, outcome)
	}
	return deleted, cli.Failures("group", len(names), failed)
}
