package wire

import (
	"encoding/binary"

	"github.com/firnlog/firn/internal/epochs"
	"github.com/firnlog/firn/internal/kafka"
)

// FetchResponse is the response to a Fetch request.
type FetchResponse struct {
	ThrottleMs int32
	ErrorCode  kafka.Errno // the top-level error (v7 and later)
	SessionID  int32       // 0: no session
	Topics     []FetchTopicResponse
	// NodeEndpoints holds the addresses of the brokers named in CurrentLeader fields (v16 and later).
	NodeEndpoints []Endpoint
}

// FetchTopicResponse holds the results for the partitions of one topic: named by Name up to v12, by ID from v13 on.
type FetchTopicResponse struct {
	Name       string
	ID         kafka.TopicID
	Partitions []FetchPartitionResponse
}

// FetchPartitionResponse is the result for one partition.
type FetchPartitionResponse struct {
	Partition        int32
	ErrorCode        kafka.Errno
	HighWatermark    int64 // −1 if unknown, like the next two offsets
	LastStableOffset int64
	LogStartOffset   int64
	// AbortedTransactions lists the aborted transactions in Records, for a read_committed fetch. Nil is encoded as null.
	AbortedTransactions []AbortedTransaction
	// PreferredReadReplica is the replica to fetch from instead, or −1 (v11 and later).
	PreferredReadReplica kafka.BrokerID
	// Records holds whole record batches, as bytes or as a region of a log file. It may be empty. The encoded response
	// takes over its references.
	Records Chunk
	// DivergingEpoch tells a reader whose log has diverged where to truncate it (v12 and later, KIP-595).
	DivergingEpoch *epochs.End
	// Cleaned is the lowest offset up to which the replicas other than the requesting follower have compacted their logs
	// (v12 and later); 0 if unknown.
	Cleaned int64
	// EpochStarts tell a follower of a compacted partition where leader epochs start (v12 and later).
	EpochStarts epochs.History
	// CurrentLeader, if not nil, is the leader hint for NOT_LEADER_OR_FOLLOWER or FENCED_LEADER_EPOCH. It can be encoded
	// from v12 on, but the Fetch handler sets it only from v16 on.
	CurrentLeader *Leader
}

// AbortedTransaction identifies an aborted transaction by its producer id and first offset.
type AbortedTransaction struct {
	ProducerID  int64
	FirstOffset int64
}

// Versions of Fetch in which its response gained fields.
const (
	fetchLogStartFrom     = 5
	fetchSessionsFrom     = 7
	fetchReadReplicaFrom  = 11
	fetchEpochTagsFrom    = 12
	fetchTopicIDsFrom     = 13
	fetchNodeEndpointFrom = 16
)

// EncodeFetchResponse encodes a Fetch response of version 4 to 18 without copying records. All other fields are built
// in one buffer, which is split into chunks around the records. The caller must keep the total below 2 GiB.
func EncodeFetchResponse(version int16, correlationID int32, response *FetchResponse) *Response {
	sizeHint, records := response.sizeHint()
	e := fetchEncoder{
		appender: newFrame(mustAPI(KeyFetch).Flexible(version), sizeHint),
		version:  version,
		encoded:  NewResponse(),
	}
	if chunks := 2*records + 1; chunks > cap(e.encoded.chunks) {
		e.encoded.chunks = make([]Chunk, 0, chunks)
	}
	e.encoded.throttleMs = response.ThrottleMs
	e.encoded.countError(response.ErrorCode)
	e.int32(response.ThrottleMs)
	if version >= fetchSessionsFrom {
		e.errno(response.ErrorCode)
		e.int32(response.SessionID)
	}
	e.arrayLength(len(response.Topics))
	for i := range response.Topics {
		e.topic(&response.Topics[i])
	}
	if version >= fetchNodeEndpointFrom {
		e.endpointTags(response.NodeEndpoints)
	} else {
		e.noTags()
	}
	return e.assemble(correlationID)
}

