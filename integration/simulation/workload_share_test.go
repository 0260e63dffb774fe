//go:build integration

package simulation

import (
	"fmt"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/broker/share/window"
	"github.com/firnlog/firn/integration/machine"
)

const shareGroupName, deadLetterTopic = "queue", "dlq.queue"

// shareGroup has members accept, release, reject and abandon the records of two partitions. See queueLedger.
func shareGroup(a *actor) {
	a.set("group.share.min.record.lock.duration.ms=1000", "group.share.partition.max.record.locks=100",
		setting("group.share.record.lock.duration.ms", oneOf(a.random, 1000, 4000)),
		setting("group.share.delivery.count.limit", oneOf(a.random, 2, 5)))
	committedOnly := a.random.IntN(2) == 0
	a.queues = []*queueLedger{newQueueLedger(committedOnly), newQueueLedger(committedOnly)}
	a.on(preparing, func(a *actor) {
		configureShareGroup(a, committedOnly)
		letters := a.createTopic(deadLetterTopic, 1, 3, "errors.deadletterqueue.group.enable=true", "retention.ms=-1",
			"remote.storage.enable=false", "min.insync.replicas=2")
		for i, p := range a.queuePartitions() {
			a.queues[i].partition, a.queues[i].letters = p, letters.partitions[0]
		}
	})
	for _, q := range a.queues {
		a.work(func(a *actor) {
			var members sync.WaitGroup
			for _, pause := range []time.Duration{400 * time.Millisecond, 3 * time.Second} {
				member := a.child()
				members.Go(func() { q.consume(member, pause) })
			}
			members.Wait()
			q.drain(a)
		})
	}
}

// queuePartitions includes the last topic, which is the one for unclean elections if there is one.
func (s *simulation) queuePartitions() []*partition {
	topics := s.sharedTopics()
	return []*partition{topics[0].partitions[0], topics[len(topics)-1].partitions[0]}
}

func configureShareGroup(a *actor, committedOnly bool) {
	group := kmsg.IncrementalAlterConfigsRequestResource{ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: shareGroupName}
	set := func(name, value string) {
		group.Configs = append(group.Configs, kmsg.IncrementalAlterConfigsRequestResourceConfig{Name: name, Value: &value})
	}
	set("share.auto.offset.reset", "earliest")
	set("errors.deadletterqueue.topic.name", deadLetterTopic)
	if committedOnly {
		set("share.isolation.level", "read_committed")
	}
	client := a.client()
	defer client.Close()
	a.within(time.Minute, "the share group is configured", func() error {
		ctx, cancel := request()
		defer cancel()
		asked := kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{group}}
		response, err := asked.RequestWith(ctx, client)
		if err != nil {
			return err
		}
		return kerr.ErrorForCode(response.Resources[0].ErrorCode)
	})
}

func (q *queueLedger) consume(a *actor, pause time.Duration) {
	for ; !a.over(); time.Sleep(pause) {
		m := q.newMember(a)
		m.subscribe()
		for leave := time.Now().Add(upTo(a.random, 40*time.Second)); time.Now().Before(leave) && !a.over(); {
			if !q.paused.Load() {
				m.poll(false)
			}
			if a.random.IntN(5) == 0 {
				clear(m.client.routes) // so that members disagree about the leader
			}
			time.Sleep(upTo(a.random, pause))
		}
		m.client.Close()
	}
}

// shareMember sends single requests, so that it knows when each was sent and what it confirmed.
type shareMember struct {
	*queueLedger
	a      *actor
	client *rawClient
	id     string
	epoch  int32
	held   []heldOffsets
}

type heldOffsets struct {
	first, last int64
	record      *kgo.Record // nil for offsets without records
}

func (q *queueLedger) newMember(a *actor) *shareMember {
	return &shareMember{queueLedger: q, a: a, client: a.rawClient(), id: fmt.Sprint(a.random.Uint32())}
}

// subscribe makes the group assign the partition, also after its state was lost. Leaders do not check membership.
func (m *shareMember) subscribe() {
	ctx, cancel := request()
	defer cancel()
	asked := kmsg.ShareGroupHeartbeatRequest{
		GroupID: shareGroupName, MemberID: m.partition.String(), SubscribedTopicNames: []string{m.partition.topic.name},
	}
	for range 5 {
		if response, err := asked.RequestWith(ctx, m.client); err == nil && response.Assignment != nil &&
			len(response.Assignment.TopicPartitions) > 0 {
			return
		}
		time.Sleep(300 * time.Millisecond)
	}
}

