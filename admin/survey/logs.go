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
	"github.com/firnlog/firn/metastore/image"
	"github.com/firnlog/firn/tiering/manifest"
)

// bucketPatience is how long an answer waits for sealed parts of manifests. Their sums have to do after that.
const bucketPatience = time.Second

// led visits the logs that this broker leads of some topics.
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
	ctx, cancel := context.WithTimeout(ctx, bucketPatience)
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
	var items []command.Summary
	for p, log := range b.led(wanted) {
		if len(answer.Logs) == cap(answer.Logs) { // append would grow ten thousand in many small steps
			answer.Logs = slices.Grow(answer.Logs, len(answer.Logs))
		}
		remoteEnd, uploads := int64(replica.NoUploadLag), int64(0)
		if question.Depth >= Times || question.Depth >= Uploads && p.Config().RemoteStorageEnable {
			var tier *image.TierState
			tier, items, _ = b.options.Summaries(p.ID(), items) // after an error, the partition counts as not tiered
			if tier != nil && p.Config().RemoteStorageEnable {
				remoteEnd, uploads = tier.End, recentUploads(items)
			}
		}
		told := newLog(p.ID(), replica.DescribeLog(log, remoteEnd))
		told.Uploads = uploads
		if question.Depth >= Times && told.End > told.Start {
			b.addTimes(&told, p.TopicPartition(), log, b.remoteFrom(ctx, p.ID(), items, told.Start))
		}
		answer.Logs = append(answer.Logs, told)
	}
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
		default: // a sealed part reaches into the hour
			uploads += s.Segments * (s.LastAppendedAt - since) / (s.LastAppendedAt - s.FirstAppendedAt)
		}
	}
	return uploads
}

func (b *Broker) addTimes(told *Log, tp kafka.TopicPartition, log *storage.Log, remote []command.Summary) {
	if first, ok := b.options.Replicas.TimestampAt(tp, told.LocalStart); ok {
		told.LocalFrom = max(first, -1)
	}
	for _, segment := range log.Segments() {
		told.Newest = max(told.Newest, segment.MaxTimestamp)
	}
	if told.LocalStart <= told.Start {
		told.Oldest = told.LocalFrom
	}
	for _, s := range remote {
		if told.Oldest < 0 {
			told.Oldest = s.MinTimestamp
		}
		told.RemoteUntil = max(told.RemoteUntil, s.MaxTimestamp)
	}
	told.Newest = max(told.Newest, told.RemoteUntil)
}

// remoteFrom cuts the top level of a manifest at an offset, and may overwrite it. A sealed part that contains the
// offset stays whole if it cannot be read before ctx ends.
func (b *Broker) remoteFrom(ctx context.Context, tp kafka.TopicIDPartition, items []command.Summary, offset int64,
) []command.Summary {
	rest, sealed := manifest.After(items, offset)
	if !sealed || ctx.Err() != nil { // a load would continue in the background
		return rest
	}
	tree, err := b.options.Manifests.Get(ctx, tp)
	if err != nil {
		return rest
	}
	live, err := tree.From(ctx, offset)
	if err != nil {
		return rest
	}
	items = items[:0]
	for _, item := range live {
		items = append(items, item.Summary())
	}
	return items
}

func (b *Broker) stamps(ctx context.Context, places []Place) (map[Place]Stamp, error) {
	patient, cancel := context.WithTimeout(ctx, bucketPatience)
	defer cancel()
	stamps := map[Place]Stamp{}
	var buffer []command.Summary
	for _, place := range places {
		if err := ctx.Err(); err != nil {
			return nil, err
		}
		if stamp, known := b.stamp(patient, place, &buffer); known && stamp.Ms >= 0 {
			stamps[place] = stamp
		}
	}
	return stamps, nil
}

// stamp reads no records of the bucket: there the manifest has to do.
func (b *Broker) stamp(ctx context.Context, place Place, buffer *[]command.Summary) (stamp Stamp, known bool) {
	tp := kafka.TopicPartition{Topic: place.Topic, Partition: place.Partition}
	p, err := b.options.Replicas.Partition(tp)
	if err != nil {
		return stamp, false
	}
	log, err := p.Log()
	if err != nil {
		return stamp, false
	}
	offset := max(place.Offset, log.ShownStartOffset())
	if stamp.AtMost = offset < log.LocalLogStartOffset(); stamp.AtMost {
		_, *buffer, _ = b.options.Summaries(p.ID(), *buffer) // after an error, the first local record is the bound
		if rest, _ := manifest.After(*buffer, offset); len(rest) > 0 && rest[0].BaseOffset <= offset {
			return Stamp{Ms: b.maxTimestampAt(ctx, p.ID(), rest[0], offset), AtMost: true}, true
		}
	}
	stamp.Ms, known = b.options.Replicas.TimestampAt(tp, offset)
	return stamp, known
}

// maxTimestampAt returns the largest timestamp of the segment that has an offset, or that of the whole item around it
// if a sealed part cannot be read before ctx ends.
func (b *Broker) maxTimestampAt(ctx context.Context, tp kafka.TopicIDPartition, item command.Summary, offset int64,
) int64 {
	if item.Level == 0 || ctx.Err() != nil { // a load would continue in the background
		return item.MaxTimestamp
	}
	if tree, err := b.options.Manifests.Get(ctx, tp); err == nil {
		if entry, found, err := tree.Find(ctx, offset); err == nil && found {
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
