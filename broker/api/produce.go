package api

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/firnlog/firn/broker/auth/acl"
	"github.com/firnlog/firn/broker/record"
	"github.com/firnlog/firn/broker/replica"
	"github.com/firnlog/firn/broker/wire"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/security/access"
	"github.com/firnlog/firn/metastore/image"
)

// The values of acks.
const (
	acksAll    int16 = -1
	acksNone   int16 = 0
	acksLeader int16 = 1
)

// errRejectedWithoutAcks closes the connection after a failed acks=0 request, which has no response to report the
// error.
var errRejectedWithoutAcks = errors.New("a produce request with acks=0 was rejected")

// errLeaderUnconfirmed replaces a sequence error that may come from an outdated log.
var errLeaderUnconfirmed = fmt.Errorf(
	"the batch is out of sequence, and the controller has not confirmed that this broker is still the leader: %w",
	kafka.NotLeaderOrFollower)

// produceCall is the state of one Produce request.
type produceCall struct {
	handlers      *Handlers
	version       int16
	correlationID int32
	conn          *wire.Conn
	caller        caller
	response      wire.ProduceResponse
	failed        bool
	caughtUp      bool // the request has already waited for fresh metadata
	stale         bool // that wait has failed
	// rejection, if not nil, is the error for every partition of the request. verified holds the results of transaction
	// verification, in request order.
	rejection error
	verified  []verifiedPartition
	// Indexes of the request entries whose transaction verification could not start, for example for lack of leadership.
	unled    []int
	entry    int // index of the next request entry to append
	rejected int // number of partitions rejected for lack of disk space
	// With acks=all, waits lists the appends that must be committed before the response. waiting[i] is the response entry
	// for waits[i].
	waits   []replica.CommitItem
	waiting []*wire.ProducePartitionResponse
	commit  *replica.Commit
	// one provides backing arrays for the call's slices, to avoid allocations in the common case of a single partition.
	one struct {
		topic     [1]wire.ProduceTopicResponse
		partition [1]wire.ProducePartitionResponse
		wait      [1]replica.CommitItem
		waiting   [1]*wire.ProducePartitionResponse
	}
}

// produce serves Produce v3–v13. v0–v2 are advertised for librdkafka's sake, but using them closes the connection. v8
// adds record errors (KIP-467), v10 leader hints (KIP-951), v12 the implicit addition of partitions to a transaction
// (KIP-890), and v13 topic ids. The records are appended before produce returns, which preserves a connection's request
// order. With acks=all, the response then waits for the commit.
func (h *Handlers) produce(_ context.Context, req *wire.Request) wire.Reply {
	view, err := wire.ParseProduce(req.Version, req.Body)
	if err != nil {
		return malformed(err)
	}
	call := &produceCall{handlers: h, version: req.Version, correlationID: req.CorrelationID, conn: req.Conn}
	call.caller = h.caller(req)
	call.checkAcksAndTransaction(&view)
	call.append(&view)
	noteDirection(req.Conn, call.misdirected())
	if call.rejected > 0 && call.rejected == view.PartitionCount {
		call.response.ThrottleMs = fullDiskThrottleMs
	}
	switch {
	case view.Acks == acksNone && call.failed:
		// With acks=0, closing the connection is the only way to signal an error. It makes the client refresh its
		// metadata.
		return wire.Reply{None: true, Close: errRejectedWithoutAcks, Response: call.encode()}
	case view.Acks == acksNone:
		return wire.Reply{None: true}
	case len(call.waits) == 0:
		return wire.Reply{Response: call.encode(), Close: closeIfMisdirected(req.Conn)}
	}
	timeout := time.Duration(max(view.TimeoutMs, 0)) * time.Millisecond
	call.commit = h.options.Replicas.AwaitCommit(call.waits, timeout)
	select {
	case <-call.commit.Done(): // Already committed: respond now, without waking the connection's writer goroutine.
		return wire.Reply{Response: call.finish()}
	default:
		return wire.Reply{Wait: call.commit.Done(), Finish: call.finish}
	}
}

// fullDiskThrottleMs is the throttle time of a Produce response in which all partitions were rejected for lack of disk
// space. The client would otherwise resend the same data as fast as it can.
const fullDiskThrottleMs = 1000

// checkAcksAndTransaction validates acks and verifies the request's transaction, if any.
func (c *produceCall) checkAcksAndTransaction(view *wire.ProduceView) {
	if view.Acks != acksAll && view.Acks != acksNone && view.Acks != acksLeader {
		c.rejection = kafka.InvalidRequiredAcks
		return
	}
	c.rejection = c.verify(view)
}

