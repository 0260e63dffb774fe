package importer

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/firnlog/firn/cmd/firn/cli"
	"github.com/firnlog/firn/internal/retry"
	"github.com/firnlog/firn/table/rowfile"
)

const (
	// bufferBytes is the producer's buffer size. The largest row fits into it.
	bufferBytes = rowfile.MaxRowBytes
	// maxTransactionTimeout is the default of the brokers' transaction.max.timeout.ms.
	maxTransactionTimeout = 15 * time.Minute
	// explicitVersion is the last version of TxnOffsetCommit and EndTxn that keeps the producer epoch across transactions,
	// and the highest that the import uses. kgo commits offsets only for group members, so the import sends these requests
	// itself.
	explicitVersion = 4
	// firstPause and longestPause bound the retry backoff. Writing transaction markers takes milliseconds, while a
	// coordinator failover takes seconds.
	firstPause   = 5 * time.Millisecond
	longestPause = 500 * time.Millisecond
)

// producer writes the transactions of one input. Each input has its own transactional id, so the producer fences an
// earlier run of the same input but not imports of other inputs.
type producer struct {
	client    *cli.Session
	topic     string
	topicID   kadm.TopicID
	name      string // the transactional id
	group     string // the group that stores the position; empty for a stream
	id        int64
	epoch     int16
	timeout   time.Duration
	stalled   *time.Timer // enforces --timeout; reset by each call to wait and each acknowledged batch
	waiting   atomic.Bool // true while the import waits for the cluster rather than for input
	unwatch   func()
	failure   atomic.Pointer[error] // the error of the first record that failed
	producing bool                  // kgo has a transaction open
	sent      []mark                // the open transaction's offsets, by partition and without epochs

	committed  position
	marks      marks // offset ranges of the committed records
	incomplete bool  // true if a part of the stored offset ranges or of a Writer's state is missing or invalid
}

// connect creates an input's transactional producer, which aborts any transaction left by an earlier run. Unless the
// input is a stream, it then reads the committed import position.
func (j *job) connect(ctx context.Context, fingerprint string, in *input) (*producer, error) {
	p := &producer{topic: j.topic.name, topicID: j.topic.id, name: namePrefix + fingerprint, timeout: j.sending.Timeout}
	if in.stream == nil {
		p.group = p.name
	}
	versions := kversion.Stable()
	versions.SetMaxKeyVersion(kmsg.TxnOffsetCommit.Int16(), explicitVersion)
	versions.SetMaxKeyVersion(kmsg.EndTxn.Int16(), explicitVersion)
	client, release, err := j.brokers.ConnectBeyond(ctx, append(slices.Clip(j.clientOptions),
		kgo.MaxVersions(versions), kgo.ProducerBatchMaxBytes(j.topic.batchBytes), kgo.TransactionalID(p.name),
		kgo.ConcurrentTransactionsBackoff(firstPause),
		kgo.TransactionTimeout(min(max(2*p.timeout, time.Minute), maxTransactionTimeout)))...)
	if err != nil {
		return nil, err
	}
	defer release()
	p.client = client
	p.unwatch = cli.AfterInterruptGrace(ctx, func() { client.Cancel(ctx.Err()) })
	p.stalled = time.AfterFunc(p.timeout, func() {
		if p.waiting.Load() {
			client.Cancel(fmt.Errorf("the cluster has not responded for %v; see the broker's log, or increase --timeout",
				p.timeout))
		}
	})
	err = p.ask("begin a transaction of "+p.name, func() (err error) {
		p.id, p.epoch, err = client.ProducerID(client.Ctx)
		return err
	})
	if err == nil && p.group != "" {
		err = p.ask("read the position in group "+p.group, p.readPosition)
	}
	if err != nil {
		p.close()
		return nil, err
	}
	return p, nil
}

