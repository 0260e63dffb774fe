package consume

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"math"
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/cmd/firn/cli"
	"github.com/firnlog/firn/cmd/firn/reader"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/limit"
	"github.com/firnlog/firn/internal/query/records"
)

const windowHelp = "--since and --until select by each record's timestamp, so they also find records that arrived " +
	"late. Remote\nsegments outside the window are skipped. Other segments are read to the end, unless you give " +
	"--max-lateness.\n\n"

// maySkip reports whether there is a time window or a search for exact values, and offset ranges without a match
// may be skipped. Skipping is off when control records are printed, because a skipped range can contain transaction
// markers that match.
func (r *Reading) maySkip() bool {
	return (!r.window.IsZero() || !r.query.selector.Lookup("").IsZero()) && !r.control
}

// findSkipsAtLeaders calls findSkips for each topic, using the time indexes of the partition leaders.
func (r *Reading) findSkipsAtLeaders(client *cli.Session) error {
	if !r.maySkip() {
		return nil
	}
	return client.Retry(func() error {
		for _, topic := range cli.SortedKeys(r.left) {
			details, err := records.FindTopics(client.Ctx, client.Admin, []string{topic})
			if err != nil {
				return err
			}
			if err := r.findSkips(client.Ctx, topic, func(partition int32) records.Index {
				return records.LeaderIndex{Client: client.Client, Topic: details[topic], Partition: partition}
			}); err != nil {
				return err
			}
		}
		return nil
	})
}

// findSkips looks up the offset ranges of a topic that are outside the time window or that its index rules out, and
// stores them in r.skips.
func (r *Reading) findSkips(ctx context.Context, topic string, index func(int32) records.Index) error {
	if !r.maySkip() {
		return nil
	}
	spans, lookup, scope := maps.Clone(r.left[topic]), r.query.selector.Lookup(topic), records.Scope{}
	partitions, i := slices.Sorted(maps.Keys(spans)), 0
	window := limit.Window[int32]{Items: reader.TimeLookups}
	for skips, err := range limit.Ordered(ctx, window, limit.Each(partitions),
		func(ctx context.Context, partition int32) (records.Skips, error) {
			skips, err := r.window.Skips(ctx, index(partition))
			if err != nil {
				return skips, fmt.Errorf("look up the time window in %s partition %d: %w", topic, partition, err)
			}
			span := spans[partition]
			if err = skips.Narrow(ctx, index(partition), lookup, span.Start, span.End); err != nil && ctx.Err() == nil {
				// The scan waits for an election, and reports a failure that lasts.
				skips.Note = cmp.Or(skips.Note, fmt.Sprintf("scanning it, because the lookup of an index failed: %v", err))
			}
			return skips, context.Cause(ctx)
		}) {
		partition := partitions[i]
		i++
		if err != nil {
			return err
		}
		if spans[partition].End < math.MaxInt64 { // --follow has no total
			scope.Add(skips.Scope)
		}
		r.skips[kafka.TopicPartition{Topic: topic, Partition: partition}] = skips.List
		if skips.Note != "" {
			fmt.Fprintf(r.stderr, "firn: %s partition %d: %s\n", topic, partition, skips.Note)
		}
		left := r.left[topic][partition]
		left.Start, left.End = skips.Trim(left.Start, left.End)
		r.left[topic][partition] = left
		r.advance(topic, partition, left.Start)
	}
	if note := scope.Note(); note != "" {
		fmt.Fprintf(r.stderr, "firn: %s: %s\n", topic, note)
	}
	r.total = r.offsetsLeft()
	return context.Cause(ctx)
}

// seekPastSkips seeks each partition whose position is in a skipped range to the end of that range.
func (r *Reading) seekPastSkips(client *cli.Session) {
	seeks := map[string]map[int32]kgo.EpochOffset{}
	for tp, skips := range r.skips {
		left := r.left[tp.Topic][tp.Partition]
		if next, _ := skips.Trim(left.Start, left.End); next > left.Start {
			r.advance(tp.Topic, tp.Partition, next)
			if seeks[tp.Topic] == nil {
				seeks[tp.Topic] = map[int32]kgo.EpochOffset{}
			}
			seeks[tp.Topic][tp.Partition] = kgo.EpochOffset{Epoch: -1, Offset: next}
		}
	}
	if len(seeks) > 0 {
		client.SetOffsets(seeks)
	}
}
