package replica

import (
	"errors"
	"log/slog"
	"strings"
	"testing"

	"github.com/firnlog/firn/broker/record"
	"github.com/firnlog/firn/internal/epochs"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/image"
)

// What a follower has left of its log, whose records are each of an epoch, once its leader has answered.
func TestAFollowerGivesUpWhatItsLeaderDoesNotHave(t *testing.T) {
	diverging := func(epoch kafka.LeaderEpoch, end int64) Fetched {
		return Fetched{Diverging: &epochs.End{Epoch: epoch, EndOffset: end}}
	}
	outOfRange := func(start int64) Fetched { return Fetched{Err: kafka.OffsetOutOfRange, LogStartOffset: start} }
	notLeader := Fetched{Err: kafka.NotLeaderOrFollower}
	moved := Fetched{Err: kafka.OffsetMovedToTieredStorage, LogStartOffset: 10}
	for name, c := range map[string]struct {
		answer Fetched
		want   int64 // the end of the log
		last   kafka.LeaderEpoch
		err    kafka.Errno
	}{
		"the leader's epoch ended earlier":          {diverging(1, 1), 1, 1, 0},
		"the leader's epoch went on":                {diverging(1, 9), 2, 1, 0},
		"the leader has an epoch that is not known": {diverging(2, 9), 2, 1, 0},
		"the leader's log begins later":             {outOfRange(10), 10, -1, 0},
		"the leader's log begins where this ends":   {outOfRange(4), 4, 3, kafka.OffsetOutOfRange},
		"the leader does not say where":             {outOfRange(-1), 4, 3, kafka.OffsetOutOfRange},
		"the metadata has no remote segments yet":   {moved, 4, 3, kafka.OffsetMovedToTieredStorage},
		"it leads no more":                          {notLeader, 4, 3, kafka.NotLeaderOrFollower},
	} {
		t.Run(name, func(t *testing.T) {
			m := onDisk(t, Options{BrokerID: 1})
			for _, epoch := range []kafka.LeaderEpoch{1, 1, 3, 3} {
				appendAs(t, m, epoch)
			}
			p := m.follow(t, replicated(4, 2, 1))
			if err := p.TakeFetched(3, c.answer); err == nil {
				t.Error("an answer of an earlier leader was taken")
			}
			if err := p.TakeFetched(4, c.answer); kafka.CodeOf(err) != c.err {
				t.Errorf("the answer is taken with %v", err)
			}
			next, err := p.NextFetch()
			if err != nil || next.Leader != 2 || next.Epoch != 4 || next.Offset != c.want || next.LastEpoch != c.last {
				t.Errorf("goes on with %+v, %v, and not from %d after epoch %d", next, err, c.want, c.last)
			}
		})
	}
}

// An older leader reports its local log start offset with OFFSET_OUT_OF_RANGE.
func TestTheMetadataCorrectsALogStartThatHidesRemoteSegments(t *testing.T) {
	m := onDisk(t, Options{BrokerID: 1})
	p := m.follow(t, replicated(4, 2, 1))
	if err := p.TakeFetched(4, Fetched{Err: kafka.OffsetOutOfRange, LogStartOffset: 10}); err != nil {
		t.Fatal(err)
	}
	for _, step := range []struct{ remoteEnd, want int64 }{{8, 10}, {10, 2}} {
		m.follow(t, replicated(4, 2, 1).WithTier(p.id, &image.TierState{Start: 2, End: step.remoteEnd, Segments: 1}))
		if start := p.log.LogStartOffset(); start != step.want {
			t.Errorf("the remote segments are [2, %d): the log starts at %d, not %d", step.remoteEnd, start, step.want)
		}
	}
}

func TestAFollowerBelowTheLogStartIsToldOfRemoteSegments(t *testing.T) {
	m := onDisk(t, Options{BrokerID: 1})
	m.follow(t, replicated(0, 2, 1))
	p := m.follow(t, replicated(1, 1, 2).WithTier(kafka.TopicIDPartition{ID: kafka.TopicID{1}},
		&image.TierState{Start: 2, End: 10, Segments: 1}))
	for want, params := range map[kafka.Errno]*FetchParams{
		kafka.OffsetOutOfRange: {}, kafka.OffsetMovedToTieredStorage: {Follower: &Follower{ID: 2}},
	} {
		wanted := &FetchPartition{Partition: p, CurrentLeaderEpoch: 1, LastFetchedEpoch: kafka.NoLeaderEpoch}
		if result, _ := m.read(wanted, params, 1, true); kafka.CodeOf(result.Err) != want {
			t.Errorf("the response has %v, not %v", result.Err, want)
		}
	}
}