func (p *producer) fetchOffsets(ctx context.Context, group string) (kadm.OffsetResponses, error) {
	return cli.RetryCoordinator(p.client, func() (kadm.OffsetResponses, error) {
		return p.client.Admin.FetchOffsets(ctx, group)
	})
}

func (p *producer) readPosition() error {
	offsets, err := p.fetchOffsets(kadm.RequireStable(p.client.Ctx), p.group)
	if errors.Is(err, kerr.GroupIDNotFound) {
		return nil
	}
	offset, found := offsets.Lookup(p.topic, 0)
	if err = cmp.Or(err, offset.Err); err == nil && found && offset.At >= 0 {
		p.committed, err = parsePosition(offset.At, offset.Metadata)
		p.marks, p.incomplete = parseMarks(offsets[p.topic])
	}
	if err != nil {
		return err
	}
	return p.readState()
}

// hasPosition reports whether the given group has a committed import position for the topic.
func (p *producer) hasPosition(group string) (found bool, err error) {
	err = p.ask("read the position in group "+group, func() error {
		offsets, err := p.fetchOffsets(p.client.Ctx, group)
		if errors.Is(err, kerr.GroupIDNotFound) {
			return nil
		}
		offset, listed := offsets.Lookup(p.topic, 0)
		found = listed && offset.At >= 0
		return cmp.Or(err, offset.Err)
	})
	return found, err
}

// produce adds records to the transaction. It calls done once all are acknowledged, so that their memory can be reused.
func (p *producer) produce(batch []kgo.Record, done func()) error {
	if len(batch) == 0 {
		done()
		return nil
	}
	return p.wait("send records", func() error {
		if !p.producing {
			if err := p.client.BeginTransaction(); err != nil {
				return err
			}
			p.producing = true
		}
		left := len(batch) // needs no lock: kgo calls one promise at a time
		promise := func(record *kgo.Record, err error) {
			if err != nil {
				p.failure.CompareAndSwap(nil, new(err))
				return
			}
			p.noteSent(record)
			if left--; left == 0 {
				p.stalled.Reset(p.timeout)
				done()
			}
		}
		for i := range batch {
			p.client.Produce(p.client.Ctx, &batch[i], promise)
		}
		return p.failed()
	})
}

func (p *producer) failed() error {
	if err := p.failure.Load(); err != nil {
		return *err
	}
	return nil
}

// commit commits the open transaction. Unless the input is a stream, it first adds the given import position to the
// transaction.
func (p *producer) commit(at position) error {
	ctx := p.client.Ctx
	err := p.wait("send records", func() error { return cmp.Or(p.client.Flush(ctx), p.failed()) })
	var next marks
	if err == nil && p.group != "" {
		err = p.ask("find the records in the log", func() (err error) {
			if next, err = p.nextMarks(); err != nil {
				return err
			}
			return p.checkMarks()
		})
	}
	if err == nil && p.group != "" {
		err = p.ask("write the position to group "+p.group, func() error { return p.writePosition(at, next) })
	}
	switch {
	case err != nil:
	case p.producing:
		err = p.wait("commit", func() error { return p.client.EndTransaction(ctx, kgo.TryCommit) })
	case p.group != "": // the transaction has only offsets, so kgo is unaware of it and cannot end it
		err = p.ask("commit", func() error { return p.end(ctx, kgo.TryCommit) })
	}
	if err != nil {
		return err
	}
	clear(p.sent)
	if p.committed, p.marks, p.producing = at, next, false; at.Done && at.Records > 0 {
		// EndTxn returns before the commit is visible to consumers, but a repeated EndTxn succeeds only once it is. Repeat
		// it, so that all records are readable when the import exits.
		_ = p.ask("commit", func() error { return p.end(ctx, kgo.TryCommit) })
	}
	return nil
}

