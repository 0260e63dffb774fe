package tiering_test

import (
	"bytes"
	"context"
	"errors"
	"io"
	"log/slog"
	"math/rand/v2"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/firnlog/firn/broker/record"
	"github.com/firnlog/firn/broker/storage"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/limit"
	"github.com/firnlog/firn/internal/settings"
	"github.com/firnlog/firn/internal/vfs"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
	"github.com/firnlog/firn/tiering/bulk"
	"github.com/firnlog/firn/tiering/manifest"
	"github.com/firnlog/firn/tiering/merge"
	"github.com/firnlog/firn/tiering/objectstore"
	"github.com/firnlog/firn/tiering/objectstore/objectstoretest"
	"github.com/firnlog/firn/tiering/pack"
	"github.com/firnlog/firn/tiering/rewrite"
	"github.com/firnlog/firn/tiering/segment"
	"github.com/firnlog/firn/tiering/verify"
)

// packed returns a setup whose uploads are packed.
func packed(s setup) setup {
	delete(s.topic, settings.RemotePack)
	return s
}

// newPacker returns the packer of a broker, with its own disk.
func (b *broker) newPacker() *pack.Packer {
	files := vfs.FS(b.scratch)
	must(b.t, files.MkdirAll("packing"))
	if b.setup.scratch != nil {
		files = b.setup.scratch(files)
	}
	var calls atomic.Int64
	return pack.New(pack.Options{
		Logger: slog.New(slog.DiscardHandler), Registerer: b.registry, Now: time.Now, FS: files, Dir: "packing",
		Heavy: b.setup.packing,
		Image: func() *image.Image {
			if b.setup.mixed && calls.Add(1)%2 == 0 {
				return image.Empty() // the object of an unknown topic stays plain
			}
			return b.meta.Image()
		},
		Layers: func(*image.Image) settings.BrokerLayers { return settings.BrokerLayers{} },
		WillMerge: func(cfg *settings.TopicConfig, entry command.SegmentEntry) bool {
			return merge.WillReplace(cfg, 64<<10, entry)
		},
	})
}

func (b *broker) entries() (all []command.SegmentEntry) {
	b.t.Helper()
	tree := b.tree()
	for entry, err := range tree.Segments(context.Background(), tree.Start, tree.End) {
		must(b.t, err)
		all = append(all, entry)
	}
	return all
}

// expectVersions checks the format version of each object, and that no temporary file is left.
func (b *broker) expectVersions(want string) {
	b.t.Helper()
	got := ""
	for _, entry := range b.entries() {
		trailer := get[segment.Trailer](b.t)(segment.ParseTrailer(b.object(b.tree().Key(entry).String())))
		got += string('0' + trailer.Version)
		if entry.IsPacked() != (trailer.Version == 2) {
			b.t.Errorf("an object of version %d has the entry %+v", trailer.Version, entry)
		}
	}
	if left := get[[]string](b.t)(b.scratch.List("packing")); got != want || len(left) > 0 {
		b.t.Fatalf("the objects have the versions %s instead of %s; temporary files: %v", got, want, left)
	}
}

// expectSame checks that fetches and bulk reads return the batches from the bucket, and that it passes verification.
func (b *broker) expectSame(batches []byte) {
	b.t.Helper()
	b.dropLocal()
	tier := b.tierState()
	if !bytes.Equal(b.readAll(tier.Start), batches) {
		b.t.Error("fetches return other batches")
	}
	for _, splitBytes := range []int64{1, 8 << 20} {
		var got []byte
		snapshot := b.pinned(0, tier.End)
		reader := bulk.NewReader(bulk.Options{Bucket: b.bucket, Snapshot: snapshot, SplitBytes: splitBytes, ControlBatches: true})
		must(b.t, bulk.Read(b.t.Context(), reader, snapshot.Ranges(), func(chunk *bulk.Chunk) (data []byte, _ error) {
			for _, batch := range chunk.Batches {
				data = append(data, batch...)
			}
			return data, nil
		}, func(_ bulk.Delivered, data []byte) error { got = append(got, data...); return nil }))
		if !bytes.Equal(got, batches) {
			b.t.Errorf("a bulk read in splits of %d bytes returns other batches", splitBytes)
		}
	}
	if found := b.verified(verify.Data).Findings; len(found) > 0 {
		b.t.Errorf("verification finds %+v", found)
	}
}

