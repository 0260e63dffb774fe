package schemas

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/firnlog/firn/broker/record"
	"github.com/firnlog/firn/broker/registry"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/rpc"
	"github.com/firnlog/firn/internal/settings"
	"github.com/firnlog/firn/metastore/image"
)

const (
	// readBytes limits the size of the batches in one readRPC response, unless a single batch is larger.
	readBytes = 1 << 20
	// maxLoadPause is how long the initial read of the schemas topic may be interrupted before it must start over. It is
	// far shorter than the tombstone retention of one day, so a resumed read misses no tombstone.
	maxLoadPause = time.Minute
)

// readRPC reads the schemas topic from its leader. A Fetch request would need Read permission on the topic, and would
// not show whether a new leader's high watermark is current.
const readRPC = rpc.Method[readRequest, readResponse](rpc.ReadSchemas)

type readRequest struct {
	Topic  kafka.TopicID
	Offset int64             // −1 for the start of the log
	Epoch  kafka.LeaderEpoch // the leader epoch of the last batch that was read
}

type readResponse struct {
	Diverged   bool // true if the requested offset and epoch do not match the leader's log
	Start, End int64
	Batches    []byte
	Aborted    []record.AbortedTransaction
}

// position holds a registry state and the log position up to which it has been read.
type position struct {
	state  *registry.State
	topic  kafka.TopicID
	start  int64 // the log start offset when loading began; an undo can lower it
	offset int64
	epoch  kafka.LeaderEpoch
	// firstEnd is the log's end offset when loading began. A gap in the offsets above it forces a reload, because
	// compaction may have removed a tombstone that was not yet read.
	firstEnd int64
	readAt   time.Time
	// origins is the topic's Origins when loading began. They change when an attached topic's source cluster is restored.
	// That forces a reload, because the restore may have lost records that were already read.
	origins []kafka.UUID
}

func startOf(topic kafka.TopicID) position {
	return position{state: registry.NewState(), topic: topic, offset: -1, epoch: kafka.NoLeaderEpoch}
}

// continues reports whether reading of topic can resume at p, rather than having to start over.
func (p *position) continues(topic *image.Topic) bool {
	return p.topic == topic.ID && slices.Equal(p.origins, topic.Origins) &&
		(p.offset >= p.firstEnd || time.Since(p.readAt) <= maxLoadPause)
}

var errReload = errors.New("the log was truncated, compacted or extended by an undo, and is being read again")

// catchUp applies all records that were committed before the call. Concurrent callers share a request to the leader.
func (s *Service) catchUp(ctx context.Context) (position, error) {
	before := s.rounds.Load()
	if err := s.reading.Enter(ctx); err != nil {
		return position{}, fmt.Errorf("%s is still being read: %w", settings.RegistryTopic, err)
	}
	defer s.reading.Leave()
	if s.succeeded > before {
		return *s.loaded.Load(), nil
	}
	round := s.rounds.Add(1)
	if topic := s.topic(); topic == nil {
		s.position = startOf(kafka.TopicID{})
	} else if err := s.readToEnd(ctx, topic); err != nil {
		if errors.Is(err, errReload) {
			s.position = startOf(topic.ID)
		}
		return position{}, fmt.Errorf("failed to read %s: %w", topic.Name, err)
	}
	reached := s.position
	s.succeeded = round
	s.loaded.Store(&reached)
	return reached, nil
}

func (s *Service) readToEnd(ctx context.Context, topic *image.Topic) error {
	if len(topic.Partitions) != 1 {
		return registry.Errorf(registry.StoreError, "The topic %s has %d partitions, but must have one: recreate it.",
			topic.Name, len(topic.Partitions))
	}
	p := &s.position
	if !p.continues(topic) {
		*p = startOf(topic.ID)
		p.origins = topic.Origins
	}
	for end := int64(-1); end < 0 || p.offset < end; {
		response, err := s.read(ctx, topic.Partitions[0].Leader, readRequest{p.topic, p.offset, p.epoch})
		switch {
		case err != nil:
			return err
		case response.Diverged || response.Start < p.start || topic.Attached() && response.End < p.offset:
			return errReload
		case p.offset < 0:
			p.start, p.offset, p.firstEnd = response.Start, response.Start, response.End
		}
		if end < 0 {
			end = response.End
		}
		from := p.offset
		if err := p.apply(response); err != nil {
			return err
		}
		if p.offset == from && from < end {
			return fmt.Errorf("the disk or the object store has not returned offset %d in time", from)
		}
		p.readAt = time.Now()
	}
	return nil
}

func (s *Service) read(ctx context.Context, leader kafka.BrokerID, request readRequest) (readResponse, error) {
	ctx, cancel := context.WithTimeout(ctx, rpc.DefaultTimeout)
	defer cancel()
	switch leader {
	case kafka.NoBroker:
		return readResponse{}, errors.New("its partition has no leader")
	case s.options.NodeID:
		return s.serveRead(ctx, request) // a local call needs no encoding
	}
	return readRPC.Call(ctx, s.options.Brokers, leader, request)
}

func (s *Service) serveRead(ctx context.Context, request readRequest) (readResponse, error) {
	partition, err := s.options.Replicas.PartitionByID(kafka.TopicIDPartition{ID: request.Topic})
	if err != nil {
		return readResponse{}, err
	}
	name := partition.TopicPartition().Topic
	if name != settings.RegistryTopic && !(partition.Attached() && strings.HasPrefix(name, settings.RegistryTopic)) {
		return readResponse{}, fmt.Errorf("%s is not the topic of the schema registry: %w", name, kafka.InvalidRequest)
	}
	read, err := partition.ReadCommitted(ctx, request.Offset, request.Epoch, readBytes)
	if read.Diverging != nil || errors.Is(err, kafka.OffsetOutOfRange) {
		return readResponse{Diverged: true}, nil
	}
	response := readResponse{Start: read.LogStartOffset, End: read.LastStableOffset, Batches: read.Data}
	for _, aborted := range read.Aborted {
		response.Aborted = append(response.Aborted,
			record.AbortedTransaction{ProducerID: aborted.ProducerID, FirstOffset: aborted.FirstOffset})
	}
	return response, err
}

// apply applies the committed records in a response to p.state, and advances p.
func (p *position) apply(response readResponse) error {
	var committed record.ReadCommitted
	var records record.Iterator
	committed.Reset(response.Aborted)
	for data := response.Batches; len(data) > 0; {
		batch, rest, err := record.Next(data)
		if err == nil {
			err = batch.VerifyCRC()
		}
		if err != nil {
			return fmt.Errorf("offset %d: %w", p.offset, err)
		}
		if batch.NextOffset()-max(p.offset, p.firstEnd) > int64(batch.Count()) {
			return errReload
		}
		if committed.Visible(batch) {
			if err := p.applyBatch(&records, batch); err != nil {
				return fmt.Errorf("offset %d: %w", batch.BaseOffset(), err)
			}
		}
		p.offset, p.epoch, data = batch.NextOffset(), batch.LeaderEpoch(), rest
	}
	return nil
}

func (p *position) applyBatch(records *record.Iterator, batch record.Batch) error {
	if err := records.Reset(batch); err != nil {
		return err
	}
	for records.Next() {
		if records.Offset() >= p.offset {
			p.state.ApplyAt(records.Offset(), registry.Record{Key: records.Record().Key, Value: records.Record().Value})
		}
	}
	return records.Err()
}
