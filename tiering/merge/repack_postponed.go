package merge

import (
	"context"
	"errors"
	"math"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/firnlog/firn/broker/storage"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/retry"
	"github.com/firnlog/firn/tiering/objectstore"
	"github.com/firnlog/firn/tiering/pack"
)

const (
	// quietFor is how long RunPostponed waits after an upload last skipped packing, so that packing old objects does not
	// delay new uploads. It is also the time between two rounds.
	quietFor = 10 * time.Minute
	// maxPackRest caps the delay between rounds, which doubles after each round with a failure because every attempt
	// downloads an object.
	maxPackRest = 6 * time.Hour
)

// RunPostponed packs the objects whose uploads skipped packing, until ctx is done. It does not return to objects that
// prove incompressible or unreadable. It reads at most bytesPerSecond (0 is unlimited).
func (r *Repacker) RunPostponed(ctx context.Context, postponed *pack.Postponed, bytesPerSecond func() int64) error {
	ctx = objectstore.WithFlow(ctx, packFlow{})
	rest := retry.Backoff{Min: quietFor, Max: maxPackRest}
	busy := func() bool { return time.Since(postponed.AddedAt()) < quietFor }
	for retry.Sleep(ctx, rest.Next()) == nil {
		p := r.newPass(&run{}, newPace())
		p.pace.set(bytesPerSecond())
		p.busy = busy
		if p.packPostponed(ctx, postponed) {
			rest.Reset()
		}
	}
	return nil
}

// packPostponed makes one pass over the postponed ranges, and reports whether there were no failures. It keeps the
// range of a partition that another broker currently leads, because leadership usually returns.
func (p *pass) packPostponed(ctx context.Context, postponed *pack.Postponed) bool {
	ranges := postponed.Ranges()
	if len(ranges) == 0 {
		return true
	}
	var failed atomic.Bool
	var group errgroup.Group
	group.SetLimit(objectstore.MaxRequests)
	for _, partition := range p.options.Partitions() {
		offsets, found := ranges[partition.ID()]
		if !found {
			continue
		}
		delete(ranges, partition.ID())
		group.Go(func() error {
			next, err := p.packRange(ctx, partition, offsets)
			postponed.Remove(partition.ID(), next)
			overtaken := errors.Is(err, kafka.NotLeaderOrFollower) || errors.Is(err, storage.ErrSegmentsChanged)
			if err != nil && ctx.Err() == nil && !overtaken {
				p.failed(partition, err)
				failed.Store(true)
			}
			return nil
		})
	}
	_ = group.Wait() // the goroutines handle their own errors
	for tp := range ranges {
		postponed.Remove(tp, math.MaxInt64) // the partition is no longer on this broker
	}
	if done := p.run.progress; done.Packed > 0 {
		p.options.Logger.Info("packed remote segments that were uploaded uncompressed", "objects", done.Packed,
			"bytes_before", done.BytesBefore, "bytes_after", done.BytesAfter)
	}
	return !failed.Load()
}

// packRange packs the committed objects in an offset range, stopping early if p.hindered returns true. It returns the
// offset at which to continue.
func (p *pass) packRange(ctx context.Context, partition Partition, offsets pack.Range) (next int64, err error) {
	next = offsets.BaseOffset
	known, found := p.options.Metadata.Image().PartitionByID(partition.ID())
	if !found || known.Tier == nil || known.Leader != p.options.BrokerID {
		return next, nil
	}
	for end := min(offsets.EndOffset, known.Tier.End); next < end && err == nil && !p.hindered(ctx, partition); {
		next, err = p.packNext(ctx, partition, next, end)
	}
	return next, err
}
