package checkpoint

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/goleak"

	"github.com/firnlog/firn/internal/feature"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/rpc"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
	"github.com/firnlog/firn/tiering/objectstore"
	"github.com/firnlog/firn/tiering/objectstore/objectstoretest"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

var (
	ours   = kafka.UUID{0xc1}
	theirs = kafka.UUID{0xc2}
	third  = kafka.UUID{0xc3}
)

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func id(first byte) kafka.UUID {
	return kafka.UUID{first, 1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13, 14, 15}
}

func entry(base, end int64, epoch kafka.LeaderEpoch) command.SegmentEntry {
	return command.SegmentEntry{
		BaseOffset: base, EndOffset: end, LeaderEpoch: epoch, UploadID: id(byte(base/10 + 1)), DataBytes: 1000,
		ObjectBytes: 1200, TailBytes: 200, MinTimestamp: base, MaxTimestamp: end - 1, MaxTimestampOffset: end - 1,
		FirstAppendedAt: base, LastAppendedAt: end,
	}
}

// fakeMetadata is a metadata log that a test writes by hand.
type fakeMetadata struct {
	mu       sync.Mutex // guards the fields below
	image    *image.Image
	items    map[kafka.TopicIDPartition][]command.Item
	recorded []command.CheckpointID
	propose  error
	groups   []Group // those of the journals that the broker leads
	loading  bool    // its journals
	garbage  uint64
	term     uint64                      // in which the node leads; 0: the others do not confirm that it does
	ask      func(question []byte) error // the writer on the controller
	told     func(command.CheckpointID)  // the other nodes
}

func newFakeMetadata() *fakeMetadata {
	journals := &image.Topic{ID: id(0x11), Name: kafka.GroupMetadataTopic, Partitions: []*image.Partition{{Leader: 1}}}
	return &fakeMetadata{
		image: image.Empty().With(func(next *image.Image) { next.Controller, next.ClusterID = 1, ours }).WithTopic(journals).
			WithFeatureLevel(command.Feature, feature.Lowest),
		items: map[kafka.TopicIDPartition][]command.Item{},
		term:  1,
	}
}

func (m *fakeMetadata) Reign() (uint64, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.term == 0 {
		return 0, kafka.NotController
	}
	return m.term, nil
}

func (m *fakeMetadata) Checkpoints() ([]command.CheckpointID, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	return slices.Clone(m.recorded), nil
}

func (m *fakeMetadata) WaitReady(context.Context) error { return nil }

func (m *fakeMetadata) Ask(_ context.Context, kind byte, question []byte) ([]byte, error) {
	m.mu.Lock()
	ask := m.ask
	m.mu.Unlock()
	if kind != rpc.Checkpoint || ask == nil {
		return nil, kafka.NotController
	}
	return nil, ask(question)
}

// setAsk says who answers from now on, and gives who has until now.
func (m *fakeMetadata) setAsk(ask func(question []byte) error) (before func(question []byte) error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	before, m.ask = m.ask, ask
	return before
}

func (m *fakeMetadata) Image() *image.Image {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.image
}

func (m *fakeMetadata) Items(tp kafka.TopicIDPartition) (*image.TierState, []command.Item, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	partition, found := m.image.PartitionByID(tp)
	if !found {
		return nil, nil, kafka.UnknownTopicID
	}
	return partition.Tier, m.items[tp], nil
}

func (m *fakeMetadata) Propose(_ context.Context, cmd command.Command) (any, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.propose != nil {
		return nil, m.propose
	}
	if m.term == 0 {
		return nil, kafka.NotController
	}
	checkpoint := cmd.(command.CheckpointWritten).Checkpoint
	m.recorded = append(m.recorded, checkpoint)
	if m.told != nil {
		m.told(checkpoint)
	}
	return nil, nil
}

func (m *fakeMetadata) ElapsedMs() int64 { return 1 }

// world is a writer with what surrounds it, in a bubble of fake time.
type world struct {
	broker   kafka.BrokerID
	t        *testing.T
	meta     *fakeMetadata
	bucket   *objectstore.Memory
	failing  atomic.Pointer[func(objectstoretest.Call) bool] // which calls to the bucket fail
	putting  sync.Mutex                                      // orders the parallel writes of puts
	puts     []string                                        // keys
	writer   *Writer
	stop     context.CancelFunc
	stopped  chan struct{}
	random   byte
	interval time.Duration
	prepare  func(*Writer) // before it runs; may be nil
}

func inBubble(t *testing.T, body func(t *testing.T, w *world)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		w := &world{t: t, broker: 1, meta: newFakeMetadata(), bucket: objectstore.NewMemory(), interval: time.Minute}
		defer func() { w.end() }()
		body(t, w)
	})
}

// begin starts a writer on the bucket, as a new process does.
func (w *world) begin() {
	bucket := &tracedBucket{Bucket: w.bucket, world: w}
	w.writer = NewWriter(Options{
		Logger: slog.New(slog.DiscardHandler), BrokerID: w.broker, ClusterID: ours, Bucket: bucket, Metadata: w.meta,
		Quorum: w.meta, Ownership: unclaimed{bucket},
		Uncollected: func() (uint64, error) { return w.meta.garbage, nil },
		Internal:    kafka.IsInternalTopic, Interval: w.interval,
		NewID: func() kafka.UUID { w.random++; return kafka.UUID{0xee, 15: w.random} },
	})
	if w.prepare != nil {
		w.prepare(w.writer)
	}
	img := w.meta.Image()
	w.writer.Apply(img, image.Delta{Index: img.Index, Reset: true})
	ctx, stop := context.WithCancel(context.Background())
	w.stop, w.stopped = stop, make(chan struct{})
	writer, stopped := w.writer, w.stopped
	go func() {
		defer close(stopped)
		writer.Run(ctx, w.visitJournals)
	}()
	synctest.Wait()
}

