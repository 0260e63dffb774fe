package verify

import (
	"context"
	"slices"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/limit"
	"github.com/firnlog/firn/tiering/objectstore"
)

const (
	// aheadBytes limits how much data is verified ahead of the saved progress, and would be read again after a restart.
	aheadBytes = 256 << 20
	// objectWeight is the minimum that an object counts toward aheadBytes. It limits the objects held in memory to 8 ×
	// windowItems.
	objectWeight = aheadBytes / (8 * windowItems)
)

// verify continues the current verification until it is done. It checks the first windowItems objects of several
// partitions concurrently. Then each partition, in order, publishes those results and checks its remaining objects.
func (v *Verifier) verify(ctx context.Context) error {
	if !v.Progress().Initial {
		if err := v.compareMetadata(ctx); err != nil {
			return err
		}
	}
	at := v.Progress()
	all := v.partitions(at.Request)
	cursor := kafka.TopicIDPartition{ID: at.Topic, Partition: at.Partition}
	done, _ := slices.BinarySearchFunc(all, cursor, kafka.TopicIDPartition.Compare)
	v.note(func(p *Progress) { p.Partitions, p.Verified, p.Err = len(all), done, "" })
	todo := func(yield func(*partition, error) bool) {
		for _, tp := range all[done:] {
			topic, found := v.options.Metadata.Image().TopicByID(tp.ID)
			p := &partition{Verifier: v, tp: tp, topic: topic, depth: at.Depth, initial: at.Initial, done: !found}
			if tp == cursor {
				p.offset = at.Offset
			}
			if !yield(p, nil) {
				return
			}
		}
	}
	window := limit.Window[*partition]{Items: objectstore.MaxRequests, Bytes: aheadBytes, Size: (*partition).weight}
	for p, err := range limit.Ordered(ctx, window, todo, verifyAhead) {
		if ctx.Err() != nil { // another verification may have replaced this one
			return ctx.Err()
		}
		p.takeTurn()
		for err == nil && p.advance(ctx) {
			err = p.verifyWindow(ctx)
		}
		if err != nil {
			return err
		}
	}
	if err := v.verifyCheckpoint(ctx); err != nil {
		return err
	}
	return v.verifyBackup(ctx)
}

// weight estimates the cost of verifying the partition's first windowItems objects, in bytes that count toward
// aheadBytes.
func (p *partition) weight() int64 {
	if p.done || int(p.tp.Partition) >= len(p.topic.Partitions) || p.topic.Partitions[p.tp.Partition].Tier == nil {
		return 0
	}
	tier := p.topic.Partitions[p.tp.Partition].Tier
	weight := min(tier.Segments, windowItems) * objectWeight
	if p.depth == Data {
		return max(weight, tier.Bytes)
	}
	return weight
}

// verifyAhead verifies a partition's first windowItems objects while earlier partitions are still in progress, and
// buffers the findings. It leaves a large partition for later, so that its findings can be published as they occur.
func verifyAhead(ctx context.Context, p *partition) (*partition, error) {
	if p.done || p.weight() > aheadBytes {
		return p, nil
	}
	return p, p.verifyWindow(ctx)
}

// takeTurn publishes the partition's buffered results, and stops buffering. It is called once all earlier partitions
// are done.
func (p *partition) takeTurn() {
	p.hasTurn = true
	p.count(p.objects)
	p.report(p.findings...)
}

// advance saves the position at which a restart would resume, and reports whether verification of this partition should
// continue.
func (p *partition) advance(ctx context.Context) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if ctx.Err() != nil {
		return false
	}
	progress := &p.progress
	progress.Topic, progress.Partition, progress.Offset = p.tp.ID, p.tp.Partition, p.offset
	if p.done {
		progress.Partition, progress.Offset, progress.Verified = p.tp.Partition+1, 0, progress.Verified+1
	}
	p.save()
	return !p.done
}
