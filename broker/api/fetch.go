package api

import (
	"context"
	"sync"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/broker/quota"
	"github.com/firnlog/firn/broker/replica"
	"github.com/firnlog/firn/broker/wire"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/image"
)

// fetchCall is the state of one Fetch request. Calls are pooled, because Fetch is the most frequent request, and
// nothing in a call outlives the response.
type fetchCall struct {
	handlers      *Handlers
	version       int16
	correlationID int32
	conn          *wire.Conn
	caller        caller
	aclVersion    image.ACLVersion // the ACL version at which the request was authorized
	request       kmsg.FetchRequest

	session    *fetchSession    // nil for a sessionless fetch
	wanted     []fetchPartition // the requested partitions, if there is no session
	partitions []replica.FetchPartition
	isolation  replica.Isolation
	replicates bool // the request is from a follower
	impostor   bool // the request has a replica id, but the caller lacks ClusterAction
	fetch      *replica.Fetch
	results    []replica.FetchResult

	response           wire.FetchResponse
	partitionResponses []wire.FetchPartitionResponse
	hints              leaderHints
	audited            string        // the last topic that was reported to the audit log
	quotas             *quota.Client // the consumer's quotas; nil for a follower, or if no quota applies
}

// fetchCalls is a pool of reusable fetchCall values.
type fetchCalls struct{ pool sync.Pool }

func (c *fetchCalls) get() *fetchCall {
	if call, ok := c.pool.Get().(*fetchCall); ok {
		return call
	}
	return &fetchCall{}
}

// put returns a call to the pool unless its slices are very large. It keeps the slices for reuse, but clears them so
// that they do not retain partitions or records.
func (c *fetchCalls) put(call *fetchCall) {
	const maxKept = 16384 // larger slices are not worth pooling
	if max(cap(call.wanted), cap(call.partitions)) > maxKept {
		return
	}
	clear(call.wanted)
	clear(call.partitions)
	clear(call.partitionResponses)
	clear(call.results)
	clear(call.response.Topics)
	*call = fetchCall{
		wanted: call.wanted[:0], partitions: call.partitions[:0], partitionResponses: call.partitionResponses[:0],
		results:  call.results[:0],
		response: wire.FetchResponse{Topics: call.response.Topics[:0]},
	}
	c.pool.Put(call)
}

// fetch serves Fetch v4–v18, with sessions from v7 (KIP-227), leader epochs from v9 (KIP-320) and topic ids from v13
// (KIP-516). v0–v3 would need down-conversion, which Kafka 4 no longer does.
func (h *Handlers) fetch(_ context.Context, req *wire.Request) wire.Reply {
	call := h.calls.get()
	call.handlers, call.version, call.correlationID, call.conn = h, req.Version, req.CorrelationID, req.Conn
	call.request.Default()
	call.request.SetVersion(req.Version)
	if err := wire.BoundedDecode(req, &call.request); err != nil {
		return malformed(err)
	}
	if call.caller = h.caller(req); !call.caller.unchecked() {
		call.aclVersion = call.caller.metadata.Image().ACLVersion()
	}
	follower, err := call.admit()
	if err == nil {
		err = call.begin()
	}
	if err != nil {
		call.response.ErrorCode = kafka.CodeOf(err)
		return wire.Reply{Response: call.encode()}
	}
	params := replica.FetchParams{
		Session:   call.resolve(),
		MaxWait:   pollWait(req, call.request.MaxWaitMillis),
		MinBytes:  int(call.request.MinBytes),
		MaxBytes:  min(int(call.request.MaxBytes), h.options.FetchMaxBytes),
		Isolation: replica.Isolation(call.request.IsolationLevel),
		Follower:  follower,
		Rack:      call.request.Rack,
		Listener:  req.Conn.Listener,
	}
	call.isolation = params.Isolation
	req.FromFollower = call.replicates
	call.limit(req, &params)
	call.fetch = h.options.Replicas.Fetch(req.Conn.Context, params, call.partitions, call.results)
	if call.fetch.Done() == nil {
		response := call.finish()
		return wire.Reply{Response: response, Close: closeIfMisdirected(req.Conn)}
	}
	reply := wire.Reply{Wait: call.fetch.Done(), Finish: call.finish, Cancel: call.fetch.Cancel}
	if call.replicates && call.session != nil {
		// End the wait when the next request arrives: a follower pipelines a request only when its partitions have changed.
		reply.Hurry = call.fetch.Hurry
	}
	return reply
}

