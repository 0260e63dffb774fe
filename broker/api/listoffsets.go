package api

import (
	"context"
	"errors"
	"math"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
	"golang.org/x/sync/errgroup"

	"github.com/firnlog/firn/broker/auth/acl"
	"github.com/firnlog/firn/broker/replica"
	"github.com/firnlog/firn/broker/wire"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/security/access"
	"github.com/firnlog/firn/internal/system/watchdog"
	"github.com/firnlog/firn/internal/tagged"
)

// partitionsAtOnce is how many partitions of one request may wait for the object store at a time. It equals the
// store's limit on concurrent requests.
const partitionsAtOnce = 64

// listOffsets serves ListOffsets v1–v11. It looks up offsets by timestamp, including the special values −1 latest, −2
// earliest, −3 max timestamp (KIP-734), −4 earliest local (KIP-405), −5 latest tiered (KIP-1005) and −6 earliest
// pending upload (KIP-1023). A lookup that can reach the log end first waits until earlier appends are committed.
// Lookups in the object store do not block the connection's reader, and have their own timeout (KAFKA-15859).
func (h *Handlers) listOffsets(req *wire.Request, request *kmsg.ListOffsetsRequest) wire.Reply {
	var denied []kmsg.ListOffsetsResponseTopic
	request.Topics, denied = topicsToList(h.caller(req), request.Topics)
	timeout := h.options.RemoteListOffsetsTimeout()
	if own, set := ownTimeout(request); set {
		timeout = min(timeout, own)
	}
	var written ownWrites
	var linked linkedEnds
	for i := range request.Topics {
		for j := range request.Topics[i].Partitions {
			asked := &request.Topics[i].Partitions[j]
			if query, wanted := tagged.SkipsAsked(asked); wanted {
				// Replace the tagged field with a copy: it aliases the request's buffer, which is reused before the lookup runs.
				tagged.AskSkips(asked, query)
			}
			if h.options.Audit.LogsReads() && asksLookup(*asked) {
				if topic, found := h.options.Metadata.Image().TopicInfo(request.Topics[i].Topic); found {
					h.auditRead(req.Conn, req.Key, topic.Name)
				}
			}
			tagged.DetachLookup(asked)
			p, err := h.partition(request.Topics[i].Topic, asked.Partition)
			if err == nil && reachesToTheEnd(asked.Timestamp) && p.Behind() {
				written.add(p, p.AwaitTarget())
			}
			if err == nil && asked.Timestamp == replica.TimestampLatest && request.ReplicaID != debuggingReplica {
				linked.add(req, p)
			}
		}
	}
	reply := later(req, func(ctx context.Context) kmsg.Response {
		resp := h.listAll(ctx, request, &written, linked.behind(ctx, h))
		resp.Topics = append(resp.Topics, denied...)
		return resp
	})
	reply.Wait = written.await(h.options.Replicas, timeout)
	return reply
}

// ownTimeout returns the request's timeout field (KIP-1075), and whether the client has set it.
func ownTimeout(request *kmsg.ListOffsetsRequest) (timeout time.Duration, set bool) {
	return time.Duration(request.TimeoutMillis) * time.Millisecond, request.Version >= 10 && request.TimeoutMillis > 0
}

// reachesToTheEnd reports whether the result for a timestamp may depend on the newest record.
func reachesToTheEnd(timestamp int64) bool {
	return timestamp >= 0 || timestamp == replica.TimestampLatest || timestamp == replica.TimestampMax
}