func (b *broker) setPack(value string) {
	b.propose(command.AlterConfigs{
		Resource: command.ResourceTopic, Name: events.Topic, Ops: []command.ConfigOp{{Name: settings.RemotePack, Value: &value}},
	})
}

// produceBytes appends batches of 100 KiB, of text or of noise.
func (b *broker) produceBytes(batches int, noise bool) {
	source := rand.NewChaCha8([32]byte{byte(b.log().EndOffset())})
	for range batches {
		value := bytes.Repeat([]byte("a flight, "), 10<<10)
		if noise {
			_, _ = source.Read(value)
		}
		builder := record.NewBuilder(record.PlainProducer())
		builder.Append(time.Now().UnixMilli(), nil, value)
		b.append(builder.Build())
	}
}

func TestUploadsArePackedUnlessTheTopicSaysNo(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		b := start(t, newDisks(t), usual())
		upload := func(noise bool) { b.produceBytes(2, noise); b.seal() }
		upload(false)
		b.setPack("true")
		upload(false)
		upload(true)
		b.produceBytes(25, false) // chunks of both kinds, and more than a fetch reads at once
		b.produceBytes(20, true)
		upload(false)
		b.setPack("false")
		upload(false)
		b.expectVersions("12121")
		if entry := b.entries()[1]; entry.DataBytes < 200<<10 || entry.ObjectBytes > 2<<10 {
			t.Errorf("the entry is %+v", entry)
		}
		b.expectSame(b.readAll(0))
	})
}

// Packing and unreachable bucket, full disk: uploads are stored plain instead of waiting.
func TestUploadsThatAreBehindGoPlain(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		b := start(t, newDisks(t), packed(usual()))
		b.bucket.SetRules(objectstoretest.Rule{When: objectstoretest.On(objectstore.OpPut), Then: objectstoretest.Refuse()})
		b.produce(100, 0)
		b.seal()
		b.sleep(time.Minute)
		b.bucket.SetRules()
		b.sleep(5 * time.Minute)
		b.produce(100, 0)
		b.seal()
		b.expectVersions("12")
		if b.metric("firn_tier_pack_skipped_total") == 0 {
			t.Error("it is not counted")
		}
	})
}

// fullDisk has no free space, but accepts writes: those would use the reserve.
type fullDisk struct{ vfs.FS }

func (fullDisk) Space(string) (vfs.Space, error) { return vfs.Space{}, nil }

func TestAnUploadGoesPlainWithoutItsTemporaryFile(t *testing.T) {
	for name, disk := range map[string]func(vfs.FS) vfs.FS{
		"full": func(files vfs.FS) vfs.FS { return fullDisk{files} },
		"failing": func(files vfs.FS) vfs.FS {
			return vfs.NewFaulty(files, func(op vfs.Op) error {
				if op.Kind.Changes() && op.Size > 0 {
					return syscall.EIO
				}
				return nil
			})
		},
	} {
		inBubble(t, func(t *testing.T) {
			s := packed(usual())
			s.scratch = disk
			b := start(t, newDisks(t), s)
			b.produce(100, 0)
			b.seal()
			b.expectVersions("1")
			if len(b.failures()) > 0 || b.metric("firn_tier_pack_skipped_total") != 1 {
				t.Errorf("%s: failures %q", name, b.failures())
			}
		})
	}
}