// fetchEncoder builds a Fetch response whose chunks alternate between encoded fields (slices of dst) and record data.
type fetchEncoder struct {
	appender
	version int16
	encoded *Response
	start   int // position in dst of the bytes that are not yet in a chunk
}

func (e *fetchEncoder) topic(topic *FetchTopicResponse) {
	if e.version >= fetchTopicIDsFrom {
		e.uuid(topic.ID)
	} else {
		e.string(topic.Name)
	}
	e.arrayLength(len(topic.Partitions))
	for i := range topic.Partitions {
		e.partition(&topic.Partitions[i])
	}
	e.noTags()
}

func (e *fetchEncoder) partition(p *FetchPartitionResponse) {
	e.encoded.countError(p.ErrorCode)
	e.int32(p.Partition)
	e.errno(p.ErrorCode)
	e.int64(p.HighWatermark)
	e.int64(p.LastStableOffset)
	if e.version >= fetchLogStartFrom {
		e.int64(p.LogStartOffset)
	}
	if p.AbortedTransactions == nil {
		e.arrayLength(-1)
	} else {
		e.arrayLength(len(p.AbortedTransactions))
	}
	for i := range p.AbortedTransactions {
		e.int64(p.AbortedTransactions[i].ProducerID)
		e.int64(p.AbortedTransactions[i].FirstOffset)
		e.noTags()
	}
	if e.version >= fetchReadReplicaFrom {
		e.int32(int32(p.PreferredReadReplica))
	}
	e.bytesLength(p.Records.Size())
	if p.Records.Size() > 0 {
		e.cut()
	}
	e.encoded.AppendChunk(p.Records)
	e.partitionTags(p)
}

func (e *fetchEncoder) partitionTags(p *FetchPartitionResponse) {
	if e.version < fetchEpochTagsFrom {
		return
	}
	var count uint32
	if p.DivergingEpoch != nil {
		count++
	}
	if p.CurrentLeader != nil {
		count++
	}
	if p.Cleaned > 0 {
		count++
	}
	if len(p.EpochStarts) > 0 {
		count++
	}
	e.uvarint(count)
	if p.DivergingEpoch != nil {
		e.tag(0, 4+8+1)
		e.int32(int32(p.DivergingEpoch.Epoch))
		e.int64(p.DivergingEpoch.EndOffset)
		e.noTags()
	}
	if p.CurrentLeader != nil {
		e.leaderTag(1, *p.CurrentLeader)
	}
	if p.Cleaned > 0 {
		e.tag(cleanedTag, 8)
		e.int64(p.Cleaned)
	}
	if len(p.EpochStarts) > 0 {
		e.epochStarts(p.EpochStarts)
	}
}

// cut adds the bytes encoded since the previous cut to the response as a chunk.
func (e *fetchEncoder) cut() {
	e.encoded.AppendChunk(Chunk{Bytes: e.dst[e.start:]})
	e.start = len(e.dst)
}

// assemble adds the last bytes and fills in the header.
func (e *fetchEncoder) assemble(correlationID int32) *Response {
	e.cut()
	// dst may have been reallocated, so point the byte chunks (every second one) at the final buffer.
	start := 0
	for i := 0; i < len(e.encoded.chunks); i += 2 {
		end := start + len(e.encoded.chunks[i].Bytes)
		e.encoded.chunks[i].Bytes = e.dst[start:end:end]
		start = end
	}
	binary.BigEndian.PutUint32(e.dst, uint32(e.encoded.size-lengthPrefixSize))
	binary.BigEndian.PutUint32(e.dst[lengthPrefixSize:], uint32(correlationID))
	return e.encoded
}

// sizeHint estimates the encoded size without records, so that the buffer is allocated only once. It also counts the
// partitions with records.
func (r *FetchResponse) sizeHint() (size, records int) {
	size = 64
	for i := range r.Topics {
		topic := &r.Topics[i]
		size += 24 + len(topic.Name)
		for j := range topic.Partitions {
			size += 80 + 17*len(topic.Partitions[j].AbortedTransactions)
			if topic.Partitions[j].Records.Size() > 0 {
				records++
			}
		}
	}
	return size, records
}