func (h *Handlers) listAll(ctx context.Context, request *kmsg.ListOffsetsRequest, written *ownWrites,
	behind map[kafka.TopicPartition]bool,
) *kmsg.ListOffsetsResponse {
	resp := kmsg.NewPtrListOffsetsResponse()
	var searches []offsetLookUp
	for i := range request.Topics {
		asked := &request.Topics[i]
		if len(asked.Partitions) == 0 {
			continue
		}
		topic := kmsg.NewListOffsetsResponseTopic()
		topic.Topic = asked.Topic
		// The look-ups point into this slice, so it must not grow.
		topic.Partitions = make([]kmsg.ListOffsetsResponseTopicPartition, 0, len(asked.Partitions))
		named := map[int32]int{}
		for j := range asked.Partitions {
			named[asked.Partitions[j].Partition]++
		}
		for j := range asked.Partitions {
			one := &asked.Partitions[j]
			switch {
			case named[one.Partition] < 0:
				continue // a duplicate that already has its result
			case named[one.Partition] > 1:
				named[one.Partition] = -1
				topic.Partitions = append(topic.Partitions, notListed(one.Partition, kafka.InvalidRequest))
			case one.Timestamp < 0 && request.Version < specialTimestampFrom(one.Timestamp):
				topic.Partitions = append(topic.Partitions, notListed(one.Partition, kafka.UnsupportedVersion))
			default:
				topic.Partitions = append(topic.Partitions, notListed(one.Partition, kafka.None))
				lookUp := offsetLookUp{asked: one, response: &topic.Partitions[len(topic.Partitions)-1]}
				var err error
				if lookUp.partition, err = h.partition(asked.Topic, one.Partition); err == nil {
					err = written.unseen(lookUp.partition)
				}
				switch {
				case err != nil:
					lookUp.fail(request, err)
				case behind[lookUp.partition.TopicPartition()]:
					lookUp.fail(request, kafka.OffsetNotAvailable)
				case replica.SearchesRecords(one.Timestamp) || asksSkips(one) || asksLookup(*one):
					searches = append(searches, lookUp)
				default:
					h.listOne(ctx, request, lookUp)
				}
			}
		}
		resp.Topics = append(resp.Topics, topic)
	}
	if len(searches) > 0 {
		h.searchAll(ctx, request, searches)
	}
	return resp
}

func asksSkips(partition *kmsg.ListOffsetsRequestTopicPartition) bool {
	_, asked := tagged.SkipsAsked(partition)
	return asked
}

func asksLookup(partition kmsg.ListOffsetsRequestTopicPartition) bool {
	_, asked := tagged.LookupAsked(&partition)
	return asked
}

// offsetLookUp is one partition entry of a ListOffsets request, with a pointer to its entry in the response.
type offsetLookUp struct {
	partition *replica.Partition
	asked     *kmsg.ListOffsetsRequestTopicPartition
	response  *kmsg.ListOffsetsResponseTopicPartition
}

func (l offsetLookUp) fail(request *kmsg.ListOffsetsRequest, err error) {
	code := kafka.CodeOf(err)
	switch {
	case code == kafka.OffsetNotAvailable && request.Version < offsetNotAvailableFrom:
		code = kafka.LeaderNotAvailable
	case code == kafka.UnknownServerError && errors.Is(err, context.DeadlineExceeded):
		code = kafka.RequestTimedOut
	}
	*l.response = notListed(l.asked.Partition, code)
}

// searchAll runs the lookups that must search records. Lookups in tiered partitions run in parallel. The broker's
// timeout restarts after each successful tiered lookup, so that a request does not exceed it merely by having many
// partitions. The request's own timeout does not restart.
func (h *Handlers) searchAll(ctx context.Context, request *kmsg.ListOffsetsRequest, searches []offsetLookUp) {
	if timeout, set := ownTimeout(request); set {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, timeout)
		defer cancel()
	}
	ctx, cancel := watchdog.WithTimeout(h.inFlow(ctx, request), h.options.RemoteListOffsetsTimeout())
	defer cancel()
	var remote errgroup.Group
	remote.SetLimit(partitionsAtOnce)
	for _, lookUp := range searches {
		if !lookUp.partition.ShowsRemote() {
			h.listOne(ctx, request, lookUp)
			continue
		}
		remote.Go(func() error {
			h.listOne(ctx, request, lookUp)
			if lookUp.response.ErrorCode == 0 {
				watchdog.Progress(ctx)
			}
			return nil
		})
	}
	_ = remote.Wait() // the errors are in the response
}

// inFlow returns a context that gives the request its own fair share of the object store (Options.WithFlow).
func (h *Handlers) inFlow(ctx context.Context, request kmsg.Request) context.Context {
	if h.options.WithFlow == nil {
		return ctx
	}
	return h.options.WithFlow(ctx, request)
}

