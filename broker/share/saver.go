package share

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/broker/replica"
	"github.com/firnlog/firn/broker/share/window"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/retry"
	"github.com/firnlog/firn/internal/sharestate"
)

// maxRequestItems limits the total number of partitions, state batches and leader epochs in a coordinator request. The
// last partition added may exceed it. It keeps the request below the size limits of requests and of batches in
// __consumer_offsets.
const maxRequestItems = 2000

// saver sends the state reads and writes of share partitions to the group coordinators. Each group has at most one
// request in flight, and partitions scheduled meanwhile are batched into the next one.
type saver struct {
	manager *Manager

	mu      sync.Mutex // guards the fields below
	waiting map[string][]*partition
	running map[string]bool
}

func newBackoff() retry.Backoff { return retry.Backoff{Min: 10 * time.Millisecond, Max: time.Second} }

func (s *saver) add(p *partition) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.waiting[p.group] = append(s.waiting[p.group], p)
}

// flush starts sending a group's scheduled requests to its coordinator. It is separate from add so that one client
// request causes one write.
func (s *saver) flush(group string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.waiting[group]) > 0 && !s.running[group] {
		s.running[group] = true
		s.manager.spawn(func() { s.run(group) })
	}
}

func (s *saver) take(group string) []*partition {
	s.mu.Lock()
	defer s.mu.Unlock()
	partitions := s.waiting[group]
	delete(s.waiting, group)
	if len(partitions) == 0 {
		delete(s.running, group)
	}
	return partitions
}

func (s *saver) run(group string) {
	backoff := newBackoff()
	for partitions := s.take(group); len(partitions) > 0; partitions = s.take(group) {
		succeeded := true
		for len(partitions) > 0 {
			e := exchange{manager: s.manager}
			e.read.GroupID, e.write.GroupID, e.write.Version = group, group, 1
			for ; len(partitions) > 0 && e.items < maxRequestItems; partitions = partitions[1:] {
				e.add(partitions[0])
			}
			succeeded = e.send() && succeeded
		}
		if succeeded {
			backoff.Reset()
		} else if retry.Sleep(s.manager.ctx, backoff.Next()) != nil {
			return
		}
	}
}

// exchange is one read request and one write request to the coordinator, for several partitions of a group.
type exchange struct {
	manager *Manager
	read    kmsg.ReadShareGroupStateRequest
	write   kmsg.WriteShareGroupStateRequest
	// The partitions in read and write, parallel to their Topics: each has its own topic entry.
	reading, writing []*partition
	items            int
	failed           bool
}

func (e *exchange) add(p *partition) {
	p.mu.Lock()
	p.started++
	skip, opens := p.closed != nil || p.deciding, p.window == nil
	if !skip && !opens {
		e.addWrite(p)
	}
	p.mu.Unlock()
	if skip || !opens && !p.queue.Linked() {
		return
	}
	lineage, err := p.queue.Lineage()
	if err != nil {
		p.fail(err)
		return
	}
	// Count a tagged field as several items: decoding it takes much memory, which the coordinator limits.
	const tagItems = 4

	if !opens { // lineage was read after the window, so it has the epochs of all records in the write
		lineage = lineage.Recent()
		sharestate.SetLog(&e.write.Topics[len(e.write.Topics)-1].Partitions[0].UnknownTags, lineage)
		e.items += tagItems + len(lineage.Epochs)
		return
	}
	asked := kmsg.ReadShareGroupStateRequestTopicPartition{
		Partition: p.queue.ID().Partition, LeaderEpoch: int32(p.queue.Epoch),
	}
	sharestate.SetLog(&asked.UnknownTags, lineage)
	e.read.Topics = append(e.read.Topics, kmsg.ReadShareGroupStateRequestTopic{
		TopicID: p.queue.ID().ID, Partitions: []kmsg.ReadShareGroupStateRequestTopicPartition{asked},
	})
	e.reading, e.items = append(e.reading, p), e.items+tagItems+len(lineage.Epochs)
}

// addWrite adds a partition's state to the write request. The caller holds p.mu.
func (e *exchange) addWrite(p *partition) {
	p.saveBy = 0
	state := kmsg.NewWriteShareGroupStateRequestTopicPartition()
	state.Partition, state.StartOffset = p.queue.ID().Partition, p.window.Start()
	state.StateEpoch, state.LeaderEpoch = p.stateEpoch, int32(p.queue.Epoch)
	for _, r := range p.window.Stored() {
		state.StateBatches = append(state.StateBatches, kmsg.WriteShareGroupStateRequestTopicPartitionStateBatch{
			FirstOffset: r.Start, LastOffset: r.End - 1, DeliveryState: int8(r.Delivery), DeliveryCount: r.Count,
		})
	}
	e.write.Topics = append(e.write.Topics, kmsg.WriteShareGroupStateRequestTopic{
		TopicID: p.queue.ID().ID, Partitions: []kmsg.WriteShareGroupStateRequestTopicPartition{state},
	})
	e.writing, e.items = append(e.writing, p), e.items+1+len(state.StateBatches)
}

var errIncomplete = fmt.Errorf("the coordinator's response lacks the partition: %w", kafka.CoordinatorNotAvailable)

