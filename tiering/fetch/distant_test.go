package fetch

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"io"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/firnlog/firn/broker/record"
	"github.com/firnlog/firn/broker/storage"
	"github.com/firnlog/firn/internal/epochs"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/retry"
	"github.com/firnlog/firn/tiering/objectstore"
	"github.com/firnlog/firn/tiering/objectstore/objectstoretest"
	"github.com/firnlog/firn/tiering/segment"
)

// repeated is the data of a segment that repeats a batch of one record, and takes no memory.
type repeated struct {
	batch record.Batch
	base  int64
}

func (r repeated) ReadAt(p []byte, position int64) (n int, err error) {
	for size := int64(len(r.batch)); n < len(p); {
		number, start := (position+int64(n))/size, (position+int64(n))%size
		copied := copy(p[n:], r.batch[start:])
		if start < 8 {
			copy(p[n:], binary.BigEndian.AppendUint64(nil, uint64(r.base+number))[start:])
		}
		n += copied
	}
	return n, nil
}

// steadyStore has the median latency and the rate of objectstoretest.Distant without its outliers, so results are exact.
type steadyStore struct {
	*objectstore.Memory
	remote  *remote
	objects map[string]io.ReaderAt
	latency func(bytes int) time.Duration

	mu                  sync.Mutex // guards the fields below
	requests, now, most int
	bytes               int64
}

func newSteadyStore(t *testing.T) *steadyStore {
	return &steadyStore{
		Memory: objectstore.NewMemory(), remote: newRemote(t), objects: map[string]io.ReaderAt{},
		latency: func(bytes int) time.Duration {
			return objectstoretest.DistantRoundTrip + time.Duration(bytes)*time.Second/objectstoretest.DistantBytesPerSecond
		},
	}
}

func (s *steadyStore) Get(ctx context.Context, key string, offset int64, dst []byte) (int, error) {
	s.mu.Lock()
	s.requests, s.bytes, s.now, s.most = s.requests+1, s.bytes+int64(len(dst)), s.now+1, max(s.most, s.now+1)
	s.mu.Unlock()
	err := retry.Sleep(ctx, s.latency(len(dst)))
	s.mu.Lock()
	s.now--
	s.mu.Unlock()
	if err != nil {
		return 0, err
	}
	n, _ := s.objects[key].ReadAt(dst, offset)
	return n, nil
}

type storeUsage struct {
	Requests, MostInFlight int
	Bytes                  int64
}

// usage returns the requests, their bytes and the most at a time since its last call.
func (s *steadyStore) usage() storeUsage {
	s.mu.Lock()
	defer s.mu.Unlock()
	usage := storeUsage{Requests: s.requests, Bytes: s.bytes, MostInFlight: s.most}
	s.requests, s.bytes, s.most = 0, 0, 0
	return usage
}

// add adds segments of so many batches of a size. Each has its number as the timestamp.
func (s *steadyStore) add(segments int, batches int64, batchBytes int) {
	r := s.remote
	for range segments {
		data := repeated{batchOf(1, batchBytes, int64(len(r.entries))), r.next}
		data.batch.SetLeaderEpoch(0)
		tail := segment.Tail{
			ClusterID: cluster, Partition: tp, Topic: "events", BaseOffset: r.next, EndOffset: r.next + batches,
			UploadID: kafka.UUID{1, byte(len(r.entries) >> 8), byte(len(r.entries))}, IndexBaseOffset: r.next,
			FirstAppendedAt: -1, LastAppendedAt: -1, LeaderEpochs: epochs.History{{}},
		}
		tail.DataBytes = batches * int64(len(data.batch))
		object, err := segment.New(context.Background(), io.NewSectionReader(data, 0, tail.DataBytes), tail)
		must(r.t, err)
		s.objects[object.Tail.Key().String()] = object
		r.entries, r.next = append(r.entries, object.Tail.Entry()), tail.EndOffset
		r.tier.End, r.tier.Segments, r.tier.Version = r.next, r.tier.Segments+1, r.tier.Version+1
	}
}