func TestACorruptPackedChunkIsAnErrorThatNamesTheObject(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		b := start(t, newDisks(t), packed(usual()))
		b.produce(100, 0)
		b.seal()
		b.dropLocal()
		key := b.keys()[0]
		b.overwrite(key, flip(70))
		_, fetchErr := b.fetchRemote(t.Context(), storage.RemoteReadRequest{MaxBytes: 1 << 20, AtLeastOne: true, UpTo: 100})
		_, _, bulkErr := bulkRead(t.Context(), bulk.Options{Bucket: b.bucket, Snapshot: b.pinned(0, 100)}, 0, 100)
		for _, err := range []error{fetchErr, bulkErr, b.rewrite(0, 100, nil)} {
			if err == nil || !strings.Contains(err.Error(), key) || !strings.Contains(err.Error(), "corrupt") {
				t.Errorf("the error is %v", err)
			}
		}
		if found := b.verified(verify.Data); found.Found[verify.Damaged] != 1 {
			t.Errorf("verification finds %+v", found.Findings)
		}
	})
}

// startMixed starts a broker with twelve objects of 100 offsets, of which every second is packed.
func startMixed(t *testing.T) (b *broker, batches []byte) {
	s := packed(brief())
	s.config.Shape = manifest.Shape{Head: 3, Leaf: 2, Node: 2}
	b = start(t, newDisks(t), s)
	for i := range int64(12) {
		b.setPack([]string{"false", "true"}[i%2])
		b.produce(40, 1000*i)
		b.produce(59, 1000*i+500, func(o *record.BuilderOptions) {
			o.ProducerID, o.ProducerEpoch, o.BaseSequence, o.Transactional = i, 0, 0, true
		})
		b.append(record.NewEndMarker(i, 0, 1000*i+900, record.EndMarker{Type: record.Abort}))
		b.seal()
	}
	b.expectVersions("121212121212")
	return b, b.readAll(0)
}

func TestMergesCountPlainBytesAndPackTheirResult(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		b, batches := startMixed(t)
		partition := keptForEver()
		partition.config.SegmentBytes = int64(len(batches)) * 95 / 120 // nine objects, or all of their stored bytes
		b.merge(partition, 1, nil)
		b.expectBases(0, 900, 1000, 1100)
		b.expectVersions("2212")
		must(t, b.rewrite(900, 1200, nil)) // as the log cleaner does
		b.expectVersions("22")
		b.expectSame(batches)
	})
}

// repacker returns a running repacker.
func (b *broker) repacker(partition *mergeable, step func(string) error) *merge.Repacker {
	partition.config.RemotePack = true
	r := merge.NewRepacker(merge.RepackOptions{
		Logger: slog.New(slog.DiscardHandler), BrokerID: testBroker, Bucket: b.bucket, Metadata: b.meta,
		Manifests: b.tier.Manifests(), Rewriter: b.rewriter(step), Packer: b.packer,
		Partitions: func() []merge.Partition { return []merge.Partition{partition} },
	})
	go func() { _ = r.Run(b.t.Context()) }()
	return r
}

func TestPackingOldObjectsKeepsTheirTailsAndSavesWhatWasEstimated(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		b, _ := startMixed(t)
		advance(b, 20) // into the first object, inside a node of the manifest
		b.setPack("false")
		b.produceBytes(1, true)
		b.seal()
		b.setPack("true")
		batches, before, old := b.readAll(20), b.tierState().Bytes, b.tailAt(200)
		r := b.repacker(keptForEver(), nil)
		topic, _ := b.meta.Image().TopicByID(testTopic)
		estimate := get[merge.PackEstimate](t)(r.Estimate(t.Context(), topic))
		must(t, r.Start(testTopic, 0))
		b.sleep(time.Minute)
		b.expectVersions("2222222222221")
		progress, saved := r.Progress(), before-b.tierState().Bytes
		if progress.Running || progress.Err != "" || progress.Packed != 6 || progress.NoGain != 1 ||
			len(progress.Done) != 1 || progress.BytesBefore-progress.BytesAfter != saved {
			t.Errorf("%d bytes were saved: %+v", saved, progress)
		}
		if expected := estimate.Bytes - estimate.PackedBytes; expected < saved/2 || expected > 2*saved {
			t.Errorf("%d bytes were saved, and the estimate was %+v", saved, estimate)
		}
		now := *b.tailAt(200)
		now.UploadID, now.StoredEnds = old.UploadID, nil
		if !bytes.Equal(now.AppendTo(nil), old.AppendTo(nil)) {
			t.Errorf("the tail is %+v instead of %+v", now, old)
		}
		checkBucket(b)
		b.expectSame(batches)
	})
}

