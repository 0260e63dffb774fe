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
	"github.com/firnlog/firn/internal/human"
	"github.com/firnlog/firn/internal/kafka"
)

// recoverResult is the result of `cluster recover`: the state of the stopped node, and whether it was made the only
// voter.
type recoverResult struct {
	firn.RecoverReport
	namesLost bool // the command line has --lost
}

// RecoverCommand is `firn cluster recover`.
func RecoverCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "recover",
		Short: "Recover a cluster that has lost its quorum",
		Long: "Recover a cluster after the majority of its voters are permanently lost, with their disks. One\n" +
			"surviving node becomes the only voter, and the others follow it.\n\n" +
			"Without --execute, the command changes nothing. It compares this node's metadata log with those of\n" +
			"the running controllers and of the directories in --dirs, and names the node with the longest log:\n\n" +
			"  1. Stop one of the surviving nodes, and run the command with its settings.\n" +
			"  2. For each node whose log is unknown, including brokers: stop it and add its directory to --dirs, or run\n" +
			"     the command there and add its position (TERM:INDEX) to --others.\n" +
			"  3. Run the command with --lost and --execute on the node with the longest log, and only there.\n" +
			"  4. Start this node, then restart the others. New nodes with the ids of the lost ones become voters.\n\n" +
			"Never restart the lost nodes with their old disks: they would form a second cluster. Partitions that\n" +
			"had replicas only on lost nodes continue from their remote segments. Those without tiered storage\n" +
			"start empty. If the object store has a checkpoint that is newer than this node's metadata log, topics,\n" +
			"settings, ACLs and all other metadata come from it. The exit status is 3 if an object cannot be read.",
		Example: "  firn cluster recover --config server.properties\n" +
			"  firn cluster recover --config server.properties --lost 1,2 --dirs /mnt/node4,/mnt/node5\n" +
			"  firn cluster recover --config server.properties --lost 1,2 --others 7:1042,6:2000 --execute",
		Args: cli.Takes(cobra.NoArgs),
	}
	flags := addNodeFlags(cmd)
	options := firn.RecoverOptions{}
	cmd.Flags().StringSliceVar(&options.Others, "others", nil,
		"metadata log `POSITIONS` of the other surviving nodes; the command fails if one is ahead")
	cmd.Flags().StringSliceVar(&options.Directories, "dirs", nil,
		"data or metadata `DIRECTORIES` of other stopped nodes, whose logs are compared with this node's")
	lost := cmd.Flags().Int32Slice("lost", nil, "`IDS` of the nodes that are permanently lost, with their disks")
	cmd.Flags().BoolVar(&options.Execute, "execute", false,
		"make this node the only voter; without this flag, only show the plan")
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
		if report == nil {
			return nil, err
		}
		if err == nil && len(report.Damaged) > 0 {
			err = cli.Partial(fmt.Errorf("skipped %s in the bucket: see the report",
				human.Count(len(report.Damaged), "unreadable object")))
		}
		return &recoverResult{RecoverReport: *report, namesLost: len(options.Lost) > 0}, err
	})
}

func (r *recoverResult) WriteText(w io.Writer) error {
	fmt.Fprintf(w, "Node %d of cluster %s: its metadata log ends at %s.\n\n", r.Node, r.Cluster, r.Position)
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
		fmt.Fprintf(w, "\nThe remote segments in the object store differ from the metadata log:\n")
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
		fmt.Fprintf(w, "\nThese partitions had replicas only on lost nodes:\n")
		rows = nil
		for _, moved := range r.Moved {
			from := "nothing"
			if moved.Tiered {
				from = "remote segments"
			}
			rows = append(rows, []string{moved.Topic, fmt.Sprint(moved.Partition), fmt.Sprint(moved.Broker), from})
		}
		if err := cli.Table(w, []string{"TOPIC", "PARTITION", "BROKER", "RECOVERED FROM"}, rows); err != nil {
			return err
		}
	}
	if err := r.writeBehind(w); err != nil {
		return err
	}
	r.writeNotes(w)
	_, err := fmt.Fprintf(w, "\n%s\n", r.advice())
	return err
}

