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
	for p, log := range b.led(wanted) {
		if len(answer.Logs) == cap(answer.Logs) { // append would grow ten thousand in many small steps
			answer.Logs = slices.Grow(answer.Logs, len(answer.Logs))
		}
		remoteEnd, uploads := int64(replica.NoUploadLag), int64(0)
		if question.Depth >= Uploads && p.Config().RemoteStorageEnable {
			if tree, err := b.options.Manifests.Get(ctx, p.ID()); err == nil { // else tiering has not started
				remoteEnd, uploads = tree.End, recentUploads(tree.Items())
			}
		}
		told := newLog(p.ID(), replica.DescribeLog(log, remoteEnd))
		told.Uploads = uploads
		if question.Depth >= Times && told.End > told.Start {
			b.addTimes(ctx, &told, p.TopicPartition(), log)
		}
		answer.Logs = append(answer.Logs, told)
	}
	return answer, nil
}

// recentUploads counts the objects whose last record was appended within the last hour.
func recentUploads(items []command.Item) (uploads int64) {
	since := time.Now().Add(-time.Hour).UnixMilli()
	for _, item := range items {
		switch s := item.Summary(); {
		case s.LastAppendedAt < since:
		case s.Level == 0 || s.FirstAppendedAt >= since:
			uploads += s.Segments
		default: // a sealed part reaches into the hour
			uploads += s.Segments * (s.LastAppendedAt - since) / (s.LastAppendedAt - s.FirstAppendedAt)
		}
	}
	return uploads
}

func (b *Broker) addTimes(ctx context.Context, told *Log, tp kafka.TopicPartition, log *storage.Log) {
	if first, ok := b.options.Replicas.TimestampAt(tp, told.LocalStart); ok {
		told.LocalFrom = max(first, -1)
	}
	for _, segment := range log.Segments() {
		told.Newest = max(told.Newest, segment.MaxTimestamp)
	}
	if told.LocalStart <= told.Start {
		told.Oldest = told.LocalFrom
	}
	for _, item := range b.remoteItems(ctx, told.ID) {
		if s := item.Summary(); s.EndOffset > told.Start {
			if told.Oldest < 0 {
				told.Oldest = s.MinTimestamp
			}
			told.RemoteUntil = max(told.RemoteUntil, s.MaxTimestamp)
		}
	}
	told.Newest = max(told.Newest, told.RemoteUntil)
}

// remoteItems is what a partition has in the bucket, from about its log start on.
func (b *Broker) remoteItems(ctx context.Context, tp kafka.TopicIDPartition) []command.Item {
	tree, err := b.options.Manifests.Get(ctx, tp)
	if err != nil {
		return nil // it is not tiered
	}
	if live, err := tree.Live(ctx); err == nil {
		return live
	}
	return tree.Items()
}

func (b *Broker) stamps(ctx context.Context, places []Place) (map[Place]Stamp, error) {
	patient, cancel := context.WithTimeout(ctx, bucketPatience)
	defer cancel()
	stamps := map[Place]Stamp{}
	for _, place := range places {
		if err := ctx.Err(); err != nil {
			return nil, err
		}
		if stamp, known := b.stamp(patient, place); known && stamp.Ms >= 0 {
			stamps[place] = stamp
		}
	}
	return stamps, nil
}

// stamp reads no records of the bucket: there the manifest has to do.
func (b *Broker) stamp(ctx context.Context, place Place) (stamp Stamp, known bool) {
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
		if tree, err := b.options.Manifests.Get(ctx, p.ID()); err == nil {
			if entry, found, err := tree.Find(ctx, offset); err == nil && found {
				return Stamp{Ms: entry.MaxTimestamp, AtMost: true}, true
			}
		}
	}
	stamp.Ms, known = b.options.Replicas.TimestampAt(tp, offset)
	return stamp, known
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