func TestSkippedUploadsArePackedLaterAndExaminedOnce(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		b := start(t, newDisks(t), packed(usual()))
		b.setPack("false")
		b.produceBytes(1, false)
		b.seal()
		b.setPack("true")
		for _, noise := range []bool{true, false} {
			b.bucket.SetRules(objectstoretest.Rule{When: objectstoretest.On(objectstore.OpPut), Then: objectstoretest.Refuse()})
			b.produceBytes(1, noise)
			b.seal()
			b.sleep(time.Minute)
			b.bucket.SetRules()
			b.sleep(5 * time.Minute)
		}
		r, postponed := b.repacker(keptForEver(), nil), b.packer.Postponed()
		go func() { _ = r.RunPostponed(t.Context(), postponed, func() int64 { return 0 }) }()
		batches := b.readAll(0)
		for range 6 { // uploads of another partition are behind
			postponed.Add(kafka.TopicIDPartition{ID: kafka.TopicID{9}}, 0, 1)
			b.sleep(4 * time.Minute)
		}
		b.expectVersions("111")
		b.sleep(20 * time.Minute)
		b.expectVersions("112") // the first was not skipped, and the second does not compress
		if left := postponed.Ranges(); len(left) > 0 {
			t.Errorf("these would be examined again: %v", left)
		}
		b.expectSame(batches)
	})
}

func TestPackingKeepsToItsRateAndCanBeStopped(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		b, batches := startMixed(t)
		r := b.repacker(keptForEver(), nil)
		must(t, r.Start(testTopic, int64(len(batches))/120)) // ten seconds for an object
		b.sleep(25 * time.Second)
		if err := r.Start(kafka.TopicID{9}, 0); !errors.Is(err, merge.ErrRepackerBusy) {
			t.Errorf("another topic: %v", err)
		}
		r.Stop(testTopic)
		b.sleep(time.Hour)
		stopped := r.Progress()
		if stopped.Running || stopped.Packed < 1 || stopped.Packed > 3 || len(stopped.Done) > 0 || stopped.Err == "" {
			t.Fatalf("%+v", stopped)
		}
		must(t, r.Start(testTopic, 0))
		b.sleep(time.Minute)
		if rest := r.Progress(); rest.Packed+stopped.Packed != 6 || rest.Err != "" {
			t.Errorf("%+v after %+v", rest, stopped)
		}
		b.expectSame(batches)
	})
}

func TestPackingContinuesPastACorruptObject(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		b, _ := startMixed(t)
		key := b.tree().Key(b.entries()[2]).String()
		b.overwrite(key, flip(70))
		r := b.repacker(keptForEver(), nil)
		must(t, r.Start(testTopic, 0))
		b.sleep(time.Minute)
		b.expectVersions("221222222222")
		if progress := r.Progress(); progress.Unreadable != 1 || !strings.Contains(progress.Err, key) {
			t.Errorf("%+v", progress)
		}
		must(t, b.bucket.Delete(t.Context(), key))
		topic, _ := b.meta.Image().TopicByID(testTopic)
		if estimate, err := r.Estimate(t.Context(), topic); err != nil || estimate.PackedBytes != estimate.Bytes {
			t.Errorf("with a missing object, the estimate is %+v: %v", estimate, err)
		}
	})
}

func TestAFailureAtAnyStepOfPackingLosesNothing(t *testing.T) {
	for failing, reached := 1, true; reached; failing++ {
		inBubble(t, func(t *testing.T) {
			b, batches := startMixed(t)
			steps := 0
			log := get[*rewrite.Log](t)(b.rewriter(func(string) error {
				steps++
				if steps == failing {
					return syscall.EIO
				}
				return nil
			}).Log(eventsID))
			_, err := log.Pack(t.Context(), b.entries()[10], limit.NewBytes(0))
			if reached = steps >= failing; b.entries()[10].IsPacked() != (err == nil) || !reached && (err != nil || steps < 6) {
				t.Errorf("step %d of %d: %v", failing, steps, err)
			}
			b.sleep(time.Minute)
			checkBucket(b)
			b.expectSame(batches)
		})
	}
}

