package check

import (
	"cmp"
	"context"
	"errors"
	"math"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/firnlog/firn/broker/record"
	"github.com/firnlog/firn/cluster/link"
	"github.com/firnlog/firn/cluster/link/source"
	"github.com/firnlog/firn/internal/kafka"
)

// These constants limit the load that sampling puts on the source, which rarely has a partition's first records cached.
// Every topic gets at least one sample, even beyond maxSamples.
const (
	maxSamples      = 1000
	sampleBytes     = 64 << 10
	parallelSamples = 4
	sampleTimeout   = 20 * time.Second
)

// topic is a selected topic of the source, with what is known of its records.
type topic struct {
	*source.Topic
	here             link.PreviewTopic
	records, largest int64 // the number of offsets in all partitions, and in the largest partition
	sample
}

// sample summarizes the first batches read from some of a topic's partitions.
type sample struct {
	bytes, offsets int64
	oldest         int64 // the lowest max timestamp of the sampled batches, or 0
	legacy         bool
	corrupt, err   error
}

// size estimates how many bytes a number of offsets takes, from the sample's average.
func (s *sample) size(offsets int64) int64 {
	return int64(float64(offsets) * float64(s.bytes) / float64(max(s.offsets, 1)))
}

type position struct {
	partition kafka.TopicPartition
	offset    int64
}

// readOffsets counts the records, and returns the start offset of each non-empty partition, by topic.
func (r *run) readOffsets(ctx context.Context) map[string][]position {
	starts, ends := r.client.Offsets(ctx, r.partitions, source.Start), r.client.Offsets(ctx, r.partitions, source.End)
	filled := map[string][]position{}
	for _, t := range r.topics {
		for index := range t.Partitions {
			tp := kafka.TopicPartition{Topic: t.Name, Partition: int32(index)}
			start, count := starts[tp].Value.Offset, ends[tp].Value.Offset-starts[tp].Value.Offset
			if err := cmp.Or(starts[tp].Err, ends[tp].Err); err != nil {
				r.add(unavailable(err), tp.String())
			} else if count > 0 {
				t.records, t.largest = t.records+count, max(t.largest, count)
				filled[t.Name] = append(filled[t.Name], position{tp, start})
			}
		}
		r.report.Records += t.records
	}
	return filled
}

func unavailable(err error) kind {
	return kind{Error, "unavailable", "The source does not serve these topics or partitions",
		"Check that their leaders are up, and that this cluster reaches the addresses that they advertise."}.because(err)
}

// checkRecords reads the first records of each topic, to test the Read permission and the message format, and to
// estimate the size.
func (r *run) checkRecords(ctx context.Context) {
	filled := r.readOffsets(ctx)
	ctx, cancel := context.WithTimeout(ctx, sampleTimeout)
	defer cancel()
	var reading errgroup.Group
	reading.SetLimit(parallelSamples)
	for _, t := range r.topics {
		starts := filled[t.Name][:min(len(filled[t.Name]), max(maxSamples/len(r.topics), 1))]
		if len(starts) == 0 { // for an empty topic, fetch out of range, which tests the permission without waiting
			starts = []position{{kafka.TopicPartition{Topic: t.Name}, math.MaxInt64}}
		}
		reading.Go(func() error {
			t.read(ctx, r.client, starts)
			return nil
		})
	}
	_ = reading.Wait()
	sized := true
	r.report.Bytes = 0
	for _, t := range r.topics {
		r.judgeSample(t)
		r.report.Bytes += t.size(t.records)
		sized = sized && (t.records == 0 || t.offsets > 0)
	}
	if !sized {
		r.report.Bytes = -1
	}
}

func (s *sample) read(ctx context.Context, client *source.Client, starts []position) {
	for _, start := range starts {
		fetched, err := client.Read(ctx, start.partition, start.offset, sampleBytes)
		if err == nil {
			s.add(fetched.RecordBatches, start.offset)
		} else if !errors.Is(err, kafka.OffsetOutOfRange) {
			s.err = cmp.Or(ctx.Err(), err)
			return
		}
	}
}

func (s *sample) add(data []byte, offset int64) {
	s.legacy = s.legacy || record.IsLegacy(data)
	data, err := record.ConvertLegacy(data)
	for err == nil {
		var batch record.Batch
		if batch, data, err = record.Next(data); err != nil {
			break
		}
		s.bytes += int64(len(batch))
		s.offsets += batch.NextOffset() - min(offset, batch.BaseOffset())
		if at := batch.MaxTimestamp(); at > 0 {
			s.oldest = min(cmp.Or(s.oldest, at), at)
		}
		offset, err = batch.NextOffset(), batch.VerifyCRC()
	}
	if !errors.Is(err, record.ErrShort) {
		s.corrupt = err
	}
}

func (r *run) judgeSample(t *topic) {
	switch {
	case errors.Is(t.err, kafka.TopicAuthorizationFailed):
		r.add(kind{Error, "read-permission", "The link may not read the records of these topics",
			r.grant("Read on them") + " Or leave them out with --exclude."}, t.Name)
	case errors.Is(t.err, context.DeadlineExceeded), t.err == nil && t.corrupt == nil && t.records > 0 && t.offsets == 0:
		r.add(kind{Warning, "not-checked", "The source did not return the first records of these topics in time",
			"Repeat the check, or check fewer topics with --from and --topics."}, t.Name)
	case t.err != nil:
		r.add(unavailable(t.err), t.Name)
	case t.corrupt != nil:
		r.add(kind{Error, "corrupt", "These topics have a corrupt batch among their first records, where the copy stops",
			"At the source, elect another replica or delete the records up to that batch."}, t.Name)
	}
	if t.legacy {
		r.add(kind{Info, "old-format", "These topics start with message format 0 or 1. The link converts such records " +
			"to format 2, with the same offsets", ""}, t.Name)
	}
}
