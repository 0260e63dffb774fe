//go:build integration

package simulation

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"
)

// pipeline is a count by key, as Kafka Streams runs it with exactly-once semantics. One job moves the input to a
// repartition topic. The other copies that to the output, keeps the counts in a compacted changelog, and purges what it
// has processed. The first word of each value is the offset of its input record, or a count.
type pipeline struct {
	input, output, changelog *partition
	repartition              []*partition
	mover, counter           *job
}

// job has no local state: after any error it starts again from its committed offsets and its changelog.
type job struct {
	*transactor
	*pipeline
	sources  []*partition
	version1 bool // of the transaction protocol

	client    *kgo.Client
	reader    *rawClient
	positions []int64 // by source
	counts    map[string]int
}

func chainedJobs(a *actor) {
	a.set("transaction.abort.timed.out.transaction.cleanup.interval.ms=1000",
		"log.cleaner.dedupe.buffer.size=1048576")
	if !a.has("compaction") {
		a.set("log.cleaner.backoff.ms=2000")
	}
	l := &pipeline{}
	a.pipeline = l
	a.on(preparing, func(a *actor) {
		create := func(name string, partitions int32, settings ...string) []*partition {
			return a.createTopic("count-"+name, partitions, 3, append(settings, "remote.storage.enable=true",
				"retention.ms=-1", "min.insync.replicas=2",
				setting("internal.segment.bytes", oneOf(a.random, 3000, 20_000, 1<<20)))...).partitions
		}
		l.input, l.output, l.repartition = create("input", 1)[0], create("output", 1)[0], create("repartition", 2)
		l.changelog = create("changelog", 1, "cleanup.policy=compact", "min.cleanable.dirty.ratio=0.01")[0]
		first := a.random.IntN(2) == 0
		l.mover = &job{transactor: newTransactor("mover", nil), sources: []*partition{l.input}, version1: first}
		l.counter = &job{transactor: newTransactor("counter", nil), sources: l.repartition, version1: !first}
		l.mover.pipeline, l.counter.pipeline = l, l
		a.work(l.feed)
		for _, j := range l.jobs() {
			a.work(func(a *actor) {
				for ; !a.over(); time.Sleep(upTo(a.random, a.session)) {
					a.tracef("%s starts again: %v", j.id, j.live(a, false))
				}
			})
		}
	})
	a.on(settling, func(a *actor) {
		for _, j := range l.jobs() {
			a.within(retryTimeout, j.id+" finishes", func() error { return j.live(a, true) })
		}
	})
	a.on(checking, func(a *actor) {
		if !l.mayHaveLost(a, time.Now()) {
			l.expectExact(a, "the cluster", true)
		}
	})
}

func (l *pipeline) jobs() []*job { return []*job{l.mover, l.counter} }

func (l *pipeline) all() []*partition {
	return append([]*partition{l.input, l.output, l.changelog}, l.repartition...)
}

// feed writes the input. It is slower than the other writers, since the jobs write each record three more times.
func (l *pipeline) feed(a *actor) {
	for !a.over() {
		client := a.producer()
		for err := identify(client); err == nil && !a.over(); time.Sleep(upTo(a.random, 600*time.Millisecond)) {
			ctx, cancel := request()
			stop := context.AfterFunc(ctx, client.Close)
			record, _ := l.input.newRecord(a, origin{once: true})
			if err = client.ProduceSync(ctx, record).FirstErr(); err == nil {
				l.input.note(a, record, "acknowledged")
			}
			stop()
			cancel()
		}
		client.Close()
		time.Sleep(a.session)
	}
}

