//go:build release

package upgrade

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// The topics of a load.
const (
	localTopic  = "local"
	tieredTopic = "tiered"

	loadPartitions = 3
	loadGroup      = "meanwhile"
)

type place struct {
	topic     string
	partition int32
}

// load writes to each partition of its topics in turn, with acks=all, while a group reads them. The value of each
// record is its offset, if none is lost or stored twice.
type load struct {
	*user
	group       string
	topics      []string
	stop        context.CancelFunc
	writing     sync.WaitGroup
	closeMember func()

	mu       sync.Mutex // guards the fields below
	rounds   int64      // in which each partition has acknowledged a record
	consumed map[place]int64
}

// startLoad creates the usual topics. brokers are where nodes will be.
func startLoad(t *testing.T, replicas int16, brokers ...string) *load {
	return startLoadOn(t, loadGroup, map[string]map[string]*string{
		localTopic:  nil,
		tieredTopic: {"remote.storage.enable": new("true"), "segment.ms": new("1000"), "local.retention.ms": new("1000")},
	}, replicas, brokers)
}

// startLoadOn creates topics with their settings, and starts a producer and a member of a group.
func startLoadOn(t *testing.T, group string, topics map[string]map[string]*string, replicas int16, brokers []string,
) *load {
	l := &load{
		user: connect(t, brokers[0]), group: group, topics: slices.Sorted(maps.Keys(topics)), consumed: map[place]int64{},
	}
	t.Cleanup(l.client.Close)
	if err := l.client.UpdateSeedBrokers(brokers...); err != nil {
		t.Fatal(err)
	}
	for topic, settings := range topics {
		if _, err := l.admin.CreateTopic(t.Context(), loadPartitions, replicas, settings, topic); err != nil {
			t.Fatal(err)
		}
	}
	producer := l.clientOf(brokers, kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.UnknownTopicRetries(-1))
	member := l.clientOf(brokers, kgo.ConsumerGroup(group), kgo.ConsumeTopics(l.topics...),
		kgo.AutoCommitInterval(200*time.Millisecond))
	l.closeMember = sync.OnceFunc(member.Close)
	var writing context.Context
	var reading sync.WaitGroup
	writing, l.stop = context.WithCancel(t.Context())
	l.writing.Go(func() { l.write(writing, producer) })
	reading.Go(func() { l.consume(member) })
	t.Cleanup(func() {
		producer.Close()
		l.closeMember()
		l.writing.Wait()
		reading.Wait()
	})
	l.goesOn()
	return l
}

func (l *load) clientOf(brokers []string, options ...kgo.Opt) *kgo.Client {
	client, err := kgo.NewClient(append(options, kgo.SeedBrokers(brokers...), kgo.MetadataMinAge(100*time.Millisecond),
		kgo.RetryBackoffFn(func(int) time.Duration { return 100 * time.Millisecond }))...)
	if err != nil {
		l.t.Fatal(err)
	}
	return client
}

func (l *load) places() (all []place) {
	for partition := range int32(loadPartitions) {
		for _, topic := range l.topics {
			all = append(all, place{topic, partition})
		}
	}
	return all
}

func (l *load) write(ctx context.Context, producer *kgo.Client) {
	pace := time.NewTicker(50 * time.Millisecond)
	defer pace.Stop()
	for round := int64(0); ctx.Err() == nil; round++ {
		var records []*kgo.Record
		for _, at := range l.places() {
			records = append(records, &kgo.Record{Topic: at.topic, Partition: at.partition, Value: strconv.AppendInt(nil, round, 10)})
		}
		if err := producer.ProduceSync(l.t.Context(), records...).FirstErr(); err != nil {
			if l.t.Context().Err() == nil {
				l.t.Errorf("round %d is not acknowledged: %v", round, err)
			}
			return
		}
		l.mu.Lock()
		l.rounds = round + 1
		l.mu.Unlock()
		<-pace.C
	}
}

func (l *load) consume(member *kgo.Client) {
	for l.t.Context().Err() == nil {
		fetches := member.PollFetches(l.t.Context())
		if fetches.IsClientClosed() {
			return
		}
		var lost *kgo.ErrDataLoss
		if err := fetches.Err(); errors.As(err, &lost) {
			l.t.Error(err)
		}
		l.mu.Lock()
		l.check(fetches, l.consumed)
		l.mu.Unlock()
	}
}

// check wants no gap behind what has been seen. A member may see records again.
func (l *load) check(fetches kgo.Fetches, seen map[place]int64) {
	fetches.EachRecord(func(record *kgo.Record) {
		at := place{record.Topic, record.Partition}
		if record.Offset > seen[at] || string(record.Value) != strconv.FormatInt(record.Offset, 10) {
			l.t.Errorf("%v has %q at offset %d, after %d records", at, record.Value, record.Offset, seen[at])
		}
		seen[at] = max(seen[at], record.Offset+1)
	})
}

func (l *load) progress() (rounds int64, consumed map[place]int64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.rounds, maps.Clone(l.consumed)
}

func (l *load) reached(seen map[place]int64, offset int64) bool {
	for _, at := range l.places() {
		if seen[at] < offset {
			return false
		}
	}
	return true
}

// goesOn waits until more records are acknowledged and read, the group has committed them, and the bucket has some.
func (l *load) goesOn() {
	l.t.Helper()
	const more = 3
	before, _ := l.progress()
	l.await("the load goes on", func(context.Context) bool {
		rounds, consumed := l.progress()
		return rounds >= before+more && l.reached(consumed, before+more)
	})
	l.awaitCommits(before + 1)
	if !slices.Contains(l.topics, tieredTopic) {
		return
	}
	l.await("local segments make way for the bucket's", func(ctx context.Context) bool {
		starts, _ := l.admin.ListLocalLogStartOffsets(ctx, tieredTopic)
		first, _ := starts.Lookup(tieredTopic, 0)
		return first.Offset > before
	})
}

// awaitWrites waits until each partition has acknowledged a record that was sent after the call.
func (l *load) awaitWrites() {
	l.t.Helper()
	before, _ := l.progress()
	l.await(l.group+" takes records", func(context.Context) bool {
		rounds, _ := l.progress()
		return rounds > before+1
	})
}

// awaitCommits waits until the group has committed at least an offset in every partition.
func (l *load) awaitCommits(offset int64) {
	l.t.Helper()
	l.await("the group commits", func(ctx context.Context) bool {
		offsets, _ := l.admin.FetchOffsets(ctx, l.group)
		committed := map[place]int64{}
		offsets.Each(func(o kadm.OffsetResponse) { committed[place{o.Topic, o.Partition}] = o.At })
		return l.reached(committed, offset)
	})
}

// end stops the writing, and reads everything once more.
func (l *load) end() {
	l.t.Helper()
	l.stop()
	l.writing.Wait()
	rounds, _ := l.progress()
	reader := l.clientOf([]string{l.broker}, kgo.ConsumeTopics(l.topics...))
	defer reader.Close()
	seen := map[place]int64{}
	l.await("all that was acknowledged is there", func(ctx context.Context) bool {
		l.check(reader.PollFetches(ctx), seen)
		return l.reached(seen, rounds)
	})
	l.t.Logf("%d records in each partition", rounds)
}
