package indexer

import (
	"cmp"
	"context"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/firnlog/firn/broker/storage"
	"github.com/firnlog/firn/internal/heavy"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/limit"
	"github.com/firnlog/firn/internal/retry"
	"github.com/firnlog/firn/internal/schema"
	"github.com/firnlog/firn/internal/settings"
	"github.com/firnlog/firn/metastore/image"
	"github.com/firnlog/firn/tiering/index"
	"github.com/firnlog/firn/tiering/manifest"
	"github.com/firnlog/firn/tiering/objectstore"
	"github.com/firnlog/firn/tiering/rewrite"
	"github.com/firnlog/firn/tiering/segment"
)

// Metadata is the cluster metadata that indexing needs.
type Metadata interface {
	Image() *image.Image
	// WaitReady blocks until Image reflects every command that the controller acknowledged before the call.
	WaitReady(ctx context.Context) error
}

// Options are the dependencies of an Indexer.
type Options struct {
	Logger    *slog.Logger
	BrokerID  kafka.BrokerID
	Bucket    objectstore.Bucket
	Metadata  Metadata
	Layers    func(*image.Image) settings.BrokerLayers
	Manifests *manifest.Manifests
	Rewriter  *rewrite.Rewriter
	Local     func(kafka.TopicPartition) (*storage.Log, error)
	Heavy     *heavy.Budget // may be nil
	// Schemas returns the schema registry of a topic's records.
	Schemas func(topic string) schema.Source
	// Scratch returns a temporary file, and the function that removes it.
	Scratch func() (file segment.Scratch, remove func())
	// DeleteLate deletes an index unless its segment is still part of the log. tiering.Manager implements it.
	DeleteLate     func(key string)
	BytesPerSecond int64 // limits the download of segments; 0 is no limit
	BlockBytes     int64 // 0 means index.BlockBytes
}

const (
	// minBlocks is the size below which a segment gets no index. Reading it takes no more requests than a lookup.
	minBlocks = 2
	// maxSuspects limits the reports of unusable indexes that wait for the task. A later lookup repeats the others.
	maxSuspects = 10_000
	// The delays after a failure. Corrupt, missing and archived segments wait for the longer one at once.
	firstRetry, lastRetry = time.Second, 15 * time.Minute
	// stallTimeout is how long a listing, a read or an upload may go without progress.
	stallTimeout = time.Minute
)

// Indexer builds the missing indexes of the partitions that this broker leads. It is safe for concurrent use.
type Indexer struct {
	options Options
	rate    *limit.Bytes
	wake    chan struct{} // capacity 1
	// Only Run's goroutine uses partitions.
	partitions map[kafka.TopicIDPartition]*partition

	mu       sync.Mutex // guards the fields below
	coverage map[kafka.TopicIDPartition]snapshot
	suspects map[segment.Key]bool
}

// flow is the objectstore.WithFlow key of this package's requests.
type flow struct{}

// New returns an Indexer, which is idle until Run is called.
func New(options Options) *Indexer {
	options.BlockBytes = cmp.Or(options.BlockBytes, index.BlockBytes)
	return &Indexer{
		options: options, rate: limit.NewBytes(float64(options.BytesPerSecond)), wake: make(chan struct{}, 1),
		coverage: map[kafka.TopicIDPartition]snapshot{}, suspects: map[segment.Key]bool{},
	}
}

// Apply wakes the task if a metadata change may concern an indexed topic.
func (x *Indexer) Apply(img *image.Image, delta image.Delta) {
	indexed := func(tp kafka.TopicIDPartition) bool {
		topic, _ := img.TopicInfoByID(tp.ID)
		return topic.Configs[settings.Index] != ""
	}
	if delta.Reset || delta.FeaturesChanged || len(delta.ConfigsChanged)+len(delta.TopicsDeleted) > 0 ||
		slices.ContainsFunc(delta.TierChanged, indexed) || slices.ContainsFunc(delta.PartitionsChanged, indexed) {
		retry.Wake(x.wake)
	}
}

