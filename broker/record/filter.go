package record

import (
	"encoding/binary"

	"github.com/firnlog/firn/internal/invariant"
)

// Filter rewrites batches without some of their records, for compaction. Reusing it saves allocating buffers and
// codecs. It is not safe for concurrent use. The zero value is ready.
type Filter struct {
	records    Iterator
	compressor compressor
	kept       []span // byte ranges of the records to keep
	encoded    []byte // buffers the kept records before they are compressed
	shown      [ChooserRecords]shownRecord
	keep       [ChooserRecords]bool
}

// ChooserRecords is the maximum number of See calls before each Choose call.
const ChooserRecords = 128

// Chooser decides which records of a batch to keep. Filter passes it the records in groups of up to ChooserRecords: it
// calls See for each record, and then Choose once, so that the Chooser can batch its lookups.
type Chooser interface {
	// See receives a record and its index in the current group. r is valid only during the call.
	See(at int, r *Record)
	// Choose sets keep[i], initially false, for each record of the group to keep.
	Choose(keep []bool)
}

// All is the Chooser that keeps every record.
type All struct{}

// See implements Chooser.
func (All) See(int, *Record) {}

// Choose implements Chooser.
func (All) Choose(keep []bool) {
	for i := range keep {
		keep[i] = true
	}
}

// shownRecord holds the details of a record that Filter retains between the calls to See and Choose.
type shownRecord struct {
	encoded   span
	timestamp int64
	tombstone bool
}

// span is the byte range [start, end) in the uncompressed records of a batch.
type span struct{ start, end int }

// FilterOptions control how one batch is filtered.
type FilterOptions struct {
	// Choose selects the records to keep. If it is nil, all records are dropped without being read.
	Choose Chooser
	// Level is the compression level for the batch's codec, as in compression.CODEC.level. 0 selects the codec's default.
	Level int
	// RetainEmpty keeps the batch's header if all its records are dropped. Otherwise such a batch is omitted.
	RetainEmpty bool
	// DeleteHorizon is the time, in Unix milliseconds, from which tombstones may be removed (KIP-534). It is set in a
	// batch that keeps a tombstone and has no horizon yet. NoTimestamp sets none.
	DeleteHorizon int64
	// NeedsHorizon sets the delete horizon even if no tombstone is kept. It is used for the marker of a transaction that
	// has no records left.
	NeedsHorizon bool
}

// Filtered is the result of filtering a batch.
type Filtered struct {
	Records   int32 // number of records kept
	Unchanged bool  // the batch was copied byte for byte
}

// Append appends the filtered batch to dst. Kept records retain their offsets, timestamps, keys, values and headers.
// The batch retains its offset range, producer, leader epoch and attributes, except that it may gain a delete horizon,
// and loses its codec and horizon if it becomes empty. The checksum is not verified. An error is a *CorruptError, and
// leaves dst unchanged.
func (f *Filter) Append(dst []byte, b Batch, opts FilterOptions) ([]byte, Filtered, error) {
	if opts.Choose == nil {
		return appendEmpty(dst, b, opts)
	}
	verdict, err := f.decide(b, opts.Choose)
	if err != nil {
		return dst, Filtered{}, err
	}
	if verdict.records == 0 {
		return appendEmpty(dst, b, opts)
	}
	setHorizon := (verdict.tombstones || opts.NeedsHorizon) && !b.HasDeleteHorizon() && opts.DeleteHorizon != NoTimestamp
	if verdict.records == b.Count() && !setHorizon {
		return append(dst, b...), Filtered{Records: verdict.records, Unchanged: true}, nil
	}
	start := len(dst)
	dst = f.appendKept(dst, b, setHorizon, opts)
	rewritten := Batch(dst[start:])
	binary.BigEndian.PutUint32(rewritten[atCount:], uint32(verdict.records))
	if b.TimestampType() == CreateTime {
		binary.BigEndian.PutUint64(rewritten[atMaxTimestamp:], uint64(verdict.maxTimestamp))
	}
	rewritten.finish()
	return dst, Filtered{Records: verdict.records}, nil
}

// finish sets the length and the checksum.
func (b Batch) finish() {
	binary.BigEndian.PutUint32(b[atLength:], uint32(len(b)-LogOverhead))
	b.updateCRC()
}

// verdict summarizes the kept records of a batch.
type verdict struct {
	records      int32 // number of kept records
	tombstones   bool  // a tombstone is kept
	maxTimestamp int64 // largest timestamp of a kept record
}

