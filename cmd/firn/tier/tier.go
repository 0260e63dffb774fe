package tier

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strconv"
	"time"

	"github.com/spf13/cobra"

	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/cmd/firn/cli"
	"github.com/firnlog/firn/internal/human"
	"github.com/firnlog/firn/internal/verdict"
)

// Command is `firn tier`. The argument more lists additional subcommands, which do not use the HTTP API.
func Command(more ...*cobra.Command) *cobra.Command {
	return cli.CommandGroup(&cobra.Command{Use: "tier", Short: "Inspect and verify tiered storage"}, append(more,
		statusCommand(),
		usageCommand(),
		uploadCommand(),
		listCommand(),
		verifyCommand(),
		packCommand(),
		dropCommand(),
		garbageCommand(),
		pinsCommand(),
		attachCommand(),
		detachCommand(),
	)...)
}

// tierStatus is the result of `tier status`.
type tierStatus view.TierStatus

func statusCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "status [TOPIC…]",
		Short: "Show how much of each tiered partition is in the bucket, and the attached clusters",
		Long: "Show how much of each tiered partition is in the bucket, and the attached clusters.\n\n" +
			"AT RISK is the age of the oldest record that a restore would lack if all disks were lost now.\n" +
			"TO UPLOAD counts only sealed segments. The lines below the table are about the whole cluster:\n" +
			"a restore would be whole, behind, unknown or damaged. Unless it is whole, the column STATE\n" +
			"shows the state of each topic.",
	}
	server := cli.AddHTTPFlag(cmd)
	return cli.PrintResult(cmd, func(cmd *cobra.Command, topics []string) (*tierStatus, error) {
		var status tierStatus
		if err := server.Get(cmd.Context(), view.PathTier, &status); err != nil {
			return nil, err
		}
		for _, topic := range topics {
			if !slices.ContainsFunc(status.Partitions, func(p view.TierPartition) bool { return p.Topic == topic }) {
				return nil, fmt.Errorf("topic %s is not tiered: see `firn tier status`, or set remote.storage.enable=true with "+
					"`firn topic alter`", topic)
			}
		}
		status.Partitions = slices.DeleteFunc(status.Partitions, func(p view.TierPartition) bool {
			return len(topics) > 0 && !slices.Contains(topics, p.Topic)
		})
		if status.Partitions == nil {
			status.Partitions = []view.TierPartition{}
		}
		return &status, nil
	})
}

// WriteText prints a table of the partitions, followed by the backup status and the attached clusters. The PLAIN column
// (size before packing) appears only if packing saves space, and LEADER only if a broker other than the queried one
// leads a partition.
func (s *tierStatus) WriteText(w io.Writer) error {
	header := []string{
		"TOPIC", "PARTITION", "LOG START", "REMOTE", "OBJECTS", "BYTES", "LOCAL", "BYTES", "TO UPLOAD", "AT RISK",
	}
	const plainColumn = 6
	packed := slices.ContainsFunc(s.Partitions, func(p view.TierPartition) bool { return p.PlainBytes > p.Bytes })
	if packed {
		header = slices.Insert(header, plainColumn, "PLAIN")
	}
	troubled := s.Risk != nil && len(s.Risk.Reasons) > 0
	if troubled {
		header = append(header, "STATE")
	}
	several := slices.ContainsFunc(s.Partitions, func(p view.TierPartition) bool {
		return p.Leader >= 0 && p.Leader != s.Broker
	})
	if several {
		header = append(header, "LEADER")
	}
	rows := make([][]string, 0, len(s.Partitions))
	for _, p := range s.Partitions {
		row := []string{p.Topic, strconv.Itoa(int(p.Partition)), knownOffset(p.LogStart),
			fmt.Sprintf("%d–%d", p.Start, p.End), cli.Decimal(p.Segments), human.Bytes(p.Bytes),
			s.localRange(p), localSize(p.LocalBytes), localSize(p.UploadLagBytes), atRisk(p.AtRiskMs, p.State)}
		if packed {
			row = slices.Insert(row, plainColumn, human.Bytes(p.PlainBytes))
		}
		if troubled {
			row = append(row, cmp.Or(p.State, "-"))
		}
		if several {
			row = append(row, knownOffset(int64(p.Leader)))
		}
		rows = append(rows, row)
	}
	if err := cli.Table(w, header, rows); err != nil {
		return err
	}
	writeIndexes(w, s.Partitions)
	if s.Risk != nil {
		fmt.Fprintf(w, "\n%s\n%s\n", s.Risk.Summary, backupText(s.Risk.Backup))
	}
	if len(s.Attachments) == 0 {
		return nil
	}
	fmt.Fprintln(w)
	return writeAttachments(w, s.Attachments)
}

// atRisk formats the age of the oldest record at risk. That age does not cover damaged objects.
func atRisk(ms *int64, state string) string {
	switch {
	case ms == nil || *ms < 0 || *ms == 0 && state == verdict.Damaged:
		return "-"
	case *ms == 0:
		return "nothing"
	}
	return wholeSeconds(*ms)
}

// wholeSeconds formats milliseconds as whole seconds. It rounds up, so that a short time is not shown as 0s.
func wholeSeconds(ms int64) string { return (time.Duration((ms+999)/1000) * time.Second).String() }

func backupText(b view.BackupStatus) string {
	switch {
	case !b.Enabled:
		return "The continuous backup is off (firn.backup.interval.ms). Committed offsets are restored from checkpoints."
	case b.Objects < 0:
		return "The continuous backup is on, but the controller has not reported its state."
	}
	return fmt.Sprintf("The continuous backup is on, with a restore point every %s: %s, %s.",
		time.Duration(b.IntervalMs)*time.Millisecond, human.Count(b.Objects, "object"), human.Bytes(b.Bytes))
}

// localRange formats the offset range on the leader's disk. If there is no range to show, it returns the reason: the
// topic is attached, the leader is another broker that has not reported it, or the log is offline.
func (s *tierStatus) localRange(p view.TierPartition) string {
	switch {
	case p.Attached && p.Leader >= 0:
		return "attached"
	case p.LocalStart >= 0:
		return fmt.Sprintf("%d–%d", p.LocalStart, p.LogEnd)
	case p.Leader >= 0 && p.Leader != s.Broker:
		return fmt.Sprint("on broker ", p.Leader)
	}
	return "offline"
}

func localSize(size int64) string {
	if size < 0 {
		return "-"
	}
	return human.Bytes(size)
}

func knownOffset(offset int64) string {
	if offset < 0 {
		return "-"
	}
	return cli.Decimal(offset)
}
