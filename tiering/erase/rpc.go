package erase

import (
	"context"

	"github.com/firnlog/firn/broker/storage"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/rpc"
	"github.com/firnlog/firn/metastore/image"
)

// logsRPC asks a leader to return high watermarks, roll segments or read batches for an erasure.
const logsRPC = rpc.Method[logsRequest, logsResponse](rpc.ErasureLogs)

// readBytes limits the size of the batches in a logsResponse. A single batch may exceed it.
const readBytes = 4 << 20

type position struct {
	Partition int32
	Offset    int64
}

type logsRequest struct {
	Topic kafka.TopicID
	Ends  []int32    // partitions whose high watermarks are returned
	Seal  []position // roll these logs, so that the records below the offsets are uploaded
	Read  []position // at most one position from which to return committed batches, including hidden ones
}

type logsResponse struct {
	Ends    []image.ErasedPartition
	Batches []byte
}

func (r *Eraser) serveLogs(ctx context.Context, request logsRequest) (response logsResponse, worst error) {
	with := func(partition int32, do func(Leader) error) {
		leader, err := r.options.Leader(kafka.TopicIDPartition{ID: request.Topic, Partition: partition})
		if err == nil {
			err = do(leader)
		}
		worst = worse(worst, err)
	}
	for _, partition := range request.Ends {
		with(partition, func(leader Leader) error {
			end, err := leader.HighWatermark(ctx)
			response.Ends = append(response.Ends, image.ErasedPartition{End: end, Epoch: leader.Epoch})
			return err
		})
	}
	for _, at := range request.Seal {
		with(at.Partition, func(leader Leader) error {
			if leader.UploadsPaused {
				return leader.awaitUpload(at.Offset)
			}
			return seal(leader.Log, at.Offset)
		})
	}
	for _, at := range request.Read {
		with(at.Partition, func(leader Leader) (err error) {
			response.Batches, err = readBatches(leader.Log, at.Offset)
			return err
		})
	}
	return response, worst
}

func readBatches(log *storage.Log, offset int64) ([]byte, error) {
	return log.ReadBytes(storage.ReadRequest{
		Offset: max(offset, log.LogStartOffset()), MaxBytes: readBytes, AtLeastOne: true, UpTo: log.HighWatermark(),
	})
}
