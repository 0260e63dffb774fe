package node

import (
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"

	"github.com/firnlog/firn"
	"github.com/firnlog/firn/cmd/firn/cli"
	"github.com/firnlog/firn/internal/human"
	"github.com/firnlog/firn/internal/verdict"
	"github.com/firnlog/firn/node/restore"
)

// restoreLoss summarizes the offsets of tiered topics that a restore could not recover.
type restoreLoss struct {
	rows                 [][]string
	partitions           int // number of partitions with lost offsets, excluding deleted topics
	reported, unreported int
	earliestReport       string
}

func (r *restoreResult) loss() (loss restoreLoss) {
	for i, topic := range slices.Concat(r.Topics, r.DeletedTopics) {
		if i >= len(r.Topics) {
			topic.Name += " (deleted)"
		}
		for _, p := range topic.Partitions {
			switch {
			case p.ReportedAt != "":
				loss.reported++
				if loss.reported == 1 || p.ReportedAt < loss.earliestReport {
					loss.earliestReport = p.ReportedAt
				}
			case topic.Tiered && i < len(r.Topics):
				loss.unreported++
			}
			ranges := slices.Concat(p.Unreadable, p.Lost)
			if i < len(r.Topics) {
				loss.partitions += min(len(ranges), 1)
			}
			for _, lost := range ranges {
				loss.rows = append(loss.rows, []string{topic.Name, strconv.Itoa(int(p.Partition)),
					fmt.Sprintf("%d–%d", lost.Start, lost.End), cli.Decimal(lost.End - lost.Start),
					cli.Decimal(p.NextOffset)})
			}
		}
	}
	return loss
}

// lostRecords reports whether a tiered topic is known to have lost records, because a leader had reported, or a group
// had committed, an offset that was not restored.
func (r *restoreResult) lostRecords() bool {
	tiered := map[string]bool{}
	for _, topic := range r.Topics {
		tiered[topic.Name] = topic.Tiered
	}
	return r.LostOffsets > 0 ||
		slices.ContainsFunc(r.Clamps, func(c firn.RestoreClamp) bool { return tiered[c.Topic] })
}

func (r *restoreResult) writeLoss(w io.Writer) error {
	loss := r.loss()
	if loss.reported+loss.unreported+len(loss.rows) == 0 {
		return nil
	}
	fmt.Fprintln(w)
	if len(loss.rows) > 0 {
		header := []string{"TOPIC", "PARTITION", "LOST OFFSETS", "COUNT", "NEXT OFFSET"}
		if err := cli.Table(w, header, loss.rows); err != nil {
			return err
		}
		r.writeLossTotal(w, loss.partitions)
	} else if loss.reported > 0 && r.readable() {
		fmt.Fprintf(w, "No offset had been reported beyond the restored end in %s.\n",
			human.Count(loss.reported, "partition"))
	}
	if loss.reported > 0 {
		fmt.Fprintf(w, "Records written after a partition's last report may be lost too. The oldest report is "+
			"from %s.\n", loss.earliestReport)
	}
	if loss.unreported > 0 {
		fmt.Fprintf(w, "The loss is unknown in %s: the checkpoint does not say how far those logs had come. "+
			"It has\nno report of their leaders.\n", human.Count(loss.unreported, "partition"))
	}
	if r.OffsetsReused == restore.ReuseRequested {
		fmt.Fprintln(w, "As requested, new records get the offsets of lost ones. A reader that stores its own offsets "+
			"skips new\nrecords, unless you move it back to the restored end.")
	}
	return nil
}

func (r *restoreResult) writeLossTotal(w io.Writer, partitions int) {
	if partitions == 0 {
		fmt.Fprintln(w, "These records were deleted, but an undo cannot bring them back.")
		return
	}
	fmt.Fprintf(w, "Known to be lost: %s in %s.", human.Count(r.LostOffsets, "offset"),
		human.Count(partitions, "partition"))
	if r.State == verdict.Whole {
		fmt.Fprint(w, " Records that await their upload leave the state whole.")
	}
	fmt.Fprintln(w)
}

func (r *restoreResult) writeForgottenProducers(w io.Writer) {
	var topics []string
	for _, topic := range slices.Concat(r.Topics, r.DeletedTopics) {
		if topic.MayForgetProducers {
			topics = append(topics, topic.Name)
		}
	}
	if len(topics) > 0 {
		fmt.Fprintf(w, "WARNING: producers with ids from Kafka or from a cluster that 0.1 created may be forgotten, and "+
			"their retries\nstored twice. Before the node starts, stop the old producers of: %s.\n", strings.Join(topics, ", "))
	}
}

func (r *restoreResult) writeLimits(w io.Writer) {
	if len(r.Limits) > 0 {
		fmt.Fprintln(w)
	}
	for _, l := range r.Limits {
		old := "the old cluster had " + quotedIfEmpty(l.Safe)
		if !l.Known {
			old = "the checkpoint does not have the old cluster's value"
		}
		differs := fmt.Sprintf("%s is %s on this node, and %s.", l.Name, quotedIfEmpty(l.Value), old)
		if len(l.KeptOn) > 0 {
			fmt.Fprintf(w, "%s\nThe restore sets %s=%s on: %s.\n", differs, l.TopicSetting, l.Safe,
				strings.Join(l.KeptOn, ", "))
			continue
		}
		fmt.Fprintf(w, "%s\nThe restored cluster keeps %s=%s until `firn broker config` changes it.\n", differs, l.Name,
			l.Safe)
	}
}

func quotedIfEmpty(value string) string {
	if value == "" {
		return `""`
	}
	return value
}

// writeLastWarning warns if an inexact restore has lost records and groups were not rewound. It comes last in the
// report, so that an operator cannot miss it.
func (r *restoreResult) writeLastWarning(w io.Writer) {
	if r.GroupsRewound || r.GroupsConsistent || !r.lostRecords() {
		return
	}
	const ahead = "WARNING: records are lost, and groups were not rewound: they skip input whose results are lost."
	switch {
	case r.Offsets == 0:
		fmt.Fprintln(w, "WARNING: records are lost, and there were no groups to rewind.")
	case r.DryRun:
		fmt.Fprintln(w, ahead+" To rewind them, add --rewind-groups complete.")
	case r.AddedToNode:
		fmt.Fprintln(w, ahead+" Move them back with `firn group seek` before they start.")
	default:
		fmt.Fprintf(w, "%s To rewind them, empty the directories before the first start, and restore again with "+
			"--cluster %s --take-over %s --rewind-groups complete.\n", ahead, r.From, r.Cluster)
	}
}
