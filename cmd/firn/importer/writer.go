package importer

import (
	"context"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/cmd/firn/cli"
	"github.com/firnlog/firn/cmd/firn/produce"
	"github.com/firnlog/firn/internal/records"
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
	j.clientOptions = append(j.clientOptions, kgo.MaxBufferedBytes(max(writerBufferBytes, int(j.topic.batchBytes))))
	return &Target{TopicRules: j.topic.TopicRules, ID: j.topic.id, Partitions: j.topic.partitions, job: j}, nil
}

// ExpiryNotes returns what delays the expiry of records that keep old timestamps. created is true if the command has
// just created the topic.
func (t *Target) ExpiryNotes(created bool) []string { return t.job.topic.expiry.notes(created) }

// CheckBatch returns an error if a record is too large for a batch of the target topic.
func (t *Target) CheckBatch(record *kgo.Record) error { return t.job.topic.checkBatch(record) }

// Writer writes records in transactions. Each commit also stores a caller-defined state, from which a later run can
// resume.
type Writer struct {
	Group string // consumer group that stores the position; also the transactional id
	State string // the state that an earlier run committed last, or ""
	// Lost is true if the topic has lost all records of earlier runs. State still describes those records as written.
	Lost bool
	// MayRepeat is true if a restore has kept records that State does not account for, so resuming may write duplicates.
	// The records could also be another producer's.
	MayRepeat bool
	// Source is the id of the topic that the records are copied from. Commit stores it for the receipts of erasures.
	Source string

	producer *producer
	ledger   *ledger
}

// Write calls attempt with a Writer that resumes from the position committed under name, and fences earlier writers of
// that name. If attempt returns an error of the Writer that an outage can explain, Write calls note once for that
// outage, and attempt again with a new Writer. A commit that has failed may have taken effect, so attempt must resume
// from the Writer's State. Write gives up when --timeout passes without progress, or another run has taken over.
func (t *Target) Write(ctx context.Context, name string, note func(string), attempt func(*Writer) error) error {
	var commits int64
	return t.job.retryOutages(ctx, note, func() error {
		w, err := t.open(ctx, name)
		if err != nil {
			return err
		}
		defer w.close()
		if w.ledger.committed.row < commits {
			return fmt.Errorf("group %s has lost the position that this run has committed, because it has expired, was "+
				"deleted or was restored; the same command would send records again", w.Group)
		}
		err = attempt(w)
		commits = w.ledger.committed.row
		return err
	})
}

// open returns a Writer that resumes from the position committed under name, and fences earlier writers of that name.
// It fails if the topic has lost some, but not all, of their records.
func (t *Target) open(ctx context.Context, name string) (*Writer, error) {
	p, l, err := t.job.takeOver(ctx, namePrefix+name)
	if err != nil {
		return nil, err
	}
	w := &Writer{Group: l.group, State: l.committed.State, producer: p, ledger: l}
	err = p.ask("compare the position with the log", func() error { return w.checkPosition(&t.job.topic) })
	if err != nil {
		p.close()
		return nil, err
	}
	l.next, p.written = l.committed, marks{}.join(l.marks)
	return w, nil
}

func (w *Writer) checkPosition(topic *target) error {
	p, l := w.producer, w.ledger
	switch found, err := p.newAudit().findLoss(l, topic.partitions); {
	case err != nil:
		return err
	case found.whole:
		w.Lost, l.committed, l.marks = true, position{row: l.committed.row}, nil
	case found.cause != "":
		return fmt.Errorf("%s. To send all records again, which repeats those that the topic has kept, run "+
			"`firn group delete %s` and repeat this command. Otherwise use a new topic", found.cause, l.group)
	}
	if l.committed.Done {
		return nil
	}
	restores, err := p.lastRestores(topic.restoredEpochs)
	w.MayRepeat = !restores.precede(l.marks) && restores.keptMoreThan(l.marks)
	return err
}

// Committed returns the number of records that all runs have committed, and whether the last commit marked the work as
// done.
func (w *Writer) Committed() (count int64, done bool) {
	return w.ledger.committed.Records, w.ledger.committed.Done
}

// Ends returns, for each partition with committed records of any run, the offset after the last of them. Transaction
// markers do not count.
func (w *Writer) Ends() map[int32]int64 {
	ends := make(map[int32]int64, len(w.ledger.marks))
	for partition, m := range w.ledger.marks {
		ends[partition] = m.end
	}
	return ends
}

// Room returns how many more bytes, as records.Size counts them, the open transaction should take. The last record may
// exceed it. If it is not positive, the caller must commit before it produces more. Room may wait for acknowledgements
// and then grow, so the caller asks again after each Produce. After a failure it is 0, and Commit returns the error.
func (w *Writer) Room() int64 { return w.producer.room() }

// Produce adds records to the transaction. It calls done once all are acknowledged, so that their memory can be reused.
// If a record fails, done is not called.
func (w *Writer) Produce(batch []kgo.Record, done func()) error {
	w.ledger.next.Records += int64(len(batch))
	return w.producer.produce(w.ledger, batch, done)
}

// Flush sends the buffered records, and waits for their acknowledgements.
func (w *Writer) Flush() error { return w.producer.flush() }

// Commit commits the transaction together with state, which is ASCII text of any length. done marks the work as
// finished.
func (w *Writer) Commit(state string, done bool) error {
	at := &w.ledger.next
	at.row, at.Marked, at.State, at.Done, at.From = at.row+1, at.Records, state, done, w.Source
	return w.producer.commit([]*ledger{w.ledger}, done && at.Records > 0)
}

// close tries to abort the transaction of any uncommitted records, and closes the Writer's client.
func (w *Writer) close() { w.producer.close() }
