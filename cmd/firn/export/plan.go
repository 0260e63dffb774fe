package export

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/cmd/firn/cli"
	"github.com/firnlog/firn/cmd/firn/consume"
	"github.com/firnlog/firn/internal/records"
	"github.com/firnlog/firn/table/export"
)

func planCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "plan TOPIC --to DIR",
		Short: "Divide an export into splits for other processes to write",
		Long: "Write an export plan to the destination, and print it. `firn export run` writes a split, and\n" +
			"`firn export commit` completes the plan. Until then, this command prints the same plan again.",
		Example: "  firn export plan flights --to s3://lake/flights >plan.json",
		Args:    cli.Takes(cobra.ExactArgs(1)),
	}
	f := newFlags(cmd)
	f.jobs = 1 // the splits run elsewhere, so the local CPU count is irrelevant
	f.addSourceFlags()
	f.addPlanFlags()
	cli.PrintResult(cmd, func(_ *cobra.Command, args []string) (*printedPlan, error) {
		s, err := f.begin(args[0])
		if err != nil {
			return nil, err
		}
		defer s.close()
		request := s.request()
		request.InSteps = true
		plan, _, err := s.Open(s.ctx, s, request)
		if err != nil {
			return nil, s.explain(err)
		}
		return newPrintedPlan(plan, s.destination), nil
	})
	format := cmd.Flags().Lookup("format") // plans are read by programs, so default to JSON
	format.DefValue = cli.FormatJSON
	_ = format.Value.Set(cli.FormatJSON) // cannot fail for a string flag
	return cmd
}

func (s *session) request() export.Request {
	return export.Request{
		To: s.destination.url.String(), Topic: s.topic, TopicID: s.topicID, Partitions: s.partitions,
		Layout: s.flags.layout, SplitBytes: int64(s.flags.splitBytes), Jobs: s.flags.jobs,
		NamedRegistry: s.flags.registry.Named(), Once: s.flags.every == 0, ContinueAfter: s.flags.earlierTopic,
	}
}

// Complete implements export.Topic.
func (s *session) Complete(ctx context.Context, last *export.Plan, request *export.Request) (err error) {
	switch {
	case last == nil || last.Number == 0:
	case last.TopicID != s.topicID.Hex():
		s.note("topic %s has a different id than in the last run: its records are appended, and offsets may repeat", s.topic)
	case s.flags.offsets.From.Kind != records.AtStart && !s.continued:
		s.note("continuing where plan %d ended: the start of -o applies only to a partition's first run", last.Number)
	}
	if s.source.Window = request.Layout.Window; last != nil && last.Layout.Window != s.source.Window {
		s.source.Window = last.Layout.Window
		s.note("continuing with the time window of the first run: %s", s.source.Window)
	}
	s.continued = true
	s.warnOfCompaction()
	if request.Wanted, err = s.wanted(); err != nil {
		return err
	}
	from, idle := map[int32]int64{}, last != nil
	for _, w := range request.Wanted {
		from[w.Partition] = request.Start(last, w)
		idle = idle && from[w.Partition] >= w.To
	}
	if !idle {
		if err := s.checkOwner(ctx); err != nil {
			return err
		}
	}
	return s.takePin(from)
}

// compactionWarning returns a warning if a read of a compacted topic ends in the past, and otherwise "".
func (s *session) compactionWarning(window records.Window) string {
	switch {
	case s.client == nil:
		return consume.CheckpointWarning(s.snapshot)
	case consume.EndsInThePast(s.flags.offsets, window, time.Now()):
		return consume.CompactionWarning(s.client, s.topic)
	}
	return ""
}

// warnOfCompaction prints compactionWarning, once for each command.
func (s *session) warnOfCompaction() {
	if s.compactionChecked {
		return
	}
	s.compactionChecked = true
	if warning := s.compactionWarning(s.source.Window); warning != "" {
		s.note("%s", warning)
	}
}

// wanted resolves -o, -p and the time window to offset ranges, using the partitions' current offsets.
func (s *session) wanted() (wanted []export.Wanted, err error) {
	if err := s.checkPartitions(); err != nil {
		return nil, err
	}
	bounds := map[int32]records.PartitionBounds{}
	if s.client == nil {
		bounds, err = consume.BucketBounds(s.ctx, s.bucket, s.snapshot, s.flags.offsets, s.flags.partitions)
	} else {
		err = s.client.Retry(func() error {
			listed, err := records.ListBounds(s.ctx, s.client.Client, s.flags.offsets, kgo.ReadCommitted(), []string{s.topic})
			if err != nil {
				return err
			}
			return s.eachBounds(bounds, func(partition int32) (records.PartitionBounds, error) {
				return listed.Of(s.ctx, s.topic, partition)
			})
		})
	}
	if err != nil {
		return nil, err
	}
	var held records.Held
	for _, partition := range slices.Sorted(maps.Keys(bounds)) {
		b := bounds[partition]
		if s.flags.offsets.HeldBack(b) {
			held.Add(s.topic, partition, b.End)
		}
		offsets := s.flags.offsets
		if s.countRecords {
			if offsets, err = offsets.CountRecords(b, s.source.ScanOffsets(s.ctx, partition)); err != nil {
				return nil, fmt.Errorf("find the newest records of %s partition %d: %w", s.topic, partition, err)
			}
		}
		span := offsets.Resolve(b)
		if span.Note != "" {
			s.notePartition(partition, span.Note)
		}
		if s.client == nil {
			b.End = -1 // unknown: the log may extend beyond the segments in the bucket
		}
		wanted = append(wanted, export.Wanted{
			Range: export.Range{Partition: partition, From: span.Start, To: span.End}, LogStart: b.LogStart, LogEnd: b.End,
		})
	}
	if note := held.Note(); note != "" && s.flags.every == 0 { // with --every, a later run exports those records
		s.note("%s", note)
	}
	return wanted, s.source.Narrow(s.ctx, wanted, s.notePartition)
}

func (s *session) notePartition(partition int32, note string) {
	s.note("%s partition %d: %s", s.topic, partition, note)
}

func (s *session) checkPartitions() error {
	for _, partition := range s.flags.partitions {
		if partition < 0 || int(partition) >= s.partitions {
			return cli.NoPartition(s.topic, partition, s.partitions)
		}
	}
	return nil
}

func (s *session) eachBounds(into map[int32]records.PartitionBounds, of func(int32) (records.PartitionBounds, error),
) (err error) {
	for partition := int32(0); int(partition) < s.partitions && err == nil; partition++ {
		if len(s.flags.partitions) == 0 || slices.Contains(s.flags.partitions, partition) {
			into[partition], err = of(partition)
		}
	}
	return err
}
