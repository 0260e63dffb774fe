package export

import (
	"bytes"
	"context"
	"errors"
	"sync/atomic"

	"golang.org/x/sync/errgroup"

	"github.com/firnlog/firn/broker/record"
	"github.com/firnlog/firn/internal/query/where"
	"github.com/firnlog/firn/internal/schema"
	"github.com/firnlog/firn/table/columns"
)

const (
	// sampleRecords and sampleBytes limit the records that are sampled to choose a plan's columns and estimate its size.
	sampleRecords = 10_000
	sampleBytes   = 32 << 20
	// samplePartitions is the maximum number of offset ranges to sample. If there are more, evenly spaced ones are chosen.
	samplePartitions = 64
	// placesInRange is the number of samples per range: at its start, middle and end.
	placesInRange = 3
	// glancesAtATime limits concurrent sample reads. Each needs up to 2 MiB, and together they need less memory than one
	// export job.
	glancesAtATime = 32
	// searchBytes limits how far one sample read searches for selected records, once any read has found one.
	searchBytes = 8 << 20
)

// glance is one sample read: the first records of a range, and their stored size.
type glance struct {
	Range
	records         []columns.Record // keys, values and schema headers; other headers only if fields are excluded
	stored, offsets int64
	plan            *Plan
	anyFound        *atomic.Bool // true once any read of the same sample has found a record
}

var errEnough = errors.New("enough records have been read")

// glanceAt samples the records at the start, middle and end of up to samplePartitions of the ranges.
func (e *Export) glanceAt(ctx context.Context, plan *Plan, ranges []Range) ([]glance, error) {
	chosen := min(len(ranges), samplePartitions)
	if chosen == 0 {
		return nil, nil
	}
	most := int64(sampleRecords / chosen / placesInRange)
	var glances []glance
	for i := range chosen {
		r := ranges[i*len(ranges)/chosen]
		for _, to := range []int64{r.From + (r.To-r.From-most)/2, r.To - most, r.To} {
			if to = min(max(to, r.From+most), r.To); r.From < to {
				glances = append(glances, glance{Range: Range{Partition: r.Partition, From: r.From, To: to}})
				r.From = to
			}
		}
	}
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(glancesAtATime)
	var anyFound atomic.Bool
	newSelector := e.selectors(ctx, plan.Layout, new(where.Tally))
	for i := range glances {
		glances[i].plan, glances[i].anyFound = plan, &anyFound
		group.Go(func() error {
			chosen, err := newSelector()
			if err != nil {
				return err
			}
			return glances[i].read(ctx, e.Source, chosen, int(most), sampleBytes/len(glances))
		})
	}
	return glances, group.Wait()
}

func (g *glance) read(ctx context.Context, source Source, chosen *rowFilter, maxRecords, maxBytes int) error {
	var it record.Iterator
	window := g.plan.Layout.Window
	reading := Reading{Range: g.Range, Glance: true}
	_, err := readPastGaps(ctx, source, reading, func(batch record.Batch, wanted Range) error {
		if (!window.IsZero() || chosen != nil) && g.stored > searchBytes && g.anyFound.Load() {
			return errEnough
		}
		g.stored += int64(len(batch))
		hole := min(max(batch.BaseOffset()-wanted.From, 0), leastHole) // count small gaps, as from compaction
		g.offsets += hole + batch.NextOffset() - batch.BaseOffset()
		if err := it.Reset(batch); err != nil {
			return err
		}
		for it.Next() {
			if it.Offset() < wanted.From || it.Offset() >= wanted.To || !window.Contains(it.Timestamp()) {
				continue
			}
			if selected, err := chosen.selects(g.plan.Topic, wanted.Partition, &it); err != nil {
				return err
			} else if !selected {
				continue
			}
			g.anyFound.Store(true)
			r := it.Record()
			kept := columns.Record{Key: bytes.Clone(r.Key), Value: bytes.Clone(r.Value)}
			for key, value := range r.Headers() {
				if schema.IsHeader(string(key)) || g.plan.Layout.excludes() && len(value) >= leastKeyPart {
					kept.Headers = append(kept.Headers, columns.Header{Key: bytes.Clone(key), Value: bytes.Clone(value)})
					maxBytes -= len(key) + len(value)
				}
			}
			g.records = append(g.records, kept)
			if maxBytes -= len(r.Key) + len(r.Value); maxBytes <= 0 || len(g.records) == maxRecords {
				return errEnough
			}
		}
		return it.Err()
	})
	if errors.Is(err, errEnough) {
		return nil
	}
	return err
}

// bytesPerOffset estimates the stored bytes per offset from a partition's own sample, or else from all samples.
func bytesPerOffset(glances []glance, partition int32) float64 {
	var own, all glance
	for _, g := range glances {
		all.stored, all.offsets = all.stored+g.stored, all.offsets+g.offsets
		if g.Partition == partition {
			own.stored, own.offsets = own.stored+g.stored, own.offsets+g.offsets
		}
	}
	if own.offsets == 0 {
		own = all
	}
	return float64(own.stored) / float64(max(own.offsets, 1))
}
