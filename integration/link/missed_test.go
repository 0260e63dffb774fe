//go:build integration

package link

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/broker/record"
	"github.com/firnlog/firn/cluster/link"
	"github.com/firnlog/firn/metastore/image"
)

func TestGapInAPartitionThatWasEmptyIsReported(t *testing.T) {
	for _, restart := range []bool{false, true} {
		t.Run(fmt.Sprint("restart=", restart), func(t *testing.T) {
			run(t, func(w *world) {
				w.MayEndWith("link_gaps")
				w.copyWords("")
				w.awaitStates("t=following")
				w.whileAway(func() {
					w.source.Write("t", 0, "a b c")
					w.Must(w.source.deleteBelow(2))
					if restart {
						time.Sleep(time.Minute)
						w.target.NewEpoch()
					}
				})
				w.awaitCopyEvents("gap 0-2")
			})
		})
	}
}

func TestArchiveStopsIfCompactionMayHaveRemovedAMarker(t *testing.T) {
	runWith(t, layout{target: []string{withBucket}}, func(w *world) {
		w.MayEndWith("link_stopped")
		w.createCompacted()
		producer := w.source.begin("one", "t", "aborted")
		w.link(keepHistory)
		w.awaitCopied("t")
		w.whileAway(func() {
			w.Must(producer.EndTransaction(w.Ctx(), kgo.TryAbort), producer.BeginTransaction(),
				w.Send(producer, "t", 0, "committed"), producer.EndTransaction(w.Ctx(), kgo.TryCommit))
			time.Sleep(2 * time.Second)
			w.source.Write("t", 0, "x")
			time.Sleep(70 * time.Second)
			batches, err := w.source.batches("t", 0)
			w.Must(err)
			w.Equal("the source has the abort marker", slices.ContainsFunc(batches, func(b record.Batch) bool {
				return b.BaseOffset() == 1 && b.Count() > 0
			}), false)
			w.target.NewEpoch()
		})
		time.Sleep(time.Minute)
		w.Equal("committed records", w.target.Read("t", readCommitted), "")
		w.awaitCopyStop(image.StopGap, "at offset 0 is unknown")
	})
}

func TestArchiveContinuesIfTheMarkerPrecedesTheCompactedRecords(t *testing.T) {
	runWith(t, layout{target: []string{withBucket}}, func(w *world) {
		w.MayEndWith("link_gaps")
		w.createCompacted()
		producer := w.source.begin("one", "t", "a")
		w.link(keepHistory)
		w.awaitCopied("t")
		w.whileAway(func() {
			w.Must(producer.EndTransaction(w.Ctx(), kgo.TryCommit))
			time.Sleep(time.Second)
			w.source.Write("t", 0, "b1 b2")
			time.Sleep(2 * time.Second)
			w.source.Write("t", 0, "c")
			time.Sleep(70 * time.Second)
		})
		w.awaitWords("0:a 3:b2 4:c", readCommitted)
	})
}

func TestMissedTombstonesAreJudgedByTheSettingOfTheSource(t *testing.T) {
	run(t, func(w *world) {
		w.createCompacted()
		w.source.Write("t", 0, "a b")
		w.link()
		w.awaitWords("0:a 1:b")
		w.Must(w.target.Alter("t", "delete.retention.ms", "604800000"))
		w.whileAway(func() {
			w.Must(w.source.Client().ProduceSync(w.Ctx(), &kgo.Record{Topic: "t", Key: []byte("a")}).FirstErr())
			time.Sleep(2 * time.Second)
			w.source.Write("t", 0, "c")
			time.Sleep(70 * time.Second)
		})
		w.awaitCopied("t")
		w.awaitWords("1:b 3:c")
	})
}

func TestBatchesInFlightAtThePromotionKeepTheirOrder(t *testing.T) {
	run(t, func(w *world) {
		w.copyWords("a")
		client := w.target.Client()
		id, _, err := client.ProducerID(w.Ctx())
		w.Must(err)
		produce := func(sequence int32, value string) error {
			b := record.NewBuilder(record.BuilderOptions{ProducerID: id, BaseSequence: sequence})
			b.Append(time.Now().UnixMilli(), nil, []byte(value))
			topic, _ := w.target.Image().TopicInfo("t")
			request := kmsg.NewPtrProduceRequest()
			request.Topics = []kmsg.ProduceRequestTopic{{
				Topic: "t", TopicID: topic.ID, Partitions: []kmsg.ProduceRequestTopicPartition{{Records: b.Build()}},
			}}
			response, err := request.RequestWith(w.Ctx(), client.SeedBrokers()[0])
			w.Must(err)
			return kerr.ErrorForCode(response.Topics[0].Partitions[0].ErrorCode)
		}
		w.Rejected(produce(0, "b"), kerr.NotEnoughReplicas, "")
		w.promote()
		w.Rejected(produce(1, "c"), kerr.NotEnoughReplicas, "")
		w.Must(produce(0, "b"), produce(1, "c"))
		w.awaitWords("0:a 1:b 2:c")
	})
}

func TestEpochOfDiscardedRecordsEndsWhereTheyBegan(t *testing.T) {
	run(t, func(w *world) {
		w.MayEndWith("link_truncated")
		w.copyWords("a")
		w.promote()
		w.target.Write("t", 0, "b c")
		promoted, _ := w.target.Image().Partition(firstOfT)
		w.source.Write("t", 0, "x y z")
		_, err := w.target.links().Resume(w.Ctx(), link.Change{Link: "old", Discard: true})
		w.Must(err)
		w.awaitCopied("t")
		request := kadm.OffsetForLeaderEpochRequest{"t": {0: int32(promoted.Epoch)}}
		ends, err := w.target.Admin().OffsetForLeaderEpoch(w.Ctx(), request)
		w.Must(err)
		w.Equal("where a consumer of those records continues", ends["t"][0].EndOffset, 1)
	})
}
