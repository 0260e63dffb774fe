package upkeep

import (
	"context"
	"time"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/rpc"
)

const hurryRPC = rpc.Method[[]kafka.TopicIDPartition, struct{}](rpc.HurryUploads)

// hurryTimeout limits the request for urgent uploads. It is short, because eviction waits for the response.
const hurryTimeout = time.Second

// Uploads lets a replica that is short of disk space ask the partition's leader to upload segments immediately. All
// fields are required.
type Uploads struct {
	*Partitions
	Brokers rpc.Brokers
	// EndWait shortens the time for which a partition's uploads wait for a restore point. EndLag lifts
	// remote.copy.lag.* for the records below end.
	EndWait func(kafka.TopicIDPartition)
	EndLag  func(tp kafka.TopicPartition, end int64)
}

// Hurry asks the leaders of the given partitions to upload now. It implements retention.EvictorOptions.Hurry, and
// ignores failures because the next eviction pass asks again.
func (u Uploads) Hurry(ctx context.Context, due []kafka.TopicPartition) {
	img, requests := u.Image(), map[kafka.BrokerID][]kafka.TopicIDPartition{}
	for _, tp := range due {
		partition, err := u.Replicas.Partition(tp)
		if err != nil {
			continue
		}
		if spec, known := img.PartitionByID(partition.ID()); known && spec.Leader != kafka.NoBroker {
			requests[spec.Leader] = append(requests[spec.Leader], partition.ID())
		}
	}
	ctx, cancel := context.WithTimeout(ctx, hurryTimeout)
	defer cancel()
	hurryRPC.CallEach(ctx, u.Brokers, requests)
}

// Serve registers the RPC handler with which a leader serves Hurry.
func (u Uploads) Serve() {
	hurryRPC.Serve(u.Brokers, func(_ context.Context, ids []kafka.TopicIDPartition) (struct{}, error) {
		for _, id := range ids {
			u.hurry(id)
		}
		return struct{}{}, nil
	})
}

// hurry lifts the upload delays of a partition that this broker leads. It rolls the active segment only if no sealed
// segment awaits upload, so that an outage of the store creates no small segments.
func (u Uploads) hurry(id kafka.TopicIDPartition) {
	spec, known := u.Image().PartitionByID(id)
	partition, err := u.Replicas.PartitionByID(id)
	if err != nil || !known || spec.Tier == nil || partition.CheckLeader(spec.Epoch) != nil || !allowsEviction(partition) {
		return
	}
	log, err := partition.Log()
	if err != nil {
		return
	}
	segments := log.Segments()
	if len(segments) == 0 { // the log is closed
		return
	}
	active := segments[len(segments)-1]
	end := active.BaseOffset
	if end <= spec.Tier.End && active.EndOffset > spec.Tier.End && log.Roll() == nil {
		end = active.EndOffset
	}
	u.EndWait(id)
	u.EndLag(partition.TopicPartition(), end)
}
