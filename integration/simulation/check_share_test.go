//go:build integration

package simulation

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/internal/kafka"
)

const deadLetterFound = "a share group wrote a dead letter"

// queueLedger checks a share group in one partition. No fetch that is sent after a confirmed acceptance or rejection
// returns that record, and in the end each record was accepted or has a dead letter. The model's mutex guards it.
type queueLedger struct {
	partition, letters *partition
	committedOnly      bool
	paused             atomic.Bool     // the members let a backlog grow
	accepted           map[queued]bool // whether confirmed or not
	confirmed          map[queued]confirmation
}

// queued tells apart the records that an offset has before and after an unclean election.
type queued struct {
	offset int64
	content
}

func queuedOf(r *kgo.Record) queued { return queued{r.Offset, contentOf(r)} }

type confirmation struct{ asked, responded time.Time }

func newQueueLedger(committedOnly bool) *queueLedger {
	return &queueLedger{committedOnly: committedOnly, accepted: map[queued]bool{}, confirmed: map[queued]confirmation{}}
}

func (q *queueLedger) accepting(r *kgo.Record) {
	q.partition.model.mu.Lock()
	defer q.partition.model.mu.Unlock()
	q.accepted[queuedOf(r)] = true
}

func (q *queueLedger) confirm(a *actor, records []*kgo.Record, asked time.Time) {
	a.model.mu.Lock()
	defer a.model.mu.Unlock()
	for _, r := range records {
		a.tracef("finished offset %d of %v", r.Offset, q.partition)
		q.confirmed[queuedOf(r)] = confirmation{asked, time.Now()}
	}
}

func (q *queueLedger) delivered(a *actor, r *kgo.Record, asked time.Time) {
	p := q.partition
	if r.Attrs.IsControl() {
		a.failf("the marker at offset %d of %v was acquired", r.Offset, p)
	}
	p.judge(a, contents{start: r.Offset, end: r.Offset + 1, records: []*kgo.Record{r}, committedOnly: q.committedOnly})
	a.model.mu.Lock()
	defer a.model.mu.Unlock()
	if c, found := q.confirmed[queuedOf(r)]; found && !asked.Before(c.responded) {
		a.model.suspect(a, "lost-acknowledgement", func() bool {
			return a.model.lostState(offsetsTopic, shareGroupName, c.asked) || p.lost(r.Offset, r.Timestamp)
		}, "offset %d of %v is delivered again, %v after its acknowledgement was confirmed", r.Offset, p,
			asked.Sub(c.responded))
	}
}

// drain accepts the rest of the partition.
func (q *queueLedger) drain(a *actor) {
	all := a.readCommitted(q.partition)
	q.partition.judge(a, all) // the ledger learns the offset of an acks=1 record only when it is read
	open := all.records
	a.within(2*time.Minute, "the share group finishes all records", func() error {
		m := q.newMember(a)
		defer m.client.Close()
		m.subscribe()
		for m.poll(true); len(m.held) > 0; {
			m.poll(true)
		}
		dead := q.deadOffsets(a)
		present := map[queued]bool{}
		for _, r := range a.readCommitted(q.partition).records {
			present[queuedOf(r)] = true
		}
		a.model.mu.Lock()
		defer a.model.mu.Unlock()
		open = slices.DeleteFunc(open, func(r *kgo.Record) bool {
			return q.accepted[queuedOf(r)] || dead[fmt.Sprint(r.Offset)] || !present[queuedOf(r)] || q.excused(r)
		})
		if len(open) > 0 {
			return fmt.Errorf("%d records of %v were neither accepted nor have a dead letter, the first at offset %d",
				len(open), q.partition, open[0].Offset)
		}
		return nil
	})
}

// excused reports whether an earlier leader may have lacked a record, or its dead letter may be lost.
func (q *queueLedger) excused(r *kgo.Record) bool {
	p, f := q.partition, q.partition.factAt(r.Offset)
	return r.Attrs.IsControl() || r.Offset < p.removable || f != nil && p.mayBeCompacted(r.Offset) ||
		p.model.excuse("lost-dead-letter", q.letters.lost(anyOffset, r.Timestamp)) ||
		p.model.excuse("lost-transaction", f != nil && f.transaction != nil && f.transaction.excused())
}

func (q *queueLedger) deadOffsets(a *actor) map[string]bool {
	dead := map[string]bool{}
	for _, letter := range a.read(q.letters).records {
		if h := letter.Headers; len(h) > 2 && fmt.Sprintf("%s-%s", h[0].Value, h[1].Value) == q.partition.String() {
			dead[string(h[2].Value)] = true
			a.reach(deadLetterFound, 1)
		}
	}
	return dead
}

// shareStarts adds the start offsets of the share group. Partitions in which it has not started count as offset 0.
func shareStarts(ctx context.Context, admin *kadm.Client, offsets map[groupPartition]int64) error {
	described, err := admin.DescribeShareGroupOffsets(ctx, shareGroupName)
	for topic, partitions := range described[shareGroupName].Offsets {
		for number, p := range partitions {
			offsets[groupPartition{shareGroupName, kafka.TopicPartition{Topic: topic, Partition: number}}] = max(p.StartOffset, 0)
		}
	}
	return cmp.Or(err, described[shareGroupName].Err)
}
