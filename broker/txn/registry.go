package txn

import (
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/firnlog/firn/broker/coordinator"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/memory"
)

// registry holds the active and recently used transactional ids of one __transaction_state partition in memory. Other
// ids are read from the shard's stored state when needed.
type registry struct {
	*Coordinator
	shard *coordinator.Shard
	ids   map[string]*entry
}

// entry is the in-memory state of a transactional id. It may include changes that are not committed yet.
type entry struct {
	Transaction
	end       int64        // end offset of the id's newest record; 0 if the entry was loaded from the stored state
	committed atomic.Int64 // end offset of the id's newest committed record
	touched   time.Time
	account   memory.Account
	// user is charged for the id's memory. It is the first principal to initialize the id since it was loaded, and may be
	// empty.
	user     string
	deadline time.Time // when the ongoing transaction times out
	parked   []*call   // calls that wait for the markers
}

// loaded loads a shard's unfinished transactions into memory and resumes them.
func (c *Coordinator) loaded(shard *coordinator.Shard) error {
	r := &registry{Coordinator: c, shard: shard, ids: map[string]*entry{}}
	shard.State = r
	err := shard.Scan(nil, func(key []byte, found coordinator.Entry) error {
		id, t, err := decode(key, found.Value)
		if err != nil {
			c.options.Logger.Error("skipping a transactional id whose state cannot be read",
				"partition", shard.Partition(), "err", err)
			return nil
		}
		switch {
		case t.State == Ongoing:
			e := r.keep(id, &entry{Transaction: t})
			// StartedMs may be in the future: another node, whose clock is ahead, may have begun the transaction.
			spent := max(c.options.Now().Sub(time.UnixMilli(t.StartedMs)), 0)
			e.deadline = time.Now().Add(t.timeout() - spent)
			c.alarm.set(e.deadline)
		case t.State.prepared():
			r.keep(id, &entry{Transaction: t})
			c.jobs.add(job{shard: shard, id: id, transaction: t})
		}
		return nil
	})
	if err != nil {
		lost(shard)
	}
	return err
}

// lost discards a shard's in-memory state. The next coordinator continues the transactions.
func lost(shard *coordinator.Shard) {
	r := shard.State.(*registry)
	for _, e := range r.ids {
		r.charge(e, 0)
		for _, cl := range e.parked {
			cl.parked.Stop()
			cl.fail(fmt.Errorf("this broker is no longer the coordinator of %q: %w", cl.id, kafka.NotCoordinator))
		}
		e.parked = nil
	}
}

// decode decodes a __transaction_state record into its transactional id and state. An unknown record type is an error.
func decode(key, value []byte) (string, Transaction, error) {
	id, known, err := decodeKey(key)
	if err == nil && !known {
		err = errors.New("unknown record type")
	}
	if err != nil {
		return "", unknown(), err
	}
	t, err := decodeValue(value)
	if err != nil {
		return id, unknown(), fmt.Errorf("transactional id %q: %w", id, err)
	}
	return id, t, nil
}

func (t Transaction) timeout() time.Duration { return time.Duration(t.TimeoutMs) * time.Millisecond }

func (r *registry) keep(id string, e *entry) *entry {
	e.touched = time.Now()
	r.ids[id] = e
	r.charge(e, sizeOf(id, e.Transaction))
	return e
}

// find returns a transactional id's entry from memory or from the shard's stored state, or a blank entry if the id is
// unknown. It does not add the entry to r.ids.
func (r *registry) find(id string) (*entry, error) {
	if e, ok := r.ids[id]; ok {
		return e, nil
	}
	found, ok, err := r.shard.Get(encodeKey(id))
	if err != nil {
		return nil, fmt.Errorf("look up transactional id %q: %w", id, err)
	}
	if !ok {
		return &entry{Transaction: unknown()}, nil
	}
	t, err := decodeValue(found.Value)
	if err != nil {
		return nil, fmt.Errorf("transactional id %q: %w", id, err)
	}
	return &entry{Transaction: t}, nil
}

