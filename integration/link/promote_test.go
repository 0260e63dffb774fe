//go:build integration

package link

import (
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/cluster/link"
	"github.com/firnlog/firn/integration/machine"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/image"
)

func TestALinkCopiesAndAWaitingProducerWritesAfterThePromotion(t *testing.T) {
	for _, nodes := range []int{1, 3} {
		t.Run(fmt.Sprint(nodes), func(t *testing.T) {
			runWith(t, layout{targetNodes: nodes}, func(w *world) {
				w.source.Create("orders", 2)
				w.source.Write("orders", 0, "a")
				w.source.NewEpoch()
				w.link()
				w.source.Write("orders", 0, "b")
				w.awaitCopied("orders")
				w.awaitStates("orders=following")
				sent, producer := make(chan error, 1), w.target.Client()
				go func() { sent <- w.Send(producer, "orders", 0, "d") }()
				time.Sleep(5 * time.Second)
				w.source.Write("orders", 0, "c")
				w.Equal("the promotion", w.promote(), "{[orders] [] [] []}")
				w.Must(<-sent)
				w.Equal("records", w.target.Read("orders"), "0:a 1:b 2:c 3:d")
				batches, err := w.target.batches("orders", 0)
				w.Must(err)
				w.Equal("the epoch has a margin", batches[3].LeaderEpoch() >= batches[2].LeaderEpoch()+1000, true)
				w.Equal("a second promotion", w.promote().Topics, "[orders]")
				w.Equal("state", w.status().State, "open")
			})
		})
	}
}

func (w *world) promoteFails(text string, topics ...string) {
	w.Helper()
	_, err := w.target.links().Promote(w.Context(), link.Change{Link: "old", Topics: topics, Timeout: 3 * time.Second})
	w.Rejected(err, kafka.PolicyViolation, text)
}

func (w *world) forcePromotion(topics ...string) link.Promotion {
	w.Helper()
	result, err := w.target.links().Promote(w.Context(), link.Change{Link: "old", Topics: topics, Now: true})
	w.Must(err)
	return result
}

func (w *world) pauseLink(topics ...string) {
	w.Helper()
	_, err := w.target.links().Pause(w.Ctx(), link.Change{Link: "old", Topics: topics})
	w.Must(err)
}

func (w *world) resumeLink(change link.Change, topics ...string) error {
	change.Link, change.Topics = "old", topics
	_, err := w.target.links().Resume(w.Ctx(), change)
	return err
}

func (w *world) storedState(name string, state image.LinkState) bool {
	topic, _ := w.target.live().Image().TopicInfo(name)
	return topic.Link.Is(state)
}

// linkTwo links the topics a and b, each with the record x.
func (w *world) linkTwo() {
	w.Helper()
	for _, topic := range []string{"a", "b"} {
		w.source.Create(topic, 1)
		w.source.Write(topic, 0, "x")
	}
	w.link()
	w.awaitStates("a=following b=following")
}

func (w *world) beginInBoth() *kgo.Client {
	w.Helper()
	producer := w.source.begin("t", "a", "y")
	w.Must(w.Send(producer, "b", 0, "y"))
	w.awaitCopied("a", "b")
	return producer
}

func TestATransactionOpenAtTheCutHoldsBackAllTopics(t *testing.T) {
	run(t, func(w *world) {
		w.linkTwo()
		producer := w.source.begin("t", "a", "y")
		id, _, err := producer.ProducerID(w.Ctx())
		w.Must(err)
		w.promoteFails(fmt.Sprintf("producer %d has an open transaction in a-0 from offset 1", id))
		w.awaitStates("a=following b=following")
		w.Must(producer.EndTransaction(w.Ctx(), kgo.TryCommit))
		w.promote()
		w.Equal("records", w.target.Read("a", readCommitted), "0:x 1:y")
	})
}

func TestPromoteNowAbortsTheTransactionsOfALostSource(t *testing.T) {
	run(t, func(w *world) {
		w.linkTwo()
		w.beginInBoth()
		defer w.cut()()
		w.promoteFails("failed to read the source")
		result := w.forcePromotion()
		w.Equal("ended transactions", len(result.Transactions), 2)
		w.Equal("warning", strings.Contains(fmt.Sprint(result.Warnings), "may be torn between a-0; b-0"), true)
		for _, topic := range result.Topics {
			w.target.Write(topic, 0, "z")
			w.Equal(topic, w.target.Read(topic, readCommitted), "0:x 3:z")
		}
	})
}

// Link and controller crash: a promotion that was not stored is undone, and the copy continues. One with --now keeps
// its decisions.
func TestPromoteNowCommitsWhatTheSourceHadDecidedDespiteACrash(t *testing.T) {
	for name, state := range map[string]image.LinkState{"sealed": image.LinkSealed, "ending": image.LinkEnding} {
		t.Run(name, func(t *testing.T) {
			runWith(t, layout{targetNodes: 3}, func(w *world) {
				w.linkTwo()
				producer := w.beginInBoth()
				w.pauseLink()
				time.Sleep(time.Second)
				w.Must(producer.EndTransaction(w.Ctx(), kgo.TryCommit))
				id := w.target.Image().Controller
				controller, client := w.target.nodes[id-1], w.target.nodes[id%3].Inspect().Links()
				done := make(chan error, 1)
				go func() {
					_, err := client.Promote(w.Context(), link.Change{Link: "old", Now: true})
					done <- err
				}()
				for !w.storedState("a", state) {
					w.Equal("finished promotions", len(done), 0)
					time.Sleep(200 * time.Microsecond)
				}
				controller.Crash(machine.LoseNothing)
				w.Must(<-done)
				for _, topic := range []string{"a", "b"} {
					w.target.Write(topic, 0, "z")
					w.Equal(topic, w.target.Read(topic, readCommitted), "0:x 1:y 3:z")
				}
			})
		})
	}
}

