package group

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/firnlog/firn/broker/record"
	"github.com/firnlog/firn/internal/kafka"
)

func TestATopicUnderAnotherNameGetsTheOffsetOfATransactionThatWasStillOpen(t *testing.T) {
	for _, committedBefore := range []bool{true, false} {
		inBubble(t, func(h *harness) {
			undo, renamed := h.withUndo(), offset{topic: "other", id: topicA}
			// publish does what the metadata does with the offset that was saved last.
			publish := func() {
				time.Sleep(2 * maxSweepBackoff)
				undo.with(func() {
					undo.returned = &Returned{Ends: map[string]Ends{"other": {Topic: "other", TopicID: topicA}}}
					for _, saved := range undo.saved {
						saved.Topic = "other"
						undo.returned.ByGroup = map[string][]Committed{"g": {saved}}
					}
				})
				h.coordinator.TopicsDeleted()
				time.Sleep(2 * maxSweepBackoff)
				synctest.Wait()
			}
			if committedBefore {
				h.mustCommit("g", a(0, 5))
			}
			if code := h.commitInTransaction("g", a(0, 9)); code != kafka.None {
				t.Fatal(code)
			}
			h.topics = memoryTopics{"other": topicA}
			h.coordinator.TopicsDeleted()
			publish()
			h.expect("g", renamed, fetched{code: kafka.CoordinatorLoadInProgress})
			undo.with(func() { undo.returned = &Returned{Ends: undo.returned.Ends} })
			h.expect("g", renamed, fetched{code: kafka.CoordinatorLoadInProgress})
			h.endTransaction(record.Commit)
			publish()
			h.expect("g", renamed, at(9))
		})
	}
}
