package integration

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// patient bounds one request of a client that tries again afterwards.
func patient() (context.Context, context.CancelFunc) {
	return context.WithTimeout(context.Background(), 30*time.Second)
}

// impatient has a client give up on a broker that does not answer about as soon as the cluster does.
var impatient = kgo.RequestTimeoutOverhead(simulatedSession)

func upTo(random *rand.Rand, most time.Duration) time.Duration {
	return time.Duration(random.Int64N(int64(most)))
}

// identify has a client get its producer id before it has records. It would else hold a lock while it waits for the id,
// and time stands still as soon as records for a second broker wait for that lock.
func identify(client *kgo.Client) error {
	ctx, cancel := patient()
	defer cancel()
	_, _, err := client.ProducerID(ctx)
	return err
}

// write sends one small batch after the other.
func (s *simulation) write(w *writer, random *rand.Rand) {
	for !s.over.Load() {
		records := numbered(w.topic, w.partition, len(w.sent), 1+random.IntN(12), random.IntN(300))
		for i, record := range records {
			if w.keys > 0 {
				record.Key = fmt.Appendf(nil, "key %d", random.IntN(w.keys))
			}
			if w.keys > 0 && random.IntN(10) == 0 {
				records[i].Value = nil // a tombstone
			}
		}
		w.send(records...)
		time.Sleep(upTo(random, 800*time.Millisecond))
	}
}

// writeHastily sends records with acks=1, which may be lost or come twice. It changes between several connections, so
// that a record which a broker is slow with holds up no others.
func (s *simulation) writeHastily(random *rand.Rand) {
	var clients [2]*kgo.Client
	for i := range clients {
		clients[i] = s.client(kgo.RequiredAcks(kgo.LeaderAck()), kgo.DisableIdempotentWrite(), impatient)
	}
	for n := 0; !s.over.Load(); n++ {
		clients[n%len(clients)].Produce(context.Background(), numbered(hastyTopic, 0, n, 1, 10)[0], nil)
		time.Sleep(upTo(random, 400*time.Millisecond))
	}
	for _, client := range clients {
		client.Close()
	}
}

// readHasty notes what consumers get of these records: that is committed, and stays.
func (s *simulation) readHasty(*rand.Rand) {
	client := s.client(kgo.ConsumeTopics(hastyTopic), kgo.Rack(host(2)), impatient)
	defer client.Close()
	for !s.over.Load() {
		ctx, cancel := context.WithTimeout(context.Background(), time.Second)
		client.PollFetches(ctx).EachRecord(func(record *kgo.Record) { s.seen.note(s.t, record, "seen by a consumer") })
		cancel()
	}
}

// payer writes transactions of a record in each partition of a topic.
type payer struct {
	name  string
	count int
	// committed are transactions whose commit was answered; that of unknown ones may have come true.
	committed, unknown map[string]bool
}

func (s *simulation) pay(p *payer, random *rand.Rand) {
	for !s.over.Load() {
		client, err := kgo.NewClient(s.options(kgo.TransactionalID(p.name), kgo.TransactionTimeout(8*time.Second), impatient)...)
		if err != nil {
			s.t.Error(err)
			return
		}
		release := context.AfterFunc(s.failure, client.Close) // records that were sent are waited for for ever
		for err == nil && !s.over.Load() {
			err = p.payOnce(client, random.IntN(4) > 0)
			time.Sleep(upTo(random, 1500*time.Millisecond))
		}
		if err != nil {
			s.t.Logf("%s begins anew: %v", p.name, err)
		}
		if release() {
			client.Close()
		}
	}
}