// send sends the requests and applies the responses. It returns false if any partition must be retried.
func (e *exchange) send() bool {
	m := e.manager
	if len(e.writing) > 0 {
		response, err := m.options.Coordinator(m.ctx, e.write.GroupID, &e.write)
		written, _ := response.(*kmsg.WriteShareGroupStateResponse)
		e.settle(e.writing, err, func(i int) error {
			if i >= len(written.Topics) || len(written.Topics[i].Partitions) != 1 {
				return errIncomplete
			}
			return kafka.Errno(written.Topics[i].Partitions[0].ErrorCode)
		})
	}
	if len(e.reading) > 0 {
		response, err := m.options.Coordinator(m.ctx, e.read.GroupID, &e.read)
		read, _ := response.(*kmsg.ReadShareGroupStateResponse)
		e.settle(e.reading, err, func(i int) error {
			if i >= len(read.Topics) || len(read.Topics[i].Partitions) != 1 {
				return errIncomplete
			}
			return e.reading[i].open(&read.Topics[i].Partitions[0])
		})
	}
	return !e.failed
}

// settle applies the coordinator's response to all partitions before it wakes any waiter, so that a fetch finds all of
// them ready.
func (e *exchange) settle(partitions []*partition, sendErr error, result func(i int) error) {
	for i, p := range partitions {
		p.mu.Lock()
		err, code := sendErr, kafka.CoordinatorNotAvailable
		if err == nil {
			err = result(i)
			code = kafka.CodeOf(err)
		}
		overdue := false
		switch {
		case code == kafka.None:
			p.saved, p.failing = p.started, failure{}
		case (code == kafka.UnknownTopicOrPartition || err == kafka.GroupIDNotFound) && p.window == nil:
			p.close(errUnassigned)
		case code == kafka.FencedLeaderEpoch, code == kafka.FencedStateEpoch, code == kafka.UnknownTopicOrPartition,
			p.queue.Err() != nil:
			p.close(kafka.NotLeaderOrFollower)
		default:
			e.failed, overdue = true, p.failing.note(err)
			p.save()
		}
		p.changed()
		p.mu.Unlock()
		if overdue {
			e.manager.logFailure("failed to store the state of a share group; retrying", p, err)
		}
	}
	for _, p := range partitions {
		p.queue.Wake()
		e.manager.evict(p)
	}
}

// open initializes the partition from the state that the coordinator has stored. The caller holds mu.
func (p *partition) open(state *kmsg.ReadShareGroupStateResponseTopicPartition) error {
	if state.ErrorCode != 0 {
		return kafka.Errno(state.ErrorCode)
	}
	p.stateEpoch = state.StateEpoch
	if state.StartOffset == sharestate.Undecided {
		p.deciding = true
		p.manager.spawn(p.decideStart)
		return nil
	}
	stored := make([]sharestate.Range, len(state.StateBatches))
	for i, batch := range state.StateBatches {
		stored[i] = sharestate.Range{
			Start: batch.FirstOffset, End: batch.LastOffset + 1,
			Delivery: sharestate.Delivery(batch.DeliveryState), Count: batch.DeliveryCount,
		}
	}
	p.window = window.New(state.StartOffset, stored)
	return nil
}

// decideStart chooses the start offset of a share partition that has none, according to share.auto.offset.reset. It
// retries until it succeeds or the partition is closed.
func (p *partition) decideStart() {
	for backoff := newBackoff(); p.ctx.Err() == nil; _ = retry.Sleep(p.ctx, backoff.Next()) {
		start, err := p.findStart()
		if lost := p.queue.Err(); lost != nil {
			p.fail(lost)
			return
		}
		if err == nil {
			p.update(func() {
				p.window, p.deciding = window.New(start, nil), false
				p.opened = p.save()
			})
			return
		}
		p.update(func() { p.failing.note(err) })
	}
}

func (p *partition) findStart() (int64, error) {
	ctx, cancel := context.WithTimeout(p.ctx, loadTimeout)
	defer cancel()
	find := func(timestamp int64) (int64, error) {
		found, err := p.queue.FindOffset(ctx, replica.OffsetQuery{Timestamp: timestamp, CurrentLeaderEpoch: p.queue.Epoch})
		return found.Offset, err
	}
	options := &p.manager.options
	_ = options.CatchUp(ctx) // ignore a failure: without a controller, the settings cannot have changed recently
	rules := options.Settings(p.group)
	if rules.OffsetReset == "earliest" {
		return find(replica.TimestampEarliest)
	}
	if p.queue.Behind() { // wait for the high watermark, so that "latest" skips earlier acks=1 records
		item := p.queue.Await(p.queue.AwaitTarget())
		<-options.Replicas.AwaitCommit([]replica.CommitItem{item}, time.Second).Done()
	}
	// Look this up first, so that a record appended between the two lookups is not skipped.
	latest, err := find(replica.TimestampLatest)
	if age, timed := rules.ResetAge(); timed && err == nil {
		if offset, err := find(max(options.Now().Add(-age).UnixMilli(), 0)); err != nil || offset >= 0 {
			return offset, err
		}
	}
	return latest, err
}