// Suspect reports that a segment's index may be missing or damaged. The task checks it, and rebuilds it if so.
func (x *Indexer) Suspect(key segment.Key) {
	x.mu.Lock()
	defer x.mu.Unlock()
	if _, led := x.coverage[key.Partition]; led && len(x.suspects) < maxSuspects {
		x.suspects[key] = true
		retry.Wake(x.wake)
	}
}

// Run builds indexes until ctx ends.
func (x *Indexer) Run(ctx context.Context) error {
	ctx = objectstore.WithFlow(ctx, flow{})
	for ctx.Err() == nil {
		x.assign()
		var next *partition
		wait := idleTime
		for _, p := range x.sorted() {
			if rest := time.Until(p.retryAt); rest > 0 {
				wait = min(wait, rest)
				continue
			}
			x.note(ctx, p, x.refresh(ctx, p))
			if rest := time.Until(p.dueAt()); rest > 0 {
				wait = min(wait, rest)
			} else if next == nil || p.next().entry.LastAppendedAt > next.next().entry.LastAppendedAt {
				next = p
			}
		}
		if next != nil {
			x.note(ctx, next, x.indexNext(ctx, next))
		} else {
			_ = retry.SleepUntil(ctx, wait, x.wake) // the loop checks ctx
		}
	}
	return nil
}

// idleTime is the longest sleep of the task. Apply ends it as soon as there is work.
const idleTime = 24 * time.Hour

func (x *Indexer) sorted() []*partition {
	return slices.SortedFunc(maps.Values(x.partitions), func(a, b *partition) int {
		return cmp.Or(cmp.Compare(a.name.Topic, b.name.Topic), cmp.Compare(a.name.Partition, b.name.Partition))
	})
}

// assign updates the partitions to index from the metadata, and passes them the reports of Suspect.
func (x *Indexer) assign() {
	img, assigned := x.options.Metadata.Image(), map[kafka.TopicIDPartition]*partition{}
	for topic := range img.Topics() {
		terms := x.termsOf(img, topic)
		for i := 0; len(terms) > 0 && i < len(topic.Partitions); i++ {
			if topic.Partitions[i].Leader != x.options.BrokerID || topic.Partitions[i].Tier == nil {
				continue
			}
			id := kafka.TopicIDPartition{ID: topic.ID, Partition: int32(i)}
			p := x.partitions[id]
			if p == nil || !slices.Equal(p.terms, terms) {
				p = &partition{id: id, terms: terms, backoff: retry.Backoff{Min: firstRetry, Max: lastRetry}}
			}
			p.name, assigned[id] = kafka.TopicPartition{Topic: topic.Name, Partition: int32(i)}, p
		}
	}
	x.mu.Lock()
	defer x.mu.Unlock()
	maps.DeleteFunc(x.coverage, func(id kafka.TopicIDPartition, _ snapshot) bool {
		return assigned[id] != x.partitions[id]
	})
	for key := range x.suspects {
		if p := assigned[key.Partition]; p != nil {
			p.suspect(key)
		}
	}
	clear(x.suspects)
	x.partitions = assigned
}

// termsOf returns the terms by which this cluster indexes a topic. A read replica and a topic whose uploads are
// disabled only use the indexes that exist.
func (x *Indexer) termsOf(img *image.Image, topic *image.Topic) []string {
	if topic.Configs[settings.Index] == "" || topic.Attached() {
		return nil
	}
	cfg, err := settings.ResolveTopic(topic.Configs, x.options.Layers(img).Lookup)
	if err != nil || !cfg.RemoteStorageEnable || cfg.RemoteCopyDisable {
		return nil
	}
	return settings.ParseList(cfg.Index)
}

// note handles the outcome of a step for a partition, and publishes its coverage.
func (x *Indexer) note(ctx context.Context, p *partition, err error) {
	if err != nil && ctx.Err() == nil {
		p.retryAt, p.failure, p.changed = time.Now().Add(p.backoff.Next()), err, true
		x.options.Logger.Warn("failed to index remote segments, retrying", "partition", p.name.String(), "err", err)
	}
	if p.changed {
		covered := p.snapshot()
		x.mu.Lock()
		defer x.mu.Unlock()
		x.coverage[p.id], p.changed = covered, false
	}
}