// firn tier pack and compaction: it never brings back records that compaction has removed.
func TestPackingDoesNotUndoACompaction(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		b, _ := startMixed(t)
		old := b.entries()[0]
		must(t, b.rewrite(0, 100, nil))
		cleaned := b.entries()[0]
		_, err := get[*rewrite.Log](t)(b.rewriter(nil).Log(eventsID)).Pack(t.Context(), old, limit.NewBytes(0))
		if !errors.Is(err, storage.ErrSegmentsChanged) || b.entries()[0] != cleaned {
			t.Errorf("the first object is %+v: %v", b.entries()[0], err)
		}
	})
}

// classedBucket records the options of segment objects, and can treat them all as archived.
type classedBucket struct {
	objectstore.Bucket
	lifetimes []time.Duration
	archived  atomic.Bool
	rejected  atomic.Int64
}

func (c *classedBucket) Put(ctx context.Context, key string, body io.ReaderAt, size int64, options objectstore.PutOptions) error {
	if options.Segment != strings.HasSuffix(key, ".seg") {
		return errors.New("wrong option for " + key)
	}
	if options.Segment {
		c.lifetimes = append(c.lifetimes, options.Lifetime)
	}
	return c.Bucket.Put(ctx, key, body, size, options)
}

func (c *classedBucket) Get(ctx context.Context, key string, offset int64, dst []byte) (int, error) {
	if c.archived.Load() && strings.HasSuffix(key, ".seg") {
		c.rejected.Add(1)
		return 0, &objectstore.Error{Operation: objectstore.OpGet, Key: key, Kind: objectstore.ErrArchived}
	}
	return c.Bucket.Get(ctx, key, offset, dst)
}

func startClassed(t *testing.T) (*broker, *classedBucket) {
	s, classed := usual(), &classedBucket{}
	s.topic["retention.ms"] = "-1"
	s.bucket = func(bucket objectstore.Bucket) objectstore.Bucket { classed.Bucket = bucket; return classed }
	return start(t, newDisks(t), s), classed
}

func TestObjectsThatAMergeWillReplaceHaveNoLifetime(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		b, classed := startClassed(t)
		b.produce(1, 0)
		b.seal()
		b.produceBytes(1, false)
		b.seal()
		must(t, b.rewrite(0, 2, nil))
		if want := []time.Duration{0, objectstore.Forever, objectstore.Forever}; !slices.Equal(classed.lifetimes, want) {
			t.Errorf("the lifetimes are %v", classed.lifetimes)
		}
	})
}

func TestAnArchivedObjectIsNotRequestedInALoop(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		b, classed := startClassed(t)
		b.produce(1, 0)
		b.seal()
		batches := b.readAll(0)
		b.dropLocal()
		classed.archived.Store(true)
		for range 10 {
			_, err := b.fetchRemote(t.Context(), storage.RemoteReadRequest{MaxBytes: 1 << 20, AtLeastOne: true, UpTo: 1})
			b.sleep(time.Millisecond) // the check that precedes the health finding makes the second request
			if err == nil || !strings.Contains(err.Error(), b.keys()[0]) || classed.rejected.Load() != 2 {
				t.Fatalf("after %d requests: %v", classed.rejected.Load(), err)
			}
		}
		if found := b.verified(verify.Tails); found.Found[verify.Missing] != 1 {
			t.Errorf("verification finds %+v", found.Findings)
		}
		if err := b.rewrite(0, 1, nil); err == nil || errors.Is(err, kafka.KafkaStorageError) {
			t.Errorf("the log cleaner would retry: %v", err)
		}
		classed.archived.Store(false)
		b.sleep(time.Minute)
		if !bytes.Equal(b.readAll(0), batches) {
			t.Error("the restored object has other batches")
		}
	})
}
