//go:build integration

package link

import (
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/broker/record"
)

// produceBatch sends one batch to partition 0 of "t", and returns its offset.
func (c *cluster) produceBatch(client *kgo.Client, options record.BuilderOptions, at time.Time, value string) int64 {
	c.Helper()
	b := record.NewBuilder(options)
	b.Append(at.UnixMilli(), nil, []byte(value))
	topic, _ := c.Image().TopicInfo("t")
	request := kmsg.NewPtrProduceRequest()
	request.Topics = []kmsg.ProduceRequestTopic{{
		Topic: "t", TopicID: topic.ID, Partitions: []kmsg.ProduceRequestTopicPartition{{Records: b.Build()}},
	}}
	response, err := request.RequestWith(c.Ctx(), client.SeedBrokers()[0])
	c.Must(err)
	c.Must(kerr.ErrorForCode(response.Topics[0].Partitions[0].ErrorCode))
	return response.Topics[0].Partitions[0].BaseOffset
}

func TestACopyOfHistoryForgetsItsOldProducers(t *testing.T) {
	const old = 3000
	runWith(t, layout{target: []string{"log.segment.bytes=1048576"}}, func(w *world) {
		w.source.Create("t", 1, "retention.ms=-1")
		client, running := w.source.Client(), record.BuilderOptions{ProducerID: old}
		w.source.produceBatch(client, running, time.Now(), "recent")
		for id := range int64(old) {
			w.source.produceBatch(client, record.BuilderOptions{ProducerID: id}, time.Now().Add(-48*time.Hour),
				strings.Repeat("x", 2000))
		}
		w.link()
		w.promote()
		described, err := w.target.Admin().DescribeProducers(w.Ctx(), kadm.TopicsSet{"t": {0: {}}})
		w.Must(err)
		if count := len(described.SortedProducers()); count > old/2 {
			t.Errorf("the copy remembers %d of %d producers", count, old)
		}
		w.Equal("the offset of a retry", w.target.produceBatch(w.target.Client(), running, time.Now(), "recent"), 0)
	})
}

func TestAnArchiveReportsThatItMayLackTombstones(t *testing.T) {
	runWith(t, layout{target: []string{withBucket}}, func(w *world) {
		w.MayEndWith("link_gaps")
		w.createCompacted()
		w.source.Write("t", 0, "a b")
		w.link(keepHistory)
		w.awaitWords("0:a 1:b")
		w.whileAway(w.purgeKeyA)
		w.awaitWords("0:a 1:b 3:c")
		w.awaitCopyEvents("compacted 2-4")
		w.Equal("a warning", w.target.Logged("may lack tombstones"), true)
	})
}

func TestAPromotionWaitsForTheLogStartOfTheSource(t *testing.T) {
	run(t, func(w *world) {
		w.copyWords("a b c")
		w.editFetched(func(p *kmsg.FetchResponseTopicPartition) {
			if p.LogStartOffset > 0 {
				time.Sleep(5 * time.Second)
			}
		})
		w.Must(w.source.deleteBelow(2))
		w.promote()
		w.Equal("offsets", w.target.offsetRange(), "2-3")
	})
}

func TestAPromotionNamesRecordsThatTheSourceDeletedDuringAPause(t *testing.T) {
	run(t, func(w *world) {
		w.copyWords("a b c")
		w.pauseLink()
		w.Must(w.source.deleteBelow(2))
		w.Equal("warnings", w.promote().Warnings,
			[]string{"t-0 keeps offsets 0 to 1, which the source deleted while the topic was paused"})
	})
}

// A response of the largest size would take longer than the timeout of its request.
func TestASlowNetworkGetsSmallerResponses(t *testing.T) {
	const count, size, bytesPerSecond = 60, 100_000, 100_000
	run(t, func(w *world) {
		w.source.Create("t", 1)
		w.writeLarge(count, size)
		w.editFetched(func(p *kmsg.FetchResponseTopicPartition) {
			time.Sleep(time.Duration(len(p.RecordBatches)) * time.Second / bytesPerSecond)
			if len(p.RecordBatches) > 10*bytesPerSecond {
				t.Errorf("a response has %d bytes", len(p.RecordBatches))
			}
		})
		w.link()
		w.Eventually("offsets", w.target.offsetRange, "0-60")
	})
}
