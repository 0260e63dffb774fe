package fetch

import (
	"bytes"
	"context"
	"sync"
	"testing"
	"time"

	"github.com/firnlog/firn/broker/record"
	"github.com/firnlog/firn/broker/storage"
	"github.com/firnlog/firn/internal/epochs"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
	"github.com/firnlog/firn/tiering/manifest"
	"github.com/firnlog/firn/tiering/objectstore"
	"github.com/firnlog/firn/tiering/segment"
)

// wideTopic is a topic with several remote partitions. Each batch has one record, whose timestamp is its offset.
type wideTopic struct {
	bucket  *objectstore.Memory
	items   [][]command.Item
	batches [][]record.Batch // by partition and offset
}

func newWideTopic() *wideTopic { return &wideTopic{bucket: objectstore.NewMemory()} }

func partitionID(p int) kafka.TopicIDPartition {
	return kafka.TopicIDPartition{ID: tp.ID, Partition: int32(p)}
}

// addPartition adds a partition whose segments have batches of the given sizes.
func (w *wideTopic) addPartition(t testing.TB, segments ...[]int) {
	var items []command.Item
	var batches []record.Batch
	for n, sizes := range segments {
		var data, index []byte
		base := int64(len(batches))
		for i, size := range sizes {
			batch := batchOf(1, size, int64(len(batches)))
			batch.SetBaseOffset(int64(len(batches)))
			batch.SetLeaderEpoch(0)
			if i > 0 {
				index = appendIndex(index, int64(i), len(data))
			}
			data, batches = append(data, batch...), append(batches, batch)
		}
		tail := segment.Tail{
			ClusterID: cluster, Partition: partitionID(len(w.items)), Topic: "events", BaseOffset: base,
			EndOffset: int64(len(batches)), UploadID: kafka.UUID{2, byte(len(w.items)), byte(n)}, IndexBaseOffset: base,
			OffsetIndex: index, FirstAppendedAt: -1, LastAppendedAt: -1, LeaderEpochs: []epochs.Start{{}},
		}
		tail.DataBytes = int64(len(data))
		object, err := segment.New(t.Context(), bytes.NewReader(data), tail)
		must(t, err)
		must(t, w.bucket.Put(t.Context(), object.Tail.Key().String(), object, object.Size(), objectstore.PutOptions{}))
		items = append(items, object.Tail.Entry())
	}
	w.items, w.batches = append(w.items, items), append(w.batches, batches)
}

func (w *wideTopic) end(p int) int64 { return int64(len(w.batches[p])) }

func (w *wideTopic) tier(p int) *image.TierState {
	return &image.TierState{End: w.end(p), Segments: int64(len(w.items[p])), Version: 1}
}

// Image implements manifest.Source.
func (w *wideTopic) Image() *image.Image {
	topic := &image.Topic{ID: tp.ID, Name: "events"}
	for p := range w.items {
		topic.Partitions = append(topic.Partitions, &image.Partition{Tier: w.tier(p)})
	}
	return image.Empty().WithTopic(topic)
}

// Items implements manifest.Source.
func (w *wideTopic) Items(id kafka.TopicIDPartition) (*image.TierState, []command.Item, error) {
	return w.tier(int(id.Partition)), w.items[id.Partition], nil
}

// reader returns a reader of the topic, whose requests go through r.
func (w *wideTopic) reader(r *remote, memory int64, change ...func(*Options)) *Reader {
	r.bucket = w.bucket
	return r.reader(append(change, func(o *Options) {
		o.MemoryBytes, o.ReadAheadBytes, o.Concurrency = memory, -1, 0
		o.Manifests = manifest.New(manifest.Options{Source: w, Bucket: r, ClusterID: cluster, CacheBytes: mib})
	})...)
}

// poller fetches as the broker does for one connection: a read outlives its fetch, and the next fetch takes it over.
type poller struct {
	t       testing.TB
	topic   *wideTopic
	reader  *Reader
	offsets []int64

	mu      sync.Mutex // guards the fields below
	reads   map[int]*polledRead
	current *polledFetch // nil between fetches
}

type polledRead struct {
	offset   int64
	cancel   func()
	fetch    *polledFetch
	rejected bool
}

type polledFetch struct {
	answers map[int]answer
	arrived chan struct{}
}

func (w *wideTopic) poller(t testing.TB, reader *Reader) *poller {
	return &poller{t: t, topic: w, reader: reader, offsets: make([]int64, len(w.items)), reads: map[int]*polledRead{}}
}

// fetch asks for some partitions, verifies their records and moves the offsets. It returns the last error of a read.
func (c *poller) fetch(ctx context.Context, wait time.Duration, partitions ...int) (err error) {
	var polls []storage.RemotePoll
	for _, p := range partitions {
		polls = append(polls, storage.RemotePoll{Partition: partitionID(p), Offset: c.offsets[p], MaxBytes: mib})
	}
	f := &polledFetch{answers: map[int]answer{}, arrived: make(chan struct{}, len(polls))}
	end := c.reader.Poll(ctx, polls)
	c.mu.Lock()
	c.current = f
	for i, p := range partitions {
		c.start(ctx, p, polls[i].ReadyBytes > 0)
	}
	c.mu.Unlock()
	select {
	case <-f.arrived:
		time.Sleep(time.Millisecond)
	case <-time.After(wait):
	}
	c.mu.Lock()
	c.current = nil
	c.mu.Unlock()
	end()
	for p, got := range f.answers {
		if got.err != nil {
			err = got.err
			continue
		}
		c.take(p, got.result)
	}
	return err
}

func (c *poller) take(p int, result storage.RemoteReadResult) {
	defer result.Release()
	data, same := bytesOf(c.t, result), true
	for ; same && c.offsets[p] < result.NextOffset; c.offsets[p]++ {
		data, same = bytes.CutPrefix(data, c.topic.batches[p][c.offsets[p]])
	}
	if !same || len(data) > 0 {
		c.t.Errorf("partition %d has wrong bytes before offset %d", p, c.offsets[p])
	}
}

// start needs mu.
func (c *poller) start(consumer context.Context, p int, ready bool) {
	if earlier := c.reads[p]; earlier != nil {
		if earlier.offset == c.offsets[p] && !earlier.rejected && !ready {
			earlier.fetch = c.current
			return
		}
		earlier.cancel()
	}
	ctx, cancel := context.WithCancel(consumer)
	read := &polledRead{offset: c.offsets[p], cancel: cancel, fetch: c.current}
	c.reads[p] = read
	req := storage.RemoteReadRequest{
		Offset: read.offset, MaxBytes: mib, AtLeastOne: true, UpTo: c.topic.end(p), Consumer: consumer,
		Claim: func(bytes int) bool {
			c.mu.Lock()
			defer c.mu.Unlock()
			read.rejected = bytes > 0 && read.fetch != c.current
			return read.fetch == c.current
		},
	}
	c.reader.StartRead(ctx, partitionID(p), req, func(result storage.RemoteReadResult, err error) {
		cancel()
		c.mu.Lock()
		defer c.mu.Unlock()
		if c.reads[p] == read {
			delete(c.reads, p)
		}
		if read.fetch == c.current && (err != nil || result.Size() > 0) {
			read.fetch.answers[p] = answer{result, err}
			read.fetch.arrived <- struct{}{}
		} else if err == nil {
			result.Release()
		}
	})
}
