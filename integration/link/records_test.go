//go:build integration

package link

import (
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/broker/record"
	"github.com/firnlog/firn/cluster/link"
	"github.com/firnlog/firn/integration/machine"
	"github.com/firnlog/firn/integration/testbed"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/image"
	"github.com/firnlog/firn/tiering/erase"
	"github.com/firnlog/firn/tiering/erase/keylist"
	"github.com/firnlog/firn/tiering/objectstore/objectstoretest"
)

// The tests of the data path copy partition 0 of a topic "t".
var firstOfT = kafka.TopicPartition{Topic: "t"}

func keepHistory(l *image.Link) { l.Keep = true }

func (w *world) copyWords(words string, edit ...func(*image.Link)) {
	w.Helper()
	w.source.Create("t", 1)
	w.source.Write("t", 0, words)
	w.link(edit...)
	w.awaitCopied("t")
}

func (w *world) awaitWords(want string, options ...kgo.Opt) {
	w.Helper()
	w.Eventually("the records", func() any { return w.target.leader("t", 0).Read("t", options...) }, want)
}

func (w *world) awaitCopyStop(code, text string) {
	w.Helper()
	w.Eventually("the stop", func() any { return w.status().Topics[0].Stop }, code)
	if reason := w.status().Topics[0].Reason; !strings.Contains(reason, text) {
		w.Errorf("the reason %q lacks %q", reason, text)
	}
}

func (w *world) awaitCopyEvents(want string) {
	w.Helper()
	w.Eventually("the events", func() any {
		var all []string
		for _, e := range w.status().Events {
			all = append(all, fmt.Sprintf("%s %d-%d", e.Kind, e.Start, e.End))
		}
		return strings.Join(all, ", ")
	}, want)
}

func (c *cluster) deleteBelow(offset int64) error {
	deleted, err := c.Admin().DeleteRecords(c.Ctx(), testbed.At("t", 0, offset))
	c.Must(err)
	return deleted.Error()
}

func (c *cluster) offsetRange() any {
	client := kadm.NewClient(c.Client(kgo.ClientID("firn")))
	defer client.Close()
	starts, _ := client.ListStartOffsets(c.Ctx(), "t")
	ends, _ := client.ListEndOffsets(c.Ctx(), "t")
	return fmt.Sprint(starts["t"][0].Offset, "-", ends["t"][0].Offset)
}

func (c *cluster) uploadedEnd() any {
	if p, found := c.live().Image().Partition(firstOfT); found && p.Tier != nil {
		return p.Tier.End
	}
	return -1
}

// whileAway runs a function while the target cannot reach the source, and gets none of the responses in flight.
func (w *world) whileAway(do func()) {
	heal := w.cut()
	time.Sleep(time.Second)
	do()
	heal()
}

func (w *world) editFetched(edit func(p *kmsg.FetchResponseTopicPartition)) (remove func()) {
	return rewrite(w, func(_ *kmsg.FetchRequest, response *kmsg.FetchResponse) {
		for _, topic := range response.Topics {
			for i := range topic.Partitions {
				edit(&topic.Partitions[i])
			}
		}
	})
}

func (w *world) editBatches(edit func(partition int32, b record.Batch)) (remove func()) {
	return w.editFetched(func(p *kmsg.FetchResponseTopicPartition) {
		for b, rest, err := record.Next(p.RecordBatches); err == nil; b, rest, err = record.Next(rest) {
			edit(p.Partition, b)
		}
	})
}

func (w *world) writeLarge(count, size int) {
	client := w.source.Client(kgo.ProducerBatchMaxBytes(4 << 20))
	for range count {
		w.Must(client.ProduceSync(w.Ctx(), &kgo.Record{Topic: "t", Value: make([]byte, size)}).FirstErr())
	}
}

func (c *cluster) segmentFiles() (count int) {
	for _, r := range c.Inspect().Replicas() {
		if r.Topic == "t" {
			count += len(r.Segments())
		}
	}
	return count
}