func TestATransactionOverSeveralTopicsIsNotTornByPromotingOne(t *testing.T) {
	run(t, func(w *world) {
		w.linkTwo()
		w.pauseLink("b")
		producer := w.source.begin("t", "a", "y")
		w.Must(w.Send(producer, "b", 0, "y"), producer.EndTransaction(w.Ctx(), kgo.TryCommit))
		w.promoteFails("b-0 is behind, and may share transactions", "a")
		w.Must(w.resumeLink(link.Change{}))
		w.promote("a")
		w.awaitStates("a=open b=following")
	})
}

func TestPromoteNowListsTheMissingRecords(t *testing.T) {
	run(t, func(w *world) {
		w.linkTwo()
		w.pauseLink()
		w.source.Write("a", 0, "y z")
		w.promoteFails("a-0 is 2 records behind the source, and it is paused")
		w.Equal("lag", w.status().Progress.RecordsBehind, 2)
		missing := w.forcePromotion().Missing
		w.Equal("missing", []any{len(missing), missing[0].Topic, missing[0].Start, missing[0].End}, "[1 a 1 3]")
		w.Equal("missing in a repeated request", w.forcePromotion().Missing[0].End, 3)
	})
}

func TestARecordThatArrivesWhileTheLogsAreSealedIsCopied(t *testing.T) {
	run(t, func(w *world) {
		w.linkTwo()
		var once sync.Once
		written := make(chan struct{})
		rewrite(w, func(*kmsg.MetadataRequest, *kmsg.MetadataResponse) {
			if w.storedState("a", image.LinkSealed) {
				once.Do(func() { go func() { defer close(written); w.source.Write("a", 0, "late") }() })
				<-written
			}
		})
		w.promote()
		w.Equal("records", w.target.Read("a"), "0:x 1:late")
	})
}

func TestACrashDuringAPromotionLeavesNoTopicSealed(t *testing.T) {
	run(t, func(w *world) {
		w.linkTwo()
		client, done := w.target.links(), make(chan error, 1)
		go func() {
			_, err := client.Promote(w.Context(), link.Change{Link: "old", Timeout: time.Millisecond})
			done <- err
		}()
		for !w.storedState("a", image.LinkSealed) {
			w.Equal("finished promotions", len(done), 0)
			time.Sleep(200 * time.Microsecond)
		}
		w.target.NewEpoch()
		w.Equal("the promotion failed", <-done != nil, true)
		w.source.Write("a", 0, "y")
		w.awaitCopied("a")
		w.awaitStates("a=following b=following")
	})
}

func TestARunningProducerAtTheSourcePreventsThePromotion(t *testing.T) {
	run(t, func(w *world) {
		w.linkTwo()
		producer := w.source.Client()
		var running sync.WaitGroup
		defer running.Wait()
		running.Go(func() {
			for i := 0; i < 30 && w.Send(producer, "a", 0, "y") == nil; i++ {
				time.Sleep(300 * time.Millisecond)
			}
		})
		w.promoteFails("a producer still writes to a-0")
	})
}

func TestAProducerForgottenAtTheSourceIsReported(t *testing.T) {
	run(t, func(w *world) {
		w.MayEndWith("link_source_written", "link_topics_skipped")
		w.linkTwo()
		w.promote()
		w.target.NewEpoch()
		w.source.Write("a", 0, "y z")
		w.source.Create("c", 1)
		time.Sleep(10 * time.Second)
		status := w.status()
		w.Equal("written", []any{status.Topics[0].WrittenAtSource, status.Topics[1].WrittenAtSource}, "[2 0]")
		w.Equal("new topic", status.Skipped[0].Topic, "c")
		w.Equal("logged", w.target.Logged("a producer still writes to the source"), true)
		w.Equal("records", w.target.Read("a"), "0:x")
		w.source.Stop()
		time.Sleep(time.Minute)
		w.Equal("without the source", []any{w.status().State, w.status().Error}, "[open ]")
	})
}

func TestResumingAnOpenTopicDeletesItsRecordsOnlyIfConfirmed(t *testing.T) {
	runWith(t, layout{targetNodes: 3}, func(w *world) {
		w.linkTwo()
		w.promote()
		w.target.Write("a", 0, "own")
		w.source.Write("a", 0, "y z")
		w.Rejected(w.resumeLink(link.Change{}), kafka.PolicyViolation, "offsets 1 to 1 of a-0")
		w.awaitStates("a=open b=open")
		w.Must(w.resumeLink(link.Change{}, "b"), w.resumeLink(link.Change{Discard: true}))
		w.awaitStates("a=open b=following")
		w.Must(w.target.Alter("a", "firn.hold", "true"))
		w.Rejected(w.resumeLink(link.Change{Discard: true}, "a"), kafka.PolicyViolation, "hold")
		w.Must(w.target.Alter("a", "firn.hold", "false"), w.resumeLink(link.Change{Discard: true}, "a"))
		w.awaitCopied("a")
		w.target.leader("a", 0).Stop()
		w.promote()
		w.Equal("records", w.target.Read("a"), "0:x 1:y 2:z")
	})
}
