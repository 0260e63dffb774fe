package topic

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/url"
	"slices"
	"strconv"

	"github.com/spf13/cobra"

	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/cmd/firn/cli"
	"github.com/firnlog/firn/internal/human"
)

// topicCompaction is the result of `topic compact`: the latest known compaction status of a topic's partitions.
type topicCompaction view.TopicCompaction

func compactCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "compact TOPIC",
		Short: "Compact a topic now and wait for the result",
		Long: "Compact a topic now: roll the active segment and keep only the last record of each key. This ignores\n" +
			"min.cleanable.dirty.ratio, but respects min.compaction.lag.ms and delete.retention.ms. It also\n" +
			"retries partitions that were marked uncleanable. If the topic has a managed append table, it waits\n" +
			"for the next export, and fails if the table still lacks records.\n\n" +
			"In a cluster, every partition needs a leader, and all live replicas are compacted. Only the leader\n" +
			"compacts remote segments. The table shows the leaders' figures.",
		Args: cli.Takes(cobra.ExactArgs(1)),
	}
	server := cli.AddHTTPFlag(cmd)
	partitions := cmd.Flags().Int32SliceP("partitions", "p", nil, "compact only these partitions")
	return cli.PrintResult(cmd, func(cmd *cobra.Command, args []string) (*topicCompaction, error) {
		query := url.Values{}
		for _, partition := range *partitions {
			query.Add("partition", strconv.Itoa(int(partition)))
		}
		path := view.PathCompaction + "/" + url.PathEscape(args[0]) + "?" + query.Encode()
		return compactTopic(cmd.Context(), server, path, cmd.ErrOrStderr())
	})
}

// compactTopic starts compaction and waits for it to finish.
func compactTopic(ctx context.Context, server *cli.HTTPFlag, path string, progress io.Writer,
) (*topicCompaction, error) {
	var begun topicCompaction
	if err := server.Post(ctx, path, &begun); err != nil {
		return nil, err
	}
	seen, err := cli.Follow(ctx, &begun, func() (*topicCompaction, error) {
		var seen topicCompaction
		return &seen, server.Get(ctx, path, &seen)
	}, progress)
	if err != nil {
		return nil, err
	}
	return seen, seen.failures()
}

func (t *topicCompaction) Busy() bool {
	return slices.ContainsFunc(t.Partitions, func(p view.PartitionCompaction) bool { return p.Waiting })
}

// Progress returns a one-line summary of the compaction of all partitions.
func (t *topicCompaction) Progress() string {
	var read, toRead int64
	waiting := 0
	for _, p := range t.Partitions {
		if p.Waiting {
			waiting++
		}
		if p.Running {
			read, toRead = read+p.BytesRead, toRead+p.BytesToRead
		}
	}
	return fmt.Sprintf("%d of %d partitions left, %s of %s read in those being compacted", waiting, len(t.Partitions),
		human.Bytes(read), human.Bytes(toRead))
}

// failures returns the joined errors of the partitions that are uncleanable, whose compaction was aborted, or whose
// progress is unknown.
func (t *topicCompaction) failures() error {
	var failed []error
	for _, p := range t.Partitions {
		if p.Unknown != "" {
			failed = append(failed, fmt.Errorf("the progress of partition %d is unknown: %s", p.Partition, p.Unknown))
		}
		if p.SetAside != "" {
			failed = append(failed, fmt.Errorf("partition %d is uncleanable: %s", p.Partition, p.SetAside))
		}
		if p.BrokenOff != "" {
			failed = append(failed, fmt.Errorf("compaction of partition %d was aborted; fix the cause and run the command "+
				"again: %s",
				p.Partition, p.BrokenOff))
		}
	}
	return errors.Join(failed...)
}

func (t *topicCompaction) WriteText(w io.Writer) error {
	rows := make([][]string, 0, len(t.Partitions))
	for _, p := range t.Partitions {
		rows = append(rows, []string{strconv.Itoa(int(p.Partition)), cli.Decimal(p.Passes), cli.Decimal(p.EndOffset),
			human.Bytes(p.BytesRead), human.Bytes(p.BytesWritten), cli.Decimal(p.RecordsRead), cli.Decimal(p.RecordsKept),
			human.Bytes(p.DirtyBytes)})
	}
	return cli.Table(w, []string{"PARTITION", "PASSES", "CLEANED TO", "READ", "WRITTEN", "RECORDS", "KEPT", "DIRTY"}, rows)
}

// compactionNotes returns a note for each uncleanable partition. It returns none if the HTTP listener is unavailable
// or belongs to another cluster.
func compactionNotes(client *cli.Session, server *cli.HTTPFlag, topic *topicDescription) (notes []string) {
	if server.Find(client) != nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(client.Ctx, optionalTimeout)
	defer cancel()
	var seen topicCompaction
	err := server.Get(ctx, view.PathCompaction+"/"+url.PathEscape(topic.Topic), &seen)
	if err != nil || seen.TopicID != topic.ID {
		return nil
	}
	for _, p := range seen.Partitions {
		if p.SetAside != "" {
			notes = append(notes, fmt.Sprintf("the log cleaner marked partition %d uncleanable: %s; `firn topic compact` "+
				"retries it",
				p.Partition, p.SetAside))
		}
	}
	return notes
}
