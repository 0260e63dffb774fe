package repair

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/firnlog/firn/broker/storage"
	"github.com/firnlog/firn/internal/epochs"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/rpc"
	"github.com/firnlog/firn/metastore/image"
	"github.com/firnlog/firn/tiering/segment"
)

const (
	damagedRPC = rpc.Method[damagedRequest, struct{}](rpc.DamagedObjects)
	recordsRPC = rpc.Method[recordsRequest, recordsResponse](rpc.ReplicaRecords)
)

const (
	// reportObjects is the maximum number of keys in a damagedRequest, which keeps it at about 1 MB.
	reportObjects = 4096
	// readBytes limits the batches in one recordsResponse. A single larger batch is still returned.
	readBytes = 4 << 20
)

type damagedRequest struct {
	Missing, Corrupt []string // object keys
	Recheck          bool     // check all damaged objects again, since an operator may have restored some
}

// report sends a partition's damaged objects to its other replicas. It reschedules itself, to reach replicas that were
// down.
func (r *Repairer) report(ctx context.Context, id kafka.TopicIDPartition) {
	objects := r.tracker.confirmed(id)
	if len(objects) == 0 {
		return
	}
	defer r.tracker.reports.add(id, waitAfter(objects))
	partition, found := r.options.Metadata.Image().PartitionByID(id)
	if !found {
		return
	}
	for some := range slices.Chunk(objects, reportObjects) {
		var request damagedRequest
		for _, object := range some {
			if object.Corrupt {
				request.Corrupt = append(request.Corrupt, object.Key.String())
			} else {
				request.Missing = append(request.Missing, object.Key.String())
			}
		}
		requests := map[kafka.BrokerID]damagedRequest{}
		for _, broker := range partition.Replicas {
			requests[broker] = request
		}
		delete(requests, r.options.BrokerID)
		damagedRPC.CallEach(ctx, r.options.Brokers, requests)
	}
}

// Recheck asks all brokers to check their damaged objects now. A broker that misses the request checks them on its
// regular schedule.
func (r *Repairer) Recheck(ctx context.Context) {
	r.options.Brokers.CallAll(ctx, rpc.DamagedObjects, damagedRPC.Encode(damagedRequest{Recheck: true}))
}

func (r *Repairer) serveDamaged(_ context.Context, request damagedRequest) (none struct{}, _ error) {
	for i, name := range slices.Concat(request.Missing, request.Corrupt) {
		key, err := segment.ParseKey(name)
		if err != nil {
			return none, err
		}
		r.tracker.Suspect(key, i >= len(request.Missing))
	}
	if request.Recheck {
		r.tracker.recheck()
	}
	return none, nil
}

// The values of recordsRequest.Ask. The numbers are part of the wire protocol.
const (
	askStart      = iota // returns Start
	askCompaction        // requests a pass of the log cleaner
	askState             // returns Cleaned and Aborted
	askBatches           // returns the first Batches of the range
	askEnd               // returns Epochs and Producers at the end of the range, and Compacted
)

type recordsRequest struct {
	Partition   kafka.TopicIDPartition
	LeaderEpoch kafka.LeaderEpoch
	Ask         uint8
	Range       Range
}

type recordsResponse struct {
	Start     int64 // the local log start offset
	Cleaned   int64
	Aborted   []storage.AbortedTransaction
	Batches   []byte
	Epochs    epochs.History
	Producers []byte
	Compacted int64 // the offset below which local compaction may have run; see Options.Compacted
}

func (r *Repairer) serveRecords(_ context.Context, request recordsRequest) (response recordsResponse, _ error) {
	log, err := r.inSyncLog(request)
	if err != nil {
		return response, err
	}
	from, to := request.Range.BaseOffset, request.Range.EndOffset
	switch request.Ask {
	case askStart:
		return recordsResponse{Start: log.LocalLogStartOffset()}, nil
	case askCompaction:
		return response, r.options.Cleaner.Compact(log.TopicPartition())
	case askState:
		response.Cleaned = log.Cleaned(storage.LocalCopy).Offset
		response.Aborted, err = log.AbortedTransactions(from, to)
	case askBatches:
		response.Batches, err = readBatches(log, from, to)
	case askEnd:
		for _, entry := range log.Epochs() {
			if entry.StartOffset < to {
				response.Epochs = append(response.Epochs, entry)
			}
		}
		response.Compacted = r.options.Compacted(request.Partition, log.Cleaned(storage.LocalCopy).Offset)
		response.Producers, err = log.ReplayProducerSnapshot(to)
	default:
		err = rpc.ErrUnsupported
	}
	if err == nil && log.LocalLogStartOffset() > from {
		err = fmt.Errorf("its log no longer has offset %d", from)
	}
	return response, err
}

