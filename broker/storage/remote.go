package storage

import (
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/vfs"
)

// RemoteReadRequest is the counterpart of ReadRequest for reading whole batches from remote segments.
type RemoteReadRequest struct {
	// Offset is where the read begins. The result starts with the batch that contains it.
	Offset int64
	// MaxBytes limits the result. With AtLeastOne, the first batch is returned even if it is larger (KIP-74).
	MaxBytes   int
	AtLeastOne bool
	// UpTo is the exclusive upper bound of the read: the high watermark or the last stable offset.
	UpTo int64
	// Consumer is a comparable value that identifies the reader, so that object store requests and memory can be shared
	// equally among readers.
	Consumer any
	// Claim reserves space in the fetch response. It is set for a read that may outlive its fetch. The read calls Claim
	// with the size of its records once they are loaded. If Claim returns false, the result is empty and the records stay
	// in memory for the consumer's next read. Before it blocks, a read calls Claim(0) to release its reserved space.
	Claim func(bytes int) bool
}

// RemotePoll describes a partition of a fetch request that is served from remote segments.
type RemotePoll struct {
	Partition kafka.TopicIDPartition
	Offset    int64
	MaxBytes  int
	// ReadyBytes is an output: the approximate number of bytes that a read could return without a download.
	ReadyBytes int
}

// RemoteReadResult holds the batches of a remote read, either in memory (Data) or as a range of a file (Region), never
// both. They stay valid until Release, which the caller must call exactly once. Region needs no separate release.
type RemoteReadResult struct {
	Data        []byte
	Region      vfs.Region
	FirstOffset int64
	NextOffset  int64
	// Aborted lists the aborted transactions that overlap the batches at or after the requested offset, ordered by first
	// offset.
	Aborted []AbortedTransaction
	Release func()
}

// Size is the number of bytes of records.
func (r *RemoteReadResult) Size() int { return len(r.Data) + int(r.Region.Size()) }
