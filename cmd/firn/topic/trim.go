package topic

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/cmd/firn/cli"
	"github.com/firnlog/firn/internal/human"
	"github.com/firnlog/firn/internal/query/records"
	"github.com/firnlog/firn/internal/removal"
)

// trimmed is the result of `topic trim`.
type trimmed struct {
	Topic      string             `json:"topic"`
	Partitions []trimmedPartition `json:"partitions"`
}

// trimmedPartition describes the deletion of the offsets [From, To).
type trimmedPartition struct {
	Partition int32  `json:"partition"`
	From      int64  `json:"from"`
	To        int64  `json:"to"`
	Status    string `json:"status"`
	Error     string `json:"error,omitempty"`
}

func trimCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:     "trim TOPIC --before OFFSET|@TIME",
		Aliases: []string{"trim-prefix", "delete-records"},
		Short:   "Delete the records before an offset or a time",
		Long: "Delete the oldest records of a topic, also from tiered storage, by moving the log start offset. The\n" +
			"command says on stderr how many records that removes, and whether `firn undo records` can bring them\n" +
			"back. It counts offsets, which include transaction markers and records removed by compaction.\n\n" +
			"With a time, each partition then starts at its first record of that time or later. Older records\n" +
			"that arrived after that one stay. With -N, the command reads and keeps the last N records of each\n" +
			"partition, however many offsets they span.",
		Example: "  firn topic trim flights --before @2013-01-15 --dry-run\n" +
			"  firn topic trim flights -p 0 --before 4711\n" +
			"  firn topic trim flights --before end",
		Args: cli.Takes(cobra.ExactArgs(1)),
	}
	brokers := cli.AddBrokerFlag(cmd)
	before := cmd.Flags().String("before", "",
		"first record to keep: an offset, end, +N after the start, -N before the end, or a time such as @-30d")
	partitions := cmd.Flags().Int32SliceP("partitions", "p", nil, "trim only these partitions")
	dryRun := cmd.Flags().Bool("dry-run", false, "only show the offsets that would be deleted")
	cmd.ValidArgsFunction = cli.CompleteTopics(brokers, 1)
	return cli.PrintResult(cmd, func(cmd *cobra.Command, args []string) (*trimmed, error) {
		kept, err := parseKept(*before, time.Now())
		if err != nil {
			return nil, cli.UsageError(cmd, err)
		}
		client, err := brokers.Connect(cmd.Context())
		if err != nil {
			return nil, err
		}
		defer client.Close()
		t := &trimmed{Topic: args[0]}
		if err := client.Retry(func() error { return t.plan(client, *partitions, kept) }); err != nil {
			return nil, fmt.Errorf("nothing was deleted: %w", err)
		}
		if !*dryRun {
			err = t.run(client)
		}
		t.warnings(client, *dryRun).Print(cmd.ErrOrStderr())
		return t, err
	})
}

// parseKept parses --before and returns the range of records to keep.
func parseKept(before string, now time.Time) (records.OffsetRange, error) {
	kept, err := records.ParseOffsetRange(before, now)
	switch timed := kept.From.Kind == records.AtTimestamp; {
	case before == "":
		err = errors.New("missing --before: use an offset, @TIME, or end for all records")
	case kept.Bounded:
		err = fmt.Errorf("--before %s is a range: only the start of a log can be deleted", before)
	case timed && kept.From.Value > now.UnixMilli():
		err = fmt.Errorf("--before %s is in the future: to delete all records, use --before end", before)
	case timed && records.DigitsNote(kept.From.Value) != "":
		err = errors.New(records.DigitsNote(kept.From.Value))
	}
	return kept, err
}

