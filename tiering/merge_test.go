package tiering_test

import (
	"bytes"
	"context"
	"errors"
	"log/slog"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/firnlog/firn/broker/record"
	"github.com/firnlog/firn/broker/storage"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/settings"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/tiering/bulk"
	"github.com/firnlog/firn/tiering/checkpoint"
	"github.com/firnlog/firn/tiering/manifest"
	"github.com/firnlog/firn/tiering/merge"
	"github.com/firnlog/firn/tiering/objectstore"
)

// mergeable shows the merger the partition of the tests.
type mergeable struct {
	config   settings.TopicConfig
	cleaned  int64
	cleaning bool
}

func keptForEver() *mergeable {
	return &mergeable{config: settings.TopicConfig{RemoteStorageEnable: true, SegmentBytes: 1 << 30}}
}

func (*mergeable) ID() kafka.TopicIDPartition           { return eventsID }
func (*mergeable) TopicPartition() kafka.TopicPartition { return events }
func (m *mergeable) Config() *settings.TopicConfig      { return &m.config }
func (m *mergeable) Cleaned() (int64, bool)             { return m.cleaned, m.cleaning }

// runMerger runs a new merger for some rounds.
func runMerger(t testing.TB, options merge.Options, partition merge.Partition, rounds int) {
	ctx, stop := context.WithCancel(context.Background())
	defer stop()
	options.Logger, options.BrokerID, options.Interval = slog.New(slog.DiscardHandler), testBroker, time.Millisecond
	options.MaxBytes = func() int64 { return 64 << 20 }
	options.Partitions = func() []merge.Partition {
		rounds--
		if rounds < 0 {
			stop()
		}
		return []merge.Partition{partition}
	}
	must(t, merge.New(options).Run(ctx))
}

func (b *broker) merge(partition merge.Partition, rounds int, step func(string) error) {
	options := merge.Options{Metadata: b.meta, Manifests: b.tier.Manifests(), Rewriter: b.rewriter(step)}
	runMerger(b.t, options, partition, rounds)
}

// compactedOnce delays nothing, and reports compaction up to offset 100 for the first upload only.
type compactedOnce struct{ reported atomic.Bool }

func (*compactedOnce) MayUpload(_ kafka.TopicIDPartition, end int64) int64   { return end }
func (*compactedOnce) MayRemove(_ kafka.TopicIDPartition, start int64) int64 { return start }

func (c *compactedOnce) Compacted(kafka.TopicIDPartition, int64) int64 {
	if c.reported.Swap(true) {
		return 0
	}
	return 100
}

// startQuiet starts a broker with twelve objects of one offset each, in nodes, a leaf and the head. There are two leader
// epochs, transactions that are aborted at offsets 5 and 11, and a clock that was ahead at offset 1.
func startQuiet(t *testing.T) (b *broker, batches []byte) {
	s := brief()
	s.config.Shape = manifest.Shape{Head: 3, Leaf: 2, Node: 2}
	s.points = &compactedOnce{}
	b = start(t, newDisks(t), s)
	for i := range int64(12) {
		switch i {
		case 1:
			batch, summary, err := record.NewValidator().Validate(batchOf(1, 100), record.AnyOptions())
			must(t, err)
			_, err = b.log().Append(batch, summary, storage.AppendOptions{
				LeaderEpoch: b.log().LatestEpoch(), AppendedAt: time.Now().Add(time.Hour).UnixMilli(),
			})
			must(t, err)
		case 2, 8:
			b.produce(1, 100*i, func(o *record.BuilderOptions) {
				o.ProducerID, o.ProducerEpoch, o.BaseSequence, o.Transactional = i, 0, 0, true
			})
		case 5, 11:
			b.append(record.NewEndMarker(i-3, 0, 100*i, record.EndMarker{Type: record.Abort}))
		case 7:
			b.propose(bump)
			b.settle()
			fallthrough
		default:
			b.produce(1, 100*i)
		}
		b.seal()
	}
	batches = b.readAll(0)
	b.dropLocal()
	return b, batches
}

// expectBases checks where the objects of the log begin.
func (b *broker) expectBases(want ...int64) {
	b.t.Helper()
	var got []int64
	tree := b.tree()
	for entry, err := range tree.Segments(context.Background(), tree.Start, tree.End) {
		must(b.t, err)
		got = append(got, entry.BaseOffset)
	}
	if !slices.Equal(got, want) || tree.Count != int64(len(want)) {
		b.t.Fatalf("%d objects begin at %v instead of %v", tree.Count, got, want)
	}
}

// expectMerged checks that what startQuiet made is merged and whole, and that nothing else stays in the bucket.
func (b *broker) expectMerged(batches []byte) {
	b.t.Helper()
	b.expectBases(0, 11)
	b.sleep(time.Minute)
	checkBucket(b)
	b.dropLocal()
	if !bytes.Equal(b.readAll(0), batches) {
		b.t.Fatal("the batches have changed")
	}
}

