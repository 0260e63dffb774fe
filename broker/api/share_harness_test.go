package api

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/broker/record"
	"github.com/firnlog/firn/broker/share"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/memory"
	"github.com/firnlog/firn/internal/rpc"
	"github.com/firnlog/firn/internal/settings"
	"github.com/firnlog/firn/internal/sharestate"
)

// shareCluster is the rest of a cluster as the leader of share partitions sees it, with one group.
type shareCluster struct {
	ledger *memory.Ledger
	rpc.Brokers
	letters rpc.Handler

	mu                              sync.Mutex
	rules                           settings.Delivery
	states                          map[kafka.TopicIDPartition]sharestate.State
	writes                          int
	down, lettersDown, createTopics bool
}

func (c *shareCluster) with(change func()) {
	c.mu.Lock()
	defer c.mu.Unlock()
	change()
}

func (c *shareCluster) Serve(_ rpc.Kind, handle rpc.Handler) { c.letters = handle }

func (c *shareCluster) Call(ctx context.Context, broker kafka.BrokerID, _ rpc.Kind, request []byte) ([]byte, error) {
	var down bool
	c.with(func() { down = c.lettersDown })
	if down {
		return nil, kafka.NotEnoughReplicas
	}
	return c.letters(ctx, broker, request)
}

func (c *shareCluster) coordinate(_ context.Context, _ string, request kmsg.Request) (kmsg.Response, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.down {
		return nil, kafka.CoordinatorNotAvailable
	}
	if write, ok := request.(*kmsg.WriteShareGroupStateRequest); ok {
		c.writes++
		response := &kmsg.WriteShareGroupStateResponse{}
		for _, topic := range write.Topics {
			p := topic.Partitions[0]
			id := kafka.TopicIDPartition{ID: topic.TopicID, Partition: p.Partition}
			var ranges []sharestate.Range
			for _, b := range p.StateBatches {
				ranges = append(ranges, sharestate.Range{Start: b.FirstOffset, End: b.LastOffset + 1, Delivery: sharestate.Delivery(b.DeliveryState), Count: b.DeliveryCount})
			}
			err := c.states[id].CheckWriter(p.StateEpoch, kafka.LeaderEpoch(p.LeaderEpoch))
			if err == nil {
				c.states[id] = must(c.states[id].Merge(p.StartOffset, ranges))
			}
			response.Topics = append(response.Topics, kmsg.WriteShareGroupStateResponseTopic{
				Partitions: []kmsg.WriteShareGroupStateResponseTopicPartition{{ErrorCode: int16(kafka.CodeOf(err))}},
			})
		}
		return response, nil
	}
	response := &kmsg.ReadShareGroupStateResponse{}
	for _, topic := range request.(*kmsg.ReadShareGroupStateRequest).Topics {
		p := topic.Partitions[0]
		id := kafka.TopicIDPartition{ID: topic.TopicID, Partition: p.Partition}
		state, assigned := c.states[id]
		var err error = kafka.UnknownTopicOrPartition
		if assigned {
			state, err = state.Open(kafka.LeaderEpoch(p.LeaderEpoch), must(sharestate.LogOf(&p.UnknownTags)))
			c.states[id] = state
		}
		read := kmsg.ReadShareGroupStateResponseTopicPartition{ErrorCode: int16(kafka.CodeOf(err)), StateEpoch: state.Epoch, StartOffset: state.Start}
		for _, r := range state.Ranges {
			read.StateBatches = append(read.StateBatches, kmsg.ReadShareGroupStateResponseTopicPartitionStateBatch{
				FirstOffset: r.Start, LastOffset: r.End - 1, DeliveryState: int8(r.Delivery), DeliveryCount: r.Count,
			})
		}
		response.Topics = append(response.Topics, kmsg.ReadShareGroupStateResponseTopic{Partitions: []kmsg.ReadShareGroupStateResponseTopicPartition{read}})
	}
	return response, nil
}

