package coordination

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/firnlog/firn/broker/txn"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/rpc"
	"github.com/firnlog/firn/tiering/backup"
)

// endsRPC runs a txn.EndSearch in each journal of the request, and returns the record values that they have found.
const endsRPC = rpc.Method[endsRequest, [][]byte](rpc.TransactionEnds)

// endsReadBytes is the size of one read of such a search.
const endsReadBytes = 256 << 10

type endsRequest struct {
	Producers []int64
	Journals  []sampledJournal
}

// sampledJournal is a partition of __transaction_state, with its position in a restore point.
type sampledJournal struct {
	Partition     int32
	Epoch         kafka.LeaderEpoch // the current one
	SampledIn     kafka.LeaderEpoch
	HighWatermark int64
}

// Serve registers the handler of endsRPC.
func (c *Coordinators) Serve() { endsRPC.Serve(c.options.Brokers, c.serveEnds) }

// endsAfter finds how the transactions that some producers had open in a restore point have ended. It finds nothing if
// the point is nil, or does not have the high watermarks of __transaction_state.
func (c *Coordinators) endsAfter(ctx context.Context, point *backup.Point, producers []int64) (txn.Findings, error) {
	img, ends := c.options.Metadata.Image(), txn.Findings{}
	topic, exists := img.Topic(kafka.TransactionStateTopic)
	if !exists || point == nil || len(producers) == 0 {
		return ends, nil
	}
	requests := map[kafka.BrokerID]endsRequest{}
	for i, p := range topic.Partitions {
		e := point.Entry(kafka.TopicIDPartition{ID: topic.ID, Partition: int32(i)})
		if e == nil || e.Problem != "" || e.Stable == 0 || isLost(img, p) {
			continue
		}
		sampled := sampledJournal{Partition: int32(i), Epoch: p.Epoch, SampledIn: e.LeaderEpoch, HighWatermark: e.Stable}
		requests[p.Leader] = endsRequest{Producers: producers, Journals: append(requests[p.Leader].Journals, sampled)}
	}
	ctx, cancel := context.WithTimeout(ctx, sendTimeout)
	defer cancel()
	for _, result := range endsRPC.CallEach(ctx, c.options.Brokers, requests) {
		err := result.Err
		if err == nil {
			err = ends.Add(result.Response)
		}
		if err != nil {
			return nil, fmt.Errorf("read %s on broker %d: %w", kafka.TransactionStateTopic, result.Broker, err)
		}
	}
	return ends, nil
}

func (c *Coordinators) serveEnds(ctx context.Context, request endsRequest) (found [][]byte, _ error) {
	for _, sampled := range request.Journals {
		journals := txn.Journals{sampled.Partition: sampled.Epoch}
		records, err := c.Transactions.Inquire(ctx, journals, request.Producers, kafka.TopicPartition{})
		if err != nil {
			return nil, err
		}
		own := txn.Findings{} // the producers of this journal
		if err := own.Add(records); err != nil {
			return nil, err
		}
		if len(own) == 0 {
			continue
		}
		search := txn.EndSearch{Producers: slices.Sorted(maps.Keys(own)), Next: sampled.HighWatermark}
		if err := c.searchJournal(ctx, sampled, &search); err != nil {
			return nil, err
		}
		found = append(found, search.Found...)
	}
	return found, nil
}

func (c *Coordinators) searchJournal(ctx context.Context, sampled sampledJournal, search *txn.EndSearch) error {
	tp := kafka.TopicPartition{Topic: kafka.TransactionStateTopic, Partition: sampled.Partition}
	partition, err := c.options.Replicas.Partition(tp)
	if err != nil {
		return err
	}
	log, err := partition.Log()
	if err != nil {
		return err
	}
	hasLostRecords := log.EndOffsetForEpoch(sampled.SampledIn).EndOffset < search.Next
	if hasLostRecords || log.LogStartOffset() > search.Next {
		return nil
	}
	for more := true; more && search.Next < log.HighWatermark(); {
		batches, err := partition.Journal().Read(ctx, search.Next, endsReadBytes)
		if err == nil {
			more, err = search.Read(batches)
		}
		if err := errors.Join(err, ctx.Err()); err != nil {
			return err
		}
	}
	return partition.CheckLeader(sampled.Epoch)
}
