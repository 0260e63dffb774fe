//go:build integration

package link

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/broker/record"
	"github.com/firnlog/firn/cluster/link"
	"github.com/firnlog/firn/integration/machine"
	"github.com/firnlog/firn/metastore/image"
)

// awaitReplicaEpochs waits until all replicas of the target are in sync, with this epoch history and end.
func (w *world) awaitReplicaEpochs(want string) {
	w.Helper()
	for _, h := range w.target.nodes {
		w.Eventually("the log of "+h.Name, func() any {
			p, _ := h.Image().Partition(firstOfT)
			for _, r := range h.Inspect().Replicas() {
				if r.Topic == "t" && len(p.ISR) == len(w.target.nodes) {
					return fmt.Sprintf("%d %d", r.Epochs(), r.End)
				}
			}
			return "out of sync"
		}, want)
	}
}

func (w *world) hideTopicIDs() {
	rewrite(w, func(_ *kmsg.MetadataRequest, response *kmsg.MetadataResponse) {
		for i := range response.Topics {
			response.Topics[i].TopicID = [16]byte{}
		}
	})
}

// Link and leader change, crash: the copy continues at the end of the log, and replicas keep the source's leader
// epochs.
func TestEpochsOfTheSourceSurviveElectionsAndKilledLeaders(t *testing.T) {
	runWith(t, layout{targetNodes: 3}, func(w *world) {
		w.copyWords("a")
		consumer := w.target.Client(kgo.ConsumeTopics("t"))
		w.Equal("records", w.Poll(consumer), "0:a")
		for range 3 {
			w.source.NewEpoch()
		}
		for i, word := range []string{"b", "c"} {
			leader := w.target.leader("t", 0)
			w.source.Write("t", 0, word)
			leader.Crash(machine.LoseSome)
			w.awaitCopied("t")
			leader.Start()
			w.awaitReplicaEpochs(fmt.Sprint("[{0 0} {3 1}] ", i+2))
		}
		p, _ := w.target.Image().Partition(firstOfT)
		w.Equal("our epoch is above the source's", p.Epoch > 3, true)
		w.promote()
		w.target.Write("t", 0, "d")
		time.Sleep(10 * time.Second)
		w.Equal("records", w.Poll(consumer), "1:b 2:c 3:d")
	})
}

// Link and unclean election at the source: all replicas are truncated. The copy stops instead if the records are
// uploaded, compacted or must be kept.
func TestUncleanElectionAtTheSourceTruncatesAllReplicas(t *testing.T) {
	for _, ids := range []bool{true, false} {
		t.Run(fmt.Sprint("topic ids=", ids), func(t *testing.T) {
			runWith(t, layout{targetNodes: 3}, func(w *world) {
				w.MayEndWith("link_truncated")
				if !ids {
					w.hideTopicIDs()
				}
				w.copyWords("a b")
				lose := w.checkpointSource()
				w.source.Write("t", 0, "c d")
				w.awaitReplicaEpochs("[{0 0}] 4")
				consumer := w.target.Client(kgo.ConsumeTopics("t"))
				w.Equal("records", w.Poll(consumer), "0:a 1:b 2:c 3:d")
				p, _ := w.target.Image().Partition(firstOfT)
				follower := w.target.nodes[p.Leader%3]
				follower.Stop()
				w.whileAway(func() {
					lose()
					w.source.Write("t", 0, "x y z")
				})
				w.awaitCopied("t")
				w.awaitCopyEvents("truncated 2-4")
				follower.Start()
				w.awaitReplicaEpochs("[{0 0} {1 2}] 5")
				var loss *kgo.ErrDataLoss
				w.Equal("the consumer is told", errors.As(consumer.PollFetches(w.Ctx()).Err(), &loss) && loss.ResetTo == 2, true)
			})
		})
	}
}

func TestUncleanElectionAtTheSourceStopsACopyThatMustStay(t *testing.T) {
	for _, reason := range []string{"the link keeps them", "legal hold", "already in tiered storage"} {
		t.Run(reason, func(t *testing.T) {
			runWith(t, layout{target: []string{withBucket}}, func(w *world) {
				w.MayEndWith("link_stopped")
				w.copyWords("a", func(l *image.Link) { l.Keep = reason == "the link keeps them" })
				lose := w.checkpointSource()
				w.source.Write("t", 0, "b")
				w.awaitCopied("t")
				switch reason {
				case "legal hold":
					w.Must(w.target.Alter("t", "firn.hold", "true"))
				case "already in tiered storage":
					w.Must(w.target.Alter("t", "remote.storage.enable", "true"), w.target.Alter("t", "firn.remote.roll.ms", "1000"))
					w.Eventually("uploads", w.target.uploadedEnd, 2)
				}
				lose()
				w.source.Write("t", 0, "x y")
				w.awaitCopyStop(image.StopDiverged, reason)
				w.Equal("records", w.target.Read("t"), "0:a 1:b")
			})
		})
	}
}