func TestControlBatchesAndAbortedRangesAreCopied(t *testing.T) {
	run(t, func(w *world) {
		w.copyWords("a")
		w.Must(w.source.begin("one", "t", "b").EndTransaction(w.Ctx(), kgo.TryAbort))
		time.Sleep(time.Second)
		open := w.source.begin("two", "t", "c")
		w.source.Write("t", 0, "d")
		w.awaitCopied("t")
		w.target.NewEpoch()
		w.awaitWords("0:a", readCommitted)
		w.Must(open.EndTransaction(w.Ctx(), kgo.TryCommit))
		w.awaitWords("0:a 3:c 4:d", readCommitted)
		w.awaitCopied("t")
	})
}

func (w *world) createCompacted() {
	w.source.Create("t", 1, "cleanup.policy=compact", "max.compaction.lag.ms=1000", "delete.retention.ms=1000")
}

func TestCompactionGapsAndEmptiedBatchesAreCopied(t *testing.T) {
	run(t, func(w *world) {
		w.createCompacted()
		w.source.Write("t", 0, "a1 b1 a2 a3")
		w.source.Write("t", 0, "a4")
		time.Sleep(2 * time.Second)
		w.source.Write("t", 0, "c1")
		w.Eventually("compaction", func() any { return w.source.Read("t") }, "1:b1 4:a4 5:c1")
		w.link()
		w.awaitCopied("t")
		batches, _ := w.target.batches("t", 0)
		w.Equal("an emptied batch", slices.ContainsFunc(batches, func(b record.Batch) bool { return b.Count() == 0 }), true)
		w.Equal("offsets", w.target.offsetRange(), "0-6")
		w.awaitCopyEvents("")
	})
}

func TestCompactedTopicThatMayLackTombstonesIsCopiedAgain(t *testing.T) {
	for _, held := range []bool{false, true} {
		t.Run(fmt.Sprint("hold=", held), func(t *testing.T) {
			run(t, func(w *world) {
				w.MayEndWith("link_stopped")
				w.createCompacted()
				w.source.Write("t", 0, "a b")
				w.link()
				w.awaitWords("0:a 1:b")
				if held {
					w.Must(w.target.Alter("t", "firn.hold", "true"))
				}
				w.whileAway(func() {
					w.Must(w.source.Client().ProduceSync(w.Ctx(), &kgo.Record{Topic: "t", Key: []byte("a")}).FirstErr())
					time.Sleep(2 * time.Second)
					w.source.Write("t", 0, "c")
					time.Sleep(70 * time.Second)
					w.Equal("the source", w.source.Read("t"), "1:b 3:c")
				})
				if held {
					w.awaitCopyStop(image.StopTombstones, "delete.retention.ms")
					w.awaitWords("0:a 1:b")
					return
				}
				w.awaitCopied("t")
				w.awaitWords("1:b 3:c")
			})
		})
	}
}

func TestLogStartFollowsTheSourceAndGapsAreNamed(t *testing.T) {
	for name, l := range map[string]layout{
		"local":  {targetNodes: 3},
		"tiered": {target: []string{withBucket, "firn.tier.roll.ms=1000"}},
	} {
		t.Run(name, func(t *testing.T) {
			runWith(t, l, func(w *world) {
				w.copyWords("a b c")
				w.Rejected(w.target.deleteBelow(1), kerr.PolicyViolation, "")
				w.Must(w.source.deleteBelow(2))
				w.Eventually("offsets", w.target.offsetRange, "2-3")
				open := w.source.begin("one", "t", "d")
				w.awaitCopied("t")
				w.whileAway(func() {
					w.Must(open.EndTransaction(w.Ctx(), kgo.TryAbort))
					time.Sleep(time.Second)
					w.source.Write("t", 0, "e")
					w.Must(w.source.deleteBelow(5))
				})
				w.Eventually("offsets after a gap", w.target.offsetRange, "5-6")
				w.awaitWords("5:e", readCommitted)
				w.whileAway(func() {
					w.source.Write("t", 0, "f g")
					w.Must(w.source.deleteBelow(8))
				})
				w.Eventually("offsets of an empty source", w.target.offsetRange, "8-8")
				w.awaitCopyEvents("gap 4-5, gap 6-8")
				w.promote()
				w.target.Write("t", 0, "h")
				w.awaitWords("9:h", readCommitted) // after the marker for the deleted transaction
			})
		})
	}
}

