//go:build integration && long

package process

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// The topics of the soak test, besides that of the transactions. All are tiered, and have one partition.
const (
	historyTopic   = "history"   // read by all kinds of groups, and through the read replica
	expiringTopic  = "expiring"  // with soakRetention
	compactedTopic = "compacted" // compacted in the bucket
	movingTopic    = "moving"    // reassigned
	undoneTopic    = "undone"    // deleted and brought back
	peopleTopic    = "people"    // with a managed table and erasures
	linkedTopic    = "linked"    // written at the link's source
)

const soakRetention = 20 * time.Second

// personOf is the key of a record of peopleTopic. It is long enough to search files for it.
func personOf(offset int) int { return 7_654_321_000_000 + offset/10 }

// backdate makes records ten days old, so that an undo has a day.
type backdate struct{}

// OnProduceRecordBuffered implements kgo.HookProduceRecordBuffered.
func (backdate) OnProduceRecordBuffered(r *kgo.Record) { r.Timestamp = time.Now().AddDate(0, 0, -10) }

// startLoad starts producers of 10 records a second for each topic, transactions, and the consumers.
func (s *soak) startLoad() {
	t, node := s.t, s.cluster.Nodes[0]
	for _, topic := range []string{historyTopic, movingTopic, undoneTopic} {
		node.createReplicated(topic, 1, 3, "retention.ms=-1")
	}
	node.createReplicated(expiringTopic, 1, 3, fmt.Sprint("retention.ms=", soakRetention.Milliseconds()))
	node.createReplicated(compactedTopic, 1, 3, "cleanup.policy=compact", "min.cleanable.dirty.ratio=0.1")
	node.createReplicated(peopleTopic, 1, 3, "retention.ms=-1", "firn.export.table=crm.people", "firn.export.interval.ms=5000")
	node.createReplicated(paidTopic, paidPartitions, 3, "retention.ms=-1")
	s.source.CreateTopic(linkedTopic, 1, "retention.ms=-1")
	s.run("link create old --http --from " + s.source.Kafka)
	s.run("acl add app --producer --consumer --topic * --group * --transactional-id *")
	s.await("configure the share group", func(ctx context.Context) error {
		request := kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{{
			ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: "share",
			Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: "share.auto.offset.reset", Value: new("earliest")}},
		}}}
		response, err := request.RequestWith(ctx, s.client)
		if err != nil {
			return err
		}
		return kerr.ErrorForCode(response.Resources[0].ErrorCode)
	})
	s.awaitFullISRs()
	for node := range s.consoles { // brokers apply ACLs asynchronously
		s.await("apply the ACLs", func(ctx context.Context) error { return s.mayDescribe(ctx, "app", node) })
	}

	s.loads = map[string]*loader{}
	load := func(topic string, key func(int) int, options []kgo.Opt) {
		// Uncompressed batches leave something to pack.
		options = append(options, kgo.ProducerBatchCompression(kgo.NoCompression()))
		s.loads[topic] = newLoader(t, Other(t, s.source.Kafka), topic, options...)
		s.loads[topic].start(key, 500*time.Millisecond)
	}
	unique := func(i int) int { return i }
	for _, topic := range []string{historyTopic, expiringTopic, movingTopic} {
		load(topic, unique, s.optionsOf("app"))
	}
	load(compactedTopic, func(i int) int { return i/100*10 + i%10 }, s.optionsOf("app")) // each key ten times
	load(undoneTopic, unique, s.optionsOf("app", kgo.WithHooks(backdate{})))
	load(peopleTopic, personOf, s.optionsOf("app"))
	load(linkedTopic, unique, soakClientOptions())
	s.payers = []*payer{startPayer(t, "payer", 200*time.Millisecond, s.optionsOf("app"))}

	s.replica = Serve(t, Options{Env: s.s3.AddReader(), Set: []string{
		"firn.attach=" + s.store, "firn.attach.poll.ms=1000", "auto.create.topics.enable=false", "firn.http.pprof=true",
		"firn.tier.fetch.memory.bytes=16777216", "firn.tier.read.ahead.bytes=4194304", "firn.tier.cache.bytes=16777216",
	}})
	s.read("classic", historyTopic, s.optionsOf("app", kgo.ConsumerGroup("classic"), kgo.Balancers(kgo.RoundRobinBalancer())))
	s.read("consumer", historyTopic, s.optionsOf("app", kgo.ConsumerGroup("consumer"), kgo.ServerSideBalancer()))
	s.read("share", historyTopic, s.optionsOf("app", kgo.ShareGroup("share")))
	s.read("link", linkedTopic, s.optionsOf("app"))
	s.read("read replica", historyTopic, append(soakClientOptions(), kgo.SeedBrokers(s.replica.Kafka)))
	s.awaitLoad()
}

