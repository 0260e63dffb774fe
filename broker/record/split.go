package record

import (
	"encoding/binary"
	"slices"
)

// From returns a new, uncompressed batch with the records of b at or after offset, which must be within b's offset
// range. The records keep their offsets, timestamps and sequences.
func (b Batch) From(offset int64) (Batch, error) {
	var records Iterator
	if err := records.Reset(b); err != nil {
		return nil, err
	}
	part, skipped, count := slices.Clone(b[:atRecords]), int32(offset-b.BaseOffset()), uint32(0)
	for records.Next() {
		r := records.Record()
		if r.OffsetDelta < skipped {
			continue
		}
		var headers []Header
		for key, value := range r.Headers() {
			headers = append(headers, Header{Key: string(key), Value: value})
		}
		part = appendRecord(part, r.OffsetDelta-skipped, r.TimestampDelta, r.Key, r.Value, headers)
		count++
	}
	part.SetBaseOffset(offset)
	part.setCodec(None)
	binary.BigEndian.PutUint32(part[atLastOffsetDelta:], uint32(b.LastOffsetDelta()-skipped))
	binary.BigEndian.PutUint32(part[atCount:], count)
	if b.BaseSequence() >= 0 {
		binary.BigEndian.PutUint32(part[atBaseSequence:], uint32(AddSequence(b.BaseSequence(), skipped)))
	}
	part.finish()
	return part, records.Err()
}
