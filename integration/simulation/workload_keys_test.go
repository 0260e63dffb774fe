//go:build integration

package simulation

import (
	"context"
	"fmt"
	"log/slog"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	product "github.com/firnlog/firn/node"
)

const (
	openCompactedLocally = "a local log was compacted after DeleteRecords, during a transaction"
	openCompactedRemote  = "the bucket was compacted after DeleteRecords, during a transaction"
	openInStartSegment   = "a pass for tombstones ended before the log start offset, during a transaction"

	keysSegmentBytes = 1000
)

// openKeys leaves transactions open over the committed values of a compacted topic, while DeleteRecords moves the log
// start offset and tombstones become due. No record of such a transaction may replace a value before its commit. Other
// workloads overwrite their keys too soon to notice that.
func openKeys(a *actor) {
	a.on(preparing, func(a *actor) {
		t := a.createTopic("keys", 1, oneOf[int16](a.random, 2, 3), append(a.drawSettings("keys"),
			"cleanup.policy=compact,delete", "retention.ms=-1", "retention.bytes=-1", "delete.retention.ms=2000",
			"min.cleanable.dirty.ratio=0.01", setting("internal.segment.bytes", keysSegmentBytes))...)
		a.work(func(a *actor) {
			w := &keyWriter{actor: a, p: t.partitions[0], raw: a.rawClient(kgo.DisableIdempotentWrite())}
			defer w.raw.Close()
			w.transactor = newTransactor("keys", nil)
			for ; !a.over(); time.Sleep(upTo(a.random, a.session)) {
				if err := w.round(); err != nil {
					a.tracef("failed to finish a round: %v", err)
				}
			}
		})
	})
}

type keyWriter struct {
	*actor
	p          *partition
	raw        *rawClient
	transactor *transactor
}

// round deletes a key, commits the value of another, and overwrites that in a transaction that stays open for a while.
func (w *keyWriter) round() error {
	key := fmt.Sprint(modelKey, "open-", w.random.IntN(4))
	if _, err := w.put(fmt.Sprint(modelKey, "open-", w.random.IntN(4)), true); err != nil {
		return err
	}
	if err := w.fillSegment(); err != nil {
		return err
	}
	time.Sleep(upTo(w.random, 3*time.Second))
	offset, err := w.put(key, false)
	if err != nil {
		return err
	}
	err = w.overwrite(key, func() error {
		if err := w.fillSegment(); err != nil {
			return err
		}
		w.raw.deleteBelow(w.actor, w.p, max(0, offset-w.random.Int64N(oneOf[int64](w.random, 1, 1, 30))))
		time.Sleep(upTo(w.random, 5*w.session))
		w.read(false)
		return nil
	})
	w.read(true)
	return err
}

func (w *keyWriter) put(key string, tombstone bool) (offset int64, err error) {
	if _, err := w.raw.route(w.p); err != nil { // the ledger takes each new record as sent
		return 0, err
	}
	r, sent := w.p.newRecordOf(w.actor, origin{once: true}, key, tombstone)
	err = w.raw.send(w.actor, w.p, r, sent, true)
	return r.Offset, err
}

// fillSegment writes enough records to seal the active segment.
func (w *keyWriter) fillSegment() error {
	for range 1 + keysSegmentBytes/(80+w.p.topic.padding) {
		if err := w.raw.produce(w.actor, w.p, true); err != nil {
			return err
		}
	}
	return nil
}

// overwrite writes a key in a transaction, calls whileOpen, and then mostly aborts.
func (w *keyWriter) overwrite(key string, whileOpen func() error) error {
	client := w.producer(kgo.TransactionalID(w.transactor.id), kgo.TransactionTimeout(8*w.session))
	defer client.Close()
	ctx, cancel := request()
	defer cancel()
	defer context.AfterFunc(ctx, client.Close)() // the client waits without limit for a record that it has sent
	txn, err := w.transactor.begin(ctx, w.actor, client)
	if err != nil {
		return err
	}
	txn.partitions = []*partition{w.p}
	r, _ := w.p.newRecordOf(w.actor, origin{once: true, transaction: txn}, key, w.random.IntN(4) == 0)
	if err := client.ProduceSync(ctx, r).FirstErr(); err != nil {
		return err
	}
	if !txn.reusesEpoch {
		w.p.note(w.actor, r, "acknowledged")
		w.transactor.noteFinished(w.actor, len(w.transactor.history)-1)
	}
	if err := whileOpen(); err != nil {
		return err
	}
	if w.random.IntN(3) > 0 {
		return client.EndTransaction(ctx, kgo.TryAbort)
	}
	return txn.commit(ctx, w.actor, client)
}

func (w *keyWriter) read(committedOnly bool) {
	if all, err := w.raw.scan(w.actor, w.p, committedOnly); err == nil {
		w.p.judgeLogStart(w.actor, all.start, "for a reader")
		w.p.judge(w.actor, all)
		w.p.judgeKeys(w.actor, all)
	}
}

// countOpenCompactions counts the passes over any partition that has an open transaction, and whose log start offset
// DeleteRecords has moved.
func countOpenCompactions(a *actor) {
	a.onLog = append(a.onLog, func(n *node, record slog.Record) {
		if record.Message != "compacted log" {
			return
		}
		record = record.Clone()
		a.behind.Go(func() { // the node may hold a lock
			var trimmed *history
			process, isTrimmed := n.serving(), func(h *history) bool {
				trimmed = h
				return h.deletedUpTo > 0
			}
			if process == nil || !a.loggedPartitionIs(record, isTrimmed) {
				return
			}
			r, _ := product.Inspect(process).Replica(trimmed.id)
			switch {
			case r.LogStart == 0 || r.LastStable >= r.HighWatermark:
			case attribute(record, "copy") == "remote":
				a.reach(openCompactedRemote, 1)
			default:
				a.reach(openCompactedLocally, 1)
				from, _ := strconv.ParseInt(attribute(record, "from"), 10, 64)
				if from < r.LogStart && attribute(record, "to") == fmt.Sprint(r.LogStart) {
					a.reach(openInStartSegment, 1)
				}
			}
		})
	})
}
