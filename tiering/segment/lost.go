package segment

import (
	"encoding/binary"
	"fmt"

	"github.com/firnlog/firn/internal/kafka"
)

// Lost is a range of offsets whose records were corrupt before their upload, and had no other copy. Unlike a gap that
// compaction leaves, it is an error for every reader that reaches it.
type Lost struct {
	BaseOffset int64
	EndOffset  int64
}

const lostSize = 16

// String names the range and the cause.
func (l Lost) String() string {
	return fmt.Sprintf("the records at offsets [%d, %d) are lost: they were corrupt before their upload", l.BaseOffset,
		l.EndOffset)
}

// LostError is the error of a read that has reached lost offsets.
type LostError struct{ Lost Lost }

// Error describes the lost range and the offset at which a reader can continue.
func (e *LostError) Error() string {
	return fmt.Sprintf("%s; continue at offset %d", e.Lost, e.Lost.EndOffset)
}

// Unwrap returns INVALID_RECORD, a non-retriable error. CORRUPT_MESSAGE is avoided because some clients retry it
// without telling the application.
func (e *LostError) Unwrap() error { return kafka.InvalidRecord }

// FirstLost returns the first lost range that overlaps [start, end).
func (t *Tail) FirstLost(start, end int64) (lost Lost, found bool) {
	for _, lost := range t.Lost {
		if lost.EndOffset > start && lost.BaseOffset < end {
			return lost, true
		}
	}
	return Lost{}, false
}

func (t *Tail) appendLost(dst []byte) []byte {
	dst = binary.BigEndian.AppendUint16(dst, sectionLost)
	dst = binary.BigEndian.AppendUint16(dst, sectionMustBeKnown)
	dst = binary.BigEndian.AppendUint32(dst, uint32(lostSize*len(t.Lost)))
	for _, lost := range t.Lost {
		dst = binary.BigEndian.AppendUint64(dst, uint64(lost.BaseOffset))
		dst = binary.BigEndian.AppendUint64(dst, uint64(lost.EndOffset))
	}
	return dst
}

func (t *Tail) parseLost(data []byte) error {
	if err := checkMultiple(data, lostSize); err != nil {
		return err
	}
	for next := t.BaseOffset; len(data) > 0; data = data[lostSize:] {
		lost := Lost{BaseOffset: int64At(data, 0), EndOffset: int64At(data, 8)}
		if lost.BaseOffset < next || lost.EndOffset <= lost.BaseOffset || lost.EndOffset > t.EndOffset {
			return fmt.Errorf("the lost range [%d, %d) is not within [%d, %d)", lost.BaseOffset, lost.EndOffset, next,
				t.EndOffset)
		}
		t.Lost, next = append(t.Lost, lost), lost.EndOffset
	}
	return nil
}