// decide runs the Chooser and records the kept byte ranges in f.kept, merging adjacent ones.
func (f *Filter) decide(b Batch, choose Chooser) (verdict, error) {
	v := verdict{maxTimestamp: NoTimestamp}
	f.kept = f.kept[:0]
	if err := f.records.Reset(b); err != nil {
		return v, err
	}
	for shown := len(f.shown); shown == len(f.shown); {
		shown = f.show(b.BaseTimestamp(), choose)
		keep := f.keep[:shown]
		clear(keep)
		choose.Choose(keep)
		for i, kept := range keep {
			if r := &f.shown[i]; kept {
				v.records++
				v.tombstones = v.tombstones || r.tombstone
				v.maxTimestamp = max(v.maxTimestamp, r.timestamp)
				f.noteKept(r.encoded)
			}
		}
	}
	return v, f.records.Err()
}

// show passes up to ChooserRecords further records to choose.See, and returns their number. A smaller number means that
// the iteration has ended.
func (f *Filter) show(baseTimestamp int64, choose Chooser) (shown int) {
	position := func() int { return len(f.records.encoded) - len(f.records.records.piece) }
	for start := position(); shown < len(f.shown) && f.records.Next(); shown++ {
		r, end := &f.records.record, position()
		f.shown[shown] = shownRecord{
			encoded: span{start, end}, timestamp: baseTimestamp + r.TimestampDelta, tombstone: r.Value == nil,
		}
		choose.See(shown, r)
		start = end
	}
	return shown
}

func (f *Filter) noteKept(encoded span) {
	if last := len(f.kept) - 1; last >= 0 && f.kept[last].end == encoded.start {
		f.kept[last].end = encoded.end
		return
	}
	f.kept = append(f.kept, encoded)
}

// appendKept appends the header of b and the records in f.kept to dst, compressed with b's codec. The base offset does
// not change, so the records are copied verbatim, unless setHorizon makes their timestamp deltas relative to the delete
// horizon.
func (f *Filter) appendKept(dst []byte, b Batch, setHorizon bool, opts FilterOptions) []byte {
	header := len(dst)
	dst = append(dst, b[:HeaderSize]...)
	codec := b.Codec()
	into := dst
	if codec != None {
		into = f.encoded[:0]
	}
	shift := int64(0)
	if setHorizon {
		shift = b.BaseTimestamp() - opts.DeleteHorizon
		dst[header+atAttributes+1] |= deleteHorizonBit
		binary.BigEndian.PutUint64(dst[header+atBaseTimestamp:], uint64(opts.DeleteHorizon))
	}
	for _, s := range f.kept {
		if records := f.records.encoded[s.start:s.end]; setHorizon {
			into = appendShifted(into, records, shift)
		} else {
			into = append(into, records...)
		}
	}
	if codec == None {
		return into
	}
	f.encoded = into
	if cap(into) > maxKeptRecords {
		f.encoded = nil
	}
	dst, err := f.compressor.append(dst, into, codec, opts.Level)
	invariant.Check(err == nil, "compress into memory with %s: %v", codec, err)
	return dst
}

// appendShifted appends encoded records to dst, adding shift to each timestamp delta. The records must be valid.
func appendShifted(dst, records []byte, shift int64) []byte {
	for len(records) > 0 {
		number, at := longVarint(records, 0)
		end := at + int(number>>1)
		attributes := records[at]
		number, next := longVarint(records, at+1)
		delta := unzigzag(number) + shift
		rest := records[next:end]
		dst = binary.AppendVarint(dst, int64(1+varintSize(delta)+len(rest)))
		dst = append(dst, attributes)
		dst = binary.AppendVarint(dst, delta)
		dst = append(dst, rest...)
		records = records[end:]
	}
	return dst
}

// appendEmpty appends a batch without records if opts.RetainEmpty is set. It clears the codec and the delete horizon,
// and keeps the max timestamp, as Kafka does.
func appendEmpty(dst []byte, b Batch, opts FilterOptions) ([]byte, Filtered, error) {
	if !opts.RetainEmpty {
		return dst, Filtered{}, nil
	}
	if b.Count() == 0 {
		return append(dst, b...), Filtered{Unchanged: true}, nil
	}
	start := len(dst)
	dst = append(dst, b[:HeaderSize]...)
	empty := Batch(dst[start:])
	attributes := b.Attributes() & (logAppendTimeBit | transactionalBit | controlBit)
	binary.BigEndian.PutUint16(empty[atAttributes:], uint16(attributes))
	binary.BigEndian.PutUint32(empty[atCount:], 0)
	noTimestamp := NoTimestamp
	binary.BigEndian.PutUint64(empty[atBaseTimestamp:], uint64(noTimestamp))
	empty.finish()
	return dst, Filtered{}, nil
}
