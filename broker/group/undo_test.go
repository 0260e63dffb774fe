package group

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/broker/coordinator"
	"github.com/firnlog/firn/broker/record"
	"github.com/firnlog/firn/internal/kafka"
)

// memoryUndo keeps the offsets of every deleted topic.
type memoryUndo struct {
	mu        sync.Mutex // guards the fields below
	saveErr   error
	saves     int
	saved     []Committed
	returned  *Returned
	returning []string
}

func (u *memoryUndo) with(do func()) {
	u.mu.Lock()
	defer u.mu.Unlock()
	do()
}

func (u *memoryUndo) Keeps(_ string, id kafka.TopicID) (kafka.TopicID, bool) { return id, true }

func (u *memoryUndo) Save(_ context.Context, offsets []Committed) (err error) {
	u.with(func() {
		if u.saves, err = u.saves+1, u.saveErr; err == nil {
			u.saved = append(u.saved, offsets...)
		}
	})
	return err
}

func (u *memoryUndo) Returned() (returned *Returned) {
	u.with(func() { returned = u.returned })
	return returned
}

func (u *memoryUndo) Returning() (names []string) {
	u.with(func() { names = u.returning })
	return names
}

func (u *memoryUndo) Forget(context.Context, []Committed) error {
	u.with(func() { u.returned = &Returned{} })
	return nil
}

func (h *harness) withUndo() *memoryUndo {
	undo := &memoryUndo{returned: &Returned{}}
	h.undo = undo
	h.restart()
	return undo
}

func TestAFailingSaveOfOffsetsBacksOffAndWarns(t *testing.T) {
	var log strings.Builder
	inBubbleLogging(t, &log, func(h *harness) {
		undo := h.withUndo()
		h.mustCommit("g", a(0, 5))
		undo.with(func() { undo.saveErr = errors.New("no quorum") })
		h.topics = memoryTopics{}
		h.coordinator.TopicsDeleted()
		time.Sleep(time.Minute)
		synctest.Wait()
		undo.with(func() {
			undo.saveErr = nil
			if undo.saves < 10 || undo.saves > 20 {
				t.Errorf("%d attempts in a minute", undo.saves)
			}
		})
		h.expect("g", a(0, 0), at(5))
		time.Sleep(maxSweepBackoff)
		synctest.Wait()
		h.expect("g", a(0, 0), none)
		if len(undo.saved) != 1 || undo.saved[0].Offset != 5 {
			t.Errorf("saved %+v", undo.saved)
		}
	})
	if strings.Count(log.String(), `WARN msg="failed to save`) != 1 || !strings.Contains(log.String(), "no quorum") {
		t.Errorf("the log has:\n%s", &log)
	}
}

func TestOffsetsThatCannotBeReadAfterAnUndoAreAwaited(t *testing.T) {
	inBubble(t, func(h *harness) {
		undo, b := h.withUndo(), offset{topic: "b", id: topicB, offset: 7}
		h.mustCommit("g", b)
		undo.with(func() { undo.returned = &Returned{Unread: map[string]error{"a": errors.New("I/O error")}} })
		h.coordinator.TopicsDeleted()
		time.Sleep(time.Minute)
		h.expect("g", a(0, 0), fetched{code: kafka.CoordinatorLoadInProgress})
		h.expect("g", b, at(7))

		saved := Committed{
			TopicPartition: kafka.TopicPartition{Topic: "a"}, Group: "g", TopicID: topicA, Offset: 5, LeaderEpoch: -1,
		}
		undo.with(func() { undo.returned = &Returned{ByGroup: map[string][]Committed{"g": {saved}}} })
		time.Sleep(maxSweepBackoff)
		synctest.Wait()
		h.expect("g", a(0, 0), at(5))
	})
}

