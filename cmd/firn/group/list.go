package group

import (
	"errors"
	"fmt"
	"io"
	"strconv"

	"github.com/spf13/cobra"

	"github.com/firnlog/firn/cmd/firn/cli"
	"github.com/firnlog/firn/internal/human"
	"github.com/firnlog/firn/internal/kafka"
)

// groupList is the result of `group list`, sorted by name.
type groupList struct {
	Groups []listedGroup `json:"groups"`
	Notes  []string      `json:"notes"` // why groups may be missing

	withLag bool
}

type listedGroup struct {
	Group       string `json:"group"`
	Type        string `json:"type"`     // classic, consumer, …; empty if the broker does not report it
	Protocol    string `json:"protocol"` // consumer, connect, …; empty for a group that only has offsets
	State       string `json:"state"`
	Coordinator int32  `json:"coordinator"`

	// Only with --lag: the sum over the group's partitions, or why it is unknown. A group without offsets has neither.
	Lag      *int64 `json:"lag,omitempty"`
	LagError string `json:"lag_error,omitempty"`
}

func listCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "list",
		Short: "List consumer groups",
		Long: "List consumer groups. If a broker is down, the command waits up to 15 seconds for other brokers to\n" +
			"take over its groups. If groups may still be missing, it lists the rest, reports the reason (also\n" +
			"under notes in JSON), and exits with status 3. The groups that store the positions of imports and\n" +
			"replays share one line, and -f json lists each.\n\n" +
			"--lag adds each group's total lag, as `firn group describe` computes it. A dash means that the group has\n" +
			"no committed offsets. If the lag of any of its partitions is unknown, the command shows unknown and fails.",
		Args: cli.Takes(cobra.NoArgs),
	}
	brokers := cli.AddBrokerFlag(cmd)
	lag := cmd.Flags().Bool("lag", false, "also show each group's total lag")
	states := cmd.Flags().StringSlice("state", nil, "list only groups in one of these states: Empty, Stable, …")
	types := cmd.Flags().StringSlice("type", nil, "list only groups of one of these types: classic, consumer, …")
	cli.CompleteFlag(cmd, "state", "Empty", "Stable", "PreparingRebalance", "CompletingRebalance", "Assigning",
		"Reconciling", "NotReady", "Dead")
	cli.CompleteFlag(cmd, "type", typeClassic, typeConsumer, typeShare, typeStreams)
	return cli.PrintConnected(cmd, brokers, func(client *cli.Session, _ []string) (*groupList, error) {
		list, err := listAll(client, *types, *states)
		if *lag && list != nil {
			err = errors.Join(err, list.addLag(client))
		}
		return list, err
	})
}

func (l *groupList) WriteText(w io.Writer) error {
	rows := make([][]string, 0, len(l.Groups))
	for _, group := range l.Groups {
		if kafka.IsImportPosition(group.Group) {
			continue
		}
		row := []string{group.Group, cli.OrDash(group.Type), cli.OrDash(group.Protocol), cli.OrDash(group.State),
			strconv.Itoa(int(group.Coordinator))}
		if group.LagError != "" {
			row = append(row, "unknown")
		} else if l.withLag {
			row = append(row, cli.OffsetText(group.Lag))
		}
		rows = append(rows, row)
	}
	header := []string{"GROUP", "TYPE", "PROTOCOL", "STATE", "COORDINATOR"}
	if l.withLag {
		header = append(header, "LAG")
	}
	if err := cli.Table(w, header, rows); err != nil || len(rows) == len(l.Groups) {
		return err
	}
	_, err := fmt.Fprintf(w, "%s*: %s with positions of imports and replays, which -f json lists\n", kafka.ImportPrefix,
		human.Count(len(l.Groups)-len(rows), "group"))
	return err
}
