package survey

import (
	"context"
	"fmt"
	"iter"
	"slices"
	"time"

	"github.com/firnlog/firn/broker/replica"
	"github.com/firnlog/firn/broker/storage"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/tiering/manifest"
)

const (
	// manifestTimeout is how long an RPC handler waits for the older parts of a manifest to load from the bucket. It then
	// falls back to their summaries in the metadata.
	manifestTimeout = time.Second
	// maxLookups limits the offsets that one request looks up in the state database, because each lookup allocates up to 8
	// KB. The remaining offsets use the coarser summaries of manifest.Overview.
	maxLookups = 200
)

// led yields the partitions of the wanted topics that this broker leads, with their logs.
func (b *Broker) led(wanted func(kafka.TopicID) bool) iter.Seq2[*replica.Partition, *storage.Log] {
	return func(yield func(*replica.Partition, *storage.Log) bool) {
		for _, p := range b.options.Replicas.Partitions() {
			if p.Leader() != b.options.NodeID || !wanted(p.ID().ID) {
				continue
			}
			if log, err := p.Log(); err == nil && !yield(p, log) {
				return
			}
		}
	}
}

func (b *Broker) logs(ctx context.Context, question logsQuestion) (logsAnswer, error) {
	ctx, cancel := context.WithTimeout(ctx, manifestTimeout)
	defer cancel()
	named := map[kafka.TopicID]bool{}
	for _, topic := range question.Topics {
		named[topic] = true
	}
	wanted := func(topic kafka.TopicID) bool { return question.All || named[topic] }
	answer := logsAnswer{Rates: map[kafka.TopicID]float64{}}
	for topic, rate := range b.traffic.last().rates {
		if wanted(topic) {
			answer.Rates[topic] = rate
		}
	}
	var doubtful []int
	for p, log := range b.led(wanted) {
		if len(answer.Logs) == cap(answer.Logs) { // double the capacity: append would grow a large slice in many small steps
			answer.Logs = slices.Grow(answer.Logs, len(answer.Logs))
		}
		remoteEnd, uploads := int64(replica.NoUploadLag), int64(0)
		var overview manifest.Overview
		if question.Depth >= Times || question.Depth >= Uploads && p.Config().RemoteStorageEnable {
			overview, _ = b.options.Manifests.Overview(p.ID()) // after an error, the partition counts as not tiered
			if overview.Tier != nil && p.Config().RemoteStorageEnable {
				remoteEnd, uploads = overview.Tier.End, recentUploads(overview.Ranges)
			}
		}
		told := newLog(p.ID(), replica.DescribeLog(log, remoteEnd))
		told.Uploads = uploads
		if question.Depth >= Times && told.End > told.Start &&
			b.addTimes(ctx, &told, p.TopicPartition(), log, b.remoteFrom(ctx, p.ID(), overview, told.Start)) {
			doubtful = append(doubtful, len(answer.Logs))
		}
		answer.Logs = append(answer.Logs, told)
	}
	b.correctAll(ctx, answer.Logs, doubtful)
	return answer, nil
}

// recentUploads counts the objects whose last record was appended within the last hour.
func recentUploads(items []command.Summary) (uploads int64) {
	since := time.Now().Add(-time.Hour).UnixMilli()
	for _, s := range items {
		switch {
		case s.LastAppendedAt < since:
		case s.Level == 0 || s.FirstAppendedAt >= since:
			uploads += s.Segments
		default: // a summary of several segments partly overlaps the hour: count them in proportion
			uploads += s.Segments * (s.LastAppendedAt - since) / (s.LastAppendedAt - s.FirstAppendedAt)
		}
	}
	return uploads
}

// remoteFrom returns the manifest summaries from an offset on. If the offset is inside a manifest part in the bucket,
// it reads that part to drop the earlier segments. If that fails, it returns the summary of the whole part.
func (b *Broker) remoteFrom(ctx context.Context, tp kafka.TopicIDPartition, overview manifest.Overview, offset int64,
) []command.Summary {
	rest, sealed := overview.After(offset)
	if !sealed || ctx.Err() != nil { // after a timeout, do not start a manifest load: it would outlive the call
		return rest
	}
	tree, err := b.options.Manifests.Get(ctx, tp)
	if err != nil {
		return rest
	}
	live, err := tree.Between(ctx, offset, rest[0].EndOffset)
	if err != nil || len(live) == 0 {
		return rest
	}
	return append([]command.Summary{live[0].Summary(), command.Summarize(live)}, rest[1:]...)
}

