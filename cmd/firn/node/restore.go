package node

import (
	"cmp"
	"fmt"
	"io"
	"log/slog"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/firnlog/firn"
	"github.com/firnlog/firn/cmd/firn/cli"
	"github.com/firnlog/firn/internal/kafka"
)

// restoreResult is what `restore` has brought back, or would.
type restoreResult firn.RestoreReport

// restoreFlags are those of `restore` besides the node's own.
type restoreFlags struct {
	node     *nodeFlags
	store    string
	cluster  string
	topics   []string
	dryRun   bool
	takeOver string
	rewind   string
	damaged  bool
}

// RestoreCommand is `firn restore`.
func RestoreCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "restore",
		Short: "Restore a cluster, or some of its topics, from the bucket alone",
		Long: "Create a node's directories from the bucket of a lost cluster: topics with their settings, their\n" +
			"remote segments, and the committed offsets of groups. No records are downloaded.\n\n" +
			"`firn serve` with the same settings then runs a new cluster, which takes ownership of the old\n" +
			"cluster's objects. Make sure that the old cluster is permanently stopped.\n\n" +
			"Directories that contain data are rejected, except with --topic, which adds topics to a stopped\n" +
			"node. Records that were not uploaded are lost. A committed offset beyond the uploaded records is\n" +
			"moved back and listed. Topics without remote.storage.enable are restored empty.\n\n" +
			"Partitions end at different times, so a transaction may be restored partially, and a group may be\n" +
			"ahead of the results that it wrote. With --rewind-groups, groups process those records again.",
		Example: "  firn restore --store 's3://bucket/prefix' --dry-run\n" +
			"  firn restore --store 's3://bucket/prefix' --data-dir /var/lib/firn\n" +
			"  firn restore --store 's3://bucket/prefix' --data-dir /var/lib/firn --topic events",
		Args: cli.Takes(cobra.NoArgs),
	}
	flags := restoreFlags{node: addNodeFlags(cmd)}
	cmd.Flags().StringVar(&flags.store, "store", "", "`URL` of the object store (default firn.object.store)")
	cmd.Flags().StringVar(&flags.cluster, "cluster", "",
		"`ID` of the lost cluster, as in the bucket's keys (default the only one that no other cluster has taken over)")
	cmd.Flags().StringArrayVar(&flags.topics, "topic", nil, "restore only the topic `NAME` (repeatable)")
	cmd.Flags().BoolVar(&flags.dryRun, "dry-run", false,
		"show the topics and offsets that would be restored, without changing anything")
	cmd.Flags().StringVar(&flags.takeOver, "take-over", "",
		"replace an earlier restore, with cluster `ID`, that has uploaded no records")
	cmd.Flags().BoolVar(&flags.damaged, "allow-damaged", false,
		"restore although segments are missing or corrupt, without their records")
	cmd.Flags().StringVar(&flags.rewind, "rewind-groups", "",
		"restore committed offsets as of `TIME`: RFC 3339, or complete for the time up to which every partition is complete")
	return cli.PrintResult(cmd, func(cmd *cobra.Command, _ []string) (*restoreResult, error) {
		cfg, options, err := flags.load(cmd)
		if err != nil {
			return nil, err
		}
		logger := newLogger(cmd.ErrOrStderr(), cli.FormatText, slog.LevelWarn)
		report, err := firn.Restore(cmd.Context(), cfg, firn.Dependencies{Logger: logger}, options)
		result := (*restoreResult)(report)
		if err == nil && !flags.damaged {
			err = result.damage()
		}
		return result, err
	})
}

// damage returns the error for exit status 3 if the report lists a missing or corrupt object.
func (r *restoreResult) damage() error {
	count := len(r.Damaged)
	for _, topic := range slices.Concat(r.Topics, r.DeletedTopics) {
		for _, p := range topic.Partitions {
			count += len(p.Damaged)
		}
	}
	if count == 0 {
		return nil
	}
	return cli.Partial(fmt.Errorf("skipped %s in the bucket: see the report", cli.Counted(count, "unreadable object")))
}

func (f *restoreFlags) load(cmd *cobra.Command) (firn.Config, firn.RestoreOptions, error) {
	options := firn.RestoreOptions{Topics: f.topics, DryRun: f.dryRun, AllowDamaged: f.damaged}
	for _, flag := range []struct {
		name, value string
		to          *kafka.UUID
	}{{"cluster", f.cluster, &options.Cluster}, {"take-over", f.takeOver, &options.TakeOver}} {
		if flag.value == "" {
			continue
		}
		id, err := firn.ParseClusterID(flag.value)
		if err != nil {
			return firn.Config{}, options, cli.UsageError(cmd, fmt.Errorf("--%s: %w", flag.name, err))
		}
		*flag.to = id
	}
	if options.RewindGroups = f.rewind != ""; options.RewindGroups && f.rewind != "complete" {
		var err error
		if options.RewindTo, err = time.Parse(time.RFC3339, f.rewind); err != nil {
			return firn.Config{}, options, cli.UsageError(cmd, fmt.Errorf(
				"--rewind-groups: %q is neither complete nor a time such as 2026-01-31T10:00:00Z", f.rewind))
		}
	}
	if f.store != "" {
		f.node.set = append(f.node.set, "firn.object.store="+f.store)
	}
	cfg, err := f.node.load()
	return cfg, options, err
}

