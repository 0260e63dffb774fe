//go:build integration

package simulation

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/broker/record"
	"github.com/firnlog/firn/internal/epochs"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/image"
)

// testLog is a partition with a model, and without a cluster.
type testLog struct {
	*partition
	a *actor
}

func withTestLog(t *testing.T, test func(l testLog)) {
	synctest.Test(t, func(*testing.T) {
		s := newSimulation(plan{}, newTrace(nil, nil))
		s.model.historyByID = map[kafka.TopicIDPartition]*history{}
		test(testLog{s.withPartitions(topic{name: "t"}, 1).partitions[0], s.actor("test")})
	})
}

// commit has a new record acknowledged at each offset of [from, to), a second after the other.
func (l testLog) commit(from, to int64, by origin) (records []*kgo.Record) {
	for offset := from; offset < to; offset++ {
		time.Sleep(time.Second)
		r, _ := l.newRecord(l.a, by)
		r.Offset, records = offset, append(records, r)
		l.note(l.a, r, "acknowledged")
	}
	return records
}

// suspected reports whether the model has found a contradiction since the last call.
func (l testLog) suspected() bool {
	defer func() { l.model.doubts = nil }()
	return len(l.model.doubts) > 0
}

const farCeiling = 1 << 31

func (l testLog) announce(ceiling int64) {
	l.spec = &image.Partition{Tier: &image.TierState{Ceiling: ceiling}}
	l.followCeiling()
}

func TestACutExcusesOnlyTheRecordsAboveIt(t *testing.T) {
	withTestLog(t, func(l testLog) {
		old := l.commit(0, 10, origin{})
		l.cutAt(cut{end: 6, skipsOffsets: true})
		l.announce(farCeiling)
		added := l.commit(farCeiling, farCeiling+2, origin{})
		for name, c := range map[string]struct {
			records   []*kgo.Record
			suspected bool
		}{
			"the surviving and the new records": {append(old[:6:6], added...), false},
			"a surviving record is missing":     {append(old[:5:5], added...), true},
			"a new record is missing":           {append(old[:6:6], added[1]), true},
		} {
			l.judge(l.a, contents{end: farCeiling + 2, records: c.records})
			if l.suspected() != c.suspected {
				t.Errorf("%s: the model suspects it: %t", name, !c.suspected)
			}
		}
	})
}

func TestALostOffsetIsReusedOnlyIfTheCutAllowsIt(t *testing.T) {
	for _, skips := range []bool{false, true} {
		withTestLog(t, func(l testLog) {
			l.commit(0, 10, origin{})
			l.cutAt(cut{end: 6, skipsOffsets: skips})
			l.commit(6, 7, origin{})
			if l.suspected() != skips || !l.reused(6) || l.reused(5) || l.reused(7) {
				t.Errorf("a cut that skips offsets: %t; wrong verdict on offset 6", skips)
			}
			l.commit(5, 6, origin{})
			if !l.suspected() {
				t.Error("a surviving record may be replaced")
			}
		})
	}
}

func TestOnlyARestorePointFromBeforeALossBringsItsRecordsBack(t *testing.T) {
	for name, c := range map[string]struct {
		point     kafka.LeaderEpoch
		uploaded  int64
		suspected bool
	}{
		"the point is older":              {1, 0, false},
		"the point is newer":              {2, 0, true},
		"the later records were uploaded": {1, 3, true},
	} {
		withTestLog(t, func(l testLog) {
			old := l.commit(0, 4, origin{})
			l.addLoss(&loss{from: 2, epoch: 1, settled: time.Now()})
			l.commit(2, 6, origin{})
			l.spec = &image.Partition{Tier: &image.TierState{End: c.uploaded, Segments: c.uploaded}}
			l.returnTo(c.point, 4)
			l.cutAt(cut{end: 4, skipsOffsets: true, fromBucket: true})
			time.Sleep(time.Second)
			l.judge(l.a, contents{end: 4, records: old, asked: time.Now()})
			if l.suspected() != c.suspected {
				t.Errorf("%s: the model suspects the earlier records: %t", name, !c.suspected)
			}
			l.commit(1, 2, origin{})
			if !l.suspected() {
				t.Errorf("%s: a record below the loss may be replaced", name)
			}
			l.commit(4, 5, origin{})
			if !l.suspected() {
				t.Errorf("%s: an offset above the point may be reused", name)
			}
		})
	}
}

func TestTheSizeOfALostRecordDoesNotLimitRetention(t *testing.T) {
	withTestLog(t, func(l testLog) {
		l.commit(0, 10, origin{})
		for _, f := range l.facts {
			f.bytes = 1
		}
		l.addLoss(&loss{from: 6})
		if start := l.followedBy(4*l.largest+2, 0, 10); start != 4 {
			t.Errorf("retention.bytes may remove up to offset %d", start)
		}
	})
}