// payOnce writes a transaction. After an error the client is of no use any more.
func (p *payer) payOnce(client *kgo.Client, commit bool) error {
	ctx, cancel := patient()
	defer cancel()
	name := fmt.Sprint(p.name, ".", p.count)
	p.count++
	if err := identify(client); err != nil {
		return err
	}
	if err := client.BeginTransaction(); err != nil {
		return err
	}
	if err := client.ProduceSync(ctx,
		&kgo.Record{Topic: paidTopic, Partition: 0, Value: []byte(name + " first")},
		&kgo.Record{Topic: paidTopic, Partition: 1, Value: []byte(name + " second")},
	).FirstErr(); err != nil {
		return errors.Join(err, client.EndTransaction(ctx, kgo.TryAbort))
	}
	err := client.EndTransaction(ctx, kgo.TransactionEndTry(commit))
	switch {
	case !commit:
	case err == nil:
		p.committed[name] = true
	default:
		p.unknown[name] = true
	}
	return err
}

// groupProgress is what is known of a group whose offset only rises.
type groupProgress struct{ answered, sent int64 }

// commitOffsets commits one offset after the other, and sees that none that was answered goes back.
func (s *simulation) commitOffsets(random *rand.Rand) {
	admin := kadm.NewClient(s.client(impatient))
	for !s.over.Load() {
		ctx, cancel := patient()
		s.offsets.sent++
		if err := commitOffset(ctx, admin, s.offsets.sent); err == nil {
			s.offsets.answered = s.offsets.sent
		}
		if random.IntN(3) == 0 {
			s.checkOffsets(ctx, admin)
		}
		cancel()
		time.Sleep(upTo(random, time.Second))
	}
}

// checkOffsets compares the group's offset with what is known of it. It tells whether it was answered.
func (s *simulation) checkOffsets(ctx context.Context, admin *kadm.Client) bool {
	offsets, err := admin.FetchOffsets(ctx, "g")
	if err != nil {
		return false
	}
	at, found := offsets.Lookup(plainTopic, 0)
	if s.offsets.answered > 0 && (!found || at.At < s.offsets.answered || at.At > s.offsets.sent) {
		s.t.Errorf("offset %d was committed, %d perhaps, and %+v is fetched", s.offsets.answered, s.offsets.sent, at)
	}
	return true
}

// groupReadings is what members of a group have been answered: the next one goes on from there.
type groupReadings struct {
	mu        sync.Mutex // guards the field below
	committed map[int32]int64
}

func (r *groupReadings) note(partition int32, offset int64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.committed == nil {
		r.committed = map[int32]int64{}
	}
	r.committed[partition] = max(r.committed[partition], offset)
}

func (r *groupReadings) of(partition int32) int64 {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.committed[partition]
}

// reader is a member of a group for some time. It commits by itself: the client would hold a lock while it waits.
type reader struct {
	s      *simulation
	client *kgo.Client

	mu   sync.Mutex      // guards the fields below
	from map[int32]int64 // what was committed when the reader got a partition
	next map[int32]int64 // what it will read next
}

func (r *reader) assigned(_ context.Context, _ *kgo.Client, topics map[string][]int32) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, partition := range topics[plainTopic] {
		r.from[partition] = r.s.readings.of(partition)
	}
}

func (r *reader) gone(_ context.Context, _ *kgo.Client, topics map[string][]int32) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, partition := range topics[plainTopic] {
		delete(r.from, partition)
		delete(r.next, partition)
	}
}

// readInGroup shares a topic with others for some time, leaves them, and comes again.
func (s *simulation) readInGroup(random *rand.Rand) {
	for !s.over.Load() {
		r := &reader{s: s, from: map[int32]int64{}, next: map[int32]int64{}}
		var err error
		r.client, err = kgo.NewClient(s.options(
			kgo.ConsumerGroup("readers"), kgo.ConsumeTopics(plainTopic), kgo.DisableAutoCommit(),
			kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()), impatient,
			kgo.SessionTimeout(6*time.Second), kgo.RebalanceTimeout(3*time.Second), kgo.HeartbeatInterval(time.Second),
			kgo.OnPartitionsAssigned(r.assigned), kgo.OnPartitionsRevoked(r.gone), kgo.OnPartitionsLost(r.gone),
		)...)
		if err != nil {
			s.t.Error(err)
			return
		}
		for leave := time.Now().Add(upTo(random, 20*time.Second)); !s.over.Load() && time.Now().Before(leave); {
			ctx, cancel := context.WithTimeout(context.Background(), time.Second)
			r.client.PollFetches(ctx).EachRecord(r.take)
			cancel()
			r.commit()
		}
		r.client.Close()
	}
}

