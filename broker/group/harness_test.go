package group

import (
	"cmp"
	"context"
	"errors"
	"io"
	"iter"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/goleak"

	"github.com/firnlog/firn/broker/coordinator"
	"github.com/firnlog/firn/broker/group/classic"
	"github.com/firnlog/firn/broker/group/consumer"
	"github.com/firnlog/firn/broker/group/share"
	"github.com/firnlog/firn/broker/record"
	"github.com/firnlog/firn/internal/epochs"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/memory"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// memoryJournal is a journal in memory. Unless it is held back, what is appended is committed at once.
type memoryJournal struct {
	advanced func()

	mu       sync.Mutex // guards the fields below
	data     []byte
	ends     []int // of the batches in data
	end      int64
	high     int64
	held     bool
	rejected error
	// rejections counts the appends that got the error refused. After maxRejections they succeed, so that a test of a
	// busy loop ends.
	rejections int
}

func (j *memoryJournal) Append(producer *coordinator.Producer, list []coordinator.Record) (int64, error) {
	options := record.PlainProducer()
	if producer != nil {
		options.Transactional, options.ProducerID, options.ProducerEpoch = true, producer.ID, producer.Epoch
	}
	builder := record.NewBuilder(options)
	for _, r := range list {
		builder.Append(time.Now().UnixMilli(), r.Key, r.Value)
	}
	return j.append(builder.Build())
}

func (j *memoryJournal) append(batch record.Batch) (int64, error) {
	j.mu.Lock()
	defer j.mu.Unlock()
	const maxRejections = 1000
	if j.rejected != nil && j.rejections < maxRejections {
		j.rejections++
		return 0, j.rejected
	}
	batch.SetBaseOffset(j.end)
	batch.SetLeaderEpoch(1)
	j.data = append(j.data, batch...)
	j.ends = append(j.ends, len(j.data))
	j.end = batch.NextOffset()
	if !j.held {
		j.high = j.end
		j.advanced()
	}
	return j.end, nil
}

// hold keeps what is appended from now on above the high watermark; release lets it pass.
func (j *memoryJournal) hold() {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.held = true
}

func (j *memoryJournal) release() {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.held, j.high = false, j.end
	j.advanced()
}

func (j *memoryJournal) Read(_ context.Context, offset int64, _ int) ([]byte, error) {
	j.mu.Lock()
	defer j.mu.Unlock()
	var found []byte
	for rest := j.data; len(rest) > 0; {
		batch, after, err := record.Next(rest)
		if err != nil {
			return nil, err
		}
		if batch.LastOffset() >= offset && batch.NextOffset() <= j.high {
			found = append(found, batch...)
		}
		rest = after
	}
	return found, nil
}

func (j *memoryJournal) Bounds() coordinator.Bounds {
	j.mu.Lock()
	defer j.mu.Unlock()
	return coordinator.Bounds{HighWatermark: j.high, End: j.end}
}

func (j *memoryJournal) EpochEnd(epoch kafka.LeaderEpoch) epochs.End {
	j.mu.Lock()
	defer j.mu.Unlock()
	return epochs.End{Epoch: epoch, EndOffset: j.end}
}

// memoryStore is a coordinator.Store in memory.
type memoryStore struct {
	scanned atomic.Int64 // entries
	// duringScan runs once, after the next scan has taken its snapshot.
	duringScan atomic.Pointer[func()]

	mu    sync.Mutex // guards the fields below
	data  map[string][]byte
	reads int
}

func (s *memoryStore) Get(key []byte) ([]byte, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.reads++
	return s.data[string(key)], nil
}

func (s *memoryStore) Scan(prefix []byte, visit func(key, value []byte) error) error {
	s.mu.Lock()
	s.reads++
	data := maps.Clone(s.data)
	s.mu.Unlock()
	if during := s.duringScan.Swap(nil); during != nil {
		(*during)()
	}
	for _, key := range slices.Sorted(maps.Keys(data)) {
		if !strings.HasPrefix(key, string(prefix)) {
			continue
		}
		s.scanned.Add(1)
		if err := visit([]byte(key), data[key]); err != nil {
			return err
		}
	}
	return nil
}

func (s *memoryStore) Write(changes []coordinator.Change) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, change := range changes {
		if change.Value == nil {
			delete(s.data, string(change.Key))
		} else {
			s.data[string(change.Key)] = slices.Clone(change.Value)
		}
	}
	return nil
}

// memoryTopics are the topics that there are.
type memoryTopics map[string]kafka.TopicID

func (t *memoryTopics) Named(name string) (consumer.Topic, bool) {
	id, ok := (*t)[name]
	return consumer.Topic{ID: id, Name: name, Partitions: 3}, ok
}

func (t *memoryTopics) WithID(id kafka.TopicID) (consumer.Topic, bool) {
	for name, one := range *t {
		if one == id {
			return t.Named(name)
		}
	}
	return consumer.Topic{}, false
}

