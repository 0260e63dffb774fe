package reader

import (
	"fmt"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/cmd/firn/cli"
	"github.com/firnlog/firn/internal/query/records"
	"github.com/firnlog/firn/table/source"
)

// Resolving are the options of Source.Wanted.
type Resolving struct {
	CountRecords bool // -o -N counts committed records instead of offsets
	Repeats      bool // a later run reads what is held back or not uploaded yet, so that needs no report
}

// Wanted resolves -o, -p and Batches.Window to offset ranges, using the partitions' current offsets.
func (s *Source) Wanted(how Resolving) (wanted []source.Wanted, err error) {
	if err := s.CheckPartitions(); err != nil {
		return nil, err
	}
	bounds := map[int32]records.PartitionBounds{}
	if s.Client == nil {
		bounds, err = BucketBounds(s.Ctx, s.Bucket, s.snapshot, s.flags.Offsets, s.flags.Partitions)
		if err == nil && !how.Repeats {
			s.Unread, err = FindUnread(s.Ctx, s.Bucket, s.snapshot, s.flags.Offsets, bounds)
		}
	} else {
		err = s.Client.Retry(func() error {
			listed, err := records.ListBounds(s.Ctx, s.Client.Client, s.flags.Offsets, kgo.ReadCommitted(), []string{s.Topic})
			if err != nil {
				return err
			}
			return s.eachBounds(bounds, func(partition int32) (records.PartitionBounds, error) {
				return listed.Of(s.Ctx, s.Topic, partition)
			})
		})
	}
	if err != nil {
		return nil, err
	}
	var held records.Held
	for _, partition := range slices.Sorted(maps.Keys(bounds)) {
		b := bounds[partition]
		if s.flags.Offsets.HeldBack(b) {
			held.Add(s.Topic, partition, b.End)
		}
		offsets := s.flags.Offsets
		if how.CountRecords {
			if offsets, err = offsets.CountRecords(b, s.Batches.ScanOffsets(s.Ctx, partition)); err != nil {
				return nil, fmt.Errorf("find the newest records of %s partition %d: %w", s.Topic, partition, err)
			}
		}
		span := offsets.Resolve(b)
		if span.Note != "" {
			s.notePartition(partition, span.Note)
		}
		if s.Client == nil {
			b.End = -1 // unknown: the log may extend beyond the segments in the bucket
		}
		wanted = append(wanted, source.Wanted{
			Range: source.Range{Partition: partition, From: span.Start, To: span.End}, LogStart: b.LogStart, LogEnd: b.End,
		})
	}
	if note := held.Note(); note != "" && !how.Repeats {
		s.note("%s", note)
	}
	return wanted, s.Batches.Narrow(s.Ctx, wanted, s.notePartition)
}

func (s *Source) notePartition(partition int32, note string) {
	s.note("%s partition %d: %s", s.Topic, partition, note)
}

// CheckPartitions returns an error if -p names a partition that the topic lacks.
func (s *Source) CheckPartitions() error {
	for _, partition := range s.flags.Partitions {
		if partition < 0 || int(partition) >= s.Partitions {
			return cli.NoPartition(s.Topic, partition, s.Partitions)
		}
	}
	return nil
}

func (s *Source) eachBounds(into map[int32]records.PartitionBounds, of func(int32) (records.PartitionBounds, error),
) (err error) {
	for partition := int32(0); int(partition) < s.Partitions && err == nil; partition++ {
		if len(s.flags.Partitions) == 0 || slices.Contains(s.flags.Partitions, partition) {
			into[partition], err = of(partition)
		}
	}
	return err
}
