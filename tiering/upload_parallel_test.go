package tiering_test

import (
	"context"
	"io"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/firnlog/firn/broker/record"
	"github.com/firnlog/firn/broker/storage"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/tiering/objectstore"
	"github.com/firnlog/firn/tiering/objectstore/objectstoretest"
)

// putDelay is long beside the time that anything else takes, so that elapsed time counts round trips.
const putDelay = 10 * time.Second

// slowPuts is a bucket whose Put takes putDelay. It records how many were in flight at most, and their flows.
type slowPuts struct {
	objectstore.Bucket
	segments atomic.Int64 // the number of Puts of segments
	down     atomic.Bool  // a Put lasts until it is canceled

	mu             sync.Mutex // guards the fields below
	inFlight, most int
	flows          map[any]int
}

func (s *slowPuts) Put(ctx context.Context, key string, body io.ReaderAt, size int64, o objectstore.PutOptions) error {
	if strings.Contains(key, "/seg/") {
		s.segments.Add(1)
	}
	if s.down.Load() {
		<-ctx.Done()
		return ctx.Err()
	}
	s.mu.Lock()
	s.inFlight++
	s.most = max(s.most, s.inFlight)
	s.flows[objectstore.FlowOf(ctx)]++
	s.mu.Unlock()
	time.Sleep(putDelay)
	s.mu.Lock()
	s.inFlight--
	s.mu.Unlock()
	return s.Bucket.Put(ctx, key, body, size, o)
}

func (s *slowPuts) usage() (most, flows, withoutFlow int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.most, len(s.flows), s.flows[nil]
}

// backlog is a topic whose segments have one record each.
type backlog struct{ partitions, segments, recordBytes int }

var backlogTopic = kafka.TopicID{0x71}

func withSlowPuts(t *testing.T, concurrency int) (*broker, *slowPuts) {
	s, puts := usual(), &slowPuts{flows: map[any]int{}}
	s.config.Uploads.Concurrency, s.topic["firn.remote.pack"] = concurrency, "false"
	s.bucket = func(bucket objectstore.Bucket) objectstore.Bucket {
		puts.Bucket = bucket
		return puts
	}
	return start(t, newDisks(t), s), puts
}

func pauseBacklog(value string) command.AlterConfigs {
	change := pause(value)
	change.Name = "backlog"
	return change
}

// write creates the topic with its uploads paused.
func (l backlog) write(b *broker) {
	b.createTopic(backlogTopic, "backlog", l.partitions)
	b.propose(pauseBacklog("true"))
	b.settle()
	builder := record.NewBuilder(record.PlainProducer())
	builder.Append(0, nil, make([]byte, l.recordBytes))
	batch := builder.Build()
	for i := range l.partitions {
		log := get[*storage.Log](b.t)(b.logs.Log(kafka.TopicPartition{Topic: "backlog", Partition: int32(i)}))
		for range l.segments {
			must(b.t, appendTo(log, batch))
			must(b.t, log.Roll())
		}
	}
	b.sleep(time.Second)
}

func (l backlog) committed(b *broker) (segments int) {
	for i := range l.partitions {
		partition, _ := b.meta.Image().PartitionByID(kafka.TopicIDPartition{ID: backlogTopic, Partition: int32(i)})
		segments += int(partition.Tier.Segments)
	}
	return segments
}

// The segment with the log end is uploaded alone, after the others are committed.
func TestTheBacklogOfADeletedTopicIsUploadedInFewRoundTrips(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		b, puts := withSlowPuts(t, 0)
		backlog{1, 41, 100}.write(b)
		b.propose(command.DeleteTopic{ID: backlogTopic, DeletedAt: 1, MinWaitMs: 1 << 30, MaxWaitMs: 1 << 30})
		b.sleep(2*putDelay + putDelay/2)
		deleted, _ := b.meta.Image().Deleted(backlogTopic)
		if tier := deleted.Topic.Partitions[0].Tier; !deleted.Uploads[0].Done || tier.End != 41 {
			t.Errorf("after two round trips, the last upload is %+v at offset %d", deleted.Uploads[0], tier.End)
		}
		if most, _, _ := puts.usage(); most != 40 {
			t.Errorf("%d uploads at a time, want 40", most)
		}
		b.close()
	})
}

// Each upload leaves its id in the metadata until the bucket is back. None of these lasts until its deadline.
func TestUploadsThatAreCanceledInAnOutageTakeNoMoreIDs(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		b, puts := withSlowPuts(t, 0)
		sealed(b, 30)
		puts.down.Store(true)
		b.propose(pause("false"))
		for range 5 {
			b.sleep(time.Second)
			b.propose(bump)
		}
		if count := puts.segments.Load(); count != 30 {
			t.Errorf("30 segments have taken %d ids", count)
		}
		puts.down.Store(false)
		b.sleep(time.Hour)
		if got := b.tierState(); got.Segments != 30 {
			t.Errorf("%+v, %q", got, b.failures())
		}
		b.close()
	})
}

// While the oldest segment is missing, later objects exist but are not part of the log.
func TestUploadsAheadOfASlowOneAreCommittedAfterIt(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		s := usual()
		s.config.Uploads.Concurrency = 0
		b := start(t, newDisks(t), s)
		sealed(b, 30)
		b.bucket.SetRules(objectstoretest.Rule{
			When: objectstoretest.KeyContains("/seg/00000000000000000000-"), Then: objectstoretest.Delay(putDelay),
		})
		b.propose(pause("false"))
		b.sleep(putDelay / 2)
		if stored, committed := len(b.keys()), b.tierState().Segments; stored != 29 || committed != 0 {
			t.Errorf("%d objects are stored and %d committed, want 29 and 0", stored, committed)
		}
		b.propose(bump) // abandons them all
		b.sleep(time.Hour)
		if got := b.tierState(); got.Segments != 30 {
			t.Errorf("%+v, %q", got, b.failures())
		}
		checkBucket(b)
		b.close()
	})
}