// soakReader consumes a topic of a loader throughout the test.
type soakReader struct {
	name, topic string
	client      *kgo.Client
	next        atomic.Int64 // it has got all records below this offset
}

// read starts a reader. It may get records again. Only a share group may get them out of order.
func (s *soak) read(name, topic string, options []kgo.Opt) {
	client, err := kgo.NewClient(append(options, kgo.ConsumeTopics(topic))...)
	orFail(s.t, err)
	r, done := &soakReader{name: name, topic: topic, client: client}, make(chan struct{})
	s.readers = append(s.readers, r)
	s.t.Cleanup(func() { <-done; client.Close() })
	go func() {
		defer close(done)
		for ahead := map[int64]bool{}; s.t.Context().Err() == nil; {
			if err := r.check(client.PollFetches(s.t.Context()), ahead); err != nil {
				s.t.Errorf("the reader %q: %v", name, err)
				return
			}
		}
	}()
}

// check notes the records of a poll. ahead has the offsets above next that were delivered.
func (r *soakReader) check(fetches kgo.Fetches, ahead map[int64]bool) error {
	for _, failed := range fetches.Errors() {
		if lost := (*kgo.ErrDataLoss)(nil); errors.As(failed.Err, &lost) {
			return lost
		}
	}
	for _, record := range fetches.Records() {
		next := r.next.Load()
		if want := fmt.Sprintf(" %s %d", r.topic, record.Offset); string(record.Value[300:]) != want {
			return fmt.Errorf("offset %d has %q", record.Offset, record.Value[300:])
		}
		if r.name == "share" {
			record.Ack(kgo.AckAccept)
		} else if record.Offset > next {
			return fmt.Errorf("offset %d comes in place of %d", record.Offset, next)
		}
		if record.Offset >= next {
			ahead[record.Offset] = true
		}
		for ; ahead[next]; next++ {
			delete(ahead, next)
		}
		r.next.Store(next)
	}
	return nil
}

// awaitLoad waits until every producer and consumer has made progress.
func (s *soak) awaitLoad() {
	s.t.Helper()
	counters := map[string]*atomic.Int64{"the transactional producer": &s.payers[0].commits}
	for topic, l := range s.loads {
		counters["the producer of "+topic] = &l.acked
	}
	for _, r := range s.readers {
		counters["the reader "+r.name] = &r.next
	}
	before := map[string]int64{}
	for name, counter := range counters {
		before[name] = counter.Load()
	}
	s.await("continue the load", func(context.Context) (err error) {
		for name, counter := range counters {
			if counter.Load() == before[name] && !s.t.Failed() {
				err = errors.Join(err, fmt.Errorf("%s is stuck at %d", name, before[name]))
			}
		}
		return err
	})
}

// finishLoad stops the producers, and waits until the consumers have all records.
func (s *soak) finishLoad() {
	for _, l := range s.loads {
		l.finish()
	}
	s.payers[0].finish()
	for _, r := range s.readers {
		s.await("read all records", func(context.Context) error {
			if next, end := r.next.Load(), int64(len(s.loads[r.topic].sent)); next != end {
				return fmt.Errorf("the reader %q is at %d of %d", r.name, next, end)
			}
			return nil
		})
	}
}