func TestAConsumerMaySkipOnlyReusedOffsets(t *testing.T) {
	for name, c := range map[string]struct {
		next, resumes int64 // the offset of the first new record, and the first that the consumer gets
		suspected     bool
	}{
		"it gets the records after a gap": {farCeiling, farCeiling, false},
		"it skips one after a gap":        {farCeiling, farCeiling + 1, true},
		"it skips reused offsets":         {6, 10, false},
		"it skips more than those":        {6, 11, true},
	} {
		withTestLog(t, func(l testLog) {
			consumer, asked := newConsumption(), time.Now()
			old := l.commit(0, 10, origin{})
			consumer.advance(10, asked, old...)
			l.cutAt(cut{end: 6, skipsOffsets: c.next == farCeiling})
			added := l.commit(c.next, c.next+8, origin{})
			consumer.advance(c.next+8, time.Now(), added[c.resumes-c.next:]...)
			consumer.expectNoSkip(l.a, l.partition, contents{end: c.next + 8, records: append(old[:6:6], added...)})
			if l.suspected() != c.suspected {
				t.Errorf("%s: the model suspects it: %t", name, !c.suspected)
			}
		})
	}
}

func TestARestoreExcusesNoOutcomeOfATransaction(t *testing.T) {
	for _, fromBucket := range []bool{false, true} {
		withTestLog(t, func(l testLog) {
			txn := &transaction{model: l.model, begun: time.Now(), mayCommit: true}
			txn.partitions = []*partition{l.partition}
			l.commit(0, 2, origin{transaction: txn})
			txn.decide(l.a, true, "its commit was acknowledged")
			l.cutAt(cut{end: 1, fromBucket: fromBucket})
			l.judge(l.a, contents{end: 1, committedOnly: true})
			if l.suspected() != fromBucket {
				t.Errorf("from the bucket: %t; wrong verdict on a committed record that is invisible", fromBucket)
			}
		})
	}
}

func TestALossIsWhatTheElectedLeaderLacks(t *testing.T) {
	for name, c := range map[string]struct {
		leader epochs.History
		from   int64
	}{
		"it has followed the last leader":      {epochs.History{{Epoch: 2, StartOffset: 40}, {Epoch: 4, StartOffset: 70}}, 70},
		"it has a longer tail of an older one": {epochs.History{{Epoch: 0}, {Epoch: 4, StartOffset: 70}}, 40},
		"it has less than it was seen to have": {epochs.History{{Epoch: 0}, {Epoch: 4, StartOffset: 5}}, 20},
		"its earlier epochs are deleted":       {epochs.History{{Epoch: 4, StartOffset: 70}}, 20},
	} {
		h := &history{spec: &image.Partition{Epoch: 4}}
		h.elections, h.committed = epochs.History{{Epoch: 0}, {Epoch: 2, StartOffset: 40}}, 90
		for _, end := range []int64{20, 40, 70, 90} {
			h.ends = append(h.ends, timedOffset{end, time.Unix(end, 0)})
		}
		h.addLoss(&loss{from: 20, epoch: 3})
		h.followElection()
		h.measure(4, c.leader)
		l, last := h.losses[0], time.Unix(c.from, 0)
		if l.from != c.from || l.overlaps(time.Time{}, last.Add(-1)) || !l.overlaps(time.Time{}, last) {
			t.Errorf("%s: the loss starts at offset %d and %v, want %d", name, l.from, l.since(), c.from)
		}
	}
}

func TestALossEndsAtTheFirstLaterEpochEvenIfItsElectionWasNotSeen(t *testing.T) {
	h := &history{spec: &image.Partition{Epoch: 3}}
	h.addLoss(&loss{from: 10, epoch: 1})
	h.followElection()
	h.measure(3, epochs.History{{Epoch: 0}, {Epoch: 2, StartOffset: 12}, {Epoch: 3, StartOffset: 13}})
	if from := h.losses[0].from; from != 12 {
		t.Errorf("the loss starts at offset %d, want 12", from)
	}
}

func TestALossOfOneCoordinatorExcusesNoOther(t *testing.T) {
	withTestLog(t, func(l testLog) {
		journal := l.a.withPartitions(topic{name: offsetsTopic, id: [16]byte{1}}, 2)
		journal.partitions[partitionOfKey("a", 2)].cutAt(cut{})
		before, after := time.Now(), time.Now().Add(time.Second)
		if m := l.model; !m.lostState(offsetsTopic, "a", before) || m.lostState(offsetsTopic, "a", after) ||
			m.lostState(offsetsTopic, "b", before) {
			t.Error("only the earlier commits of group a may be lost")
		}
	})
}

func TestOnlyAGapBelowACeilingIsAllowed(t *testing.T) {
	withTestLog(t, func(l testLog) {
		check := func(second int64) error {
			c := logCopy{end: second + 1}
			for _, offset := range []int64{0, second} {
				builder := record.NewBuilder(record.PlainProducer())
				builder.Append(0, nil, nil)
				batch := builder.Build()
				batch.SetBaseOffset(offset)
				c.batches = append(c.batches, batch)
			}
			return sameBatches([]logCopy{c}, l.a.mayResumeAt(placed{id: l.id}))
		}
		l.announce(farCeiling)
		if check(farCeiling) == nil {
			t.Error("a gap is accepted without a loss")
		}
		l.commit(0, 100, origin{})
		l.cutAt(cut{end: 100, skipsOffsets: true})
		l.announce(farCeiling)
		if check(farCeiling) != nil || check(farCeiling+1) == nil || check(2) == nil {
			t.Error("exactly the gap that ends at the ceiling must be accepted")
		}
		if kept := l.followedBy(20*l.largest, 0, farCeiling+1); kept > 100 {
			t.Errorf("the gap counts towards retention.bytes, which may remove up to offset %d", kept)
		}
	})
}