func (t *memoryTopics) Names() iter.Seq[string] { return maps.Keys(*t) }

var (
	topicA  = kafka.TopicID{0xa}
	topicB  = kafka.TopicID{0xb}
	topicA2 = kafka.TopicID{0xa2} // another one with the name of A
)

const (
	commitTimeout = 5 * time.Second
	retention     = 24 * time.Hour
	checkInterval = 10 * time.Minute
)

// harness is a coordinator of one journal, in a bubble. What is on disk outlives a restart.
type harness struct {
	t           *testing.T
	coordinator *Coordinator
	journal     *memoryJournal
	store       *memoryStore
	topics      memoryTopics
	newest      atomic.Pointer[func() error] // brings topics up to date; nil: they are
	stop        func()
	epoch       kafka.LeaderEpoch
	intervals   consumer.Intervals
	log         io.Writer // nil for none
	undo        Undo
	ledger      *memory.Ledger
	maxStaged   int64
}

func (h *harness) logger() *slog.Logger {
	if h.log == nil {
		return slog.New(slog.DiscardHandler)
	}
	return slog.New(slog.NewTextHandler(h.log, nil))
}

// inBubble runs a test in fake time with a coordinator.
func inBubble(t *testing.T, test func(h *harness)) {
	t.Helper()
	inBubbleLogging(t, nil, test)
}

func inBubbleLogging(t *testing.T, log io.Writer, test func(h *harness)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		h := &harness{
			t: t, log: log, store: &memoryStore{data: map[string][]byte{}}, journal: &memoryJournal{},
			topics:    memoryTopics{"a": topicA, "b": topicB},
			intervals: consumer.Intervals{Session: 45 * time.Second, Heartbeat: 5 * time.Second},
		}
		h.start()
		defer func() { h.stop() }()
		test(h)
	})
}

func (h *harness) setNewest(newest func() error) { h.newest.Store(&newest) }

func (h *harness) start() {
	h.coordinator = New(Options{
		Store: h.store, Logger: h.logger(), Undo: h.undo, StreamsSettings: h.streamsSettings, Memory: h.ledger, MaxStagedBytes: h.maxStaged,
		Cluster: consumer.Cluster{
			Topics:    func() consumer.Topics { return &h.topics },
			Intervals: func(string) consumer.Intervals { return h.intervals },
		},
		ShareIntervals: func(string) consumer.Intervals { return h.intervals },
		AwaitTopics: func(context.Context) error {
			if newest := h.newest.Load(); newest != nil {
				return (*newest)()
			}
			return nil
		},
		Config: Config{
			Share: share.Settings{MaxSize: 4},
			Classic: classic.Settings{
				MinSessionTimeout: 6 * time.Second, MaxSessionTimeout: 30 * time.Minute,
				InitialRebalanceDelay: 3 * time.Second, MaxSize: 1000,
			},
			Consumer: consumer.Settings{
				MaxSize: 1000, Assignors: []string{"uniform"},
			},
			CommitTimeout: commitTimeout, MaxMetadataLength: 4096, OffsetsRetention: retention, RetentionCheckInterval: checkInterval,
		},
	})
	runtime := h.coordinator.Runtime()
	h.journal.mu.Lock()
	h.journal.advanced = func() { runtime.Advanced(0) }
	h.journal.mu.Unlock()
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan error, 1)
	go func() { done <- h.coordinator.Run(ctx) }()
	h.stop = func() {
		cancel()
		if err := <-done; !errors.Is(err, context.Canceled) {
			h.t.Error(err)
		}
	}
	h.epoch++
	runtime.SetTopic(kafka.TopicID{1}, 1)
	runtime.Lead(0, h.epoch, h.journal)
	synctest.Wait()
}

// restart ends the coordinator and begins another one with what is on disk.
func (h *harness) restart() {
	h.t.Helper()
	h.stop()
	h.start()
}

// answered waits for an answer until nothing happens any more, without letting time pass.
func answered[T kmsg.Response](h *harness, promise *PendingResponse) T {
	h.t.Helper()
	synctest.Wait()
	select {
	case <-promise.Done():
	default:
		h.t.Fatal("there is no answer")
	}
	return promise.Value().(T)
}

// offset is a commit of one partition.
type offset struct {
	topic     string
	id        kafka.TopicID
	partition int32
	offset    int64
	epoch     int32
	metadata  string
}

// commitRequest commits from outside of a group.
func commitRequest(group string, offsets ...offset) *kmsg.OffsetCommitRequest {
	request := kmsg.NewPtrOffsetCommitRequest()
	request.Version, request.Group, request.Generation = 9, group, -1
	request.RetentionTimeMillis = -1
	for _, o := range offsets {
		topic := kmsg.NewOffsetCommitRequestTopic()
		topic.Topic, topic.TopicID = o.topic, o.id
		partition := kmsg.NewOffsetCommitRequestTopicPartition()
		partition.Partition, partition.Offset = o.partition, o.offset
		partition.LeaderEpoch = cmp.Or(o.epoch, -1)
		partition.Metadata = &o.metadata
		topic.Partitions = append(topic.Partitions, partition)
		request.Topics = append(request.Topics, topic)
	}
	return request
}

