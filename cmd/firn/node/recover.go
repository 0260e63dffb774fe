package node

import (
	"cmp"
	"fmt"
	"io"
	"log/slog"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/firnlog/firn"
	"github.com/firnlog/firn/cmd/firn/cli"
	"github.com/firnlog/firn/internal/kafka"
)

// recoverResult is how a stopped node stands, and whether it was made the only voter.
type recoverResult firn.RecoverReport

// RecoverCommand is `firn cluster recover`.
func RecoverCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "recover",
		Short: "Plan how a cluster goes on that has lost most of its voters, and with --execute do it",
		Long: "Bring a cluster back when the majority of its voters is lost for good, with their disks. One of the nodes\n" +
			"that are left becomes the only voter; the others follow it.\n\n" +
			"Without --execute the command changes nothing. It compares the metadata log of this node with those of the\n" +
			"controllers that run and of the directories in --dirs, and names the node with the longest:\n\n" +
			"  1. Stop one of the nodes that are left, and run the command with its settings.\n" +
			"  2. For each node whose log is not known, brokers too: stop it and add its directory to --dirs, or run the\n" +
			"     command there and add its position (TERM:INDEX) to --others.\n" +
			"  3. Run the command with --lost and --execute on the node with the longest log, and only there.\n" +
			"  4. Start this node, then restart the others. New nodes with the ids of the lost ones get their votes.\n\n" +
			"Never start the lost nodes again with their old disks: they would be a second cluster. Partitions that were on\n" +
			"lost nodes only go on with what is in the object store. Those that are not copied there begin empty.",
		Example: "  firn cluster recover --config server.properties\n" +
			"  firn cluster recover --config server.properties --lost 1,2 --dirs /mnt/node4,/mnt/node5\n" +
			"  firn cluster recover --config server.properties --lost 1,2 --others 7:1042,6:2000 --execute",
		Args: cli.Takes(cobra.NoArgs),
	}
	flags := addNodeFlags(cmd)
	options := firn.RecoverOptions{}
	cmd.Flags().StringSliceVar(&options.Others, "others", nil,
		"`POSITIONS` of the other nodes that are left; the command refuses if one is further")
	cmd.Flags().StringSliceVar(&options.Directories, "dirs", nil,
		"data or metadata `DIRECTORIES` of other stopped nodes, whose logs are compared with this node's")
	lost := cmd.Flags().Int32Slice("lost", nil, "`IDS` of the nodes that are lost for good, with their disks")
	cmd.Flags().BoolVar(&options.Execute, "execute", false,
		"make this node the only voter; without this, only show how it stands")
	return cli.PrintResult(cmd, func(cmd *cobra.Command, _ []string) (*recoverResult, error) {
		for _, position := range options.Others {
			term, index, _ := strings.Cut(position, ":")
			_, termErr := strconv.ParseUint(term, 10, 64)
			_, indexErr := strconv.ParseUint(index, 10, 64)
			if termErr != nil || indexErr != nil {
				return nil, cli.UsageError(cmd, fmt.Errorf("--others: %q is not TERM:INDEX, such as 7:1042", position))
			}
		}
		for _, id := range *lost {
			options.Lost = append(options.Lost, kafka.BrokerID(id))
		}
		cfg, err := flags.load()
		if err != nil {
			return nil, err
		}
		logger := newLogger(cmd.ErrOrStderr(), cli.FormatText, slog.LevelWarn)
		report, err := firn.Recover(cmd.Context(), cfg, firn.Dependencies{Logger: logger}, options)
		return (*recoverResult)(report), err
	})
}