// followerOf returns the follower that sent a request, or nil for a consumer.
func followerOf(request *kmsg.FetchRequest) *replica.Follower {
	id, epoch := kafka.BrokerID(request.ReplicaID), int64(-1)
	if request.Version >= fetchReplicaStateFrom {
		id, epoch = kafka.BrokerID(request.ReplicaState.ID), request.ReplicaState.Epoch
	}
	if id < 0 {
		return nil
	}
	return &replica.Follower{ID: id, Epoch: epoch}
}

const fetchReplicaStateFrom = 15

// begin finds or creates the request's fetch session. For a sessionless fetch, it stores the requested partitions in
// c.wanted.
func (c *fetchCall) begin() (err error) {
	c.session, c.wanted, err = c.handlers.sessions.begin(c.conn.Principal(), &c.request, c.wanted)
	if c.session != nil {
		c.response.SessionID = c.session.id
	}
	return err
}

// resolve looks up the requested partitions. If one is unknown, it catches up with the metadata and retries once. It
// returns the replica manager's session state, or nil for a sessionless fetch.
func (c *fetchCall) resolve() *replica.Session {
	if c.session != nil {
		if c.resolveSession() {
			c.handlers.catchUp(c.conn)
			c.resolveSession()
		}
		return &c.session.fetched
	}
	caughtUp := false
	for i := range c.wanted {
		p, err := c.find(&c.wanted[i])
		if isAbsent(err) && !caughtUp {
			caughtUp = true
			c.handlers.catchUp(c.conn)
			p, err = c.find(&c.wanted[i])
		}
		c.partitions = append(c.partitions, c.wanted[i].fetch(p, err))
	}
	return nil
}

// resolveSession looks up the session's unresolved partitions again, because a topic may have been recreated. It
// returns true only if a partition is newly missing, so that a deleted partition does not make every fetch wait for
// fresh metadata.
func (c *fetchCall) resolveSession() (missing bool) {
	c.session.lock()
	defer c.session.mu.Unlock()
	c.review()
	c.session.fetched.Resolve(func(sub *replica.Subscription) (*replica.Partition, error) {
		entry := sub.Owner.(*sessionEntry)
		p, err := c.find(&entry.wanted)
		missing = missing || isAbsent(err) && !entry.missing
		entry.missing = isAbsent(err)
		return p, err
	})
	return missing
}

func (c *fetchCall) look(wanted *fetchPartition) (*replica.Partition, error) {
	if c.byID() {
		return c.handlers.options.Replicas.PartitionByID(wanted.idPartition())
	}
	return c.handlers.options.Replicas.Partition(wanted.topicPartition())
}

// byID reports whether the request names topics by id (v13 and later).
func (c *fetchCall) byID() bool { return c.version >= fetchTopicIDsFrom }

const fetchTopicIDsFrom = 13

// finish collects the fetch results, encodes the response, and returns the call to the pool.
func (c *fetchCall) finish() *wire.Response {
	results := c.fetch.Results()
	c.results, c.partitions = results, c.fetch.Partitions()
	c.reauthorize()
	if cap(c.partitionResponses) < len(results) {
		// Allocate the full capacity now, because the response's topics hold subslices of this array.
		c.partitionResponses = make([]wire.FetchPartitionResponse, 0, len(results))
	}
	var previous *fetchPartition
	c.session.lock()
	noteDirection(c.conn, c.misdirected())
	for i := range results {
		wanted, entry := c.wantedAt(i)
		p := c.partitions[i].Partition
		if p == nil && c.byID() {
			results[i].Err = c.session.staleID(c.handlers.options.Replicas, entry, results[i].Err)
		}
		if !c.session.changed(entry, &results[i]) {
			results[i].Release()
			continue
		}
		if c.replicates {
			setLocalStart(p, &results[i])
		}
		c.partitionResponses = append(c.partitionResponses, c.partitionResponse(wanted, &results[i]))
		if p != nil {
			if entry != nil {
				entry.topic = p.TopicPartition().Topic
			}
			c.count(p, &results[i])
		}
		c.place(previous, wanted)
		previous = wanted
	}
	if c.session != nil {
		c.session.fetched.Settle(c.partitions, results)
	}
	c.session.unlock()
	return c.encode()
}

func (c *fetchCall) count(p *replica.Partition, result *replica.FetchResult) {
	if c.replicates {
		c.handlers.options.Replicas.CountCopied(result)
		return
	}
	p.CountFetch(result)
	if !c.handlers.options.Audit.LogsReads() || result.Size() == 0 {
		return
	}
	if topic := p.TopicPartition().Topic; topic != c.audited {
		c.audited = topic
		c.handlers.auditRead(c.conn, wire.KeyFetch, topic)
	}
}