func (h *Handlers) listOne(ctx context.Context, request *kmsg.ListOffsetsRequest, lookUp offsetLookUp) {
	p, asked, result := lookUp.partition, lookUp.asked, lookUp.response
	found, err := p.FindOffset(ctx, replica.OffsetQuery{
		Timestamp:          asked.Timestamp,
		CurrentLeaderEpoch: kafka.LeaderEpoch(asked.CurrentLeaderEpoch),
		Isolation:          replica.Isolation(request.IsolationLevel),
		Debugging:          request.ReplicaID == debuggingReplica,
		Markers:            tagged.MarkersAsked(asked),
	})
	if err != nil {
		lookUp.fail(request, err)
		h.options.Logger.Debug("failed to look up offset",
			"topic", p.TopicPartition().Topic, "partition", asked.Partition, "err", err)
		return
	}
	result.Offset, result.Timestamp, result.LeaderEpoch = found.Offset, found.Timestamp, int32(found.Epoch)
	h.addRetainedFrom(ctx, lookUp)
	if query, wanted := tagged.SkipsAsked(asked); wanted && found.Offset >= 0 {
		skips, err := p.Skips(ctx, found.Offset, query)
		if err != nil {
			lookUp.fail(request, err)
			return
		}
		tagged.AddSkips(result, skips)
	}
	if lookup, wanted := tagged.LookupAsked(asked); wanted {
		lookup.Where = tagged.ConditionAsked(asked)
		answer, err := p.Lookup(ctx, lookup)
		if err != nil { // the client scans the rest, which may well be on the local disk
			h.options.Logger.Debug("failed to look up the index",
				"topic", p.TopicPartition().Topic, "partition", asked.Partition, "err", err)
		}
		tagged.AddAnswer(result, answer)
	}
	if !tagged.Asked(&request.UnknownTags) {
		return
	}
	tagged.AddFollowers(result, followersOf(p))
	if asked.Timestamp == replica.TimestampEarliest && request.ReplicaID != debuggingReplica {
		start, err := p.KeptStart(h.options.Metadata.ElapsedMs())
		if err != nil {
			lookUp.fail(request, err)
			return
		}
		tagged.AddKeptStart(result, start)
	}
}

// addRetainedFrom tells a command that asks what retention counts where retention would stop, if that is known.
func (h *Handlers) addRetainedFrom(ctx context.Context, l offsetLookUp) {
	if h.options.RetainedFrom == nil || l.asked.Timestamp < 0 || !tagged.MarkersAsked(l.asked) {
		return
	}
	if start, err := h.options.RetainedFrom(ctx, l.partition.TopicPartition(), l.asked.Timestamp); err == nil {
		tagged.AddRetainedFrom(l.response, start)
	}
}

// debuggingReplica is the replica id with which a tool queries a replica's own log, even if that replica is not the
// leader.
const debuggingReplica = -2

// offsetNotAvailableFrom is the first ListOffsets version that supports the OFFSET_NOT_AVAILABLE error (KIP-207).
const offsetNotAvailableFrom = 5

// notListed returns a partition response with an error code and no offset.
func notListed(partition int32, code kafka.Errno) kmsg.ListOffsetsResponseTopicPartition {
	result := kmsg.NewListOffsetsResponseTopicPartition()
	result.Partition, result.ErrorCode = partition, int16(code)
	result.Offset, result.Timestamp, result.LeaderEpoch = -1, -1, -1
	return result
}

// specialTimestampFrom returns the first version of ListOffsets that supports a special (negative) timestamp.
func specialTimestampFrom(timestamp int64) int16 {
	switch timestamp {
	case replica.TimestampLatest, replica.TimestampEarliest:
		return 1
	case replica.TimestampMax:
		return 7
	case replica.TimestampEarliestLocal:
		return 8
	case replica.TimestampLatestTiered:
		return 9
	case replica.TimestampEarliestPending:
		return 11
	}
	return math.MaxInt16 // no version supports it
}

// partition returns this broker's replica of a partition.
func (h *Handlers) partition(topic string, partition int32) (*replica.Partition, error) {
	return h.options.Replicas.Partition(kafka.TopicPartition{Topic: topic, Partition: partition})
}

// topicsToList returns the topics that the caller may describe, and error responses for the others. ClusterAction
// allows all topics, because brokers query each other for consumer lag. An index lookup requires Read instead, because
// it reveals whether a key exists.
func topicsToList(c caller, topics []kmsg.ListOffsetsRequestTopic) (
	allowed []kmsg.ListOffsetsRequestTopic, denied []kmsg.ListOffsetsResponseTopic,
) {
	allowed = topics[:0]
	for _, asked := range topics {
		var err error
		if slices.ContainsFunc(asked.Partitions, asksLookup) {
			err = c.need(access.Read, acl.Topic(asked.Topic))
		} else {
			err = c.needTopicOr(access.ClusterAction, access.Describe, asked.Topic)
		}
		if err == nil {
			allowed = append(allowed, asked)
			continue
		}
		topic := kmsg.ListOffsetsResponseTopic{Topic: asked.Topic}
		for _, one := range asked.Partitions {
			topic.Partitions = append(topic.Partitions, notListed(one.Partition, kafka.TopicAuthorizationFailed))
		}
		denied = append(denied, topic)
	}
	return allowed, denied
}