// live runs one process of the job until the clients are to finish, or with drain until no input is left.
func (j *job) live(a *actor, drain bool) error {
	options := []kgo.Opt{kgo.TransactionalID(j.id), kgo.TransactionTimeout(8 * a.session)}
	if j.version1 {
		options = append(options, kgo.MaxVersions(kversion.V3_5_0()))
	}
	j.client = a.producer(options...)
	defer j.client.Close()
	j.reader = a.rawClient()
	defer j.reader.Close()
	j.keepsEpoch = false
	err := j.start(a)
	for err == nil && (drain || !a.over()) {
		if !drain {
			time.Sleep(upTo(a.random, 700*time.Millisecond))
		}
		var behind bool
		if behind, err = j.step(a, drain); drain && !behind {
			break
		}
	}
	return err
}

// start fences the previous process, and loads what that has committed.
func (j *job) start(a *actor) (err error) {
	if err := identify(j.client); err != nil {
		return err
	}
	if j.positions, err = j.committed(j.reader.Client); err != nil || j != j.counter {
		return err
	}
	asked := time.Now()
	a.sampleReplicas()
	state, err := j.reader.scanToEnd(a, j.changelog, true)
	j.counts = countsIn(state)
	if err == nil && a.hadStaleLeader(j.changelog.topic.name, asked) {
		return errors.New("a replaced leader may have served the changelog")
	}
	return err
}

// committed returns the job's stable offset in each source, or 0.
func (j *job) committed(client *kgo.Client) (offsets []int64, err error) {
	ctx, cancel := request()
	defer cancel()
	name := j.sources[0].topic.name
	fetched, err := kadm.NewClient(client).FetchOffsetsForTopics(kadm.RequireStable(ctx), j.id, name)
	if err != nil {
		return nil, err
	}
	for _, p := range j.sources {
		found, ok := fetched.Lookup(name, p.number)
		if !ok || found.Err != nil {
			return nil, fmt.Errorf("the response has no offset of %v: %w", p, found.Err)
		}
		offsets = append(offsets, max(found.At, 0))
	}
	return offsets, nil
}

// step processes what one fetch of each source returns, and reports whether there may be more.
func (j *job) step(a *actor, drain bool) (behind bool, err error) {
	var records []*kgo.Record
	for i, p := range j.sources {
		end, _, err := j.reader.listOffset(p, latestOffset)
		if err != nil {
			return true, err
		}
		got, err := j.reader.fetch(a, p, j.positions[i], true, false)
		if errors.Is(err, kerr.OffsetOutOfRange) { // the checks decide whether a loss explains that
			got.end, _, err = j.reader.listOffset(p, earliestOffset)
		}
		if err != nil {
			return true, err
		}
		records, j.positions[i], behind = append(records, j.inputIn(got.contents)...), got.end, behind || got.end < end
	}
	if len(records) == 0 {
		return behind, nil
	}
	if err := j.process(a, records, drain); err != nil {
		return true, err
	}
	for i := 0; j == j.counter && i < len(j.sources); i++ {
		if _, err := j.reader.route(j.sources[i]); err == nil {
			j.reader.deleteBelow(a, j.sources[i], j.positions[i])
		}
	}
	return behind, nil
}

// process writes the results of some records and the job's offsets in one transaction.
func (j *job) process(a *actor, records []*kgo.Record, drain bool) error {
	ctx, cancel := request()
	defer cancel()
	defer context.AfterFunc(ctx, j.client.Close)() // as in transact
	aim := func(wanted bool) {
		if wanted && !drain {
			a.awaitPause(time.Second)
		}
	}
	early := a.random.IntN(3) == 0
	aim(early)
	txn, err := j.begin(ctx, a, j.client)
	if err != nil {
		return err
	}
	j.keepsEpoch = j.version1
	results, targets := j.results(txn, records)
	for _, done := range j.client.ProduceSync(ctx, results...) {
		if done.Err == nil && !txn.reusesEpoch {
			targets[slices.Index(results, done.Record)].note(a, done.Record, "acknowledged")
			j.noteFinished(a, len(j.history)-1)
		}
		err = errors.Join(err, done.Err)
	}
	if err == nil {
		err = j.sendOffsets(ctx)
	}
	if err != nil {
		return err
	}
	if !drain && a.random.IntN(30) == 0 {
		return errAbandoned
	}
	aim(!early)
	return txn.commit(ctx, a, j.client)
}