// setLocalStart sets result.LogStartOffset to the local log start offset if a follower's fetch offset is outside the
// local log.
func setLocalStart(p *replica.Partition, result *replica.FetchResult) {
	switch kafka.CodeOf(result.Err) {
	case kafka.OffsetOutOfRange, kafka.OffsetMovedToTieredStorage:
		if log, err := p.Log(); err == nil {
			result.LogStartOffset = log.LocalLogStartOffset()
		}
	}
}

// wantedAt returns the i-th requested partition, and its session entry if there is one.
func (c *fetchCall) wantedAt(i int) (*fetchPartition, *sessionEntry) {
	if c.session == nil {
		return &c.wanted[i], nil
	}
	entry := c.partitions[i].Subscription.Owner.(*sessionEntry)
	return &entry.wanted, entry
}

// place adds the last element of c.partitionResponses to its topic's entry in the response. Consecutive partitions of
// the same topic share one entry.
func (c *fetchCall) place(previous, wanted *fetchPartition) {
	last := len(c.partitionResponses)
	if previous != nil && previous.sameTopic(wanted) {
		topic := &c.response.Topics[len(c.response.Topics)-1]
		topic.Partitions = c.partitionResponses[last-1-len(topic.Partitions) : last]
		return
	}
	c.response.Topics = append(c.response.Topics, wire.FetchTopicResponse{
		Name: wanted.topic, ID: wanted.id, Partitions: c.partitionResponses[last-1 : last],
	})
}

// encode charges the quota, encodes the response, and returns the call to the pool.
func (c *fetchCall) encode() *wire.Response {
	c.charge()
	c.response.NodeEndpoints = c.hints.endpoints
	response := wire.EncodeFetchResponse(c.version, c.correlationID, &c.response)
	c.handlers.calls.put(c)
	return response
}

func (c *fetchCall) partitionResponse(wanted *fetchPartition, result *replica.FetchResult) wire.FetchPartitionResponse {
	reply := wire.FetchPartitionResponse{
		Partition:            wanted.partition,
		ErrorCode:            kafka.CodeOf(result.Err),
		HighWatermark:        result.HighWatermark,
		LastStableOffset:     result.LastStableOffset,
		LogStartOffset:       result.LogStartOffset,
		Cleaned:              result.Cleaned,
		PreferredReadReplica: kafka.NoBroker,
		Records:              wire.Chunk{Region: result.Region, Bytes: result.Data, Heavy: result.Heavy},
	}
	if result.Referral != replica.NoReferral {
		reply.PreferredReadReplica = result.ReadReplica
	}
	if result.Hold != nil {
		reply.Records.Hold = result.Hold
	}
	if c.isolation == replica.ReadCommitted && result.Err == nil || unknown(reply.ErrorCode) {
		reply.AbortedTransactions = abortedIn(result)
	}
	if len(result.Epochs) > 0 && result.Size() > 0 {
		reply.EpochStarts = result.Epochs
	}
	reply.DivergingEpoch = result.Diverging
	switch reply.ErrorCode {
	case kafka.NotLeaderOrFollower, kafka.FencedLeaderEpoch:
		if c.version >= fetchLeaderHintsFrom {
			state := c.handlers.namedPartition(c.conn, wanted.topic, wanted.id, wanted.partition)
			reply.CurrentLeader = c.hints.hint(c.handlers, c.conn, state)
		}
	case kafka.UnknownServerError, kafka.KafkaStorageError:
		c.handlers.logFailure("failed to serve fetch request", result.Err)
	}
	return reply
}

// unknown reports whether a code means that the partition does not exist or is not authorized. With these errors, the
// list of aborted transactions is empty instead of null.
func unknown(code kafka.Errno) bool {
	return code == kafka.UnknownTopicOrPartition || code == kafka.UnknownTopicID || code == kafka.TopicAuthorizationFailed
}

// noneAborted is returned to read_committed consumers if nothing was aborted: an empty list, where null would mean
// read_uncommitted.
var noneAborted = []wire.AbortedTransaction{}

// abortedIn returns the aborted transactions of a result for a read_committed consumer.
func abortedIn(result *replica.FetchResult) []wire.AbortedTransaction {
	if len(result.Aborted) == 0 {
		return noneAborted
	}
	aborted := make([]wire.AbortedTransaction, len(result.Aborted))
	for i, transaction := range result.Aborted {
		aborted[i] = wire.AbortedTransaction{ProducerID: transaction.ProducerID, FirstOffset: transaction.FirstOffset}
	}
	return aborted
}