func (b *Broker) stamps(ctx context.Context, places []Place) (map[Place]Stamp, error) {
	patient, cancel := context.WithTimeout(ctx, manifestTimeout)
	defer cancel()
	stamps, lookups := make(map[Place]Stamp, len(places)), 0
	for _, place := range places {
		if err := ctx.Err(); err != nil {
			return nil, err
		}
		if stamp, known := b.stamp(patient, place, &lookups); known && stamp.Ms >= 0 {
			stamps[place] = stamp
		}
	}
	return stamps, nil
}

// stamp returns the record timestamp at place. For an offset that is only in the bucket, it returns an upper bound from
// the manifest instead of reading the record. lookups counts towards maxLookups.
func (b *Broker) stamp(ctx context.Context, place Place, lookups *int) (stamp Stamp, known bool) {
	tp := kafka.TopicPartition{Topic: place.Topic, Partition: place.Partition}
	p, err := b.options.Replicas.Partition(tp)
	if err != nil {
		return stamp, false
	}
	log, err := p.Log()
	if err != nil {
		return stamp, false
	}
	offset := max(place.Offset, log.VisibleStartOffset())
	if stamp.AtMost = offset < log.LocalLogStartOffset(); stamp.AtMost {
		// If not found, the first local record's timestamp serves as the upper bound.
		if item, found := b.itemAt(p.ID(), offset, lookups); found {
			return Stamp{Ms: b.maxTimestampAt(ctx, p.ID(), item, offset), AtMost: true}, true
		}
	}
	stamp.Ms, known = b.options.Replicas.TimestampAt(tp, offset)
	return stamp, known
}

// itemAt returns the summary of the top-level manifest item that contains an offset. After maxLookups lookups, it may
// return a coarser summary of several items. found is false if no item contains the offset, or after an error.
func (b *Broker) itemAt(tp kafka.TopicIDPartition, offset int64, lookups *int) (item command.Summary, found bool) {
	overview, _ := b.options.Manifests.Overview(tp)
	rest, _ := overview.After(offset)
	if len(rest) == 0 || rest[0].BaseOffset > offset {
		return item, false
	}
	if rest[0].Level != manifest.LevelRun || *lookups >= maxLookups {
		return rest[0], true
	}
	*lookups++
	item, found, _ = b.options.SummaryAt(tp, offset)
	return item, found
}

// maxTimestampAt returns the largest timestamp of the remote segment that contains an offset. If the segment's manifest
// entry cannot be read before ctx ends, it returns the largest timestamp of item, which covers the segment.
func (b *Broker) maxTimestampAt(ctx context.Context, tp kafka.TopicIDPartition, item command.Summary, offset int64,
) int64 {
	// After a timeout, do not start a manifest load: it would outlive the call.
	if item.Level == 0 && !manifest.Backdated(item) || item.Level == manifest.LevelRun || ctx.Err() != nil {
		return item.MaxTimestamp
	}
	if tree, err := b.options.Manifests.Get(ctx, tp); err == nil {
		if entry, found, err := tree.Find(ctx, offset); err == nil && found {
			if newest, _ := tree.SegmentNewest(ctx, entry); newest >= 0 { // after an error, it is the stored maximum
				return newest
			}
			return entry.MaxTimestamp
		}
	}
	return item.MaxTimestamp
}

func (b *Broker) seal(_ context.Context, topic kafka.TopicID) (sealed int, err error) {
	for p, log := range b.led(func(id kafka.TopicID) bool { return id == topic }) {
		if segments := log.Segments(); len(segments) == 0 || segments[len(segments)-1].Size == 0 {
			continue
		}
		if err := log.Roll(); err != nil {
			return sealed, fmt.Errorf("seal %s: %w", p.TopicPartition(), err)
		}
		sealed++
	}
	return sealed, nil
}