func (r *reader) take(record *kgo.Record) {
	r.mu.Lock()
	defer r.mu.Unlock()
	from, owned := r.from[record.Partition]
	if !owned {
		return // it was given up a moment ago
	}
	if record.Offset < from {
		r.s.t.Errorf("a group has committed offset %d of partition %d and reads offset %d", from, record.Partition,
			record.Offset)
	}
	r.next[record.Partition] = record.Offset + 1
	r.s.writerOf(record.Topic, record.Partition).ledger.note(r.s.t, record, "read by a group")
}

// commit commits what was read, as a member of the generation that was current before.
func (r *reader) commit() {
	member, generation := r.client.GroupMetadata()
	request, topic := kmsg.NewPtrOffsetCommitRequest(), kmsg.NewOffsetCommitRequestTopic()
	request.Group, request.MemberID, request.Generation = "readers", member, generation
	topic.Topic, topic.TopicID = plainTopic, r.s.plainID
	r.mu.Lock()
	for partition, next := range r.next {
		asked := kmsg.NewOffsetCommitRequestTopicPartition()
		asked.Partition, asked.Offset = partition, next
		topic.Partitions = append(topic.Partitions, asked)
	}
	r.mu.Unlock()
	if len(topic.Partitions) == 0 || generation < 0 {
		return
	}
	request.Topics = append(request.Topics, topic)
	ctx, cancel := patient()
	defer cancel()
	response, err := request.RequestWith(ctx, r.client)
	if err != nil {
		return // it reads on, and commits more
	}
	for i, answered := range response.Topics[0].Partitions {
		if answered.ErrorCode == 0 {
			r.s.readings.note(answered.Partition, topic.Partitions[i].Offset)
		}
	}
}

func (s *simulation) writerOf(topic string, partition int32) *writer {
	for _, w := range s.writers {
		if w.topic == topic && w.partition == partition {
			return w
		}
	}
	return nil
}

// watchEnds asks again and again where a topic ends for readers. That goes back only where somebody answers whom another
// leader has replaced.
func (s *simulation) watchEnds(random *rand.Rand) {
	admin := kadm.NewClient(s.client(impatient))
	seen := map[int32]kadm.ListedOffset{}
	for !s.over.Load() {
		ctx, cancel := patient()
		ends, _ := admin.ListEndOffsets(ctx, plainTopic) // what is missing in it comes later
		cancel()
		ends.Each(func(end kadm.ListedOffset) {
			last := seen[end.Partition]
			if end.Err != nil || end.LeaderEpoch < last.LeaderEpoch {
				return
			}
			if end.Offset < last.Offset {
				s.t.Errorf("%s-%d ended at %d in epoch %d, and ends at %d in epoch %d", end.Topic, end.Partition,
					last.Offset, last.LeaderEpoch, end.Offset, end.LeaderEpoch)
			}
			seen[end.Partition] = end
		})
		time.Sleep(upTo(random, time.Second))
	}
}

// makeTopics creates topics, writes to them and deletes them.
func (s *simulation) makeTopics(random *rand.Rand) {
	client := s.client(impatient, kgo.DisableIdempotentWrite())
	admin := kadm.NewClient(client)
	for number := 0; !s.over.Load(); number++ {
		name := fmt.Sprint(temporary, number)
		ctx, cancel := patient()
		if created, err := admin.CreateTopics(ctx, 1, 3, nil, name); err == nil && created.Error() == nil {
			client.ProduceSync(ctx, numbered(name, 0, 0, 10, 100)...)
		}
		time.Sleep(upTo(random, 4*time.Second))
		_, _ = admin.DeleteTopics(ctx, name) // what stays goes in the end
		cancel()
	}
}
