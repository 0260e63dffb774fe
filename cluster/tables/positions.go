package tables

import (
	"context"
	"fmt"
	"maps"
	"math"
	"sync"
	"time"

	"github.com/firnlog/firn/internal/duplex"
	"github.com/firnlog/firn/internal/feature"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/rpc"
	"github.com/firnlog/firn/internal/settings"
	"github.com/firnlog/firn/metastore/image"
)

// positionAge is how long a table's position, or the failure to get it, is reused. One request thus serves all
// partitions of a topic in a retention run.
const positionAge = 2 * time.Second

// Positions tells the replicas of a topic's partitions how far its table has come, by asking the exporting broker.
type Positions struct {
	Brokers rpc.Brokers
	Image   func() *image.Image
	Layers  func(*image.Image) settings.BrokerLayers

	mu    sync.Mutex // guards the field below
	known map[kafka.TopicID]position
}

type position struct {
	table string
	next  map[int32]int64
	at    time.Time
}

// Needs returns the first offset of a partition that the topic's table may lack. That is 0 if the table's position is
// unknown, as after a restart while the warehouse is unreachable. It returns math.MaxInt64 if nothing waits for a
// table.
func (p *Positions) Needs(ctx context.Context, id kafka.TopicIDPartition) int64 {
	img := p.Image()
	topic, found := img.TopicByID(id.ID)
	if !found {
		return 0
	}
	table := settings.ExportOf(topic.Configs).Table
	if !waitsForTable(img, topic.TopicInfo(), p.Layers(img)) {
		return math.MaxInt64
	}
	p.mu.Lock()
	known := p.known[id.ID]
	p.mu.Unlock()
	if known.table != table || time.Since(known.at) > positionAge {
		status, _ := Describe(ctx, p.Brokers, img, topic)
		known = position{table: table, next: status.Next, at: time.Now()}
		p.remember(id.ID, known)
	}
	return known.next[id.Partition]
}

// waitsForTable reports whether retention and compaction wait for a topic's table. They do not if the topic has no
// table or no undo period, or if the tables are paused.
func waitsForTable(img *image.Image, topic image.TopicInfo, layers settings.BrokerLayers) bool {
	undo := settings.UndoOfRemote(topic.Name, topic.Configs, layers.Lookup)
	return settings.ExportOf(topic.Configs).Table != "" && undo.On() && !ArePaused(img)
}

// keepsTombstones reports whether every tombstone of a topic stays until its table has it. The source of an attached or
// linked topic knows nothing of the table.
func keepsTombstones(img *image.Image, id kafka.TopicID, layers settings.BrokerLayers) bool {
	topic, _ := img.TopicInfoByID(id)
	isCopy := !topic.Source.IsZero() || topic.Linked()
	return !isCopy && img.Supports(feature.TombstonesWait) && waitsForTable(img, topic, layers)
}

func (p *Positions) remember(topic kafka.TopicID, known position) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.known == nil {
		p.known = map[kafka.TopicID]position{}
	}
	maps.DeleteFunc(p.known, func(_ kafka.TopicID, old position) bool { return known.at.Sub(old.at) > positionAge })
	p.known[topic] = known
}

// KeptCall returns, by partition, the hidden records that are kept for a job's table. They are all in the bucket.
const KeptCall duplex.Method[JobID, map[int32]Kept] = 15

// Kept is the offsets [From, To) of a partition.
type Kept struct{ From, To int64 }

func (m *Manager) kept(ctx context.Context, job JobID) (map[int32]Kept, error) {
	table, err := m.update(job, nil)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, pinTimeout)
	defer cancel()
	// The job has seen a leader's log start offset, and would skip the records below it that stale metadata omits.
	if err := m.options.CatchUp(ctx); err != nil {
		return nil, fmt.Errorf("look up the records that are kept for the table: %w", err)
	}
	topic, found := m.options.Image().TopicByID(table.TopicID)
	if !found {
		return nil, errWithdrawn
	}
	kept := map[int32]Kept{}
	for i, partition := range topic.Partitions {
		if tier := partition.Tier; tier != nil && tier.Undo.ForTable {
			kept[int32(i)] = Kept{From: tier.TableStart(), To: tier.VisibleStart()}
		}
	}
	return kept, nil
}