func (c *produceCall) append(view *wire.ProduceView) {
	partitions := c.one.partition[:]
	c.response.Topics, c.waits, c.waiting = c.one.topic[:0], c.one.wait[:0], c.one.waiting[:0]
	if max(view.TopicCount, view.PartitionCount) > 1 {
		c.response.Topics = make([]wire.ProduceTopicResponse, 0, view.TopicCount)
		partitions = make([]wire.ProducePartitionResponse, view.PartitionCount)
		if view.Acks == acksAll {
			c.waits = make([]replica.CommitItem, 0, view.PartitionCount)
			c.waiting = make([]*wire.ProducePartitionResponse, 0, view.PartitionCount)
		}
	}
	for topics := view.Topics(); topics.Next(); {
		topic := wire.ProduceTopicResponse{ID: topics.ID()}
		count := 0
		for entries := topics.Partitions(); entries.Next(); {
			result := &partitions[count]
			count++
			*result = wire.ProducePartitionResponse{
				Partition: entries.Partition(), BaseOffset: -1, LogAppendTime: -1, LogStartOffset: -1,
			}
			if c.rejection != nil {
				c.fail(result, nil, c.rejection)
				continue
			}
			if p := c.appendPartition(&topics, &entries, view.Acks, result); p != nil {
				topic.Name = p.TopicPartition().Topic // avoids copying the name from the frame
			}
		}
		if topic.Name == "" {
			topic.Name = string(topics.Name())
		}
		if count == 0 {
			continue
		}
		topic.Partitions = partitions[:count:count]
		partitions = partitions[count:]
		c.response.Topics = append(c.response.Topics, topic)
	}
}

// appendPartition appends one partition's records and returns the partition, or nil if the lookup fails.
func (c *produceCall) appendPartition(topics *wire.ProduceTopics, entries *wire.ProducePartitions, acks int16,
	result *wire.ProducePartitionResponse,
) *replica.Partition {
	entry := c.entry
	c.entry++
	p, err := c.find(topics, entries.Partition())
	if err != nil {
		c.fail(result, nil, err)
		return nil
	}
	if kafka.IsInternalTopic(p.TopicPartition().Topic) { // only coordinators write to internal topics
		c.fail(result, p, kafka.InvalidTopic)
		return p
	}
	verified := c.verifiedFor(entry)
	if verified.err != nil {
		c.fail(result, nil, verified.err) // pass no partition, so that no log start offset is reported
		return p
	}
	appended, err := p.Append(entries.Records(), replica.AppendRequest{
		Version: c.version, AwaitCommit: acks == acksAll, Guard: verified.guard,
	})
	if err != nil {
		if errors.Is(err, kafka.OutOfOrderSequenceNumber) && !c.confirmLeader(p) {
			err = errLeaderUnconfirmed
		}
		c.fail(result, p, c.unverified(entry, err))
		withholdLogStart(result, entries.Records())
		return p
	}
	result.BaseOffset = appended.BaseOffset
	result.LogAppendTime = appended.LogAppendTime
	result.LogStartOffset = appended.LogStartOffset
	if acks == acksAll {
		c.waits = append(c.waits, replica.CommitItem{
			Partition: p, Offset: appended.RequiredOffset, LeaderEpoch: appended.LeaderEpoch,
		})
		c.waiting = append(c.waiting, result)
	}
	return p
}

// find looks up and authorizes a partition. If it is unknown, find catches up with the metadata, at most once per
// request, and retries. Subsequent requests on the connection wait, which keeps their records in order.
func (c *produceCall) find(topics *wire.ProduceTopics, partition int32) (*replica.Partition, error) {
	p, err := c.writable(topics, partition)
	if isAbsent(err) && !c.caughtUp {
		c.catchUp()
		return c.writable(topics, partition)
	}
	return p, err
}

// catchUp waits for fresh metadata, at most once per request, and reports whether it has arrived.
func (c *produceCall) catchUp() bool {
	if !c.caughtUp {
		c.caughtUp, c.stale = true, !c.handlers.catchUp(c.conn)
	}
	return !c.stale
}

// confirmLeader reports whether this broker certainly still led p when the request arrived. Only then may it return a
// sequence error. A successor may have the missing batches, and this one too. After the error, the producer would send
// it again in a new epoch, which no broker recognizes as a duplicate.
func (c *produceCall) confirmLeader(p *replica.Partition) bool {
	epoch := p.LeaderEpoch()
	spec, found := c.handlers.options.Metadata.Image().PartitionByID(p.ID())
	alone := found && len(spec.Replicas) == 1 && spec.Leader == c.handlers.options.BrokerID
	return (alone || c.catchUp()) && p.CheckLeader(epoch) == nil
}