// startShares gives the node a new share.Manager, as a restart does.
func (n *testNode) startShares(c *shareCluster) {
	options := &n.handlers.options
	if options.Shares != nil {
		options.Shares.Close()
		n.registry.Unregister(share.NewCollector(options.Shares))
	}
	letters := &share.LetterTopics{
		Image: n.meta.Image, CatchUp: n.meta.WaitReady, Layers: options.Layers, Replicas: n.replicas, Brokers: c,
		Policy: func() (_ string, create bool) { c.with(func() { create = c.createTopics }); return "dlq.", create },
		Create: n.handlers.CreateDeadLetterTopic,
	}
	letters.Serve()
	shares := share.New(share.Options{
		Logger: slog.New(slog.DiscardHandler), Replicas: n.replicas, Coordinator: c.coordinate, DeadLetters: letters, Memory: c.ledger,
		Settings: func(string) (rules settings.Delivery) { c.with(func() { rules = c.rules }); return rules },
		CatchUp:  n.meta.CatchUp, MaxSessions: 5, WriteTimeout: 5 * time.Second, RemoteFetchMaxWait: aSecond, Now: time.Now,
	})
	options.Shares = shares
	n.registry.MustRegister(share.NewCollector(shares))
	n.t.Cleanup(func() { shares.Close() })
}

// queue is a topic "a" of three partitions, of which group "g" has the first from offset 0.
type queue struct {
	*testNode
	*shareCluster
	id kafka.TopicID
}

func withQueue(t *testing.T, body func(t *testing.T, q *queue), configs ...string) {
	synctest.Test(t, func(t *testing.T) {
		n := newTestNode(t, nil)
		body(t, newQueue(n, n.createTopic("a", 3, configs...)))
	})
}

func newQueue(n *testNode, id kafka.TopicID) *queue {
	q := &queue{n, &shareCluster{
		rules:  settings.Delivery{LockDuration: 30 * time.Second, CountLimit: 5, MaxLocks: 2000},
		states: map[kafka.TopicIDPartition]sharestate.State{},
	}, id}
	n.startShares(q.shareCluster)
	q.reset(0, 0)
	return q
}

func (q *queue) reset(partition int32, start int64, ranges ...sharestate.Range) {
	id := kafka.TopicIDPartition{ID: q.id, Partition: partition}
	q.with(func() {
		q.states[id] = sharestate.State{Epoch: q.states[id].Epoch + 1, LeaderEpoch: kafka.NoLeaderEpoch, Start: start, Ranges: ranges}
	})
}

// fill appends batches of the given sizes to the first partition.
func (q *queue) fill(sizes ...int) {
	for _, size := range sizes {
		q.produce("a", 0, slices.Repeat([]string{"v"}, size)...)
	}
}

func (q *queue) wantStart(want int64) {
	q.t.Helper()
	var got int64
	q.with(func() { got = q.states[kafka.TopicIDPartition{ID: q.id}].Start })
	if got != want {
		q.t.Fatalf("the stored start offset is %d, want %d", got, want)
	}
}

type shareAck = kmsg.ShareFetchRequestTopicPartitionAcknowledgementBatch

func acked(first, last int64, types ...int8) shareAck {
	return shareAck{FirstOffset: first, LastOffset: last, AcknowledgeTypes: types}
}

// shareMember has a connection and a session. Tests change the fields of its next request.
type shareMember struct {
	kmsg.ShareFetchRequest
	n          *testNode
	id         kafka.TopicID
	partitions []int32
	disconnect context.CancelFunc
	last       *kmsg.ShareFetchResponse
}

func (q *queue) member(name string) *shareMember {
	m := &shareMember{n: q.as("alice"), id: q.id, partitions: []int32{0}}
	m.GroupID, m.MemberID, m.MaxBytes, m.MaxRecords, m.BatchSize = kmsg.StringPtr("g"), &name, 1<<20, 500, 500
	m.n.conn.Context, m.disconnect = context.WithCancel(q.t.Context())
	return m
}

