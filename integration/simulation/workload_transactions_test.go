//go:build integration

package simulation

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// transactions has two producers write transactions over the shared partitions. The ledger checks their atomicity.
func transactions(a *actor) {
	a.set("transaction.abort.timed.out.transaction.cleanup.interval.ms=1000")
	for i := range 2 {
		t := newTransactor(fmt.Sprint("transactor-", i), a.sharedPartitions)
		t.commitsOffsets = a.has("transactional-offsets")
		a.work(t.run)
		a.on(checking, t.checkOffset)
	}
}

// transactionalOffsets has most transactions commit their own number as an offset of a group.
func transactionalOffsets(*actor) {}

// transactor is a transactional id, and a group of the same name.
type transactor struct {
	id             string
	partitions     func() []*partition
	commitsOffsets bool
	lossy          bool // its coordinator may lose its state at any time
	// keepsEpoch says that the next transaction has the producer epoch of the last, as in version 1 of the protocol.
	keepsEpoch bool

	unused  map[int64]int // by producer id: the first epoch that no transaction has had
	history []*transaction
	offsets []int // the numbers of the transactions that have an offset
}

func newTransactor(id string, partitions func() []*partition) *transactor {
	return &transactor{id: id, partitions: partitions, unused: map[int64]int{}}
}

func (t *transactor) run(a *actor) { t.runUntil(a, (*actor).over) }

func (t *transactor) runUntil(a *actor, over func(*actor) bool, options ...kgo.Opt) {
	for !over(a) {
		client := a.producer(append(options, kgo.TransactionalID(t.id), kgo.TransactionTimeout(8*a.session))...)
		var err error
		for ; err == nil && !over(a); a.idle(1500 * time.Millisecond) {
			err = t.transact(a, client)
		}
		a.tracef("%s closes its client: %v", t.id, err)
		client.Close()
	}
}

var errAbandoned = errors.New("the transaction is left open")

// transact writes one transaction. After an error the client is of no use.
func (t *transactor) transact(a *actor, client *kgo.Client) error {
	ctx, cancel := request()
	defer cancel()
	defer context.AfterFunc(ctx, client.Close)() // the client waits without limit for a record that it has sent
	number := len(t.history)
	txn, err := t.begin(ctx, a, client)
	if err != nil {
		return err
	}
	for range 1 + a.random.IntN(4) {
		txn.partitions = append(txn.partitions, oneOf(a.random, t.partitions()...))
	}
	for _, p := range txn.partitions {
		record, _ := p.newRecord(a, origin{once: true, transaction: txn})
		if err := client.ProduceSync(ctx, record).FirstErr(); err != nil {
			return err
		}
		if !txn.reusesEpoch {
			p.note(a, record, "acknowledged")
			t.noteFinished(a, number)
		}
		time.Sleep(upTo(a.random, oneOf(a.random, time.Millisecond, time.Millisecond, a.session)))
	}
	if t.commitsOffsets && a.random.IntN(4) > 0 {
		if err := t.commitOffset(ctx, a, client, number); err != nil {
			return err
		}
	}
	switch a.random.IntN(12) {
	case 0:
		return errAbandoned
	case 1, 2, 3:
		return client.EndTransaction(ctx, kgo.TryAbort)
	}
	return txn.commit(ctx, a, client)
}

// begin starts a transaction, and adds it to the history.
func (t *transactor) begin(ctx context.Context, a *actor, client *kgo.Client) (*transaction, error) {
	id, epoch, err := client.ProducerID(ctx)
	if err != nil {
		return nil, err
	}
	if err := client.BeginTransaction(); err != nil {
		return nil, err
	}
	txn := &transaction{model: &a.model, id: t.id, name: fmt.Sprint(t.id, ".", len(t.history)), begun: time.Now()}
	t.history = append(t.history, txn)
	if t.keepsEpoch {
		txn.reusesEpoch = t.history[len(t.history)-2].reusesEpoch
	} else if txn.reusesEpoch = int(epoch) < t.unused[id]; txn.reusesEpoch && !a.excuse("link-source-loss", t.lossy) {
		a.suspectUnless("lost-producer-epoch", func() bool { return a.model.lostState(transactionsTopic, t.id, time.Time{}) },
			"%s gets producer epoch %d again", t.id, epoch)
	}
	t.unused[id] = max(t.unused[id], int(epoch)+1)
	return txn, nil
}

// noteFinished is for a transaction that has written a record. Its coordinator has ended all earlier ones by then.
func (t *transactor) noteFinished(a *actor, number int) {
	a.model.mu.Lock()
	defer a.model.mu.Unlock()
	for _, earlier := range t.history[:number] {
		if earlier.finished.IsZero() {
			earlier.finished = time.Now()
		}
	}
}

// commit ends the client's transaction, and tells the ledger.
func (t *transaction) commit(ctx context.Context, a *actor, client *kgo.Client) error {
	a.model.mu.Lock()
	t.mayCommit = true
	a.model.mu.Unlock()
	if err := client.EndTransaction(ctx, kgo.TryCommit); err != nil {
		return err
	}
	a.model.mu.Lock()
	defer a.model.mu.Unlock()
	t.decide(a, true, "its commit was acknowledged")
	return nil
}

func (t *transactor) commitOffset(ctx context.Context, a *actor, client *kgo.Client, number int) error {
	id, epoch, err := client.ProducerID(ctx)
	if err != nil {
		return err
	}
	topic := a.sharedTopics()[0]
	asked := kmsg.NewPtrTxnOffsetCommitRequest()
	asked.TransactionalID, asked.Group, asked.ProducerID, asked.ProducerEpoch = t.id, t.id, id, epoch
	asked.Topics = []kmsg.TxnOffsetCommitRequestTopic{{Topic: topic.name, TopicID: topic.id,
		Partitions: []kmsg.TxnOffsetCommitRequestTopicPartition{{Offset: int64(number), LeaderEpoch: -1}},
	}}
	t.offsets = append(t.offsets, number)
	response, err := asked.RequestWith(ctx, client)
	if err != nil {
		return err
	}
	return kerr.ErrorForCode(response.Topics[0].Partitions[0].ErrorCode)
}

// checkOffset checks that the group has the offset of the last committed transaction with one.
func (t *transactor) checkOffset(a *actor) {
	if len(t.offsets) == 0 {
		return
	}
	admin := a.admin()
	defer admin.Close()
	var offset int64
	a.within(3*time.Minute, "the offset of "+t.id+" is stable", func() (err error) {
		offset, err = fetchOffset(a, admin, t.id)
		return err
	})
	topic := a.sharedTopics()[0]
	a.model.mu.Lock()
	defer a.model.mu.Unlock()
	for _, number := range t.offsets {
		txn := t.history[number]
		if int64(number) >= offset && !a.excuse("lost-group-state", a.model.lostState(offsetsTopic, t.id, txn.begun)) &&
			!a.wasCapped(topic, offset, txn.begun) {
			txn.decide(a, int64(number) == offset, fmt.Sprintf("its group has offset %d", offset))
		}
	}
}