func TestTopicRecreatedWithoutIDsIsNeitherAppendedNorTruncated(t *testing.T) {
	for _, c := range []struct {
		name, before, after, stop string // the records before and after an election
	}{
		{"longer", "x y z", "", image.StopGone},
		{"shorter", "x", "", image.StopGone},
		{"shorter first epoch", "x", "y z", image.StopGone},
		{"empty first epoch", "", "x y z", image.StopDiverged},
	} {
		t.Run(c.name, func(t *testing.T) {
			run(t, func(w *world) {
				w.MayEndWith("link_stopped")
				w.hideTopicIDs()
				w.copyWords("a b")
				w.target.Stop()
				w.source.DeleteTopic("t")
				w.source.Create("t", 1)
				w.source.Write("t", 0, c.before)
				if c.after != "" {
					w.source.NewEpoch()
					w.source.Write("t", 0, c.after)
				}
				w.target.Start()
				w.awaitCopyStop(c.stop, "")
				w.Equal("records", w.target.Read("t"), "0:a 1:b")
			})
		})
	}
}

func TestTopicRecreatedWithoutIDsIsComparedWithTheBucket(t *testing.T) {
	runWith(t, layout{target: []string{withBucket, "firn.tier.roll.ms=1000", "log.local.retention.ms=1"}}, func(w *world) {
		w.MayEndWith("link_stopped")
		w.hideTopicIDs()
		w.copyWords("a b", keepHistory)
		w.Eventually("uploads", w.target.uploadedEnd, 2)
		w.Eventually("local segments", func() any { return w.target.segmentFiles() }, 1)
		w.target.Stop()
		w.source.DeleteTopic("t")
		w.source.Create("t", 1)
		w.source.Write("t", 0, "x y z")
		w.target.Start()
		w.awaitCopyStop(image.StopGone, "")
		w.Equal("records", w.target.Read("t"), "0:a 1:b")
	})
}

func TestLowerHighWatermarkOfANewSourceLeaderIsNoTruncation(t *testing.T) {
	run(t, func(w *world) {
		w.copyWords("a b c")
		catchUp := w.editFetched(func(p *kmsg.FetchResponseTopicPartition) {
			p.HighWatermark, p.RecordBatches = 1, nil
			time.Sleep(500 * time.Millisecond)
		})
		w.source.NewEpoch()
		time.Sleep(10 * time.Second)
		w.Equal("offsets", w.target.offsetRange(), "0-3")
		catchUp()
		w.source.Write("t", 0, "d")
		w.awaitCopied("t")
		w.awaitCopyEvents("")
	})
}

func TestBatchesWithoutLeaderEpochAreReplicated(t *testing.T) {
	runWith(t, layout{targetNodes: 3}, func(w *world) {
		w.source.Create("t", 1)
		w.source.Write("t", 0, "a b")
		w.editBatches(func(_ int32, b record.Batch) {
			if b.BaseOffset() != 2 {
				b.SetLeaderEpoch(-1)
			}
		})
		w.link()
		w.awaitWords("0:a 1:b")
		w.source.NewEpoch()
		w.source.Write("t", 0, "c d")
		w.awaitReplicaEpochs("[{0 0} {1 2}] 4")
	})
}

func TestRecordsCopiedAfterAnUndoneDeletionSurviveARestart(t *testing.T) {
	runWith(t, layout{target: []string{withBucket}}, func(w *world) {
		w.copyWords("a", keepHistory)
		time.Sleep(3 * time.Second)
		w.target.DeleteTopic("t")
		time.Sleep(5 * time.Second)
		w.target.Post(view.PathUndoTopic+"/t", "{}")
		w.source.Write("t", 0, "b")
		w.awaitCopied("t")
		w.promote()
		w.target.NewEpoch()
		w.Equal("records", w.target.Read("t"), "0:a 1:b")
	})
}

// The source no longer knows that its new leader epoch began at offset 1, but its first batch does.
func TestAFirstBatchOfTheSourceThatOverlapsTheCopyIsADivergence(t *testing.T) {
	run(t, func(w *world) {
		w.copyWords("a")
		lose := w.checkpointSource()
		w.source.Write("t", 0, "b c")
		w.awaitCopied("t")
		w.whileAway(func() {
			lose()
			producer := w.source.Client(kgo.ManualFlushing(), kgo.DefaultProduceTopic("t"))
			for _, word := range []string{"x", "y", "z"} {
				producer.Produce(w.Ctx(), kgo.StringRecord(word), nil)
			}
			time.Sleep(time.Second)
			w.Must(producer.Flush(w.Ctx()), w.source.deleteBelow(2))
		})
		w.awaitCopyStop(image.StopDiverged, "other records at offset 1")
		w.Must(w.resumeLink(link.Change{CopyAnew: true}, "t"))
		time.Sleep(time.Minute)
		w.awaitWords("2:y 3:z")
	})
}