// Local retention deletes a follower's segments below the remote end, also those with records that were never committed.
func TestAFollowerReportsOnlyLocalRecordsAsLost(t *testing.T) {
	for deleted, lost := range map[int64]bool{0: true, 3: false} {
		m := onDisk(t, Options{BrokerID: 1})
		for range 3 {
			appendAs(t, m, 1)
		}
		p := m.follow(t, replicated(4, 2, 1))
		var logged strings.Builder
		p.manager.options.Logger = slog.New(slog.NewTextHandler(&logged, nil))
		if err := errors.Join(p.log.Roll(), p.log.Flush()); err != nil {
			t.Fatal(err)
		}
		p.log.SetHighWatermark(3)
		if _, err := p.log.MoveLocalStart(deleted, "retention"); err != nil {
			t.Fatal(err)
		}
		if err := p.TakeFetched(4, Fetched{Diverging: &epochs.End{Epoch: 1, EndOffset: 2}}); err != nil {
			t.Fatal(err)
		}
		if strings.Contains(logged.String(), "committed records are lost") != lost {
			t.Errorf("with the local log from offset %d on, the follower logs %s", deleted, &logged)
		}
	}
}

// A fetcher may get to a response only after the follower has been elected, and has committed its whole log.
func TestALateResponseOfAFormerLeaderIsNotReportedAsALoss(t *testing.T) {
	m := onDisk(t, Options{BrokerID: 1})
	for range 3 {
		appendAs(t, m, 1)
	}
	m.follow(t, replicated(4, 2, 1))
	p := m.follow(t, replicated(5, 1, 2))
	var logged strings.Builder
	p.manager.options.Logger = slog.New(slog.NewTextHandler(&logged, nil))
	if err := p.log.Flush(); err != nil {
		t.Fatal(err)
	}
	p.log.SetHighWatermark(3)
	err := p.TakeFetched(4, Fetched{Diverging: &epochs.End{Epoch: 1, EndOffset: 2}})
	if !errors.Is(err, kafka.FencedLeaderEpoch) || p.log.EndOffset() != 3 {
		t.Errorf("the log ends at %d, and the error is %v", p.log.EndOffset(), err)
	}
	if logged.Len() > 0 {
		t.Errorf("the new leader logs %s", &logged)
	}
}

// The follower has the offsets [0, 4), and the leader has the batch [2, 6).
func TestAFollowerRestartsIfItEndsAtALogStartInsideTheLeadersBatch(t *testing.T) {
	builder := record.NewBuilder(record.PlainProducer())
	for range 4 {
		builder.Append(1, []byte("key"), nil)
	}
	batch := builder.Build()
	batch.SetBaseOffset(2)
	batch.SetLeaderEpoch(2)
	for name, c := range map[string]struct {
		tier                    *image.TierState
		leaderStart, start, end int64
		err                     kafka.Errno
	}{
		"all its records are deleted":      {nil, 4, 4, 6, 0},
		"the tier state is only a ceiling": {&image.TierState{Ceiling: 1000}, 4, 4, 6, 0},
		"one of its records is not":        {nil, 3, 0, 4, kafka.CorruptMessage},
	} {
		t.Run(name, func(t *testing.T) {
			m := onDisk(t, Options{BrokerID: 1})
			for range 4 {
				appendAs(t, m, 1)
			}
			img := replicated(4, 2, 1)
			if c.tier != nil {
				img = img.WithTier(kafka.TopicIDPartition{ID: kafka.TopicID{1}}, c.tier)
			}
			p := m.follow(t, img)
			err := p.TakeFetched(4, Fetched{Records: batch, HighWatermark: 6, LogStartOffset: c.leaderStart})
			if start, end := p.log.LogStartOffset(), p.log.EndOffset(); kafka.CodeOf(err) != c.err || start != c.start || end != c.end {
				t.Errorf("the log has [%d, %d): %v", start, end, err)
			}
		})
	}
}

func TestAFollowerRestartsAtTheLeadersLogStartIfTheTierStateIsOnlyACeiling(t *testing.T) {
	m := onDisk(t, Options{BrokerID: 1})
	p := m.follow(t, replicated(4, 2, 1).WithTier(kafka.TopicIDPartition{ID: kafka.TopicID{1}}, &image.TierState{Ceiling: 1000}))
	if err := p.TakeFetched(4, Fetched{Err: kafka.OffsetOutOfRange, LogStartOffset: 10}); err != nil || p.log.EndOffset() != 10 {
		t.Errorf("the log ends at %d: %v", p.log.EndOffset(), err)
	}
}

// The leader's epochs begin at its log start offset, so the follower's records below that may be ones that were never
// committed. Their producer state would have it acknowledge a retry that it has not stored.
func TestAFollowerThatDivergesAtTheLeadersLogStartKeepsNoRecord(t *testing.T) {
	for leaderStart, wantLocalStart := range map[int64]int64{2: 0, 3: 3} {
		m := onDisk(t, Options{BrokerID: 1})
		for range 5 {
			appendAs(t, m, 1)
		}
		p := m.follow(t, replicated(4, 2, 1))
		log, _ := p.Log()
		diverging := &epochs.End{Epoch: log.EpochAt(0), EndOffset: 3}
		if err := p.TakeFetched(4, Fetched{LogStartOffset: leaderStart, Diverging: diverging}); err != nil {
			t.Fatal(err)
		}
		if log.LocalLogStartOffset() != wantLocalStart || log.EndOffset() != 3 {
			t.Errorf("with a leader that starts at %d, it has [%d, %d)", leaderStart, log.LocalLogStartOffset(), log.EndOffset())
		}
	}
}
