package importer

import (
	"cmp"
	"context"
	"math"
	"slices"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/firnlog/firn/cmd/firn/cli"
	"github.com/firnlog/firn/internal/query/records"
	"github.com/firnlog/firn/internal/retry"
	"github.com/firnlog/firn/table/rowfile"
)

const (
	// bufferBytes is the producer's buffer size. The largest row fits into it.
	bufferBytes = rowfile.MaxRowBytes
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

// producer writes transactions of records and positions to a topic. One without a transactional id only reads
// positions.
type producer struct {
	*connection
	topic   string
	topicID kadm.TopicID
	spans   batchSpans
	written marks // offset ranges of the records that the next commit builds on
}

// connection is a client with its open transaction, which the producers of several topics can share.
type connection struct {
	identity
	client    *cli.Session
	timeout   time.Duration
	recovery  *recovery
	returned  time.Time                 // when wait last returned
	idle      time.Duration             // the time that the caller has spent between transactions
	stalled   *time.Timer               // enforces --timeout
	expires   atomic.Pointer[time.Time] // when the last transaction with records times out
	lastAlive atomic.Pointer[time.Time]
	waiting   atomic.Bool           // true while the import waits for the cluster rather than for input
	dialError atomic.Pointer[error] // of the last connection attempt that failed since the last progress
	unwatch   func()
	failure   atomic.Pointer[error] // the error of the first record that failed
	broken    error                 // why the open transaction cannot be committed
	producing bool                  // kgo has a transaction open
	window    window
}

func (c *connection) producerOf(topic *target) *producer {
	return &producer{
		connection: c, topic: topic.name, topicID: topic.id, spans: newBatchSpans(topic.partitions, topic.expiry.segmentMs),
	}
}

// connect creates a client. If name is not empty, it initializes that transactional id, which fences its earlier
// producer and aborts any transaction that it has left. After an outage it fails instead if that is another run's.
func (j *job) connect(ctx context.Context, name string, overrides ...kgo.Opt) (*producer, error) {
	p := (&connection{
		identity: identity{name: name}, timeout: j.sending.Timeout, recovery: j.recovery, window: window{size: firstWindow},
	}).producerOf(&j.topic)
	var options []kgo.Opt
	if name != "" {
		options = append(slices.Clip(j.clientOptions), kgo.ProducerBatchMaxBytes(j.topic.batchBytes),
			kgo.TransactionalID(name), kgo.ConcurrentTransactionsBackoff(firstPause),
			kgo.TransactionTimeout(j.recovery.transactionTimeout))
		options = append(options, overrides...)
	}
	versions := kversion.Stable()
	versions.SetMaxKeyVersion(kmsg.TxnOffsetCommit.Int16(), explicitVersion)
	versions.SetMaxKeyVersion(kmsg.EndTxn.Int16(), explicitVersion)
	brokers, began := *j.brokers, time.Now()
	brokers.UnreachableTimeout = 0 // --timeout decides
	client, release, err := brokers.ConnectBeyond(ctx,
		append(options, kgo.MaxVersions(versions), kgo.WithHooks(p, &j.recovery.throttle))...)
	if err != nil {
		if cli.ExitStatus(err) == cli.ExitFailed {
			err = outageError{err, began}
		}
		return nil, err
	}
	defer release()
	p.client = client
	p.unwatch = cli.AfterInterruptGrace(ctx, func() { client.Cancel(ctx.Err()) })
	p.stalled = time.AfterFunc(math.MaxInt64, p.checkStall)
	if name == "" {
		return p, nil
	}
	if err := p.takeID(); err != nil {
		p.close()
		return nil, err
	}
	if !j.recovery.retrying && !p.mayHaveQuota() { // a retry may be due to a quota that the cluster does not show
		p.window.size = openWindow
	}
	return p, nil
}

func (p *producer) takeID() error {
	r := p.recovery
	if last, held := r.held[p.name]; held && r.retrying {
		if err := p.checkHeld(last); err != nil {
			return err
		}
		r.announce()
	}
	return p.ask("begin a transaction of "+p.name, func() (err error) {
		if p.id, p.epoch, err = p.client.ProducerID(p.client.Ctx); err == nil {
			r.held[p.name] = p.identity
		}
		return err
	})
}

// fence takes over another transactional id. When it returns, the earlier producer's last transaction is complete, and
// that producer can commit no other.
func (p *producer) fence(name string) (identity, error) { return p.initialize(identity{name, -1, -1}) }

// initialize sends InitProducerId, and returns the new identity. After an error, it returns last.
func (p *producer) initialize(last identity) (taken identity, err error) {
	request := kmsg.NewPtrInitProducerIDRequest()
	request.TransactionalID, request.ProducerID, request.ProducerEpoch = &last.name, last.id, last.epoch
	request.TransactionTimeoutMillis = int32(p.recovery.transactionTimeout.Milliseconds())
	taken = last
	err = p.ask("begin a transaction of "+last.name, func() error {
		response, err := request.RequestWith(p.client.Ctx, p.client)
		if err != nil {
			return err
		}
		if response.ErrorCode == 0 {
			taken = identity{last.name, response.ProducerID, response.ProducerEpoch}
		}
		return kerr.ErrorForCode(response.ErrorCode)
	})
	return taken, err
}

// outlet is where records go: the producer of their topic, and the ledger that gets their offsets unless it is nil.
type outlet struct {
	producer *producer
	ledger   *ledger
}

// produce adds records to the transaction, and their offsets to l unless that is nil. It calls done once all are
// acknowledged, so that their memory can be reused.
func (p *producer) produce(l *ledger, batch []kgo.Record, done func()) error {
	return p.spread([]outlet{{p, l}}, func(int) int { return 0 }, batch, done)
}

// spread is like produce, and sends the record batch[i] through outlets[of(i)], which must share p's connection.
func (p *producer) spread(outlets []outlet, of func(i int) int, batch []kgo.Record, done func()) error {
	if len(batch) == 0 {
		done()
		return nil
	}
	if p.broken != nil {
		return p.broken
	}
	p.broken = p.wait("send records", func() error {
		if err := p.begin(); err != nil {
			return err
		}
		var bytes int64
		for i := range batch {
			size := records.Size(&batch[i])
			bytes += size
			outlets[of(i)].producer.spans.credit += size
		}
		p.window.add(max(bytes, int64(len(batch))), time.Now())
		left := len(batch) // needs no lock: kgo calls one promise at a time
		promises := make([]func(*kgo.Record, error), len(outlets))
		for n, to := range outlets {
			promises[n] = func(record *kgo.Record, err error) {
				if err != nil {
					p.failure.CompareAndSwap(nil, new(err))
					return
				}
				if to.ledger != nil {
					to.ledger.noteSent(record)
				}
				left--
				if left == 0 {
					p.alive()
					done()
				}
			}
		}
		for i := range batch {
			n := of(i)
			if outlets[n].producer.spans.add(&batch[i]) {
				if err := cmp.Or(p.client.Flush(p.client.Ctx), p.failed()); err != nil {
					return err
				}
				p.alive()
				for other, to := range outlets {
					if other != n {
						to.producer.spans.restart()
					}
				}
			}
			p.client.Produce(p.client.Ctx, &batch[i], promises[n])
		}
		return p.failed()
	})
	return p.broken
}

// begin opens a transaction, unless one is open. It first waits for the end of a throttle, which would otherwise count
// against the transaction timeout.
func (p *producer) begin() error {
	if p.producing {
		return nil
	}
	if left := time.Until(p.recovery.throttle.end()); left > 0 {
		if err := retry.Sleep(p.client.Ctx, left); err != nil {
			return err
		}
	}
	p.expires.Store(new(time.Now().Add(p.recovery.transactionTimeout)))
	err := p.client.BeginTransaction()
	p.producing = err == nil
	return err
}

// flush waits until all records are acknowledged.
func (p *producer) flush() error {
	if p.broken == nil {
		p.broken = p.wait("send records", func() error { return cmp.Or(p.client.Flush(p.client.Ctx), p.failed()) })
	}
	return p.broken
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
	if len(ledgers) == 0 {
		return p.commitShares(nil, last)
	}
	return p.commitShares([]share{{p, ledgers}}, last)
}

// share is the part of a transaction that belongs to one producer of its connection. It has at least one ledger.
type share struct {
	*producer
	ledgers []*ledger
}

// stage adds the next positions to the transaction, whose records must be acknowledged.
func (s share) stage() error {
	err := s.ask("find the records in the log", func() error {
		if err := s.markSent(s.ledgers); err != nil {
			return err
		}
		return s.checkMarks()
	})
	if err != nil {
		return err
	}
	return s.writePositions(s.identity, s.ledgers)
}

// settle notes that the transaction is committed.
func (s share) settle() {
	for _, l := range s.ledgers {
		// A Writer that only repeats its state may still be unable to produce.
		repeated := !s.producing && l.next.State != "" && l.next.State == l.committed.State
		s.recovery.progressed = s.recovery.progressed || !repeated
		l.committed, l.marks, l.sent = l.next, l.nextMarks, nil
		s.written = s.written.join(l.marks)
	}
}

func (p *producer) commitShares(shares []share, last bool) error {
	ctx := p.client.Ctx
	err := p.flush()
	p.window.endRound(time.Now(), p.recovery.throttle.end())
	for i := 0; i < len(shares) && err == nil; i++ {
		err = shares[i].stage()
	}
	switch {
	case err != nil:
	case p.producing:
		err = p.wait("commit", func() error { return p.client.EndTransaction(ctx, kgo.TryCommit) })
	case len(shares) > 0: // the transaction has only offsets, so kgo is unaware of it and cannot end it
		err = p.ask("commit", func() error { return p.end(ctx, p.identity, kgo.TryCommit) })
	}
	p.broken = err
	if err != nil {
		return err
	}
	for _, s := range shares {
		s.settle()
	}
	p.producing = false
	if last {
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
