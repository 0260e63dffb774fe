package record

// Iterator iterates over the records of a batch. Reusing it for further batches saves allocating buffers and
// decompressors. It is not safe for concurrent use. The zero value is ready.
type Iterator struct {
	// MaxDecompressed limits the decompressed size of a batch, in bytes. 0 means 1 GiB, the same limit as in Validator.
	MaxDecompressed int64

	batch     Batch
	source    source
	buffer    []byte // holds the decompressed records
	encoded   []byte // all records, encoded but uncompressed
	records   cursor
	remaining int32
	record    Record
	lastDelta int32
	err       error
}

// maxKeptRecords is the size in bytes of the largest record buffer that an Iterator or Filter reuses for the next
// batch. Typical batches decompress to less.
const maxKeptRecords = 16 << 20

// Reset starts iterating over a batch. The records of an uncompressed batch alias it; decompressed records are valid
// until the next Reset. The checksum is not verified.
func (it *Iterator) Reset(b Batch) error {
	it.batch, it.remaining, it.lastDelta, it.err = b, b.Count(), -1, nil
	encoded := b.Records()
	if b.Codec() != None {
		if cap(it.buffer) > maxKeptRecords {
			it.buffer = nil
		}
		limit := it.MaxDecompressed
		if limit == 0 {
			limit = maxDecompressed
		}
		var err error
		it.buffer, err = it.source.appendAll(it.buffer[:0], b.Codec(), encoded, limit)
		if err != nil {
			it.remaining = 0
			it.err = &CorruptError{Position: atRecords, Reason: "cannot be decompressed: " + err.Error()}
			return it.err
		}
		encoded = it.buffer
	}
	it.encoded = encoded
	it.records = cursor{piece: encoded}
	return nil
}

// Next advances to the next record. It returns false at the end or on an error; see Err.
func (it *Iterator) Next() bool {
	if it.err != nil {
		return false
	}
	if it.remaining <= 0 {
		if !it.records.atEnd() {
			it.corrupt(it.records.reason)
		}
		return false
	}
	it.remaining--
	if !it.records.next(&it.record) {
		return it.corrupt(it.records.reason)
	}
	if delta := it.record.OffsetDelta; delta <= it.lastDelta || delta > it.batch.LastOffsetDelta() {
		return it.corrupt(reasonOffsetDelta)
	}
	it.lastDelta = it.record.OffsetDelta
	return true
}

func (it *Iterator) corrupt(reason string) bool {
	it.err = &CorruptError{Position: atRecords, Reason: recordReason(it.batch.Count()-it.remaining, reason)}
	return false
}

// Encoded returns all records of the batch, decompressed but not decoded.
func (it *Iterator) Encoded() []byte { return it.encoded }

// Record is the current record; it is overwritten by Next.
func (it *Iterator) Record() *Record { return &it.record }

// Offset is the current record's offset.
func (it *Iterator) Offset() int64 { return it.batch.BaseOffset() + int64(it.record.OffsetDelta) }

// Timestamp is the current record's timestamp, or the batch's under LogAppendTime.
func (it *Iterator) Timestamp() int64 { return it.batch.timestamp(&it.record) }

// Err returns the *CorruptError that ended the iteration, or nil.
func (it *Iterator) Err() error { return it.err }