func (r *recoverResult) WriteText(w io.Writer) error {
	fmt.Fprintf(w, "Node %d of cluster %s: its metadata log goes up to %s.\n\n", r.Node, r.Cluster, r.Position)
	var rows [][]string
	for _, voter := range r.Voters {
		state := "alive"
		if !voter.Alive {
			state = voter.Reason
		}
		rows = append(rows, []string{fmt.Sprint(voter.Node), cli.OrDash(voter.Address), state})
	}
	if err := cli.Table(w, []string{"VOTER", "ADDRESS", "STATE"}, rows); err != nil {
		return err
	}
	if err := r.writeLogs(w); err != nil {
		return err
	}
	if len(r.Found) > 0 {
		fmt.Fprintf(w, "\nThe object store has another history than the log says:\n")
		rows = nil
		for _, found := range r.Found {
			rows = append(rows, []string{
				found.Topic, fmt.Sprint(found.Partition), cli.Decimal(found.Before), cli.Decimal(found.End),
			})
		}
		if err := cli.Table(w, []string{"TOPIC", "PARTITION", "END IN THE LOG", "END IN THE STORE"}, rows); err != nil {
			return err
		}
	}
	if len(r.Moved) > 0 {
		fmt.Fprintf(w, "\nThese partitions were on lost nodes only:\n")
		rows = nil
		for _, moved := range r.Moved {
			from := "nothing"
			if moved.Tiered {
				from = "what is in the object store"
			}
			rows = append(rows, []string{moved.Topic, fmt.Sprint(moved.Partition), fmt.Sprint(moved.Broker), from})
		}
		if err := cli.Table(w, []string{"TOPIC", "PARTITION", "GOES ON AT", "WITH"}, rows); err != nil {
			return err
		}
	}
	if err := r.writeBehind(w); err != nil {
		return err
	}
	_, err := fmt.Fprintf(w, "\n%s\n", r.advice())
	return err
}

// writeLogs compares the metadata logs of the nodes that are left.
func (r *recoverResult) writeLogs(w io.Writer) error {
	if len(r.Logs) == 0 {
		return nil
	}
	fmt.Fprintf(w, "\nOf the metadata logs that are known, node %d has the longest:\n", r.Longest)
	rows := [][]string{{fmt.Sprint(r.Node), "this node", r.Position}}
	for _, log := range r.Logs {
		rows = append(rows, []string{
			fmt.Sprint(log.Node), cli.OrDash(log.Source), cmp.Or(log.Position, "not known: "+log.Reason),
		})
	}
	return cli.Table(w, []string{"NODE", "SOURCE", "POSITION"}, rows)
}

// writeBehind says what else may be lost.
func (r *recoverResult) writeBehind(w io.Writer) error {
	if len(r.Behind) > 0 {
		fmt.Fprintf(w, "\nThese partitions may lack acknowledged records, as no replica that is left was in sync:\n")
		var rows [][]string
		for _, behind := range r.Behind {
			with := "what is there"
			if behind.Tiered {
				with += " or in the object store"
			}
			brokers := strings.ReplaceAll(strings.Trim(fmt.Sprint(behind.Brokers), "[]"), " ", ",")
			rows = append(rows, []string{behind.Topic, fmt.Sprint(behind.Partition), brokers, with})
		}
		if err := cli.Table(w, []string{"TOPIC", "PARTITION", "GOES ON AT", "WITH"}, rows); err != nil {
			return err
		}
	}
	if r.Refused == "" {
		fmt.Fprintf(w, "\nWhat the lost nodes have done after %s is not known: changes of topics, settings and rights,\n"+
			"and records that they have acknowledged without the nodes that are left, unless the object store has them.\n",
			r.Position)
	}
	return nil
}

// advice says what to do next.
func (r *recoverResult) advice() string {
	switch {
	case r.Executed:
		return fmt.Sprintf("Node %d is the only voter. Start it, then the other nodes that are left, then new ones.", r.Node)
	case r.Refused != "":
		return "Do not recover this node: " + strings.ReplaceAll(r.Refused, "\n", "; ") + "."
	}
	const start = "Nothing was changed. If most of these voters can still be started, start them: the cluster goes on.\n"
	if !slices.ContainsFunc(r.Logs, func(log firn.MetadataLog) bool { return log.Position == "" }) {
		return start + "If they are lost for good, run the command again with --lost, which names the lost nodes, and\n" +
			"--execute: no node that is left has a longer log."
	}
	return start +
		"If they are lost for good, name them with --lost. A node whose log is not known may have a longer one:\n" +
		"stop it and add its directory to --dirs, or run the command there and add its position to --others.\n" +
		"Then run the command again with --execute."
}