func TestKeepRetainsWhatTheSourceDeletes(t *testing.T) {
	runWith(t, layout{target: []string{withBucket, "firn.tier.roll.ms=1000"}}, func(w *world) {
		w.MayEndWith("link_gaps", "link_stopped")
		w.source.Create("t", 1)
		w.source.Write("t", 0, "a b c")
		w.Must(w.source.deleteBelow(1))
		w.link(keepHistory)
		w.Eventually("offsets", w.target.offsetRange, "1-3")
		w.whileAway(func() {
			w.source.Write("t", 0, "d e")
			w.Must(w.source.deleteBelow(5))
		})
		w.Eventually("uploads", w.target.uploadedEnd, 5)
		w.awaitCopyEvents("gap 3-5")
		open := w.source.begin("one", "t", "f")
		w.awaitWords("1:b 2:c 5:f")
		w.whileAway(func() {
			w.Must(open.EndTransaction(w.Ctx(), kgo.TryAbort))
			time.Sleep(time.Second)
			w.Must(w.source.deleteBelow(7))
		})
		w.awaitCopyStop(image.StopGap, "at offset 5 is unknown")
		w.Equal("offsets", w.target.offsetRange(), "1-6")
	})
}

func TestSourceThatStartsInsideABatchAtAHighOffset(t *testing.T) {
	const base = 5_000_000_000 // out of reach for a segment that starts at 0
	for _, keep := range []bool{false, true} {
		t.Run(fmt.Sprint("keep=", keep), func(t *testing.T) {
			l, want := layout{targetNodes: 3}, "5000000001:b"
			if keep {
				l.target, want = []string{withBucket, "firn.tier.roll.ms=1000"}, "5000000000:a "+want
			}
			runWith(t, l, func(w *world) {
				w.source.Create("t", 1)
				b := record.NewBuilder(record.BuilderOptions{BaseOffset: base})
				b.Append(time.Now().UnixMilli(), nil, []byte("a"))
				b.Append(time.Now().UnixMilli(), nil, []byte("b"))
				w.serveOnly(b.Build(), base+1)
				w.link(func(l *image.Link) { l.Keep = keep })
				w.Eventually("offsets", w.target.offsetRange, want[:10]+"-5000000002")
				if keep {
					w.Eventually("uploads", w.target.uploadedEnd, base+2)
				}
				leader := w.target.leader("t", 0)
				leader.Crash(machine.LoseSome)
				w.awaitWords(want)
				leader.Start()
				w.awaitReplicaEpochs("[{0 " + want[:10] + "}] 5000000002")
			})
		})
	}
}

// serveOnly makes the source's only partition appear to have one batch.
func (w *world) serveOnly(batch record.Batch, start int64) {
	rewrite(w, func(request *kmsg.ListOffsetsRequest, response *kmsg.ListOffsetsResponse) {
		response.Topics[0].Partitions[0].Offset = start
		if request.Topics[0].Partitions[0].Timestamp == -1 {
			response.Topics[0].Partitions[0].Offset = batch.NextOffset()
		}
	})
	rewrite(w, func(_ *kmsg.OffsetForLeaderEpochRequest, response *kmsg.OffsetForLeaderEpochResponse) {
		response.Topics[0].Partitions[0].EndOffset = batch.NextOffset()
	})
	rewrite(w, func(request *kmsg.FetchRequest, response *kmsg.FetchResponse) {
		time.Sleep(500 * time.Millisecond)
		p := kmsg.NewFetchResponseTopicPartition()
		p.LogStartOffset, p.HighWatermark = start, batch.NextOffset()
		if len(request.Topics) > 0 && request.Topics[0].Partitions[0].FetchOffset < batch.NextOffset() {
			p.RecordBatches = batch
		}
		response.Topics[0].Partitions[0] = p
	})
}

// Link and erasure: erased records do not return, also after a restore. The source keeps its own.
func TestErasedRecordsOfALinkedTopicDoNotComeBack(t *testing.T) {
	runWith(t, layout{target: []string{withBucket}}, func(w *world) {
		w.hideTopicIDs() // the erased batch is then compared with the source's
		w.copyWords("b a", keepHistory)
		keys, _, err := keylist.Read(strings.NewReader("a\n"), keylist.Text, nil)
		w.Must(err)
		_, err = w.target.Inspect().Eraser().Start(w.Ctx(), erase.Request{Topic: "t", List: keys})
		w.Must(err)
		w.awaitWords("0:b")
		w.target.NewEpoch()
		w.source.Write("t", 0, "c")
		w.awaitWords("0:b 2:c")
	})
}