func TestOffsetsAreAwaitedBeforeTheCoordinatorHasAppliedAnUndo(t *testing.T) {
	inBubble(t, func(h *harness) {
		undo, b := h.withUndo(), offset{topic: "b", id: topicB, offset: 7}
		h.mustCommit("g", b)
		undo.with(func() { undo.returning = []string{"a"} })
		h.expect("g", a(0, 0), fetched{code: kafka.CoordinatorLoadInProgress})
		h.expect("g", b, at(7))
		if !h.coordinator.awaitsOffsets(&kmsg.OffsetFetchRequestGroup{Group: "g"}) {
			t.Error("a fetch of all offsets would omit the topic")
		}
		undo.with(func() { undo.returning = nil })
		h.expect("g", a(0, 0), none)
	})
}

func TestTheOffsetsOfALostJournalAreNotSaved(t *testing.T) {
	inBubble(t, func(h *harness) {
		shards, _ := h.coordinator.runtime.Shards()
		if !serves(shards[0]) {
			t.Fatal("the journal is not served")
		}
		h.coordinator.runtime.Resign(0)
		synctest.Wait()
		undo := &memoryUndo{}
		c := &Coordinator{options: Options{Undo: undo}}
		if saved, err := c.saveOrphans(t.Context(), shards[0], []Committed{{Group: "g"}}); len(saved)+undo.saves > 0 {
			t.Errorf("saved %v: %v", saved, err)
		}
	})
}

// expectSaved checks the offset that was saved last.
func (u *memoryUndo) expectSaved(t *testing.T, want int64) {
	t.Helper()
	u.with(func() {
		if n := len(u.saved); n == 0 || u.saved[n-1].TopicID != topicA || u.saved[n-1].Offset != want {
			t.Errorf("saved %+v, want offset %d last", u.saved, want)
		}
	})
}

func TestAnOffsetIsSavedBeforeANewTopicOverwritesIt(t *testing.T) {
	inBubble(t, func(h *harness) {
		undo, recreated := h.withUndo(), offset{topic: "a", id: topicA2, offset: 1}
		h.mustCommit("g", a(0, 5))
		synctest.Wait()
		h.setNewest(func() error { return errors.New("no controller") })
		h.topics = memoryTopics{"a": topicA2}
		h.coordinator.TopicsDeleted()
		synctest.Wait()
		h.mustCommit("other", recreated)
		h.setNewest(func() error { return nil })
		if code := h.commit(commitRequest("g", recreated))[0]; code != kafka.CoordinatorLoadInProgress {
			t.Errorf("before the offset is saved, the commit returns %v", code)
		}
		synctest.Wait()
		h.mustCommit("g", recreated)
		h.expect("g", recreated, at(1))
		undo.expectSaved(t, 5)
	})
}

func TestTheOffsetOfATransactionThatOutlastsItsTopicIsSaved(t *testing.T) {
	for end, want := range map[record.ControlType]int64{record.Commit: 9, record.Abort: 5} {
		inBubble(t, func(h *harness) {
			undo := h.withUndo()
			h.mustCommit("g", a(0, 5))
			if code := h.commitInTransaction("g", a(0, 9)); code != kafka.None {
				t.Fatal(code)
			}
			h.topics = memoryTopics{}
			h.coordinator.TopicsDeleted()
			time.Sleep(time.Second)
			h.endTransaction(end)
			time.Sleep(2 * maxSweepBackoff)
			synctest.Wait()
			h.expect("g", a(0, 0), none)
			undo.expectSaved(t, want)
		})
	}
}

func TestOnlyOffsetsFromBeforeAnUndoMoveBackToItsEnd(t *testing.T) {
	inBubble(t, func(h *harness) {
		undo := h.withUndo()
		h.mustCommit("g", a(0, 400), a(1, 7))
		// The undo's clock is ahead of this coordinator's.
		ends := Ends{Topic: "a", TopicID: topicA, AtMs: time.Now().Add(time.Hour).UnixMilli(), Offsets: []int64{280, 280}}
		undo.with(func() { undo.returned = &Returned{Ends: map[string]Ends{"a": ends}} })
		h.expect("g", a(0, 0), at(280))
		h.expect("g", a(1, 0), at(7))
		if got := h.fetchAll("g")[kafka.TopicPartition{Topic: "a"}]; got != at(280) {
			t.Errorf("a fetch of all offsets returns %+v", got)
		}
		h.mustCommit("g", a(0, 300))
		h.expect("g", a(0, 0), at(300))
	})
}

