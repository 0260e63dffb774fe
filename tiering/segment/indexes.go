package segment

import (
	"encoding/binary"

	"github.com/firnlog/firn/broker/record"
)

// indexBytes is the minimum distance between indexed batches, the same as the default index.interval.bytes.
const indexBytes = 4096

// Indexes builds a segment's offset and time indexes, in Kafka's file formats.
type Indexes struct {
	Offsets, Times   []byte
	last             int64 // position of the last batch that has an entry
	begun            bool
	timestamp        int64 // the largest timestamp so far
	offset           int64 // last offset of the batch with that timestamp
	indexedTimestamp int64 // the largest timestamp in the time index
}

// Add records the batch at a byte position, and adds index entries if it is at least indexBytes past the last indexed
// batch. Offsets are stored relative to base. The first batch, which may begin below base, never gets an entry, because
// lookups start there by default.
func (x *Indexes) Add(batch record.Batch, position, base int64) {
	if !x.begun {
		x.begun, x.timestamp, x.indexedTimestamp = true, -1, -1
	} else if position-x.last >= indexBytes && batch.BaseOffset() >= base {
		x.last = position
		if x.timestamp > x.indexedTimestamp {
			x.Times = binary.BigEndian.AppendUint64(x.Times, uint64(x.timestamp))
			x.Times = binary.BigEndian.AppendUint32(x.Times, uint32(x.offset-base))
			x.indexedTimestamp = x.timestamp
		}
		x.Offsets = binary.BigEndian.AppendUint32(x.Offsets, uint32(batch.BaseOffset()-base))
		x.Offsets = binary.BigEndian.AppendUint32(x.Offsets, uint32(position))
	}
	if batch.Count() > 0 && batch.MaxTimestamp() > x.timestamp {
		x.timestamp, x.offset = batch.MaxTimestamp(), batch.LastOffset()
	}
}