// writable looks up a partition and checks that the caller may write to it.
func (c *produceCall) writable(topics *wire.ProduceTopics, partition int32) (*replica.Partition, error) {
	p, err := c.look(topics, partition)
	switch {
	case c.caller.unchecked():
		return p, err
	case err != nil:
		return nil, c.caller.needAbsent(access.Write, string(lookupName(topics)), topics.ID(), err)
	}
	if err := c.caller.needOften(access.Write, acl.Topic(p.TopicPartition().Topic)); err != nil {
		return nil, err
	}
	return p, nil
}

func (c *produceCall) look(topics *wire.ProduceTopics, partition int32) (*replica.Partition, error) {
	if topics.Name() != nil {
		return c.handlers.options.Replicas.PartitionOf(lookupName(topics), partition)
	}
	return c.handlers.options.Replicas.PartitionByID(kafka.TopicIDPartition{ID: topics.ID(), Partition: partition})
}

// lookupName returns the current topic's name, truncated to one byte more than the longest legal name. This bounds the
// cost of failed lookups, which copy the name for each partition.
func lookupName(topics *wire.ProduceTopics) []byte {
	return topics.Name()[:min(len(topics.Name()), image.MaxTopicNameLength+1)]
}

// fail sets a partition's error, including any record errors.
func (c *produceCall) fail(result *wire.ProducePartitionResponse, p *replica.Partition, err error) {
	c.failed = true
	if errors.Is(err, replica.ErrNoSpace) {
		c.rejected++
	}
	if errors.Is(err, replica.ErrIsolated) {
		c.conn.Rejected.Store(true)
	}
	code, message := fail(err)
	result.ErrorCode = kafka.Errno(code)
	result.BaseOffset, result.LogAppendTime, result.LogStartOffset = -1, -1, logStartFor(p, err)
	if message != nil {
		result.ErrorMessage = *message
	}
	var invalid *record.InvalidRecordsError
	if errors.As(err, &invalid) {
		for _, one := range invalid.RecordErrors {
			result.RecordErrors = append(result.RecordErrors,
				wire.RecordError{BatchIndex: one.BatchIndex, Message: one.Message})
		}
	}
	if result.ErrorCode == kafka.UnknownServerError {
		c.handlers.logFailure("failed to serve produce request", err)
	}
}

// logStartFor returns the log start offset to report with a Produce error. It is −1 if p is nil or has no open log and,
// as in Kafka, for errors such as lost leadership, an oversized or corrupt batch, or a storage failure.
func logStartFor(p *replica.Partition, err error) int64 {
	if p == nil || errors.Is(err, record.ErrNotOneBatch) {
		return -1
	}
	switch kafka.CodeOf(err) {
	case kafka.UnknownTopicOrPartition, kafka.NotLeaderOrFollower, kafka.MessageTooLarge, kafka.RecordListTooLarge,
		kafka.CorruptMessage, kafka.KafkaStorageError, kafka.UnsupportedCompressionType:
		return -1
	}
	log, err := p.Log()
	if err != nil {
		return -1
	}
	return log.VisibleStartOffset()
}

// withholdLogStart removes the log start offset from a transactional producer's sequence or epoch error. franz-go would
// otherwise attribute the error to deleted records, and silently retry with a new epoch. That aborts the transaction's
// earlier records in all partitions, and the client would then commit only the rest.
func withholdLogStart(response *wire.ProducePartitionResponse, records []byte) {
	if response.ErrorCode != kafka.OutOfOrderSequenceNumber && response.ErrorCode != kafka.InvalidProducerEpoch {
		return
	}
	if _, transactional := transactionalBatch(records); transactional && response.LogStartOffset > 0 {
		response.LogStartOffset = -1
	}
}

// finish builds the response after the commit. A partition whose commit has failed gets an error instead of its
// offset: the outcome is unknown, and the client must retry.
func (c *produceCall) finish() *wire.Response {
	for i, result := range c.waiting {
		if err := c.commit.Err(i); err != nil {
			c.fail(result, c.waits[i].Partition, err)
		}
	}
	return c.encode()
}

func (c *produceCall) encode() *wire.Response {
	if c.failed && c.version >= produceLeaderHintsFrom {
		c.hintLeaders()
	}
	return wire.EncodeProduceResponse(c.version, c.correlationID, &c.response)
}

// hintLeaders adds the current leader to the partitions with NOT_LEADER_OR_FOLLOWER.
func (c *produceCall) hintLeaders() {
	var hints leaderHints
	for i := range c.response.Topics {
		topic := &c.response.Topics[i]
		for j := range topic.Partitions {
			if p := &topic.Partitions[j]; p.ErrorCode == kafka.NotLeaderOrFollower {
				state := c.handlers.namedPartition(c.conn, topic.Name, topic.ID, p.Partition)
				p.CurrentLeader = hints.hint(c.handlers, c.conn, state)
			}
		}
	}
	c.response.NodeEndpoints = hints.endpoints
}
