package group

import (
	"io"
	"strconv"

	"github.com/spf13/cobra"

	"github.com/firnlog/firn/cmd/firn/cli"
)

// groupList is the result of `group list`, sorted by name.
type groupList struct {
	Groups []listedGroup `json:"groups"`
	Notes  []string      `json:"notes"` // why groups may be missing
}

type listedGroup struct {
	Group       string `json:"group"`
	Type        string `json:"type"`     // classic, consumer, …; empty if the broker does not report it
	Protocol    string `json:"protocol"` // consumer, connect, …; empty for a group that only has offsets
	State       string `json:"state"`
	Coordinator int32  `json:"coordinator"`
}

func listCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "list",
		Short: "List consumer groups",
		Long: "List consumer groups. If a broker is down, the command waits up to 15 seconds for other brokers to\n" +
			"take over its groups. If groups may still be missing, it lists the rest, reports the reason (also\n" +
			"under notes in JSON), and exits with status 3.",
		Args: cli.Takes(cobra.NoArgs),
	}
	brokers := cli.AddBrokerFlag(cmd)
	states := cmd.Flags().StringSlice("state", nil, "list only groups in one of these states: Empty, Stable, …")
	types := cmd.Flags().StringSlice("type", nil, "list only groups of one of these types: classic, consumer, …")
	cli.CompleteFlag(cmd, "state", "Empty", "Stable", "PreparingRebalance", "CompletingRebalance", "Assigning",
		"Reconciling", "NotReady", "Dead")
	cli.CompleteFlag(cmd, "type", typeClassic, typeConsumer, typeShare, typeStreams)
	return cli.PrintResult(cmd, func(cmd *cobra.Command, _ []string) (*groupList, error) {
		client, err := brokers.Connect(cmd.Context())
		if err != nil {
			return nil, err
		}
		defer client.Close()
		return listAll(client, *types, *states)
	})
}

func (l *groupList) WriteText(w io.Writer) error {
	rows := make([][]string, 0, len(l.Groups))
	for _, group := range l.Groups {
		rows = append(rows, []string{group.Group, cli.OrDash(group.Type), cli.OrDash(group.Protocol), cli.OrDash(group.State),
			strconv.Itoa(int(group.Coordinator))})
	}
	return cli.Table(w, []string{"GROUP", "TYPE", "PROTOCOL", "STATE", "COORDINATOR"}, rows)
}
