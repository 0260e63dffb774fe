//go:build integration

package link

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/broker/record"
	"github.com/firnlog/firn/cluster/link"
	"github.com/firnlog/firn/metastore/image"
)

// expectReason checks that both the status of the first topic and a finding of health have a text.
func (w *world) expectReason(state link.State, text string) {
	w.Helper()
	if topic := w.status().Topics[0]; topic.State != state || !strings.Contains(topic.Reason, text) {
		w.Errorf("got %+v, want the state %s with %q", topic, state, text)
	}
	findings := w.target.Inspect().Health(w.Ctx()).Findings
	if !slices.ContainsFunc(findings, func(f view.HealthFinding) bool { return strings.Contains(f.What, text) }) {
		w.Errorf("no finding has %q: %+v", text, findings)
	}
}

// Kafka abandons a read from its remote storage after remote.fetch.max.wait.ms, and responds without records.
func TestACopyContinuesIfTheSourceCannotReadALargeResponseInTime(t *testing.T) {
	run(t, func(w *world) {
		w.source.Create("t", 1)
		w.writeLarge(80, 100_000)
		w.editFetched(func(p *kmsg.FetchResponseTopicPartition) {
			if len(p.RecordBatches) > 1_500_000 {
				time.Sleep(500 * time.Millisecond)
				p.RecordBatches = []byte{}
			}
		})
		w.link()
		w.Eventually("offsets", w.target.offsetRange, "0-80")
	})
}

// A source whose cache of fetch sessions is full serves the partitions in the order of each request.
func TestALargeBatchIsCopiedBesideBusyPartitionsWithoutAFetchSession(t *testing.T) {
	runWith(t, layout{source: []string{"max.incremental.fetch.session.cache.slots=0"}}, func(w *world) {
		w.source.Create("t", 4)
		rewrite(w, func(*kmsg.FetchRequest, *kmsg.FetchResponse) { time.Sleep(100 * time.Millisecond) })
		w.link()
		w.awaitStates("t=following")
		client, value := w.source.Client(kgo.ProducerLinger(0)), make([]byte, 500_000)
		for i := range 100 {
			for partition := range int32(2) {
				client.Produce(w.Context(), &kgo.Record{Topic: "t", Partition: partition, Value: value[:100]}, nil)
			}
			time.Sleep(50 * time.Millisecond)
			if i == 20 {
				client.Produce(w.Context(), &kgo.Record{Topic: "t", Partition: 3, Value: value}, nil)
			}
		}
		ends, err := kadm.NewClient(w.target.Client(kgo.ClientID("firn"))).ListEndOffsets(w.Ctx(), "t") // without waiting
		w.Must(err)
		w.Equal("records in the copy of partition 3", ends["t"][3].Offset, 1)
	})
}

func TestAGapAfterAnOpenTransactionDoesNotWaitForHiddenRecords(t *testing.T) {
	runWith(t, layout{target: []string{withBucket, "firn.tier.gc.grace.ms=86400000"}}, func(w *world) {
		w.MayEndWith("link_gaps")
		w.copyWords("a b")
		w.Must(w.source.deleteBelow(1))
		w.Eventually("offsets", w.target.offsetRange, "1-2")
		open := w.source.begin("one", "t", "c")
		w.awaitCopied("t")
		w.whileAway(func() {
			w.Must(open.EndTransaction(w.Ctx(), kgo.TryCommit))
			time.Sleep(time.Second)
			w.source.Write("t", 0, "d")
			w.Must(w.source.deleteBelow(4))
		})
		w.awaitWords("4:d", readCommitted)
	})
}

func TestASourceThatReturnsNoRecordsIsReported(t *testing.T) {
	run(t, func(w *world) {
		w.copyWords("a")
		release := w.withholdRecords()
		w.source.Write("t", 0, "b c")
		time.Sleep(32 * time.Second)
		w.expectReason(link.Waiting, "returns no records at offset 1")
		w.Equal("the lag", w.status().Progress.RecordsBehind, 2)
		release()
		w.awaitStates("t=following")
	})
}

func TestACopyThatWaitsForItsRateSaysSoAndKnowsItsLag(t *testing.T) {
	run(t, func(w *world) {
		w.source.Create("t", 1)
		w.writeLarge(2, 100_000)
		w.link(func(l *image.Link) { l.Rate = 1000 })
		time.Sleep(10 * time.Second)
		w.source.Write("t", 0, "a b")
		time.Sleep(30 * time.Second)
		w.expectReason(link.Copying, "--rate")
		w.Equal("the lag", w.status().Progress.RecordsBehind, 3)
	})
}

func TestTheLagOfAStoppedPartitionGrows(t *testing.T) {
	run(t, func(w *world) {
		w.MayEndWith("link_stopped")
		w.copyWords("a")
		w.editBatches(func(_ int32, b record.Batch) { b[len(b)-1] ^= 1 })
		w.source.Write("t", 0, "b")
		w.awaitCopyStop(image.StopCorrupt, "offset 1")
		w.source.Write("t", 0, "c d")
		w.Eventually("the lag", func() any { return w.status().Progress.RecordsBehind }, 3)
	})
}

// firn link resume --discard and silent source: after a minute the records are discarded without it, and uploads
// continue. A later leader uploads them instead.
func TestAResumedCopyUploadsWhileItsSourceIsSilent(t *testing.T) {
	for _, restart := range []bool{false, true} {
		t.Run(fmt.Sprint("restart=", restart), func(t *testing.T) {
			runWith(t, layout{target: []string{withBucket, "firn.tier.roll.ms=60000"}}, func(w *world) {
				w.copyWords("a", keepHistory)
				w.promote()
				w.target.Write("t", 0, "own")
				w.source.Write("t", 0, "b")
				respond := rewrite(w, func(_ *kmsg.OffsetForLeaderEpochRequest, r *kmsg.OffsetForLeaderEpochResponse) {
					r.Topics = nil
				})
				w.Must(w.resumeLink(link.Change{Discard: true}))
				if restart {
					w.MayEndWith("link_waiting")
					w.target.NewEpoch()
					time.Sleep(2 * time.Minute)
					w.Eventually("uploads", w.target.uploadedEnd, 2)
					return
				}
				w.MayEndWith("link_truncated")
				time.Sleep(2 * time.Minute)
				w.Eventually("uploads", w.target.uploadedEnd, 1)
				respond()
				w.awaitWords("0:a 1:b")
			})
		})
	}
}
