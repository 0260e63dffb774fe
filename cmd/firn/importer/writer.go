package importer

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/cmd/firn/cli"
	"github.com/firnlog/firn/cmd/firn/produce"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/query/records"
	"github.com/firnlog/firn/internal/retry"
)

// writerBufferBytes limits a Writer's unacknowledged bytes. The limit is raised to the maximum batch size if that is
// larger.
const writerBufferBytes = 12 << 20

// Target is a destination topic for other commands, such as `firn replay`, that reuse the import's exactly-once writes.
type Target struct {
	records.TopicRules
	ID         kadm.TopicID
	Partitions int32
	job        *job
}

// TargetOptions are the parameters of FindTarget.
type TargetOptions struct {
	Brokers *cli.BrokerFlag
	Topic   string
	Sending produce.SendingFlags
	Force   bool // ignore settings that would delete the records or overwrite their timestamps
	Await   bool // wait for the topic to appear, because it was just created
}

// FindTarget looks up the destination topic and its settings. If the topic does not exist, the error is
// kerr.UnknownTopicOrPartition.
func FindTarget(client *cli.Session, o TargetOptions) (_ *Target, err error) {
	o.Sending.BufferBytes = bufferBytes
	j := &job{request: &request{sending: o.Sending, force: o.Force}, brokers: o.Brokers, topic: target{name: o.Topic}}
	j.recovery = newRecovery(j.sending.Timeout)
	if j.clientOptions, err = j.sending.Options(); err != nil {
		return nil, err
	}
	if err = j.describeTopic(client); o.Await && errors.Is(err, kerr.UnknownTopicOrPartition) {
		err = retry.Do(client.Ctx, untilReady(j.sending.Timeout), func() error { return j.describeTopic(client) })
	}
	if err != nil {
		return nil, err
	}
	return &Target{TopicRules: j.topic.TopicRules, ID: j.topic.id, Partitions: j.topic.partitions, job: j}, nil
}

// ExpiryNotes returns what delays the expiry of records that keep old timestamps. created is true if the command has
// just created the topic.
func (t *Target) ExpiryNotes(created bool) []string { return t.job.topic.expiry.notes(created) }

// CheckBatch returns an error if a record is too large for a batch of the target topic.
func (t *Target) CheckBatch(record *kgo.Record) error { return t.job.topic.checkBatch(record) }

// Stream is a sequence of records into a target, with a position of its own under Name.
type Stream struct {
	Target *Target
	Name   string
	Source string // the id of the topic that the records are copied from, which is stored for the receipts of erasures
}

// Writer writes the records of one or more streams in transactions. Each commit also stores a caller-defined state for
// each stream, from which a later run can resume.
type Writer struct {
	Positions []*Position // one for each stream

	producer *producer
	outlets  []outlet
}

// Position is the stored progress of a stream.
type Position struct {
	Group string // consumer group that stores it; that of the first stream is also the transactional id
	State string // the state that an earlier run committed last, or ""
	// Lost is true if the topic has lost all records of earlier runs. State still describes those records as written.
	Lost bool
	// MayRepeat is true if a restore has kept records that State does not account for, so resuming may write duplicates.
	// The records could also be another producer's.
	MayRepeat bool

	outlet
}

// Write calls attempt with a Writer that resumes from the positions of the streams, and fences earlier writers of the
// first one. So a stream's name must determine the first stream, and the targets must differ only in their topics.
//
// If attempt returns an error of the Writer that an outage can explain, Write calls note once for that outage, and
// attempt again with a new Writer. A commit that has failed may have taken effect, so attempt must resume from the new
// positions. Write gives up when --timeout passes without progress, or another run has taken over.
func Write(ctx context.Context, streams []Stream, note func(string), attempt func(*Writer) error) error {
	j, commits := streams[0].Target.job, make([]int64, len(streams))
	batchBytes, buffered := map[string]int32{}, writerBufferBytes
	for _, s := range streams {
		topic := &s.Target.job.topic
		batchBytes[topic.name], buffered = topic.batchBytes, max(buffered, int(topic.batchBytes))
	}
	batchBytesOf := func(topic string) int32 { return cmp.Or(batchBytes[topic], j.topic.batchBytes) }
	return j.retryOutages(ctx, note, func() error {
		p, err := j.connect(ctx, namePrefix+streams[0].Name, kgo.MaxBufferedBytes(buffered),
			kgo.ProducerBatchMaxBytesFn(batchBytesOf))
		if err != nil {
			return err
		}
		defer p.close()
		w := &Writer{producer: p}
		for i, s := range streams {
			at, err := s.open(p.connection)
			if err != nil {
				return err
			}
			if at.ledger.committed.row < commits[i] {
				return fmt.Errorf("group %s has lost the position that this run has committed, because it has expired, was "+
					"deleted or was restored; the same command would send records again", at.Group)
			}
			w.Positions, w.outlets = append(w.Positions, at), append(w.outlets, at.outlet)
		}
		err = attempt(w)
		for i, at := range w.Positions {
			commits[i] = at.ledger.committed.row
		}
		return err
	})
}

