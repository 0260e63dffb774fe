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

// identity is a transactional id with the producer id and epoch that the coordinator has given it.
type identity struct {
	name  string
	id    int64
	epoch int16
}

// producer writes transactions of records and positions. One without a transactional id only reads positions.
type producer struct {
	identity
	client    *cli.Session
	topic     string
	topicID   kadm.TopicID
	timeout   time.Duration
	stalled   *time.Timer // enforces --timeout; reset by each call to wait and each acknowledged batch
	waiting   atomic.Bool // true while the import waits for the cluster rather than for input
	unwatch   func()
	failure   atomic.Pointer[error] // the error of the first record that failed
	producing bool                  // kgo has a transaction open
	written   marks                 // offset ranges of the records that the next commit builds on
}

// connect creates a client. If name is not empty, it initializes that transactional id, which fences its earlier
// producer and aborts any transaction that it has left.
func (j *job) connect(ctx context.Context, name string) (*producer, error) {
	p := &producer{topic: j.topic.name, topicID: j.topic.id, identity: identity{name: name}, timeout: j.sending.Timeout}
	var options []kgo.Opt
	if name != "" {
		options = append(slices.Clip(j.clientOptions), kgo.ProducerBatchMaxBytes(j.topic.batchBytes),
			kgo.TransactionalID(name), kgo.ConcurrentTransactionsBackoff(firstPause),
			kgo.TransactionTimeout(p.transactionTimeout()))
	}
	versions := kversion.Stable()
	versions.SetMaxKeyVersion(kmsg.TxnOffsetCommit.Int16(), explicitVersion)
	versions.SetMaxKeyVersion(kmsg.EndTxn.Int16(), explicitVersion)
	client, release, err := j.brokers.ConnectBeyond(ctx, append(options, kgo.MaxVersions(versions))...)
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
	if name == "" {
		return p, nil
	}
	err = p.ask("begin a transaction of "+p.name, func() (err error) {
		p.id, p.epoch, err = client.ProducerID(client.Ctx)
		return err
	})
	if err != nil {
		p.close()
		return nil, err
	}
	return p, nil
}

func (p *producer) transactionTimeout() time.Duration {
	return min(max(2*p.timeout, time.Minute), maxTransactionTimeout)
}

// fence takes over another transactional id. When it returns, the earlier producer's last transaction is complete, and
// that producer can commit no other.
func (p *producer) fence(name string) (taken identity, err error) {
	request := kmsg.NewPtrInitProducerIDRequest()
	request.TransactionalID, request.TransactionTimeoutMillis = &name, int32(p.transactionTimeout().Milliseconds())
	err = p.ask("begin a transaction of "+name, func() error {
		response, err := request.RequestWith(p.client.Ctx, p.client)
		if err != nil {
			return err
		}
		taken = identity{name, response.ProducerID, response.ProducerEpoch}
		return kerr.ErrorForCode(response.ErrorCode)
	})
	return taken, err
}

// produce adds records to the transaction, and their offsets to l unless that is nil. It calls done once all are
// acknowledged, so that their memory can be reused.
func (p *producer) produce(l *ledger, batch []kgo.Record, done func()) error {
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
			if l != nil {
				l.noteSent(record)
			}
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

// commit commits the open transaction together with the next position of each ledger. If last is true, it also waits
// until consumers can read the records.
func (p *producer) commit(ledgers []*ledger, last bool) error {
	ctx := p.client.Ctx
	err := p.wait("send records", func() error { return cmp.Or(p.client.Flush(ctx), p.failed()) })
	if err == nil && len(ledgers) > 0 {
		err = p.ask("find the records in the log", func() error { return cmp.Or(p.markSent(ledgers), p.checkMarks()) })
	}
	if err == nil {
		err = p.writePositions(p.identity, ledgers)
	}
	switch {
	case err != nil:
	case p.producing:
		err = p.wait("commit", func() error { return p.client.EndTransaction(ctx, kgo.TryCommit) })
	case len(ledgers) > 0: // the transaction has only offsets, so kgo is unaware of it and cannot end it
		err = p.ask("commit", func() error { return p.end(ctx, p.identity, kgo.TryCommit) })
	}
	if err != nil {
		return err
	}
	for _, l := range ledgers {
		l.committed, l.marks, l.sent = l.next, l.nextMarks, nil
		p.written = p.written.join(l.marks)
	}
	if p.producing = false; last {
		// EndTxn returns before the commit is visible to consumers, but a repeated EndTxn succeeds only once it is. Repeat
		// it, so that all records are readable when the import exits.
		_ = p.ask("commit", func() error { return p.end(ctx, p.identity, kgo.TryCommit) })
	}
	return nil
}

func (p *producer) end(ctx context.Context, as identity, how kgo.TransactionEndTry) error {
	end := kmsg.EndTxnRequest{TransactionalID: as.name, ProducerID: as.id, ProducerEpoch: as.epoch, Commit: bool(how)}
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
			_ = p.end(ctx, p.identity, kgo.TryAbort)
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
	return p.wait(doing, func() error { return p.retry(p.client.Ctx, do) })
}

func (p *producer) retry(ctx context.Context, do func() error) error {
	policy := untilReady(p.timeout)
	notReady := policy.Retriable
	policy.Retriable = func(err error) bool { return notReady(err) || p.client.Retriable(err) }
	return retry.Do(ctx, policy, do)
}

// untilReady returns a policy that retries retriable Kafka errors and CONCURRENT_TRANSACTIONS for up to timeout.
func untilReady(timeout time.Duration) retry.Policy {
	return retry.Policy{
		Backoff: retry.Backoff{Min: firstPause, Max: longestPause}, Limit: retry.SinceStart(timeout),
		Retriable: func(err error) bool { return kerr.IsRetriable(err) || errors.Is(err, kerr.ConcurrentTransactions) },
	}
}
