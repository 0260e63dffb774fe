package wire

import (
	"encoding/binary"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/internal/heavy"
	"github.com/firnlog/firn/internal/vfs"
	"github.com/firnlog/firn/internal/wirestring"
)

// Chunk is a piece of a response: either bytes in memory, or a region of a file. At most one of Bytes and Region is
// set.
type Chunk struct {
	Bytes  []byte
	Region vfs.Region
	// Hold, if not nil, keeps Bytes valid, for example in the cache of remote data. It is released together with the
	// response.
	Hold vfs.Holder
	// Heavy, if not nil, is the background work budget that throttles the sending of this chunk. The code that allocated
	// Bytes is then responsible for limiting their memory.
	Heavy *heavy.Budget
}

// Size is the number of bytes the chunk puts on the wire.
func (c Chunk) Size() int64 { return int64(len(c.Bytes)) + c.Region.Size() }

// Response is one whole response frame, length prefix included, as a list of chunks.
type Response struct {
	chunks []Chunk
	size   int64
	// Initial storage for chunks, so that a Fetch of one partition (header, records, trailer) need not allocate.
	inline [3]Chunk

	throttleMs   int32
	throttleAt   int32 // position of throttleMs in the frame of a Produce response
	errors       []ErrorCount
	inlineErrors [2]ErrorCount
}

// NewResponse makes an empty response.
func NewResponse() *Response {
	r := &Response{}
	r.chunks = r.inline[:0]
	return r
}

// AppendChunk adds a chunk and takes over its references. An empty chunk is released at once.
func (r *Response) AppendChunk(chunk Chunk) {
	size := chunk.Size()
	if size == 0 {
		chunk.release()
		return
	}
	r.chunks = append(r.chunks, chunk)
	r.size += size
}

// Chunks returns the chunks in sending order. They belong to the response.
func (r *Response) Chunks() []Chunk { return r.chunks }

// Size is the number of bytes of the frame, the length prefix included.
func (r *Response) Size() int64 { return r.size }

// BytesInMemory returns the size of the response's in-memory chunks, which excludes file regions. It returns 0 for a
// nil response.
func (r *Response) BytesInMemory() int64 {
	if r == nil {
		return 0
	}
	var size int64
	for i := range r.chunks {
		size += int64(len(r.chunks[i].Bytes))
	}
	return size
}

// HeavyBytesInMemory returns the part of BytesInMemory in chunks that have Heavy set.
func (r *Response) HeavyBytesInMemory() (size int64) {
	for i := range r.chunks {
		if r.chunks[i].Heavy != nil {
			size += int64(len(r.chunks[i].Bytes))
		}
	}
	return size
}

// Throttle returns how long the response tells the client to wait before its next request (throttle_time_ms). The
// server stops reading from the connection for that time, so a client gains nothing by ignoring it (KIP-219).
func (r *Response) Throttle() time.Duration { return time.Duration(r.throttleMs) * time.Millisecond }

// Release releases all references that the chunks hold. Call it after the last use. A second call does nothing.
func (r *Response) Release() {
	if r == nil {
		return
	}
	chunks := r.chunks
	r.chunks, r.size = nil, 0
	for i := range chunks {
		chunks[i].release()
		chunks[i] = Chunk{}
	}
}

func (c Chunk) release() {
	c.Region.Release()
	if c.Hold != nil {
		c.Hold.Release()
	}
}

const (
	lengthPrefixSize   = 4
	responseHeaderSize = lengthPrefixSize + 4 // length, correlation id
)

// EncodeResponse encodes a kmsg response with its header. The header is version 1, with an empty list of tagged fields,
// if the body is flexible. ApiVersions always uses header version 0, because a client must be able to read it before it
// knows which versions the broker supports. Strings that are too long for the protocol are truncated.
func EncodeResponse(version int16, correlationID int32, body kmsg.Response) *Response {
	body.SetVersion(version)
	frame := make([]byte, responseHeaderSize, 256)
	if body.IsFlexible() && body.Key() != KeyApiVersions {
		frame = append(frame, 0)
	}
	r := finishFrame(wirestring.AppendTruncated(frame, body), correlationID)
	r.countErrors(body)
	if throttling, ok := body.(kmsg.ThrottleResponse); ok {
		r.throttleMs, _ = throttling.Throttle()
	}
	return r
}

// finishFrame fills in the length and correlation id of a contiguous frame, and wraps it in a Response.
func finishFrame(frame []byte, correlationID int32) *Response {
	binary.BigEndian.PutUint32(frame, uint32(len(frame)-lengthPrefixSize))
	binary.BigEndian.PutUint32(frame[lengthPrefixSize:], uint32(correlationID))
	r := NewResponse()
	r.AppendChunk(Chunk{Bytes: frame})
	return r
}