// open reads the stream's position. It fails if the topic has lost some, but not all, of the records of earlier runs.
func (s Stream) open(c *connection) (*Position, error) {
	topic := &s.Target.job.topic
	p := c.producerOf(topic)
	l, err := p.readStable(namePrefix + s.Name)
	if err != nil {
		return nil, err
	}
	at := &Position{Group: l.group, State: l.committed.State, outlet: outlet{p, l}}
	if err := p.ask("compare the position with the log", func() error { return at.check(topic) }); err != nil {
		return nil, err
	}
	l.next, p.written = l.committed, marks{}.join(l.marks)
	l.next.From = s.Source
	return at, nil
}

func (at *Position) check(topic *target) error {
	p, l := at.producer, at.ledger
	counted := l.marks
	switch found, err := p.newAudit().findLoss(l, topic.partitions); {
	case err != nil:
		return err
	case found.whole:
		at.Lost, l.committed, l.marks = true, position{row: l.committed.row}, nil
	case found.cause != "":
		return fmt.Errorf("%s. To send all records again, which repeats those that the topic has kept, run "+
			"`firn group delete %s` and repeat this command. Otherwise use a new topic", found.cause, l.group)
	}
	if l.committed.Done {
		return nil
	}
	restores, err := p.lastRestores(topic.restoredEpochs)
	at.MayRepeat = !restores.precede(l.marks) && restores.keptMoreThan(counted)
	return err
}

// Committed returns the number of records that all runs have committed, and whether the last commit marked the work as
// done.
func (at *Position) Committed() (count int64, done bool) {
	return at.ledger.committed.Records, at.ledger.committed.Done
}

// Ends returns, for each partition with committed records of any run, the offset after the last of them. Transaction
// markers do not count.
func (w *Writer) Ends() map[kafka.TopicPartition]int64 {
	ends := map[kafka.TopicPartition]int64{}
	for _, to := range w.outlets {
		for partition, m := range to.ledger.marks {
			at := kafka.TopicPartition{Topic: to.producer.topic, Partition: partition}
			ends[at] = max(ends[at], m.end)
		}
	}
	return ends
}

// Room returns how many more bytes, as records.Size counts them, the open transaction should take. The last record may
// exceed it. If it is not positive, the caller must commit before it produces more. Room may wait for acknowledgements
// and then grow, so the caller asks again after each Produce. After a failure it is 0, and Commit returns the error.
func (w *Writer) Room() int64 { return w.producer.room() }

// Produce adds records to the transaction. streamOf returns the index of the stream to which batch[i] belongs. Produce
// calls done once all are acknowledged, so that their memory can be reused. If a record fails, done is not called.
func (w *Writer) Produce(batch []kgo.Record, streamOf func(i int) int, done func()) error {
	for i := range batch {
		w.outlets[streamOf(i)].ledger.next.Records++
	}
	return w.producer.spread(w.outlets, streamOf, batch, done)
}

// Flush sends the buffered records, and waits for their acknowledgements.
func (w *Writer) Flush() error { return w.producer.flush() }

// Commit commits the transaction together with a state for each stream, which is ASCII text of any length. done marks
// the work as finished.
func (w *Writer) Commit(states []string, done bool) error {
	shares, written := make([]share, len(w.Positions)), false
	for i, stream := range w.Positions {
		at := &stream.ledger.next
		at.row, at.Marked, at.State, at.Done = at.row+1, at.Records, states[i], done
		shares[i], written = share{stream.producer, []*ledger{stream.ledger}}, written || at.Records > 0
	}
	return w.producer.commitShares(shares, done && written)
}
