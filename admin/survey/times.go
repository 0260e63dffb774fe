package survey

import (
	"context"

	"golang.org/x/sync/errgroup"

	"github.com/firnlog/firn/broker/replica"
	"github.com/firnlog/firn/broker/storage"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/tiering/manifest"
)

// correctionsAtOnce limits the partitions whose remote timestamps are corrected at a time.
const correctionsAtOnce = 16

// addTimes fills in a partition's timestamps without reading remote segments. It reports whether those from the
// manifest may be the timestamps of transaction markers, which correctTimes then replaces.
func (b *Broker) addTimes(ctx context.Context, told *Log, tp kafka.TopicPartition, log *storage.Log,
	remote []command.Summary,
) (doubtful bool) {
	var err error
	if told.Newest, err = log.NewestTimestamp(ctx); err != nil { // show an upper bound until a later call ends the scan
		told.Newest = -1
		for _, segment := range log.Segments() {
			told.Newest = max(told.Newest, segment.MaxTimestamp)
		}
	}
	if first, ok := b.options.Replicas.TimestampAt(tp, told.LocalStart); ok && told.Newest >= 0 {
		told.LocalFrom = max(first, -1)
	} else if told.Newest >= 0 { // compaction can leave a long run of markers before the first record
		if first, found, err := log.OffsetForTimestamp(0, log.HighWatermark()); found && err == nil {
			told.LocalFrom = first.Timestamp
		}
	}
	if told.LocalStart <= told.Start {
		told.Oldest = told.LocalFrom
	}
	for _, s := range remote {
		if told.Oldest < 0 {
			told.Oldest = s.MinTimestamp
		}
		if s.MaxTimestamp >= told.RemoteUntil { // a summary of several segments can hide a backdated one
			told.RemoteUntil, doubtful = s.MaxTimestamp, s.Level > 0 && s.MaxTimestamp >= 0 || manifest.Backdated(s)
		}
	}
	return doubtful || len(remote) > 0 && (manifest.SizedLikeMarkers(remote[0]) || hidesOldest(remote[0], told.Start))
}

// hidesOldest reports whether the record at start may be older than its segment's MinTimestamp. Without time bounds,
// that is only the timestamp of the segment's first record.
func hidesOldest(s command.Summary, start int64) bool {
	return s.Level == 0 && s.Flags&command.HasTimeBounds == 0 && s.BaseOffset < start
}

// correctAll calls correctTimes for the logs with the given indexes, and then lets Newest cover the remote records.
func (b *Broker) correctAll(ctx context.Context, logs []Log, doubtful []int) {
	var corrections errgroup.Group
	corrections.SetLimit(correctionsAtOnce)
	for _, i := range doubtful {
		corrections.Go(func() error {
			b.correctTimes(ctx, &logs[i])
			return nil
		})
	}
	_ = corrections.Wait() // none fails
	for i := range logs {
		logs[i].Newest = max(logs[i].Newest, logs[i].RemoteUntil)
	}
}

// correctTimes replaces the timestamps from the manifest with those of the records. It keeps what it cannot correct
// before ctx ends. What it has read stays cached, so the next call gets further.
func (b *Broker) correctTimes(ctx context.Context, told *Log) {
	if ctx.Err() != nil { // do not start a manifest load: it would outlive the call
		return
	}
	tree, err := b.options.Manifests.Get(ctx, told.ID)
	if err != nil {
		return
	}
	if newest, err := tree.Newest(ctx, told.Start); err == nil {
		told.RemoteUntil = newest
	}
	for from := told.Start; from < told.LocalStart; { // skip the segments that have only markers
		entry, found, err := tree.Find(ctx, from)
		if err != nil || !found {
			return
		}
		if s := entry.Summary(); manifest.SizedLikeMarkers(s) {
			if newest, _ := tree.SegmentNewest(ctx, entry); newest < 0 {
				told.Oldest, from = told.LocalFrom, entry.EndOffset
				continue
			}
		}
		if from > told.Start && entry.MinTimestamp >= 0 {
			told.Oldest = entry.MinTimestamp
		}
		if hidesOldest(entry.Summary(), from) {
			told.Oldest = Earlier(told.Oldest, b.firstTimestamp(ctx, told.ID))
		}
		return
	}
}

// firstTimestamp reads the timestamp of a partition's first record. It returns −1 if that fails.
func (b *Broker) firstTimestamp(ctx context.Context, id kafka.TopicIDPartition) int64 {
	p, err := b.options.Replicas.PartitionByID(id)
	if err != nil {
		return -1
	}
	first, err := p.FindOffset(ctx, replica.OffsetQuery{Timestamp: 0, CurrentLeaderEpoch: kafka.NoLeaderEpoch})
	if err != nil {
		return -1
	}
	return first.Timestamp
}