// reader returns a reader with the default settings, behind a scheduler.
func (s *steadyStore) reader(change ...func(*Options)) *Reader {
	return s.remote.reader(append([]func(*Options){func(o *Options) {
		o.Bucket, o.Concurrency, o.ReadAheadBytes = objectstore.NewScheduled(s, objectstore.NewLimiter()), 0, -1
	}}, change...)...)
}

// consume reads a range of offsets in fetches of 1 MiB, and calls between after each. It returns their number.
func consume(t *testing.T, reader *Reader, consumer any, from, to int64, between func()) (fetches int) {
	for ; from < to; fetches++ {
		got := <-startRead(t.Context(), reader, storage.RemoteReadRequest{
			Offset: from, MaxBytes: mib, AtLeastOne: true, UpTo: to, Consumer: consumer,
		})
		if got.err != nil {
			t.Error(got.err)
			return fetches
		}
		for data := got.result.Data; len(data) > 0; from++ {
			size, err := record.SizeOf(data)
			if err != nil || record.Batch(data).BaseOffset() != from {
				t.Errorf("offset %d is missing: %v", from, err)
				return fetches
			}
			data = data[size:]
		}
		got.result.Release()
		if between != nil {
			between()
		}
	}
	return fetches
}

func TestASlowConsumerKeepsASmallWindow(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSteadyStore(t)
		s.add(1, 600, 100_000)
		consume(t, s.reader(), 1, 0, 300, func() { time.Sleep(101 * time.Millisecond) })
		if usage := s.usage(); usage.Bytes > 30_000_000+2*maxChunkBytes {
			t.Errorf("30 MB were consumed: %+v", usage)
		}
	})
}

func TestScanFillsOnlyTheKeptPartOfTheMemory(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSteadyStore(t)
		s.add(1, 300, 100_000)
		consume(t, s.reader(func(o *Options) { o.KeptBytes = 10 * mib }), 1, 0, 300, nil)
		if kept := s.remote.metric("firn_tier_fetch_cache_bytes"); kept > 10*mib || s.usage().Bytes > 30_100_000 {
			t.Errorf("%v bytes are kept, or some were downloaded twice", kept)
		}
	})
}

func TestSmallObjectsTakeOneRequestEachAndAreReadAhead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSteadyStore(t)
		s.add(1000, 3, 5000)
		reader := s.reader()
		consume(t, reader, 1, 0, 1, nil)
		if usage := s.usage(); usage.Requests != 1 || usage.Bytes != s.remote.entries[0].ObjectBytes {
			t.Errorf("one record: %+v", usage)
		}
		began := time.Now()
		fetches := consume(t, reader, 1, 1, s.remote.next, func() { time.Sleep(time.Millisecond) })
		trips, usage := time.Since(began)/objectstoretest.DistantRoundTrip, s.usage()
		if usage.Requests != 999 || trips > 20 || fetches > 100 {
			t.Errorf("%d round trips, %d fetches, %+v", trips, fetches, usage)
		}
	})
}

// One consumer has 100 reads at a time, and more data waiting than the memory holds.
func TestAWideConsumerDelaysNeitherANarrowOneNorALookUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSteadyStore(t)
		s.add(101, 30, 100_000)
		reader := s.reader(func(o *Options) { o.MemoryBytes = 32 * mib })
		var wide sync.WaitGroup
		defer wide.Wait()
		for i := range int64(100) {
			wide.Go(func() { consume(t, reader, "wide", 30*i, 30*i+30, func() { time.Sleep(20 * time.Millisecond) }) })
			synctest.Wait() // the segment of the look-up must be the last in this consumer's queue
		}
		time.Sleep(time.Millisecond)
		began := time.Now()
		wide.Go(func() {
			consume(t, reader, "narrow", 3000, 3030, nil)
			if took := time.Since(began); took > 250*time.Millisecond {
				t.Errorf("the narrow consumer takes %v", took)
			}
		})
		found, _, err := reader.OffsetForTimestamp(objectstore.WithFlow(t.Context(), "look-up"), tp, 99)
		if took := time.Since(began); err != nil || found.Offset != 99*30 || took > 80*time.Millisecond {
			t.Errorf("the look-up finds %+v after %v: %v", found, took, err)
		}
	})
}