func (r *restoreResult) WriteText(w io.Writer) error {
	verb := "Restored"
	if r.DryRun {
		verb = "Would restore"
	}
	fmt.Fprintf(w, "%s %s of cluster %s, from the checkpoint of %s (index %d) and the segments uploaded since.\n", verb,
		cli.Counted(len(r.Topics), "topic"), r.From, r.CheckpointAt, r.Checkpoint)
	for _, damaged := range r.Damaged {
		fmt.Fprintf(w, "Skipped a newer checkpoint: %s.\n", damaged)
	}
	fmt.Fprintln(w)
	header := []string{"TOPIC", "PARTITION", "OFFSETS", "SEGMENTS", "BYTES", "NEWER THAN CHECKPOINT", "COMPLETE UNTIL"}
	if err := cli.Table(w, header, r.partitionRows()); err != nil {
		return err
	}
	for _, topic := range r.Topics {
		if topic.TieredAgain {
			fmt.Fprintf(w, "Tiered storage was being disabled for topic %s. The restore enables it again, because the bucket "+
				"has the only copy.\n", topic.Name)
		}
	}
	r.writeDeleted(w)
	r.writeDamage(w)
	r.writeCompleteness(w)
	fmt.Fprintf(w, "\n%s of %s.\n", cli.Counted(r.Offsets, "committed offset"), cli.Counted(r.Groups, "group"))
	if r.ACLs+r.Credentials+r.Quotas > 0 {
		fmt.Fprintf(w, "%s, %s, %s. ACLs and credentials take effect only with the security settings of the old cluster.\n",
			cli.Counted(r.ACLs, "ACL"), cli.Counted(r.Credentials, "SCRAM credential"), cli.Counted(r.Quotas, "quota"))
	}
	if r.ACLsLeftOut > 0 {
		fmt.Fprintf(w, "Not restored: %s of the old cluster. This node's ACLs apply to the added topics.\n",
			cli.Counted(r.ACLsLeftOut, "ACL"))
	}
	if len(r.Clamps) > 0 {
		fmt.Fprintf(w, "%s beyond the end of the restored records:\n", cli.Counted(len(r.Clamps), "offset"))
		if err := writeMovedOffsets(w, r.Clamps); err != nil {
			return err
		}
	}
	if err := r.writeRewinds(w); err != nil {
		return err
	}
	for _, refused := range r.NotCommitted {
		fmt.Fprintf(w, "Not committed: %s.\n", refused)
	}
	fmt.Fprintln(w, "\nA restore, even of one topic, takes over the whole old cluster: if that still runs, it stops "+
		"uploading.")
	if !r.DryRun {
		fmt.Fprintf(w, "\nCreated cluster %s in %.1f s: start it with `firn serve` and the same settings.\n",
			r.Cluster, r.Seconds)
	}
	return nil
}

func (r *restoreResult) partitionRows() [][]string {
	var rows [][]string
	for _, topic := range r.Topics {
		for _, p := range topic.Partitions {
			offsets := fmt.Sprintf("%d–%d", p.Start, p.End)
			switch {
			case !topic.Tiered:
				offsets = "not in the bucket"
			case p.Start == p.End:
				offsets = fmt.Sprintf("none, starts at %d", p.End)
			}
			rows = append(rows, []string{topic.Name, strconv.Itoa(int(p.Partition)), offsets, cli.Decimal(p.Segments),
				cli.ByteSize(p.Bytes), strconv.Itoa(p.Found), cmp.Or(p.CompleteUntil, "-")})
		}
	}
	return rows
}

func (r *restoreResult) writeDeleted(w io.Writer) {
	for _, topic := range r.DeletedTopics {
		bytes := int64(0)
		for _, p := range topic.Partitions {
			bytes += p.Bytes
		}
		fmt.Fprintf(w, "Topic %s with id %s (%s) stays deleted; `firn undo topic` brings it back.\n", topic.Name, topic.ID,
			cli.ByteSize(bytes))
	}
}

func (r *restoreResult) writeDamage(w io.Writer) {
	for _, topic := range slices.Concat(r.Topics, r.DeletedTopics) {
		for _, p := range topic.Partitions {
			if len(p.Damaged) > 0 {
				fmt.Fprintf(w, "%s-%d: %s.\n", topic.Name, p.Partition, strings.Join(p.Damaged, "; "))
			}
		}
	}
}

func (r *restoreResult) writeCompleteness(w io.Writer) {
	if r.CompleteUntil == "" {
		fmt.Fprintln(w, "\nThere is no time up to which every partition is known to be complete: some have no records "+
			"in the bucket.")
	} else {
		fmt.Fprintf(w, "\nEvery tiered partition is complete until %s.\n", r.CompleteUntil)
	}
	fmt.Fprintln(w, "Partitions end at different times, so a transaction may be restored partially.")
}

func (r *restoreResult) writeRewinds(w io.Writer) error {
	if !r.GroupsRewound {
		if r.Offsets > 0 {
			fmt.Fprintln(w, "WARNING: groups may be ahead of the results that they wrote, and will not process those records\n"+
				"again. To rewind them, restore with --rewind-groups complete, or with a later time if the partitions\n"+
				"that end earlier were idle.")
		}
		return nil
	}
	target := "the checkpoint of " + r.RewoundTo
	if r.RewoundTo == "" {
		target = "the log start, because no checkpoint is old enough"
	}
	fmt.Fprintf(w, "%s rewound to %s.\n", cli.Counted(len(r.Rewinds), "offset"), target)
	if len(r.Rewinds) == 0 {
		return nil
	}
	return writeMovedOffsets(w, r.Rewinds)
}

func writeMovedOffsets(w io.Writer, moved []firn.RestoreClamp) error {
	var rows [][]string
	for _, c := range moved {
		rows = append(rows, []string{c.Group, c.Topic, strconv.Itoa(int(c.Partition)), cli.Decimal(c.Committed),
			cli.Decimal(c.Restored)})
	}
	return cli.Table(w, []string{"GROUP", "TOPIC", "PARTITION", "COMMITTED", "MOVED BACK TO"}, rows)
}