// writeOffsets adds a group's offset commits to the transaction. Each partition n gets the row number as its offset,
// and pages[n] as its metadata. writeOffsets uses the producer epoch under which the position was read, so it fails if
// another run of the same import has started since.
func (p *producer) writeOffsets(group string, row int64, pages []string) error {
	add := kmsg.AddOffsetsToTxnRequest{TransactionalID: p.name, ProducerID: p.id, ProducerEpoch: p.epoch, Group: group}
	added, err := add.RequestWith(p.client.Ctx, p.client)
	if err != nil {
		return err
	}
	if err := kerr.ErrorForCode(added.ErrorCode); err != nil {
		return err
	}
	commit := kmsg.NewTxnOffsetCommitRequest()
	commit.TransactionalID, commit.ProducerID, commit.ProducerEpoch, commit.Group = p.name, p.id, p.epoch, group
	commit.Topics = []kmsg.TxnOffsetCommitRequestTopic{{Topic: p.topic}}
	for n, metadata := range pages {
		offset := kmsg.NewTxnOffsetCommitRequestTopicPartition()
		offset.Partition, offset.Offset, offset.Metadata = int32(n), row, &metadata
		commit.Topics[0].Partitions = append(commit.Topics[0].Partitions, offset)
	}
	answer, err := commit.RequestWith(p.client.Ctx, p.client)
	if err != nil {
		return err
	}
	if len(answer.Topics) != 1 || len(answer.Topics[0].Partitions) != len(commit.Topics[0].Partitions) {
		return cli.ErrIncompleteResponse
	}
	for _, partition := range answer.Topics[0].Partitions {
		err = cmp.Or(err, kerr.ErrorForCode(partition.ErrorCode))
	}
	return err
}

func (p *producer) end(ctx context.Context, how kgo.TransactionEndTry) error {
	end := kmsg.EndTxnRequest{TransactionalID: p.name, ProducerID: p.id, ProducerEpoch: p.epoch, Commit: bool(how)}
	answer, err := end.RequestWith(ctx, p.client)
	if err != nil {
		return err
	}
	return kerr.ErrorForCode(answer.ErrorCode)
}

// close closes the client. It first tries to abort an open transaction with records, which would block read_committed
// consumers until its timeout or the next run.
func (p *producer) close() {
	if p.producing {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(p.client.Ctx), cli.InterruptGrace)
		defer cancel()
		if p.client.AbortBufferedRecords(ctx) == nil {
			// Send EndTxn directly: kgo's abort could bump the producer epoch and fence a newer import.
			_ = p.end(ctx, kgo.TryAbort)
		}
	}
	p.unwatch()
	p.client.Close()
	p.stalled.Stop()
}

// wait runs do, and cancels the client if the cluster makes no progress for --timeout.
func (p *producer) wait(doing string, do func() error) error {
	p.stalled.Reset(p.timeout)
	p.waiting.Store(true)
	defer p.waiting.Store(false)
	err := do()
	if errors.Is(err, context.Canceled) {
		err = cmp.Or(context.Cause(p.client.Ctx), err)
	}
	if err != nil {
		return fmt.Errorf("%s: %w", doing, err)
	}
	return nil
}

// ask is like wait, but retries the request after retriable errors.
func (p *producer) ask(doing string, do func() error) error {
	policy := untilReady(p.timeout)
	notReady := policy.Retriable
	policy.Retriable = func(err error) bool { return notReady(err) || p.client.Retriable(err) }
	return p.wait(doing, func() error { return retry.Do(p.client.Ctx, policy, do) })
}

// untilReady returns a policy that retries retriable Kafka errors and CONCURRENT_TRANSACTIONS for up to timeout.
func untilReady(timeout time.Duration) retry.Policy {
	return retry.Policy{
		Backoff: retry.Backoff{Min: firstPause, Max: longestPause}, Limit: retry.SinceStart(timeout),
		Retriable: func(err error) bool { return kerr.IsRetriable(err) || errors.Is(err, kerr.ConcurrentTransactions) },
	}
}
