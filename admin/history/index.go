package history

import (
	"context"
	"time"

	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/rpc"
	"github.com/firnlog/firn/internal/settings"
	"github.com/firnlog/firn/metastore/image"
	"github.com/firnlog/firn/tiering/indexer"
)

// coverageRPC returns the index coverage of the partitions that a broker leads. Its request has no meaning.
const coverageRPC = rpc.Method[bool, []indexer.Coverage](rpc.IndexCoverage)

// coverageTimeout is the timeout of coverageRPC. It is short, because the handler does no I/O.
const coverageTimeout = 3 * time.Second

// coverages holds what the leaders have reported about their indexes.
type coverages map[kafka.TopicIDPartition]indexer.Coverage

// askCoverage asks the leaders of the topics with firn.index. Without such topics, it sends nothing.
func (t *Tier) askCoverage(ctx context.Context) coverages {
	requests, all := map[kafka.BrokerID]bool{}, coverages{}
	for topic := range t.Image().Topics() {
		for i := 0; isIndexed(topic) && i < len(topic.Partitions); i++ {
			if leader := topic.Partitions[i].Leader; leader != kafka.NoBroker {
				requests[leader] = true
			}
		}
	}
	if len(requests) == 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, coverageTimeout)
	defer cancel()
	for _, result := range coverageRPC.CallEach(ctx, t.Leaders.Brokers, requests) {
		for _, one := range result.Response {
			all[one.Partition] = one
		}
	}
	return all
}

func isIndexed(topic *image.Topic) bool {
	return topic.Configs[settings.Index] != "" && !topic.Attached()
}

// of describes a partition's index, or returns nil if this cluster does not index the topic.
func (c coverages) of(topic *image.Topic, partition int32) *view.TierIndex {
	if !isIndexed(topic) {
		return nil
	}
	one, reported := c[kafka.TopicIDPartition{ID: topic.ID, Partition: partition}]
	return &view.TierIndex{
		Terms: settings.IndexTerms(topic.Configs), Reported: reported, IndexedBytes: one.IndexedBytes,
		PendingBytes: one.PendingBytes, Objects: one.Indexes, Bytes: one.IndexBytes, Error: one.Err,
		UndecodableBytes: one.UndecodableBytes, ExemptBytes: one.ExemptBytes, Fields: one.Fields,
	}
}

// bytesOf returns the size of a topic's indexes.
func (c coverages) bytesOf(topic *image.Topic) (bytes int64) {
	for i := 0; isIndexed(topic) && i < len(topic.Partitions); i++ {
		bytes += c[kafka.TopicIDPartition{ID: topic.ID, Partition: int32(i)}].IndexBytes
	}
	return bytes
}