func TestAMergedObjectSaysWhatItsPartsSaid(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		b, batches := startQuiet(t)
		ahead, last := b.tailAt(1), b.tailAt(10)
		aborted := slices.Concat(b.tailAt(2).AbortedTransactions, last.AbortedTransactions)
		b.merge(keptForEver(), 1, nil)
		got := b.tailAt(0)
		if len(aborted) != 2 || !slices.Equal(got.AbortedTransactions, aborted) ||
			last.CompactedEnd != 0 || got.CompactedEnd != 100 ||
			len(got.LeaderEpochs) != 2 || !slices.Equal(got.LeaderEpochs, last.LeaderEpochs) ||
			!bytes.Equal(got.ProducerSnapshot, last.ProducerSnapshot) || got.LastAppendedAt != ahead.LastAppendedAt {
			t.Errorf("the tail is %+v", got)
		}
		for offset := range int64(11) {
			found, _, err := b.tier.OffsetForTimestamp(t.Context(), eventsID, 100*offset)
			want := offset
			if offset == 5 { // a lookup skips this marker
				want++
			}
			if err != nil || found.Offset != want {
				t.Errorf("the time of offset %d leads to %+v: %v", offset, found, err)
			}
			forward := get[*checkpoint.Forward](t)(checkpoint.RollForward(t.Context(), b.disks.bucket, checkpoint.Edge{
				ClusterID: testCluster, Partition: eventsID, End: offset, LeaderEpoch: kafka.NoLeaderEpoch,
			}))
			if forward.Entries[0].BaseOffset != offset || forward.Last.EndOffset != 12 {
				t.Errorf("a restore from a checkpoint that ends at %d finds %+v", offset, forward.Entries)
			}
		}
		b.expectMerged(batches)
	})
}

func TestAPinKeepsThePartsOfAMergedObject(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		b, batches := startQuiet(t)
		pin := command.Pin{
			ID: kafka.UUID{1}, TopicID: testTopic, DeadlineMs: b.meta.ElapsedMs() + time.Hour.Milliseconds(),
			Ranges: []command.PartitionRange{{To: 12}},
		}
		b.propose(command.PinSnapshot{Pin: pin, ElapsedMs: b.meta.ElapsedMs()})
		options := bulk.Options{Bucket: b.bucket, Snapshot: b.pinned(0, 12)}
		b.merge(keptForEver(), 1, nil)
		b.expectBases(0, 11)
		b.sleep(time.Minute)
		if _, next, err := bulkRead(t.Context(), options, 0, 12); err != nil || next != 12 {
			t.Fatalf("the read ends at %d: %v", next, err)
		}
		b.propose(command.Unpin{ID: pin.ID})
		b.expectMerged(batches)
		if _, _, err := bulkRead(t.Context(), options, 0, 12); !errors.As(err, new(*bulk.GoneError)) {
			t.Errorf("without the pin: %v", err)
		}
	})
}

func TestWhatComesBetweenAMergeAndItsCommit(t *testing.T) {
	unmerged := []int64{0, 1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11}
	for name, c := range map[string]struct {
		do   func(*broker, *mergeable)
		want []int64
	}{
		"an upload":             {func(b *broker, _ *mergeable) { b.produce(1, 0); b.seal() }, []int64{0, 11, 12}},
		"the log start moves":   {func(b *broker, _ *mergeable) { advance(b, 1) }, []int64{1, 11}},
		"another leader epoch":  {func(b *broker, _ *mergeable) { b.propose(bump) }, []int64{0, 11}},
		"copying is disabled":   {func(_ *broker, p *mergeable) { p.config.RemoteCopyDisable = true }, unmerged},
		"retention is lowered":  {func(_ *broker, p *mergeable) { p.config.CleanupDelete = true }, unmerged},
		"the cleaner begins":    {func(_ *broker, p *mergeable) { p.cleaning = true }, unmerged},
		"the cleaner has moved": {func(_ *broker, p *mergeable) { p.cleaned = 2 }, []int64{0, 1, 2, 11}},
		"the topic is deleted": {func(b *broker, _ *mergeable) {
			b.propose(command.DeleteTopic{ID: testTopic, ElapsedMs: b.meta.ElapsedMs()})
		}, nil},
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(t *testing.T) {
				b, _ := startQuiet(t)
				partition, done := keptForEver(), false
				b.merge(partition, 2, func(name string) error {
					if name == "put" && !done {
						done = true
						c.do(b, partition)
					}
					return nil
				})
				b.sleep(time.Minute)
				if c.want != nil {
					b.expectBases(c.want...)
					checkBucket(b)
				} else if keys := b.keys(); len(keys) > 0 {
					t.Errorf("the bucket has %q", keys)
				}
			})
		})
	}
}

func TestMergesGoAroundADamagedObject(t *testing.T) {
	for name, damage := range map[string]func([]byte) []byte{
		"missing":   func([]byte) []byte { return nil },
		"cut short": func(object []byte) []byte { return object[:10] },
		// The checksum of a batch leaves its leader epoch out.
		"altered": func(object []byte) []byte { object[15] ^= 1; return object },
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(t *testing.T) {
				b, _ := startQuiet(t)
				tail, bucket := b.tailAt(2), b.disks.bucket
				key, object := tail.Key().String(), make([]byte, tail.Entry().ObjectBytes)
				get[int](t)(bucket.Get(t.Context(), key, 0, object))
				must(t, bucket.Delete(t.Context(), key))
				if object = damage(object); object != nil {
					must(t, bucket.Put(t.Context(), key, bytes.NewReader(object), int64(len(object)), objectstore.PutOptions{}))
				}
				b.merge(keptForEver(), 2, nil)
				b.expectBases(0, 2, 3, 11)
			})
		})
	}
}

// A backlog is merged commit after commit. An upload that waited after each would never get its turn.
func TestAnUploadThatAMergeOvertakesIsCommittedAtOnce(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		var b *broker
		var commits []time.Time
		s := usual()
		s.step = func(name string) error {
			if name == command.TypeCommitSegment.String() {
				if len(commits) == 9 {
					b.merge(keptForEver(), 1, nil)
				}
				commits = append(commits, time.Now())
			}
			return nil
		}
		b = start(t, newDisks(t), s)
		for range 10 {
			b.produce(1, 0)
			b.seal()
		}
		b.expectBases(0, 8, 9)
		b.close()
		if len(commits) != 11 || !commits[10].Equal(commits[9]) {
			t.Errorf("commits at %v: %s", commits, strings.Join(b.failures(), "; "))
		}
	})
}