func TestLookUpsDoNotWaitForTheChunksOfEarlierOnes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSteadyStore(t)
		s.add(40, 1, mib)
		reader := s.reader(func(o *Options) { o.MemoryBytes = 8 * mib })
		began := time.Now()
		var lookUps sync.WaitGroup
		for i := range int64(40) {
			lookUps.Go(func() {
				if found, _, err := reader.OffsetForTimestamp(t.Context(), tp, i); err != nil || found.Offset != i {
					t.Errorf("time %d: %+v, %v", i, found, err)
				}
			})
		}
		lookUps.Wait()
		if took, usage := time.Since(began), s.usage(); took > 400*time.Millisecond || usage.Requests != 40 {
			t.Errorf("%v, %+v", took, usage)
		}
	})
}

// readEach starts one read in each of the first segments, which have one record each.
func readEach(ctx context.Context, reader *Reader, segments int64) (answers []<-chan answer) {
	for i := range segments {
		answers = append(answers, startRead(ctx, reader, storage.RemoteReadRequest{
			Offset: i, MaxBytes: 1, AtLeastOne: true, UpTo: i + 1,
		}))
	}
	return answers
}

func TestLoadIsNoErrorAndALimitThatIsSetIsExact(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSteadyStore(t)
		s.add(400, 1, 100)
		s.latency = func(int) time.Duration { return 7 * time.Second } // the last read waits for minutes
		reader := s.reader()
		for _, limit := range []int{10, 0} {
			reader.SetConcurrency(limit)
			reader.Drop(reader.Objects())
			for _, done := range readEach(t.Context(), reader, 400) {
				got := <-done
				must(t, got.err)
				got.result.Release()
			}
			synctest.Wait()
			if usage := s.usage(); usage.Requests != 400 || usage.MostInFlight != map[int]int{10: 10, 0: 64}[limit] {
				t.Errorf("limit %d: %+v", limit, usage)
			}
		}
	})
}

func TestQueuedReadsFailIfTheStoreHangs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSteadyStore(t)
		s.add(200, 1, 100)
		s.latency = func(int) time.Duration { return time.Hour }
		began := time.Now()
		for _, done := range readEach(t.Context(), s.reader(), 200) {
			if got := <-done; !errors.Is(got.err, objectstore.ErrUnavailable) {
				t.Fatalf("%v", got.err)
			}
		}
		if took := time.Since(began); took != objectstore.StalledAfter {
			t.Errorf("the errors come after %v", took)
		}
	})
}

func TestQueuedDownloadsAreDroppedWhenNobodyWantsThem(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSteadyStore(t)
		s.add(200, 1, 100)
		ctx, leave := context.WithCancel(t.Context())
		readEach(ctx, s.reader(), 200)
		synctest.Wait()
		leave()
		time.Sleep(time.Second)
		if usage := s.usage(); usage.Requests != objectstore.MaxRequests {
			t.Errorf("%+v", usage)
		}
	})
}

// The memory has room for one chunk, so the first part of the batch must not keep its chunk.
func TestABatchAcrossChunksNeedsRoomForOnlyOne(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRemote(t)
		r.add(0, batchOf(1, 3*mib, 0), batchOf(1, 9*mib, 1))
		r.delay = 10 * time.Millisecond
		began := time.Now()
		result, err := r.read(r.reader(func(o *Options) { o.MemoryBytes = 5 * mib }), 1, 1)
		must(t, err)
		defer result.Release()
		took := time.Since(began)
		if len(result.Data) < 9*mib || !bytes.HasSuffix(r.data[0], result.Data) || took >= sweepEvery {
			t.Errorf("%d bytes after %v", len(result.Data), took)
		}
	})
}
