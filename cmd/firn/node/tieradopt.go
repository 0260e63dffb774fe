package node

import (
	"fmt"
	"io"
	"log/slog"
	"strconv"

	"github.com/spf13/cobra"

	"github.com/firnlog/firn"
	"github.com/firnlog/firn/cmd/firn/cli"
	"github.com/firnlog/firn/internal/human"
	"github.com/firnlog/firn/node/restore"
	"github.com/firnlog/firn/tiering/owner"
)

// adoptResult is the result of `tier adopt`: what the adoption discards, and whether it was executed.
type adoptResult restore.AdoptReport

// TierAdoptCommand is `firn tier adopt`.
func TierAdoptCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "adopt",
		Short: "Continue with an object store that has lost objects, or that is ahead of the node",
		Long: "Continue with an object store that fails the ownership check, and give up what does not fit. This is\n" +
			"the last resort in two cases:\n\n" +
			"  - The store has permanently lost the cluster's objects. What no replica has stays unreadable.\n" +
			"  - The node runs from an old disk snapshot, and you prefer that to `firn restore`. The records,\n" +
			"    topics, settings and committed offsets that reached the bucket after the snapshot are given up.\n\n" +
			"If firn.object.store is merely wrong, correct it instead. Stop the node, or any one node of a cluster,\n" +
			"and run the command with its settings. Without --execute, it only lists the offsets that are given up.\n" +
			"With it, the controller takes the store over at its next check. No remote segment is deleted.\n\n" +
			"--take-back instead undoes a `firn restore` whose cluster has never started: it deletes the claim and\n" +
			"the new cluster's objects, and abandons the segments that the restore made of the backup. The old\n" +
			"cluster may keep running.",
		Example: "  firn tier adopt --config server.properties\n" +
			"  firn tier adopt --data-dir /var/lib/firn --set firn.object.store=s3://bucket/prefix --execute\n" +
			"  firn tier adopt --config server.properties --take-back SUCCESSOR --execute",
		Args: cli.Takes(cobra.NoArgs),
	}
	flags := addNodeFlags(cmd)
	var options restore.AdoptOptions
	cmd.Flags().BoolVar(&options.Execute, "execute", false,
		"adopt the store; without this flag, only list what that gives up")
	cmd.Flags().BoolVar(&options.Force, "force", false,
		"let a clone adopt a copy of the bucket while its original is running")
	successor := cmd.Flags().String("take-back", "", "undo the restore that has created the cluster `SUCCESSOR`")
	return cli.PrintResult(cmd, func(cmd *cobra.Command, _ []string) (*adoptResult, error) {
		cfg, err := flags.load()
		if err != nil {
			return nil, err
		}
		if cmd.Flags().Changed("take-back") {
			if options.TakeBack, err = firn.ParseClusterID(*successor); err != nil || options.TakeBack.IsZero() {
				return nil, cli.UsageError(cmd, fmt.Errorf("--take-back: %q is not a cluster id", *successor))
			}
		}
		logger := newLogger(cmd.ErrOrStderr(), cli.FormatText, slog.LevelWarn)
		report, err := restore.Adopt(cmd.Context(), cfg, firn.Dependencies{Logger: logger}, options)
		return (*adoptResult)(report), err
	})
}

func (r *adoptResult) WriteText(w io.Writer) error {
	switch {
	case r.TakeBack != nil:
		return r.writeTakeBack(w)
	case r.Cause == owner.WrongStore:
		fmt.Fprintf(w, "%s lacks objects of this cluster: %s.\n", r.Store, r.Evidence)
	case r.Cause == owner.Ahead:
		fmt.Fprintf(w, "%s is ahead of this node: %s.\nIts newer topics, settings and committed offsets are given up. "+
			"`firn restore` would keep them.\n", r.Store, r.Evidence)
	case !r.Adopted:
		_, err := fmt.Fprintf(w, "%s belongs to this cluster, so there is nothing to adopt.\n", r.Store)
		return err
	}
	if err := writeRanges(w, "These offsets are missing from the store. Those that an in-sync replica has are "+
		"uploaded again, and the others are lost:", r.Missing); err != nil {
		return err
	}
	if err := writeRanges(w, "The store has these offsets from another run of the cluster. Its records there are given "+
		"up, except for those that this node has too:", r.Abandoned); err != nil {
		return err
	}
	next := "Nothing was changed. To give this up, run the command again with --execute."
	if r.Adopted {
		next = fmt.Sprintf("%s is adopted. Start the node.", r.Store)
	}
	_, err := fmt.Fprintf(w, "\n%s\n", next)
	return err
}

func (r *adoptResult) writeTakeBack(w io.Writer) error {
	verb, next := "Would delete", "Nothing was changed. To undo the restore, run the command again with --execute."
	if r.Adopted {
		verb, next = "Deleted", "Uploads resume after the next ownership check. Empty the directories of the restore."
	}
	fmt.Fprintf(w, "%s %s of cluster %s, which has never started.\n", verb, human.Count(r.TakeBack.Objects, "object"),
		r.TakeBack.Successor)
	for _, cluster := range r.TakeBack.Clusters {
		fmt.Fprintf(w, "%s its claim on cluster %s.\n", verb, cluster)
	}
	_, err := fmt.Fprintf(w, "\n%s\n", next)
	return err
}

func writeRanges(w io.Writer, title string, ranges []owner.Range) error {
	if len(ranges) == 0 {
		return nil
	}
	rows := make([][]string, len(ranges))
	for i, r := range ranges {
		rows[i] = []string{r.Topic, strconv.Itoa(int(r.Partition)), cli.Decimal(r.Start), cli.Decimal(r.End)}
	}
	fmt.Fprintf(w, "\n%s\n", title)
	return cli.Table(w, []string{"TOPIC", "PARTITION", "START", "END"}, rows)
}