// acknowledgements decides about the held records, and returns those that it finishes.
func (m *shareMember) acknowledgements(acceptAll bool) (one kmsg.ShareFetchRequestTopicPartition, finished []*kgo.Record) {
	one.Partition = m.partition.number
	for _, held := range m.held {
		kind := window.Accept
		switch draw := m.a.random.IntN(20); {
		case held.record == nil:
			kind = window.Gap
		case acceptAll || draw > 3:
			m.accepting(held.record)
			finished = append(finished, held.record)
		case draw == 0:
			continue // its lock expires
		case draw == 1:
			kind, finished = window.Reject, append(finished, held.record)
		default:
			kind = window.Release
		}
		one.AcknowledgementBatches = append(one.AcknowledgementBatches, kmsg.ShareFetchRequestTopicPartitionAcknowledgementBatch{
			FirstOffset: held.first, LastOffset: held.last, AcknowledgeTypes: []int8{kind},
		})
	}
	m.held = nil
	return one, finished
}

func (m *shareMember) poll(draining bool) {
	records := int32(100)
	if !draining {
		records = oneOf[int32](m.a.random, 0, 1, 3, 20)
	}
	m.exchange(draining, records)
}

// exchange acknowledges the held records and fetches more.
func (m *shareMember) exchange(draining bool, maxRecords int32) {
	a, p := m.a, m.partition
	route, err := m.client.route(p)
	if err != nil {
		return
	}
	one, finished := m.acknowledgements(draining)
	asked := kmsg.ShareFetchRequest{
		GroupID: kmsg.StringPtr(shareGroupName), MemberID: &m.id, ShareSessionEpoch: m.epoch, MaxWaitMillis: 200,
		MaxBytes: 1 << 20, MaxRecords: maxRecords, BatchSize: 5, ShareAcquireMode: oneOf[int8](a.random, 0, 1),
		Topics: []kmsg.ShareFetchRequestTopic{{TopicID: p.topic.id, Partitions: []kmsg.ShareFetchRequestTopicPartition{one}}},
	}
	if !draining {
		asked.MaxBytes = oneOf[int32](a.random, 500, 1<<20)
	}
	ctx, cancel := request()
	defer cancel()
	sent := time.Now()
	response, err := asked.RequestWith(ctx, m.client.Broker(int(route.Leader)))
	if err = m.client.checked(p, err, func() int16 { return response.ErrorCode }); err == nil {
		got := &response.Topics[0].Partitions[0]
		if got.AcknowledgeErrorCode == 0 {
			m.confirm(a, finished, sent)
		}
		m.take(got, sent)
		err = m.client.checked(p, nil, func() int16 { return got.ErrorCode })
	}
	m.epoch++
	if err != nil {
		a.tracef("failed to fetch %v from broker %d: %v", p, route.Leader, err)
		m.epoch = 0
	}
}

func (m *shareMember) take(got *kmsg.ShareFetchResponseTopicPartition, asked time.Time) {
	decoded, _ := kgo.ProcessFetchPartition(kgo.ProcessFetchPartitionOpts{KeepControlRecords: true},
		&kmsg.FetchResponseTopicPartition{RecordBatches: got.Records}, machine.Decompressor(), nil)
	m.a.must("decode a ShareFetch response", decoded.Err)
	for _, acquired := range got.AcquiredRecords {
		next := acquired.FirstOffset
		for _, r := range decoded.Records {
			if r.Offset < next || r.Offset > acquired.LastOffset {
				continue
			}
			if r.Offset > next {
				m.held = append(m.held, heldOffsets{first: next, last: r.Offset - 1})
			}
			m.delivered(m.a, r, asked)
			m.held, next = append(m.held, heldOffsets{r.Offset, r.Offset, r}), r.Offset+1
		}
		if next <= acquired.LastOffset {
			m.held = append(m.held, heldOffsets{first: next, last: acquired.LastOffset})
		}
	}
}