// results returns the records to write with their partitions, and tells the ledgers of them.
func (j *job) results(txn *transaction, records []*kgo.Record) (results []*kgo.Record, targets []*partition) {
	txn.model.mu.Lock()
	defer txn.model.mu.Unlock()
	add := func(p *partition, key []byte, word any) {
		r := &kgo.Record{
			Topic: p.topic.name, Partition: p.number, Timestamp: time.Now(), Key: key,
			Value: fmt.Appendf(nil, "%v %s %d", word, txn.name, len(results)),
		}
		p.add(contentOf(r), origin{once: true, transaction: txn})
		results, targets = append(results, r), append(targets, p)
		if !slices.Contains(txn.partitions, p) {
			txn.partitions = append(txn.partitions, p)
		}
	}
	for _, r := range records {
		if j == j.mover {
			key := strings.Replace(string(r.Key), modelKey, "word/", 1)
			add(j.repartition[partitionOfKey(key, int32(len(j.repartition)))], []byte(key), r.Offset)
			continue
		}
		j.counts[string(r.Key)]++
		add(j.output, r.Key, numberIn(r))
		add(j.changelog, r.Key, j.counts[string(r.Key)])
	}
	return results, targets
}

func (j *job) sendOffsets(ctx context.Context) error {
	id, epoch, err := j.client.ProducerID(ctx)
	if err != nil {
		return err
	}
	if j.version1 {
		join := kmsg.AddOffsetsToTxnRequest{TransactionalID: j.id, ProducerID: id, ProducerEpoch: epoch, Group: j.id}
		joined, err := join.RequestWith(ctx, j.client)
		if err == nil {
			err = kerr.ErrorForCode(joined.ErrorCode)
		}
		if err != nil {
			return err
		}
	}
	asked, topic := kmsg.NewPtrTxnOffsetCommitRequest(), j.sources[0].topic
	asked.TransactionalID, asked.Group, asked.ProducerID, asked.ProducerEpoch = j.id, j.id, id, epoch
	asked.Topics = []kmsg.TxnOffsetCommitRequestTopic{{Topic: topic.name, TopicID: topic.id}}
	for i, p := range j.sources {
		asked.Topics[0].Partitions = append(asked.Topics[0].Partitions,
			kmsg.TxnOffsetCommitRequestTopicPartition{Partition: p.number, Offset: j.positions[i], LeaderEpoch: -1})
	}
	response, err := asked.RequestWith(ctx, j.client)
	if err != nil {
		return err
	}
	for _, p := range response.Topics[0].Partitions {
		err = errors.Join(err, kerr.ErrorForCode(p.ErrorCode))
	}
	return err
}

func dataIn(c contents) []*kgo.Record {
	return slices.DeleteFunc(slices.Clone(c.records), func(r *kgo.Record) bool { return r.Attrs.IsControl() })
}

// resultsIn returns the records of the jobs. Checkers write others to every partition.
func resultsIn(c contents) []*kgo.Record {
	return slices.DeleteFunc(dataIn(c), func(r *kgo.Record) bool { return strings.HasPrefix(string(r.Key), modelKey) })
}

func (j *job) inputIn(c contents) []*kgo.Record {
	if j == j.mover {
		return dataIn(c)
	}
	return resultsIn(c)
}

// numberIn returns the first word of a record that a job has written.
func numberIn(r *kgo.Record) (number int64) {
	if _, err := fmt.Fscan(strings.NewReader(string(r.Value)), &number); err != nil {
		panic(err)
	}
	return number
}

func countsIn(changelog contents) map[string]int {
	counts := map[string]int{}
	for _, r := range resultsIn(changelog) {
		counts[string(r.Key)] = int(numberIn(r))
	}
	return counts
}
