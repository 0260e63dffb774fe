package manifest

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/retry"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
)

// LevelRun is the Level of a Summary that combines several consecutive top-level items in an Overview. It is never
// stored.
const LevelRun = command.LevelNode + 1

const (
	// recentItems is the maximum number of items from a manifest's newest hour that an Overview lists individually. A
	// typical overview has about four ranges of 112 bytes each, and none has more than 40.
	recentItems = 16
	// refreshPause is the delay before changed manifests are read. It batches the changes of a busy partition, and allows
	// for the new image being published only after Apply.
	refreshPause = time.Second
)

// Overview summarizes the top level of a manifest in a few offset ranges. Code that visits all partitions uses it,
// because the full top levels are too large to keep in memory: with seven years of history, reading one allocates about
// 100 KB.
type Overview struct {
	Tier *image.TierState // nil if tiering has not begun
	// Ranges cover the top level in order, and must not be modified. The first item, the items at the log start offset and
	// at the end of each hidden range, and the newest items get one range each. All other items are combined into ranges
	// of LevelRun.
	Ranges []command.Summary
}

// After returns the ranges that end after offset. inside is true if offset lies strictly inside the first of them, and
// that range summarizes several segments.
func (o Overview) After(offset int64) (rest []command.Summary, inside bool) {
	for rest = o.Ranges; len(rest) > 0 && rest[0].EndOffset <= offset; {
		rest = rest[1:]
	}
	return rest, len(rest) > 0 && rest[0].Level > 0 && rest[0].BaseOffset < offset
}

func overviewOf(tier *image.TierState, items []command.Item) Overview {
	if len(items) == 0 {
		return Overview{Tier: tier}
	}
	first := endingAfter(items, tier.Start)
	cuts := []int{0, 1, first, first + 1, len(items)}
	for _, hidden := range tier.Undo.Ranges() {
		at := endingAfter(items, hidden.End)
		cuts = append(cuts, at, at+1)
	}
	since, recent := items[len(items)-1].Summary().LastAppendedAt-time.Hour.Milliseconds(), len(items)
	for recent > 0 && items[recent-1].Summary().LastAppendedAt > since {
		recent--
		if len(items)-recent <= recentItems {
			cuts = append(cuts, recent)
		}
	}
	cuts = slices.DeleteFunc(append(cuts, recent), func(cut int) bool { return cut > len(items) })
	slices.Sort(cuts)
	cuts = slices.Compact(cuts)
	ranges := make([]command.Summary, len(cuts)-1)
	for i := range ranges {
		run := items[cuts[i]:cuts[i+1]]
		ranges[i] = run[0].Summary()
		if len(run) > 1 {
			ranges[i] = command.Summarize(run)
			ranges[i].Level = LevelRun
		}
	}
	return Overview{Tier: tier, Ranges: ranges}
}

// overviews caches the Overview of every tiered partition in the cluster.
type overviews struct {
	wake chan struct{} // capacity 1; signals an addition to changed

	mu      sync.Mutex // guards the fields below; a leaf lock
	known   map[kafka.TopicIDPartition]Overview
	changed map[kafka.TopicIDPartition]struct{}
}

// Overview returns a partition's current overview. It reads the manifest only if the cached overview is missing or out
// of date.
func (m *Manifests) Overview(tp kafka.TopicIDPartition) (Overview, error) {
	partition, found := m.options.Source.Image().PartitionByID(tp)
	if !found {
		return Overview{}, fmt.Errorf("partition %s is not known on this broker: %w", tp, kafka.NotLeaderOrFollower)
	}
	if partition.Tier == nil {
		return Overview{}, nil
	}
	m.overviews.mu.Lock()
	known := m.overviews.known[tp]
	m.overviews.mu.Unlock()
	if known.Tier != nil && known.Tier.Version >= partition.Tier.Version {
		return known, nil
	}
	tier, items, err := m.readItems(tp)
	if err != nil {
		return Overview{}, err
	}
	read := overviewOf(tier, items)
	m.overviews.mu.Lock()
	defer m.overviews.mu.Unlock()
	m.overviews.known[tp] = read
	return read, nil
}

// Apply marks the overviews that a metadata change affects, so that Run refreshes them. It does not block.
func (m *Manifests) Apply(img *image.Image, delta image.Delta) {
	o := &m.overviews
	o.mu.Lock()
	defer o.mu.Unlock()
	created := slices.Values(delta.TopicsCreated)
	if delta.Reset {
		clear(o.known)
		created = img.Topics()
	}
	for _, topic := range delta.TopicsDeleted {
		for i := range topic.Partitions {
			delete(o.known, kafka.TopicIDPartition{ID: topic.ID, Partition: int32(i)})
		}
	}
	for topic := range created {
		for i, partition := range topic.Partitions {
			tp := kafka.TopicIDPartition{ID: topic.ID, Partition: int32(i)}
			// The topic id may have existed before, with unrelated tier state versions.
			delete(o.known, tp)
			if partition.Tier != nil {
				o.changed[tp] = struct{}{}
			}
		}
	}
	for _, tp := range delta.TierChanged {
		o.changed[tp] = struct{}{}
	}
	if len(o.changed) > 0 {
		retry.Wake(o.wake)
	}
}

// refresh updates the overviews of changed partitions until ctx ends, so that a request that visits all partitions need
// not read many manifests.
func (m *Manifests) refresh(ctx context.Context) {
	for o := &m.overviews; ; {
		select {
		case <-ctx.Done():
			return
		case <-o.wake:
		}
		o.mu.Lock()
		changed := o.changed
		o.changed = map[kafka.TopicIDPartition]struct{}{}
		o.mu.Unlock()
		if retry.Sleep(ctx, refreshPause) != nil {
			return
		}
		for tp := range changed {
			if ctx.Err() == nil {
				_, _ = m.Overview(tp) // on failure, the next caller of Overview retries and sees any error
			}
		}
	}
}