// inSyncLog returns the local log if it has the same history as the bucket, and has committed the requested records.
func (r *Repairer) inSyncLog(request recordsRequest) (*storage.Log, error) {
	partition, found := r.options.Metadata.Image().PartitionByID(request.Partition)
	if !found || partition.Tier == nil || partition.Epoch != request.LeaderEpoch ||
		!slices.Contains(partition.ISR, r.options.BrokerID) {
		return nil, fmt.Errorf("it is not in sync in leader epoch %d", request.LeaderEpoch)
	}
	log, err := r.options.Log(request.Partition)
	switch tier := partition.Tier; {
	case err != nil:
		return nil, err
	case log.DivergesFrom(tier.Start, tier.End, tier.LastEpoch()):
		return nil, errors.New("its log differs from the remote segments")
	case request.Ask != askStart && log.AwaitsEpochs():
		return nil, errors.New("it has not read the leader epochs of the remote segments yet")
	case min(log.HighWatermark(), log.LastStableOffset()) < request.Range.EndOffset:
		return nil, errors.New("it has not committed the records yet")
	}
	return log, nil
}

func readBatches(log *storage.Log, from, to int64) ([]byte, error) {
	return log.ReadBytes(storage.ReadRequest{
		Offset: from, MaxBytes: readBytes, AtLeastOne: true, UpTo: to, Recheck: true, Background: true,
	})
}

// source is an in-sync replica from which a repair can read records.
type source struct {
	*pass
	broker kafka.BrokerID
	epoch  kafka.LeaderEpoch
	start  int64 // the replica's local log start offset
}

func (p *pass) findSources(ctx context.Context, partition *image.Partition) {
	requests := map[kafka.BrokerID]recordsRequest{}
	for _, broker := range partition.ISR {
		requests[broker] = recordsRequest{Partition: p.id, LeaderEpoch: partition.Epoch, Ask: askStart}
	}
	for _, result := range recordsRPC.CallEach(ctx, p.options.Brokers, requests) {
		s := &source{pass: p, broker: result.Broker, epoch: partition.Epoch, start: result.Response.Start}
		switch {
		case result.Err != nil: // Do not wrap the error, so that it is not mistaken for an object store failure.
			p.silent = fmt.Errorf("read the replica on broker %d: %s", s.broker, result.Err.Error())
		case s.broker == p.options.BrokerID:
			p.sources = slices.Insert(p.sources, 0, s)
		default:
			p.sources = append(p.sources, s)
		}
	}
}

func (s *source) call(ctx context.Context, request recordsRequest) (recordsResponse, error) {
	request.Partition, request.LeaderEpoch = s.id, s.epoch
	if s.broker == s.options.BrokerID {
		return s.serveRecords(ctx, request)
	}
	ctx, cancel := context.WithTimeout(ctx, rpc.MaxTimeout)
	defer cancel()
	return recordsRPC.Call(ctx, s.options.Brokers, s.broker, request)
}

// Read implements rewrite.Replica.
func (s *source) Read(ctx context.Context, from, to int64) ([]byte, error) {
	response, err := s.call(ctx, recordsRequest{Ask: askBatches, Range: Range{from, to}})
	return response.Batches, err
}

// StateAt implements rewrite.Replica.
func (s *source) StateAt(ctx context.Context, offset int64) (*segment.Tail, error) {
	response, err := s.call(ctx, recordsRequest{Ask: askEnd, Range: Range{offset - 1, offset}})
	return &segment.Tail{
		LeaderEpochs: response.Epochs, ProducerSnapshot: response.Producers, CompactedEnd: response.Compacted,
	}, err
}