// judge applies a call's event to its transactional id, and writes the new state if the decision requires it. The
// response is delayed until the state that it reflects is committed. A call that conflicts with pending markers waits
// for them once, for up to parkTime.
func (r *registry) judge(cl *call) {
	e, err := r.find(cl.id)
	if err != nil {
		cl.fail(err)
		return
	}
	d := cl.event(e.Transaction)
	switch {
	case d.Write:
		if err := r.admit(cl, e, d.Next); err != nil {
			cl.fail(err)
			return
		}
		r.write(cl.id, e, d.Next, func(err error) { cl.respond(d, err) })
	case kafka.CodeOf(d.Err) == kafka.ConcurrentTransactions && e.State.prepared() && cl.parked == nil:
		e.parked = append(e.parked, cl)
		cl.parked = time.AfterFunc(parkTime, func() { r.unpark(cl) })
	default:
		r.awaitCommitted(e, func(err error) { cl.respond(d, err) })
	}
}

// unpark fails a call with CONCURRENT_TRANSACTIONS after it has waited parkTime for markers.
func (r *registry) unpark(cl *call) {
	r.shard.Lock()
	defer r.shard.Unlock()
	e := r.ids[cl.id]
	if i := slices.Index(e.parked, cl); i >= 0 { // otherwise the call has resumed in the meantime
		e.parked = slices.Delete(e.parked, i, i+1)
		cl.fail(kafka.ConcurrentTransactions)
	}
}

// awaitCommitted calls done when the newest record of an id is committed.
func (r *registry) awaitCommitted(e *entry, done func(error)) {
	if e.committed.Load() >= e.end {
		done(nil)
		return
	}
	r.shard.Await(e.end, done)
}

// write appends an id's next state, applies it in memory, and calls done when it is committed. If the append fails,
// nothing changes.
func (r *registry) write(id string, e *entry, next Transaction, done func(error)) {
	end, err := r.shard.Append(nil, coordinator.Record{Key: encodeKey(id), Value: encodeValue(next)})
	if err != nil {
		done(appendError(err))
		return
	}
	if next.State == Ongoing && e.State != Ongoing {
		e.deadline = time.Now().Add(next.timeout())
		r.alarm.set(e.deadline)
	}
	e.Transaction, e.end = next, end
	r.keep(id, e)
	r.shard.Await(end, func(err error) {
		if err == nil {
			e.committed.Store(end)
			if next.State.prepared() {
				r.jobs.add(job{shard: r.shard, id: id, transaction: next})
			}
		}
		done(err)
	})
}

// appendError maps an oversized state record to UNKNOWN_SERVER_ERROR, because the client cannot fix it.
func appendError(err error) error {
	if code := kafka.CodeOf(err); code == kafka.MessageTooLarge || code == kafka.RecordListTooLarge {
		return fmt.Errorf("%s: %w", err.Error(), kafka.UnknownServerError)
	}
	return err
}

// marked removes the partitions in done, whose markers are written, from the transaction. When none remain, it
// completes the transaction and resumes the calls that were waiting for it. It reports whether the job must continue.
func (r *registry) marked(j job, done []kafka.TopicPartition) (goesOn bool) {
	e, ok := r.ids[j.id]
	if !ok || e.State != j.transaction.State || e.Producer != j.transaction.Producer {
		return false
	}
	e.Transaction = e.without(done)
	if len(e.Partitions) != 0 {
		return true
	}
	state := e.State
	r.write(j.id, e, e.completed(r.nowMs()), func(err error) {
		if err != nil {
			r.options.Logger.Warn("failed to write the completion of a transaction, retrying",
				"transactional_id", j.id, "err", err)
		}
	})
	if e.State == state {
		return true
	}
	r.metrics.ended(state)
	parked := e.parked
	e.parked = nil
	for _, cl := range parked {
		cl.parked.Stop()
		r.judge(cl)
	}
	return false
}