// writeLogs prints a table of where each surviving node's metadata log ends.
func (r *recoverResult) writeLogs(w io.Writer) error {
	if len(r.Logs) == 0 {
		return nil
	}
	fmt.Fprintf(w, "\nOf the known metadata logs, node %d has the longest:\n", r.Longest)
	rows := [][]string{{fmt.Sprint(r.Node), "this node", r.Position}}
	for _, log := range r.Logs {
		rows = append(rows, []string{
			fmt.Sprint(log.Node), cli.OrDash(log.Source), cmp.Or(log.Position, "unknown: "+log.Reason),
		})
	}
	return cli.Table(w, []string{"NODE", "SOURCE", "POSITION"}, rows)
}

// writeBehind lists the partitions whose surviving replicas may lack records.
func (r *recoverResult) writeBehind(w io.Writer) error {
	if len(r.Behind) > 0 {
		fmt.Fprintf(w, "\nThese partitions may have lost acknowledged records, because no surviving replica is known\n"+
			"to have been in sync:\n")
		var rows [][]string
		for _, behind := range r.Behind {
			with := "local log"
			if behind.Tiered {
				with += " or remote segments"
			}
			brokers := strings.ReplaceAll(strings.Trim(fmt.Sprint(behind.Brokers), "[]"), " ", ",")
			rows = append(rows, []string{behind.Topic, fmt.Sprint(behind.Partition), brokers, with})
		}
		if err := cli.Table(w, []string{"TOPIC", "PARTITION", "BROKERS", "RECOVERED FROM"}, rows); err != nil {
			return err
		}
	}
	return nil
}

// writeNotes prints the recovery's warnings: whether metadata or committed offsets come from a checkpoint in the
// bucket, and which changes and records may be lost.
func (r *recoverResult) writeNotes(w io.Writer) {
	notes, since := slices.Clone(r.Warnings), r.Position
	if r.CheckpointAt != "" {
		since = r.CheckpointAt
		notes = slices.Insert(notes, 0, "This node is outdated. Topics, settings, ACLs and all other metadata "+
			"come from the checkpoint of "+since+".")
	}
	if len(r.Groups) > 0 {
		notes = append(notes, "The committed offsets of these groups come from the last checkpoint, so they may "+
			"process records again: "+strings.Join(r.Groups, ", ")+".")
	}
	if len(r.Unproven) > 0 {
		notes = append(notes, "If the lost nodes ran longer than the surviving ones, "+
			human.Count(len(r.Unproven), "partition")+" may lack acknowledged records; see `unproven` in `-f json`.")
	}
	if len(r.Gaps) > 0 {
		notes = append(notes, "New records in "+human.Count(len(r.Gaps), "tiered partition")+" skip the offsets that "+
			"lost records may have had; `-f json` lists the partitions.")
	}
	for _, damaged := range r.Damaged {
		notes = append(notes, "Unreadable, and skipped: "+damaged)
	}
	if len(notes) > 0 {
		fmt.Fprintf(w, "\n%s\n", strings.Join(notes, "\n"))
	}
	if r.Refused == "" {
		fmt.Fprintf(w, "\n"+
			"Anything that the lost nodes did after %s may be lost: changes to topics, settings and ACLs, and\n"+
			"records that they acknowledged without the surviving nodes, unless these are in the object store.\n"+
			"After the start, check `firn undo list` and legal holds: an undo or a hold may have to be repeated.\n",
			since)
	}
}

// advice returns the closing text of the report, which tells the operator what to do next.
func (r *recoverResult) advice() string {
	switch {
	case r.Executed:
		return fmt.Sprintf("Node %d is the only voter. Start it, then the other surviving nodes, then new ones.", r.Node)
	case r.Refused != "":
		return "Do not recover this node: " + strings.ReplaceAll(r.Refused, "\n", "; ") + "."
	}
	const start = "Nothing was changed. If most of these voters can still be started, start them: no recovery is needed.\n"
	const unknownLog = "A node whose log is unknown may have a longer one:\n" +
		"stop it and add its directory to --dirs, or run the command there and add its position to --others.\n" +
		"Then run the command again with --execute."
	switch unknown := slices.ContainsFunc(r.Logs, func(log firn.MetadataLog) bool { return log.Position == "" }); {
	case unknown && r.namesLost:
		return start + unknownLog
	case unknown:
		return start + "If they are permanently lost, list them with --lost. " + unknownLog
	case r.namesLost:
		return start + "Otherwise, run the same command with --execute: no surviving node has a longer log."
	}
	return start + "If they are permanently lost, run the command again with --lost, listing the lost nodes, and\n" +
		"--execute: no surviving node has a longer log."
}