// expectReplayed checks the offsets that a restore would get from a backup of the journal, in the order of their keys.
func (h *harness) expectReplayed(want ...int64) {
	h.t.Helper()
	batches, readErr := h.journal.Read(h.t.Context(), 0, 0)
	replay, err := coordinator.NewReplay(&memoryStore{data: map[string][]byte{}}, 0, nil)
	if err := errors.Join(readErr, err, replay.Apply(batches)); err != nil {
		h.t.Fatal(err)
	}
	offsets, err := Replayed(replay, nil)
	var got []int64
	for _, one := range offsets {
		got = append(got, one.Offset)
	}
	if err != nil || !slices.Equal(got, want) {
		h.t.Errorf("the backup has the offsets %v, want %v: %v", got, want, err)
	}
}

// capAt caps the offsets that topic a has so far, as an undo or a quorum recovery does.
func (u *memoryUndo) capAt(end int64) {
	ends := Ends{Topic: "a", TopicID: topicA, AtMs: time.Now().UnixMilli(), Offsets: []int64{end, end}}
	u.with(func() { u.returned = &Returned{Ends: map[string]Ends{"a": ends}} })
}

func TestCappedOffsetsReachTheBackup(t *testing.T) {
	inBubble(t, func(h *harness) {
		undo := h.withUndo()
		h.mustCommit("g", a(0, 400), a(1, 7))
		undo.capAt(280)
		h.mustCommit("later", a(0, 300))
		h.restart()
		h.expect("g", a(0, 0), at(280))
		h.expectReplayed(280, 7, 300)
	})
}

func TestCappedOffsetsDoNotOverwriteThoseOfAnOpenTransaction(t *testing.T) {
	for end, want := range map[record.ControlType]int64{record.Commit: 290, record.Abort: 280} {
		inBubble(t, func(h *harness) {
			undo := h.withUndo()
			h.mustCommit("g", a(0, 400))
			undo.capAt(280)
			if code := h.commitInTransaction("g", a(0, 290)); code != kafka.None {
				t.Fatal(code)
			}
			h.coordinator.TopicsDeleted()
			time.Sleep(time.Second)
			h.endTransaction(end)
			time.Sleep(2 * maxSweepBackoff)
			synctest.Wait()
			h.expect("g", a(0, 0), at(want))
			h.expectReplayed(want)
		})
	}
}

func TestCappedOffsetsOfATransactionFromBeforeTheUndoReachTheBackup(t *testing.T) {
	for end, want := range map[record.ControlType]int64{record.Commit: 280, record.Abort: 100} {
		inBubble(t, func(h *harness) {
			undo := h.withUndo()
			h.mustCommit("g", a(0, 100))
			if code := h.commitInTransaction("g", a(0, 400)); code != kafka.None {
				t.Fatal(code)
			}
			undo.capAt(280)
			h.restart()
			time.Sleep(time.Minute)
			h.endTransaction(end)
			h.expect("g", a(0, 0), at(want))
			time.Sleep(2 * maxSweepBackoff)
			synctest.Wait()
			h.expectReplayed(want)
		})
	}
}

func TestCappedOffsetsOfACommitInProgressReachTheBackup(t *testing.T) {
	inBubble(t, func(h *harness) {
		undo := h.withUndo()
		h.journal.hold()
		h.coordinator.Commit(commitRequest("g", a(0, 400)))
		undo.capAt(280)
		h.coordinator.TopicsDeleted()
		synctest.Wait()
		h.journal.release()
		synctest.Wait()
		h.expect("g", a(0, 0), at(280))
		h.expectReplayed(280)
	})
}

func TestCappedOffsetsNeedNoFurtherSweepForALaterTransaction(t *testing.T) {
	inBubble(t, func(h *harness) {
		h.withUndo().capAt(280)
		if code := h.commitInTransaction("g", a(0, 400)); code != kafka.None {
			t.Fatal(code)
		}
		h.coordinator.TopicsDeleted()
		synctest.Wait()
		if h.coordinator.sweeping.Load() {
			t.Error("the sweep waits for the transaction")
		}
	})
}
