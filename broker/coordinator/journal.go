package coordinator

import (
	"context"

	"github.com/firnlog/firn/internal/epochs"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/wirestring"
)

// Record is one record of a journal.
type Record struct {
	Key   []byte
	Value []byte // nil for a tombstone, which deletes the key

	tooLong bool // Value is nil because it could not be encoded
}

// NewRecord returns a record whose value is a message of kmsg. If one of its strings is too long to encode,
// Shard.Append rejects the record, which would otherwise be a tombstone.
func NewRecord(key []byte, value wirestring.Message) Record {
	encoded := value.AppendTo(nil)
	return Record{Key: key, Value: encoded, tooLong: encoded == nil}
}

// Producer identifies the transactional producer of a batch.
type Producer struct {
	ID    int64
	Epoch int16
	Guard Guard
}

// Guard is the verification guard, which shows that a transaction was verified with its coordinator (KIP-890). It is
// zero for a transaction that is already open in the journal.
type Guard uint64

// Bounds are the offsets of a journal. Starts are inclusive, and ends exclusive.
type Bounds struct {
	Start         int64 // the log start offset
	HighWatermark int64
	End           int64 // the log end offset
	Cleaned       int64 // below it the log cleaner may have removed tombstones
	Replicated    bool  // another broker has a replica
	// This replica has been in the ISR, without a restart, since the first leader epoch, so it has every committed record.
	AlwaysInSync bool
	// This leader has lost the controller and its in-sync followers, so a successor may have newer records.
	CutOff bool
}

// Journal is this broker's replica of one partition of an internal topic.
type Journal interface {
	// Append writes records as one batch on the leader, and returns the offset after the batch. The batch is transactional
	// if producer is not nil. After an error, nothing was appended. Errors include NOT_LEADER_OR_FOLLOWER,
	// MESSAGE_TOO_LARGE, RECORD_LIST_TOO_LARGE, NOT_ENOUGH_REPLICAS and KAFKA_STORAGE_ERROR.
	Append(producer *Producer, records []Record) (end int64, err error)
	// Read returns whole batches below the high watermark, starting with the batch that contains offset. It returns up to
	// maxBytes, but includes the first batch even if it is larger. At the high watermark it returns no data.
	Read(ctx context.Context, offset int64, maxBytes int) ([]byte, error)
	// Bounds returns the journal's current offsets, or the zero value if its log is not open.
	Bounds() Bounds
	// EpochEnd returns the largest leader epoch at or below epoch, and its end offset, like OffsetForLeaderEpoch.
	EpochEnd(epoch kafka.LeaderEpoch) epochs.End
}

// Store is the part of the state database that holds the views.
type Store interface {
	// Get returns the value of key, or nil when there is none.
	Get(key []byte) ([]byte, error)
	// Scan visits all keys with a prefix in order. Key and value are valid during the visit only.
	Scan(prefix []byte, visit func(key, value []byte) error) error
	// Write applies changes atomically, even across a crash. They are visible immediately, and become durable
	// asynchronously, in the order of the Write calls.
	Write(changes []Change) error
}

// Change sets a key in a Store, or deletes it if Value is nil.
type Change struct{ Key, Value []byte }
