package upsert

import (
	"encoding/binary"
	"slices"
)

// version is the state of a key after one record: an encoded row, or a deletion.
type version struct {
	place
	origin  int   // the index of its source table and schemas in Changes.origins.list, or the constant witness
	holeEnd int64 // the end offset of the last compaction gap before the record, or 0
	move    int   // the number of the primary key change that created the row (see moves), or 0
	absent  []absent
	row     []byte // empty if the key is deleted
}

// witness is the value of version.origin for an entry from Changes.Witness, which only shows that the log still has the
// record.
const witness = -1

// absent tracks a field whose value was missing from a Debezium event, or is in doubt.
type absent struct {
	field  string
	state  state
	source place // the position of the record that the value was taken from
}

// state describes what a row currently holds for a field whose value was missing from its event.
type state uint8

const (
	sought      state = iota // Debezium's placeholder, but an earlier record may have the real value
	found                    // the real value has been filled in
	uncertain                // a value or null, which may differ from the database's
	placeholder              // Debezium's placeholder, and no earlier record has the real value
)

func (v *version) append(dst []byte) []byte {
	for _, n := range [...]int64{
		int64(v.Partition), v.Offset, v.Timestamp, v.Processed, int64(v.origin), v.holeEnd, int64(v.move),
		int64(len(v.absent)),
	} {
		dst = binary.AppendVarint(dst, n)
	}
	for _, a := range v.absent {
		dst = append(appendBytes(dst, a.field), byte(a.state))
	}
	return append(dst, v.row...)
}

// decode sets v from an entry encoded by append. v does not alias e afterwards.
func (v *version) decode(e encoded) {
	v.place = place{int32(e.number()), e.number(), e.number(), e.number()}
	v.origin, v.holeEnd, v.move, v.absent = int(e.number()), e.number(), int(e.number()), v.absent[:0]
	for range e.number() {
		v.absent = append(v.absent, absent{string(e.bytes()), state(e.byte()), v.place})
	}
	v.row = append(v.row[:0], e...)
}

// remove makes the version a deletion.
func (v *version) remove() { v.row, v.absent, v.move = v.row[:0], v.absent[:0], 0 }

// isIncomplete reports whether any field's value must still be taken from an earlier version of the row.
func (v *version) isIncomplete() bool {
	return slices.ContainsFunc(v.absent, func(a absent) bool { return a.state == sought })
}

func (v *version) indexOf(field string) int {
	return slices.IndexFunc(v.absent, func(a absent) bool { return a.field == field })
}

// doubt marks a field as uncertain. It returns false if the field is already in the state uncertain or placeholder.
func (v *version) doubt(field string) bool {
	at := v.indexOf(field)
	switch {
	case at < 0:
		v.absent = append(v.absent, absent{field, uncertain, v.place})
	case v.absent[at].state >= uncertain:
		return false
	default:
		v.absent[at].state = uncertain
	}
	return true
}

// offer returns the state that a later version gets if it inherits a field from v.
func (v *version) offer(field string) absent {
	if len(v.row) == 0 {
		return absent{field, placeholder, v.place}
	}
	if at := v.indexOf(field); at >= 0 {
		return v.absent[at]
	}
	return absent{field, found, v.place}
}

// followsHole reports whether compaction may have removed a record of the key between the record at earlier and v.
func (v *version) followsHole(earlier place) bool {
	return v.holeEnd > 0 && (earlier.Partition != v.Partition || earlier.Offset < v.holeEnd)
}

// inherit fills in v's missing fields from an earlier version. rival means that earlier is from another partition; its
// values then also replace any that v has inherited from older records.
func (v *version) inherit(l *layout, earlier *version, rival bool) {
	v.take(l, earlier, v.followsHole(earlier.place), func(own, theirs absent) bool {
		return own.state == sought || rival && theirs.source.compareTime(own.source) > 0
	})
}

// take copies the fields in v.absent from another version of the row. It skips a field if accept rejects it, or if the
// other version is itself still seeking the value. If doubtful is true, the copied values are marked as uncertain.
func (v *version) take(l *layout, from *version, doubtful bool, accept func(own, theirs absent) bool) {
	var fields []string
	for i, own := range v.absent {
		theirs := from.offer(own.field)
		if theirs.state == sought || !accept(own, theirs) {
			continue
		}
		if own.state == sought && theirs.state == found && l.agree(v.row, from.row, own.field) {
			theirs.state = placeholder // the older row has the placeholder too, but was stored without a mark
		} else if doubtful {
			theirs.state = max(theirs.state, uncertain)
		}
		v.absent[i], fields = theirs, append(fields, own.field)
	}
	if len(fields) > 0 && len(from.row) > 0 {
		v.row = l.combine(v.row, from.row, fields)
	}
}