// start sends a fetch. The result waits for its errors and acquired ranges, such as "0-4x1 p1 7-7x2".
func (m *shareMember) start(acks ...shareAck) func() string {
	request := m.ShareFetchRequest
	request.Topics = []kmsg.ShareFetchRequestTopic{{TopicID: m.id}}
	for _, partition := range m.partitions {
		request.Topics[0].Partitions = append(request.Topics[0].Partitions, kmsg.ShareFetchRequestTopicPartition{Partition: partition, AcknowledgementBatches: acks})
		acks = nil
	}
	reply := m.n.send(&request, 2)
	synctest.Wait()
	return func() string {
		if m.last = decodeReply[*kmsg.ShareFetchResponse](m.n, &request, reply, 2); m.last.ErrorCode != 0 {
			return kafka.Errno(m.last.ErrorCode).Name()
		}
		m.ShareSessionEpoch++
		var words []string
		for _, topic := range m.last.Topics {
			for _, p := range topic.Partitions {
				words = append(words, m.describe(p)...)
			}
		}
		return strings.Join(words, " ")
	}
}

func (m *shareMember) describe(p kmsg.ShareFetchResponseTopicPartition) (words []string) {
	if p.AcknowledgeErrorCode != 0 {
		words = append(words, "ack:"+kafka.Errno(p.AcknowledgeErrorCode).Name())
	}
	if p.ErrorCode != 0 {
		words = append(words, kafka.Errno(p.ErrorCode).Name())
	}
	for _, r := range p.AcquiredRecords {
		words = append(words, fmt.Sprintf("%d-%dx%d", r.FirstOffset, r.LastOffset, r.DeliveryCount))
	}
	batches := fetched{kmsg.FetchResponseTopicPartition{RecordBatches: p.Records}}.batches(m.n.t)
	has := func(b record.Batch, offset int64) bool { return b.BaseOffset() <= offset && offset <= b.LastOffset() }
	if n := len(p.AcquiredRecords); (n > 0) != (len(batches) > 0) ||
		n > 0 && !(has(batches[0], p.AcquiredRecords[0].FirstOffset) && has(batches[len(batches)-1], p.AcquiredRecords[n-1].LastOffset)) {
		m.n.t.Errorf("acquired %v, but the response has %v", words, batches)
	}
	if p.Partition != 0 && len(words) > 0 {
		words = slices.Insert(words, 0, fmt.Sprint("p", p.Partition))
	}
	return words
}

func (m *shareMember) fetch(want string, acks ...shareAck) time.Duration {
	m.n.t.Helper()
	return m.await(m.start(acks...), want)
}

func (m *shareMember) await(response func() string, want string) time.Duration {
	m.n.t.Helper()
	began := time.Now()
	if got := response(); got != want {
		m.n.t.Fatalf("%s fetched %q, want %q", *m.MemberID, got, want)
	}
	return time.Since(began)
}

func (m *shareMember) ack(want kafka.Errno, acks ...shareAck) {
	m.n.t.Helper()
	partition := kmsg.ShareAcknowledgeRequestTopicPartition{}
	for _, ack := range acks {
		partition.AcknowledgementBatches = append(partition.AcknowledgementBatches, kmsg.ShareAcknowledgeRequestTopicPartitionAcknowledgementBatch(ack))
	}
	response := ask[*kmsg.ShareAcknowledgeResponse](m.n, &kmsg.ShareAcknowledgeRequest{
		GroupID: m.GroupID, MemberID: m.MemberID, ShareSessionEpoch: m.ShareSessionEpoch, IsRenewAck: m.IsRenewAck,
		Topics: []kmsg.ShareAcknowledgeRequestTopic{{TopicID: m.id, Partitions: []kmsg.ShareAcknowledgeRequestTopicPartition{partition}}},
	}, 2)
	got := response.ErrorCode
	if got == 0 {
		m.ShareSessionEpoch++
		got = response.Topics[0].Partitions[0].ErrorCode
	}
	if kafka.Errno(got) != want {
		m.n.t.Fatalf("%s acknowledged %v: %s, want %s", *m.MemberID, acks, kafka.Errno(got).Name(), want.Name())
	}
}

func (q *queue) wantMetric(name, label string, want float64) {
	q.t.Helper()
	synctest.Wait()
	for series, got := range q.series() {
		if strings.HasPrefix(series, name) && strings.Contains(series[len(name):], label) {
			if got != want {
				q.t.Errorf("%s is %v, want %v", series, got, want)
			}
			return
		}
	}
	q.t.Errorf("there is no series %s %s", name, label)
}