// visitJournals gives the writer the journals that the broker leads.
func (w *world) visitJournals(visit func(Journal) error) error {
	img := w.meta.Image()
	for _, journal := range w.meta.journals(w.broker, img) {
		if err := visit(journal); err != nil {
			return err
		}
	}
	return nil
}

func (m *fakeMetadata) journals(broker kafka.BrokerID, img *image.Image) (journals []Journal) {
	m.mu.Lock()
	defer m.mu.Unlock()
	topic, _ := img.Topic(kafka.GroupMetadataTopic)
	for i, partition := range topic.Partitions {
		if m.loading || partition.Leader != broker {
			continue
		}
		journal := Journal{Partition: int32(i), Epoch: partition.Epoch}
		for _, group := range m.groups {
			if kafka.CoordinatorPartition(group.Name, int32(len(topic.Partitions))) == int32(i) {
				group.Offsets = slices.Clone(group.Offsets)
				journal.Groups = append(journal.Groups, group)
			}
		}
		journals = append(journals, journal)
	}
	return journals
}

func (w *world) end() {
	if w.stop != nil {
		w.stop()
		<-w.stopped
		w.stop = nil
	}
}

// change makes the next image and tells the writer.
func (w *world) change(edit func(*image.Image) (*image.Image, image.Delta)) {
	w.meta.mu.Lock()
	next, delta := edit(w.meta.image)
	next = next.With(func(img *image.Image) { img.Index++ })
	delta.Index = next.Index
	w.meta.image = next
	w.meta.mu.Unlock()
	if w.writer != nil && w.stop != nil {
		w.writer.Apply(next, delta)
	}
}

func (w *world) setGroupConfig(group string, configs map[string]string) {
	w.change(func(img *image.Image) (*image.Image, image.Delta) {
		return img.WithGroupConfig(group, configs), image.Delta{GroupConfigsChanged: []string{group}}
	})
}

func (w *world) createTopic(first byte, name string, partitions int) *image.Topic {
	topic := &image.Topic{ID: id(first), Name: name, Configs: map[string]string{"remote.storage.enable": "true"}}
	topic.Partitions = image.NewPartitions(partitions)
	w.change(func(img *image.Image) (*image.Image, image.Delta) {
		delta := image.Delta{TopicsCreated: []*image.Topic{topic}}
		for i := range topic.Partitions {
			delta.PartitionsChanged = append(delta.PartitionsChanged,
				kafka.TopicIDPartition{ID: topic.ID, Partition: int32(i)})
		}
		return img.WithTopic(topic), delta
	})
	return topic
}

// commit makes a segment part of a partition's remote log.
func (w *world) commit(topic *image.Topic, partition int32, segment command.SegmentEntry) {
	tp := kafka.TopicIDPartition{ID: topic.ID, Partition: partition}
	w.meta.mu.Lock()
	w.meta.items[tp] = append(w.meta.items[tp], segment)
	first := w.meta.items[tp][0].Summary().BaseOffset
	w.meta.mu.Unlock()
	w.change(func(img *image.Image) (*image.Image, image.Delta) {
		return img.WithTier(tp, &image.TierState{
				Start: first, End: segment.EndOffset, Version: 3, Segments: int64(len(w.meta.items[tp])),
			}),
			image.Delta{TierChanged: []kafka.TopicIDPartition{tp}}
	})
}

// pass lets time go by, in which the writer does what is due.
func (w *world) pass(d time.Duration) {
	_ = w.meta.Image() // its lock orders what the test has changed before what the writer sees; time alone does not
	time.Sleep(d)
	synctest.Wait()
}

func (w *world) read() *Checkpoint {
	w.t.Helper()
	read, err := Read(w.t.Context(), w.bucket, ours)
	must(w.t, err)
	return read
}

// keys lists the bucket.
func (w *world) keys(prefix string) (keys []string) {
	w.t.Helper()
	must(w.t, w.bucket.List(w.t.Context(), prefix, "", func(object objectstore.ObjectInfo) error {
		keys = append(keys, object.Key)
		return nil
	}))
	return keys
}

// put stores an object.
func put(t testing.TB, bucket objectstore.Bucket, key string, data []byte) {
	t.Helper()
	must(t, bucket.Put(t.Context(), key, strings.NewReader(string(data)), int64(len(data)), objectstore.PutOptions{}))
}

func object(t testing.TB, bucket objectstore.Bucket, key string) []byte {
	t.Helper()
	info, err := bucket.Stat(t.Context(), key)
	must(t, err)
	data := make([]byte, info.Size)
	_, err = bucket.Get(t.Context(), key, 0, data)
	must(t, err)
	return data
}

// tracedBucket notes what is written, and fails what the test wants to fail.
type tracedBucket struct {
	objectstore.Bucket
	world *world
}

var errBroken = fmt.Errorf("broken: %w", errors.Join(objectstore.ErrUnavailable))

func (b *tracedBucket) fails(operation objectstore.Operation, key string) bool {
	failing := b.world.failing.Load()
	return failing != nil && *failing != nil && (*failing)(objectstoretest.Call{Operation: operation, Key: key})
}

// fail says which calls to the bucket fail from now on; nil: none.
func (w *world) fail(which func(objectstoretest.Call) bool) { w.failing.Store(&which) }
