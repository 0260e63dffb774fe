package node

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strconv"

	"github.com/firnlog/firn"
	"github.com/firnlog/firn/cmd/firn/cli"
	"github.com/firnlog/firn/internal/human"
)

func (r *restoreResult) WriteText(w io.Writer) error {
	verb := "Restored"
	if r.DryRun {
		verb = "Would restore"
	}
	fmt.Fprintf(w, "%s %s of cluster %s, from the checkpoint of %s (index %d, %s) and the segments uploaded since.\n",
		verb, human.Count(len(r.Topics), "topic"), r.From, r.CheckpointAt, r.Checkpoint, ageText(r.CheckpointAgeMs))
	for _, damaged := range slices.Concat(r.Damaged, r.PassedCheckpoints) {
		fmt.Fprintf(w, "Skipped a newer checkpoint: %s.\n", damaged)
	}
	for _, lost := range r.LostShards {
		fmt.Fprintf(w, "Damaged checkpoint: %s.\n", lost)
	}
	fmt.Fprintln(w)
	if err := r.writeTopics(w); err != nil {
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
	r.writeForgottenProducers(w)
	r.writeVerdict(w)
	if err := r.writeBackup(w); err != nil {
		return err
	}
	fmt.Fprintf(w, "\n%s of %s.\n", human.Count(r.Offsets, "committed offset"), human.Count(r.Groups, "group"))
	if r.ACLs+r.Credentials+r.Quotas > 0 {
		fmt.Fprintf(w, "%s, %s, %s. Start the node with the security settings of the old cluster.\n",
			human.Count(r.ACLs, "ACL"), human.Count(r.Credentials, "SCRAM credential"), human.Count(r.Quotas, "quota"))
	}
	if r.ACLsLeftOut > 0 {
		fmt.Fprintf(w, "Not restored: %s of the old cluster. This node's ACLs apply to the added topics.\n",
			human.Count(r.ACLsLeftOut, "ACL"))
	}
	if len(r.Clamps) > 0 {
		fmt.Fprintf(w, "%s beyond the end of the restored records:\n", human.Count(len(r.Clamps), "offset"))
		if err := writeMovedOffsets(w, r.Clamps); err != nil {
			return err
		}
	}
	if err := r.writeRewinds(w); err != nil {
		return err
	}
	for _, rejected := range r.NotCommitted {
		fmt.Fprintf(w, "Not committed: %s.\n", rejected)
	}
	if err := r.writeLoss(w); err != nil {
		return err
	}
	r.writeGapWarning(w)
	r.writeChangelogsAhead(w)
	r.writeLimits(w)
	r.writePaused(w)
	r.writeTimes(w)
	r.writeNextSteps(w)
	r.writeLastWarning(w)
	return nil
}

// maxPartitionRows is the partition count above which a topic gets one summary row instead of a row for each partition.
// The table of losses still lists each partition that lost records.
const maxPartitionRows = 16

func (r *restoreResult) writeTopics(w io.Writer) error {
	var rows [][]string
	summed := false
	for _, topic := range r.Topics {
		if len(topic.Partitions) > maxPartitionRows {
			rows, summed = append(rows, topicRow(&topic)), true
			continue
		}
		for _, p := range topic.Partitions {
			offsets := fmt.Sprintf("%d–%d", p.Start, p.End) + unreadableText(p)
			switch {
			case !topic.Tiered:
				offsets = "not in the bucket"
			case p.Start == p.End:
				offsets = fmt.Sprintf("none, starts at %d", p.End)
			}
			rows = append(rows, []string{topic.Name, strconv.Itoa(int(p.Partition)), offsets, cli.Decimal(p.NextOffset),
				cli.Decimal(p.Segments), human.Bytes(p.Bytes), strconv.Itoa(p.Found), cmp.Or(p.CompleteUntil, "-")})
		}
	}
	err := cli.Table(w, []string{
		"TOPIC", "PARTITION", "OFFSETS", "NEXT OFFSET", "SEGMENTS", "BYTES", "NEWER THAN CHECKPOINT", "COMPLETE UNTIL",
	}, rows)
	if summed {
		fmt.Fprintf(w, "Topics with more than %d partitions have one row; `-f json` lists each partition.\n",
			maxPartitionRows)
	}
	return err
}

// unreadableText qualifies the restored offsets of partitions. It returns "" if all can be read.
func unreadableText(partitions ...firn.RestoredPartition) string {
	count := int64(0)
	for _, p := range partitions {
		for _, unreadable := range p.Unreadable {
			count += unreadable.End - unreadable.Start
		}
	}
	if count == 0 {
		return ""
	}
	return fmt.Sprintf(", %d unreadable", count)
}

// topicRow returns one table row that summarizes all partitions of a topic.
func topicRow(topic *firn.RestoredTopic) []string {
	sum := topic.Partitions[0]
	offsets, highestNext := sum.End-sum.Start, sum.NextOffset
	for _, p := range topic.Partitions[1:] {
		offsets, sum.Segments, sum.Bytes = offsets+p.End-p.Start, sum.Segments+p.Segments, sum.Bytes+p.Bytes
		sum.Found, sum.CompleteUntil = sum.Found+p.Found, min(sum.CompleteUntil, p.CompleteUntil)
		sum.NextOffset, highestNext = min(sum.NextOffset, p.NextOffset), max(highestNext, p.NextOffset)
	}
	restored, next := fmt.Sprintf("%d in all", offsets)+unreadableText(topic.Partitions...), cli.Decimal(sum.NextOffset)
	if !topic.Tiered {
		restored = "not in the bucket"
	}
	if highestNext > sum.NextOffset {
		next += " to " + cli.Decimal(highestNext)
	}
	return []string{topic.Name, fmt.Sprintf("all %d", len(topic.Partitions)), restored, next, cli.Decimal(sum.Segments),
		human.Bytes(sum.Bytes), strconv.Itoa(sum.Found), cmp.Or(sum.CompleteUntil, "-")}
}

func (r *restoreResult) writeNextSteps(w io.Writer) {
	if r.Drill {
		fmt.Fprintln(w, "\nIf the old cluster still runs and uses this same store, it stops uploading.")
	} else {
		fmt.Fprintln(w, "\nA restore, even of one topic, takes over the whole old cluster: if that still runs, it stops "+
			"uploading.")
	}
	if r.RestoredBefore {
		fmt.Fprintf(w, "Cluster %s was itself created by a restore, and has uploaded nothing since. If that\n"+
			"restore ran on another node, this one replaces it, and that node's directories must be emptied.\n", r.From)
	}
	switch {
	case r.DryRun:
	case r.AddedToNode:
		fmt.Fprintf(w, "\nAdded %s to cluster %s in %.1f s: start the node with `firn serve` and its usual settings.\n",
			human.Count(len(r.Topics), "topic"), r.Cluster, r.Seconds)
	case r.OtherNodes:
		fmt.Fprintf(w, "\nCreated cluster %s in %.1f s: start this node with `firn serve` and the same settings.\n"+
			"Then start the other nodes with empty directories, and do not run the restore on them.\n",
			r.Cluster, r.Seconds)
	default:
		fmt.Fprintf(w, "\nCreated cluster %s in %.1f s: start it with `firn serve` and the same settings.\n",
			r.Cluster, r.Seconds)
	}
}

func (r *restoreResult) writeDeleted(w io.Writer) {
	for _, topic := range r.DeletedTopics {
		bytes := int64(0)
		for _, p := range topic.Partitions {
			bytes += p.Bytes
		}
		fmt.Fprintf(w, "Topic %s with id %s (%s) stays deleted; `firn undo topic` brings it back.\n", topic.Name, topic.ID,
			human.Bytes(bytes))
	}
	for _, folder := range r.OrphanedFolders {
		fmt.Fprintf(w, "The bucket keeps %s, which belongs to a topic that was deleted or is in no checkpoint. firn does "+
			"not serve or delete its objects.\n", folder)
	}
}

// maxDamageLines limits how many unreadable objects the text output lists for each partition, and for the backup.
const maxDamageLines = 10

func (r *restoreResult) writeDamage(w io.Writer) {
	for _, topic := range slices.Concat(r.Topics, r.DeletedTopics) {
		for _, p := range topic.Partitions {
			for _, damaged := range p.Damaged[:min(len(p.Damaged), maxDamageLines)] {
				fmt.Fprintf(w, "%s-%d: %s.\n", topic.Name, p.Partition, damaged)
			}
			if p.Unchecked != "" {
				fmt.Fprintf(w, "%s-%d: not checked: %s.\n", topic.Name, p.Partition, p.Unchecked)
			}
			if more := len(p.Damaged) - maxDamageLines; more > 0 {
				fmt.Fprintf(w, "%s-%d: %d more, which `-f json` lists.\n", topic.Name, p.Partition, more)
			}
		}
	}
}

func (r *restoreResult) writeRewinds(w io.Writer) error {
	if r.GroupsConsistent && len(r.Rewinds) == 0 {
		if r.GroupsRewound {
			fmt.Fprintln(w, "No offset was rewound.")
		}
		return nil
	}
	if !r.GroupsRewound {
		if r.Offsets > 0 && !r.lostRecords() { // if records were lost, writeLastWarning prints a warning instead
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
	fmt.Fprintf(w, "%s rewound to %s.\n", human.Count(len(r.Rewinds), "offset"), target)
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