func (t *trimmed) plan(client *cli.Session, partitions []int32, kept records.OffsetRange) error {
	topics, err := records.FindTopics(client.Ctx, client.Admin, []string{t.Topic})
	if err != nil {
		return err
	}
	choice := cli.PartitionChoice{t.Topic: partitions}
	if err := choice.Check(topics); err != nil {
		return err
	}
	listed, err := records.ListBounds(client.Ctx, client.Client, kept, kgo.ReadUncommitted(), []string{t.Topic})
	if err != nil {
		return err
	}
	t.Partitions = nil
	for _, p := range topics[t.Topic].Partitions.Sorted() {
		if !choice.Has(t.Topic, p.Partition) {
			continue
		}
		bounds, err := listed.Of(client.Ctx, t.Topic, p.Partition)
		if err != nil {
			return err
		}
		if kept.From.Kind == records.AtOffset && kept.From.Value > bounds.End {
			return fmt.Errorf("partition %d ends at offset %d, before %d: select partitions with -p, write a time as @TIME, "+
				"or use --before end", p.Partition, bounds.End, kept.From.Value)
		}
		counted, err := kept.CountRecords(bounds, records.ScanLeader(client.Ctx, client.Client, topics[t.Topic],
			kgo.ProcessFetchPartitionOpts{Topic: t.Topic, Partition: p.Partition}))
		if err != nil {
			return fmt.Errorf("find the newest records of partition %d: %w; --before also takes an offset", p.Partition, err)
		}
		one := trimmedPartition{Partition: p.Partition, From: bounds.LogStart, To: counted.Resolve(bounds).Start}
		if kept.From.Kind == records.AtTimestamp {
			keeps := func(ms int64) bool { return ms >= kept.From.Value }
			// Records without a timestamp may lie between a newer marker and the first record that the lookup finds.
			since := max(kept.From.Value, 0) - removal.MarkerGrace.Milliseconds()
			leader := client.Broker(int(topics[t.Topic].Partitions[p.Partition].Leader))
			bounds.FromTime, _, err = removal.FirstKeptMarker(client.Ctx, leader, t.Topic, p.Partition, since, bounds.FromTime)
			if err != nil {
				return fmt.Errorf("find the offset of that time in partition %d: %w", p.Partition, err)
			}
			if one.To, err = firstKept(client, topics[t.Topic], p.Partition, bounds, keeps); err != nil {
				return fmt.Errorf("%w; --before also takes an offset", err)
			}
		}
		one.Status = "unchanged"
		if one.To > one.From {
			one.Status = "would be trimmed"
		}
		t.Partitions = append(t.Partitions, one)
	}
	return nil
}

func (t *trimmed) run(client *cli.Session) error {
	var offsets kadm.Offsets
	for _, p := range t.Partitions {
		if p.To > p.From {
			offsets.AddOffset(t.Topic, p.Partition, p.To, -1)
		}
	}
	if len(offsets) == 0 {
		return nil
	}
	responses, requestErr := client.Admin.DeleteRecords(client.Ctx, offsets)
	var failed []error
	for i := range t.Partitions {
		p := &t.Partitions[i]
		if p.To <= p.From {
			continue
		}
		response, found := responses.Lookup(t.Topic, p.Partition)
		err := response.Err
		if !found {
			err = cmp.Or(cli.BrokerFailure(requestErr), cli.ErrIncompleteResponse)
		}
		switch {
		case errors.Is(err, kerr.PolicyViolation): // DeleteRecords responses carry no error message, so supply one
			err = cli.KafkaError(err, "the topic is read-only, under a legal hold, or has no delete in its cleanup.policy")
		case errors.Is(err, kerr.RequestTimedOut):
			err = cli.KafkaError(err, "the records may have been deleted: see `firn topic describe`")
		}
		p.Status = "trimmed"
		if err != nil {
			p.Status, p.Error = "failed", err.Error()
			failed = append(failed, fmt.Errorf("trim %s partition %d: %w", t.Topic, p.Partition, err))
		}
	}
	return cli.Failures("partition", len(offsets[t.Topic]), failed)
}

func (t *trimmed) warnings(client *cli.Session, dryRun bool) Warnings {
	var removed int64
	for _, p := range t.Partitions {
		if p.Error == "" {
			removed += p.To - p.From
		}
	}
	if removed == 0 {
		return nil
	}
	client = client.Within(countTimeout)
	defer client.Cancel(nil)
	verb, undo := "removed", removal.UndoUnknown
	if dryRun {
		verb = "would remove"
	}
	if configs, err := client.DescribeConfigs(kmsg.ConfigResourceTypeTopic, t.Topic); err == nil {
		undo = newUndoCheck(client).possible(t.Topic, Change{}.overrides(configs))
	}
	return Warnings{t.Topic: {fmt.Sprintf("%s %s; %s", verb, human.Count(int(removed), "record"),
		undo.Text("`firn undo records "+t.Topic+"` brings them back"))}}
}

func (t *trimmed) WriteText(w io.Writer) error {
	var rows [][]string
	for _, p := range t.Partitions {
		rows = append(rows, []string{
			fmt.Sprint(p.Partition), cli.Decimal(p.From), cli.Decimal(p.To), cli.StatusText(p.Status, p.Error),
		})
	}
	return cli.Table(w, []string{"PARTITION", "OLD START", "NEW START", "STATUS"}, rows)
}