func a(partition int32, committed int64) offset {
	return offset{topic: "a", id: topicA, partition: partition, offset: committed}
}

// commit commits, and returns the codes of the partitions.
func (h *harness) commit(request *kmsg.OffsetCommitRequest) []kafka.Errno {
	h.t.Helper()
	return commitCodes(answered[*kmsg.OffsetCommitResponse](h, h.coordinator.Commit(request)))
}

func commitCodes(response *kmsg.OffsetCommitResponse) []kafka.Errno {
	var codes []kafka.Errno
	for _, topic := range response.Topics {
		for _, partition := range topic.Partitions {
			codes = append(codes, kafka.Errno(partition.ErrorCode))
		}
	}
	return codes
}

// mustCommit commits offsets from outside of a group.
func (h *harness) mustCommit(group string, offsets ...offset) {
	h.t.Helper()
	for i, code := range h.commit(commitRequest(group, offsets...)) {
		if code != kafka.None {
			h.t.Fatalf("commit of %+v: %v", offsets[i], code)
		}
	}
}

// fetched is what OffsetFetch answers for a partition.
type fetched struct {
	offset   int64
	epoch    int32
	metadata string
	code     kafka.Errno
}

// none is the answer where nothing is committed.
var none = fetched{offset: -1, epoch: -1}

func fetchedFrom(p kmsg.OffsetFetchResponseGroupTopicPartition) fetched {
	return fetched{p.Offset, p.LeaderEpoch, *p.Metadata, kafka.Errno(p.ErrorCode)}
}

// fetch reads one partition's offset.
func (h *harness) fetch(group string, o offset, requireStable bool) fetched {
	h.t.Helper()
	asked := kmsg.NewOffsetFetchRequestGroup()
	asked.Group = group
	asked.Topics = []kmsg.OffsetFetchRequestGroupTopic{{Topic: o.topic, TopicID: o.id, Partitions: []int32{o.partition}}}
	response := answered[*kmsg.OffsetFetchResponse](h, h.coordinator.Fetch(&asked, requireStable)).Groups[0]
	if response.ErrorCode != 0 {
		return fetched{code: kafka.Errno(response.ErrorCode)}
	}
	return fetchedFrom(response.Topics[0].Partitions[0])
}

func (h *harness) expect(group string, o offset, want fetched) {
	h.t.Helper()
	if got := h.fetch(group, o, false); got != want {
		h.t.Errorf("group %s in %s-%d: %+v, want %+v", group, o.topic, o.partition, got, want)
	}
}

// at is what is fetched after a commit of an offset and nothing else.
func at(committed int64) fetched { return fetched{offset: committed, epoch: -1} }

// fetchAll reads all offsets of a group, by topic and partition.
func (h *harness) fetchAll(group string) map[kafka.TopicPartition]fetched {
	h.t.Helper()
	asked := kmsg.NewOffsetFetchRequestGroup()
	asked.Group = group
	response := answered[*kmsg.OffsetFetchResponse](h, h.coordinator.Fetch(&asked, false)).Groups[0]
	if response.ErrorCode != 0 {
		h.t.Fatal(kafka.Errno(response.ErrorCode))
	}
	all := map[kafka.TopicPartition]fetched{}
	for _, topic := range response.Topics {
		for _, partition := range topic.Partitions {
			all[kafka.TopicPartition{Topic: topic.Topic, Partition: partition.Partition}] = fetchedFrom(partition)
		}
	}
	return all
}

// groups lists the groups with their states.
func (h *harness) groups() map[string]string {
	h.t.Helper()
	response := h.coordinator.List(kmsg.NewPtrListGroupsRequest())
	if response.ErrorCode != 0 {
		h.t.Fatal(kafka.Errno(response.ErrorCode))
	}
	states := map[string]string{}
	for _, group := range response.Groups {
		states[group.Group] = group.GroupState
	}
	return states
}

const transactionalProducer = 77

// commitInTransaction commits in the open transaction of the one producer.
func (h *harness) commitInTransaction(group string, o offset) kafka.Errno {
	h.t.Helper()
	producer := coordinator.Producer{ID: transactionalProducer}
	committing := h.coordinator.CommitInTransaction(commitRequest(group, o), producer)
	return commitCodes(answered[*kmsg.OffsetCommitResponse](h, committing))[0]
}

// endTransaction writes the marker of the one producer.
func (h *harness) endTransaction(kind record.ControlType) {
	h.t.Helper()
	marker := record.NewEndMarker(transactionalProducer, 0, time.Now().UnixMilli(), record.EndMarker{Type: kind})
	if _, err := h.journal.append(marker); err != nil {
		h.t.Fatal(err)
	}
	synctest.Wait()
}