// Link and legal hold: the log start offset follows the source only after the hold.
func TestHoldDelaysTheLogStartOfTheSource(t *testing.T) {
	run(t, func(w *world) {
		w.copyWords("a b")
		w.Must(w.target.Alter("t", "firn.hold", "true"), w.source.deleteBelow(1))
		time.Sleep(10 * time.Second)
		w.Equal("offsets under the hold", w.target.offsetRange(), "0-2")
		w.Must(w.target.Alter("t", "firn.hold", "false"))
		w.Eventually("offsets", w.target.offsetRange, "1-2")
	})
}

func TestTimestampsStayAndNeitherRollNorExpireSegments(t *testing.T) {
	run(t, func(w *world) {
		w.source.Create("t", 1, "retention.ms=-1", "message.timestamp.after.max.ms=9223372036854775807")
		client := w.source.Client()
		for _, years := range []int{-20, -10, 0, 10} {
			w.Must(client.ProduceSync(w.Ctx(), &kgo.Record{Topic: "t", Timestamp: time.Now().AddDate(years, 0, 0)}).FirstErr())
		}
		w.Must(w.source.Alter("t", "message.timestamp.after.max.ms", "1"), w.source.Alter("t", "message.timestamp.type", "LogAppendTime"))
		w.source.Write("t", 0, "a")
		w.link()
		w.awaitCopied("t")
		w.Must(w.target.Alter("t", "retention.ms", "1000"))
		time.Sleep(10 * time.Second)
		w.awaitCopied("t")
		w.Equal("segments", w.target.segmentFiles(), 1)
	})
}

func TestBatchAboveMessageAndSegmentLimitsIsCopied(t *testing.T) {
	run(t, func(w *world) {
		w.source.Create("t", 1, "max.message.bytes=4000000")
		w.source.Write("t", 0, "a")
		w.writeLarge(1, 1200_000)
		w.source.Write("t", 0, "b")
		w.Must(w.source.Alter("t", "max.message.bytes", "1000"), w.source.Alter("t", "segment.bytes", "1048576"))
		w.link()
		w.awaitCopied("t")
		w.Equal("segments", w.target.segmentFiles(), 3)
	})
}

func TestIdempotentProducerContinuesAndItsRetryIsStoredOnce(t *testing.T) {
	run(t, func(w *world) {
		w.copyWords("a b")
		batches, _ := w.source.batches("t", 0)
		produce := func(sequence int32, value string) string {
			b := record.NewBuilder(record.BuilderOptions{ProducerID: batches[0].ProducerID(), BaseSequence: sequence})
			b.Append(time.Now().UnixMilli(), nil, []byte(value))
			topic, _ := w.target.Image().TopicInfo("t")
			request := kmsg.NewPtrProduceRequest()
			request.Topics = []kmsg.ProduceRequestTopic{{Topic: "t", TopicID: topic.ID, Partitions: []kmsg.ProduceRequestTopicPartition{{Records: b.Build()}}}}
			response, err := request.RequestWith(w.Ctx(), w.target.Client().SeedBrokers()[0])
			w.Must(err)
			return fmt.Sprint(response.Topics[0].Partitions[0].ErrorCode, "@", response.Topics[0].Partitions[0].BaseOffset)
		}
		w.Equal("before the promotion", produce(2, "c"), fmt.Sprint(kerr.NotEnoughReplicas.Code, "@-1"))
		w.promote()
		w.Equal("the retry", produce(1, "b"), "0@1")
		w.Equal("the next batch", produce(2, "c"), "0@2")
		w.awaitWords("0:a 1:b 2:c")
	})
}

func TestFetchBeyondTheCopiedEndWaitsForTheRecord(t *testing.T) {
	run(t, func(w *world) {
		w.copyWords("a")
		consumer := w.target.Client(kgo.ConsumeResetOffset(kgo.NoResetOffset()),
			kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{"t": {0: kgo.NewOffset().At(3)}}))
		w.whileAway(func() {
			w.source.Write("t", 0, "b c d")
			w.Equal("error code", w.target.Fetch("t", 3, 0).ErrorCode, 0)
			w.Equal("records", w.Poll(consumer), "")
		})
		w.awaitCopied("t")
		w.Equal("records", w.Poll(consumer), "3:d")
	})
}

func TestRateLimitsTheCopyOfATieredSource(t *testing.T) {
	runWith(t, layout{source: []string{withBucket, "firn.tier.roll.ms=1000"}}, func(w *world) {
		w.source.Create("t", 1, "remote.storage.enable=true", "local.retention.ms=1")
		w.writeLarge(20, 10_000)
		w.Eventually("uploads", w.source.uploadedEnd, 20)
		w.Eventually("local segments", func() any { return w.source.segmentFiles() }, 1)
		start := time.Now()
		w.link(func(l *image.Link) { l.Rate = 10_000 })
		w.Eventually("offsets", w.target.offsetRange, "0-20")
		if took := time.Since(start); took < 18*time.Second || took > 25*time.Second {
			t.Errorf("200 kB at 10 kB/s took %s", took)
		}
		w.awaitCopied("t")
	})
}

// Link and unreachable bucket: a tiered copy that is behind waits for its uploads.
func TestHistoryWaitsForUploadsAndLeavesTheDisk(t *testing.T) {
	runWith(t, layout{target: []string{withBucket}}, func(w *world) {
		w.source.Create("t", 1, "segment.bytes=1048576")
		client := w.source.Client()
		for range 7 { // a segment each
			old := &kgo.Record{Topic: "t", Value: make([]byte, 530_000), Timestamp: time.Now().Add(-2 * time.Hour)}
			w.Must(client.ProduceSync(w.Ctx(), old).FirstErr())
		}
		w.target.Bucket.SetRules(objectstoretest.Rule{When: objectstoretest.Always(), Then: objectstoretest.Refuse()})
		w.link(keepHistory, func(l *image.Link) { l.Rate = 1 << 20 })
		time.Sleep(15 * time.Second)
		w.Equal("offsets", w.target.offsetRange(), "0-4")
		w.Equal("reason", strings.Contains(w.status().Topics[0].Reason, "waiting for uploads"), true)
		w.target.Bucket.SetRules()
		w.Eventually("uploads", w.target.uploadedEnd, 6)
		w.Eventually("local segments", func() any { return w.target.segmentFiles() }, 1)
		w.awaitCopied("t")
	})
}

func TestSourceThatIsAwayLeavesConsumersUnharmed(t *testing.T) {
	run(t, func(w *world) {
		w.copyWords("a")
		w.source.Crash(machine.LoseNothing)
		time.Sleep(5 * time.Minute)
		w.Equal("state", w.status().Topics[0].State, link.Waiting)
		w.Equal("records", w.target.Read("t"), "0:a")
		w.source.Start()
		w.source.Write("t", 0, "b")
		time.Sleep(31 * time.Second) // the longest backoff
		w.Equal("offsets", w.target.offsetRange(), "0-2")
	})
}

func TestCorruptBatchStopsOnlyItsPartition(t *testing.T) {
	run(t, func(w *world) {
		w.source.Create("t", 2)
		w.source.Write("t", 0, "a b c")
		repair := w.editBatches(func(partition int32, b record.Batch) {
			if partition == 0 && b.BaseOffset() == 1 {
				b[len(b)-2]++
			}
		})
		w.link()
		w.awaitCopyStop(image.StopCorrupt, "offset 1")
		w.source.Write("t", 1, "x y")
		w.awaitWords("0:a 0:x 1:y")
		repair()
		_, err := w.target.Inspect().Links().Resume(w.Ctx(), link.Change{Link: "old"})
		w.Must(err)
		w.awaitCopied("t")
	})
}

func TestQuotaOfTheSourceIsObeyedAndShown(t *testing.T) {
	run(t, func(w *world) {
		w.copyWords("a")
		var fetches atomic.Int32
		lift := w.intercept(func(e exchange) {
			if response, is := e.response.(*kmsg.FetchResponse); is && e.clientID == "firn-link-old" {
				response.ThrottleMillis = 10_000
				fetches.Add(1)
			}
		})
		time.Sleep(25 * time.Second)
		w.Equal("fetches", fetches.Load(), 3)
		w.Equal("wait", w.status().Throttled, 10*time.Second)
		lift()
		w.source.Write("t", 0, "b")
		w.awaitCopied("t")
	})
}
