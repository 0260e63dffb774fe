package sharestate

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math"

	"github.com/twmb/franz-go/pkg/kbin"

	"github.com/firnlog/firn/internal/kafka"
)

const (
	version int16 = 0
	// logTag is the tag of the field that carries a Log in each partition of a ReadShareGroupState or WriteShareGroupState
	// request. It is far above the tags that Kafka uses.
	logTag = 10000
)

// Append appends the encoded state, as docs/internals/format.md describes it.
func (s State) Append(dst []byte) []byte {
	dst = appendVarints(kbin.AppendInt16(dst, version), int64(s.Epoch), int64(s.LeaderEpoch))
	dst = appendVarints(appendEpochs(dst, s.Lineage), s.Start, int64(len(s.Ranges)))
	end := s.Start
	for _, r := range s.Ranges {
		dst = appendVarints(dst, r.Start-end, r.End-r.Start, int64(r.Delivery), int64(r.Count))
		end = r.End
	}
	return dst
}

// Parse decodes a state.
func Parse(encoded []byte) (State, error) {
	b := kbin.Reader{Src: encoded}
	if found := b.Int16(); found != version {
		return State{}, fmt.Errorf("share group state has version %d and was written by a newer release", found)
	}
	s := State{Epoch: b.Varint(), LeaderEpoch: kafka.LeaderEpoch(b.Varint()), Lineage: readEpochs(&b), Start: b.Varlong()}
	for n := b.Varint(); n > 0 && b.Ok(); n-- {
		start := s.End() + b.Varlong()
		s.Ranges = append(s.Ranges, Range{start, start + b.Varlong(), Delivery(b.Varint()), int16(b.Varint())})
	}
	if !b.Ok() || len(b.Src) > 0 || s.Start < Undecided || checkRanges(s.Ranges) != nil {
		return State{}, errors.New("share group state is corrupt")
	}
	return s, nil
}

// Tags are the tagged fields of a partition in a Read- or WriteShareGroupState request (kmsg.Tags).
type Tags interface {
	Set(key uint32, value []byte)
	Each(visit func(key uint32, value []byte))
}

// SetLog adds the end offset and leader epochs of the leader's log to a request.
func SetLog(tags Tags, log Log) {
	value := kbin.AppendBool(appendEpochs(appendVarints(nil, log.End), log.Epochs), log.Attached)
	if log.Linked { // links need feature level 8, so older releases never receive this field
		value = kbin.AppendBool(value, true)
	}
	tags.Set(logTag, value)
}

// LogOf returns the Log that SetLog added to a request. Without the tagged field, it returns a Log with the highest
// possible end offset, so that Open truncates nothing.
func LogOf(tags Tags) (Log, error) {
	log, valid := Log{End: math.MaxInt64}, true
	tags.Each(func(key uint32, value []byte) {
		if key == logTag {
			b := kbin.Reader{Src: value}
			log = Log{End: b.Varlong(), Epochs: readEpochs(&b), Attached: b.Bool()}
			log.Linked = len(b.Src) > 0 && b.Bool()
			valid = b.Ok() && log.End >= 0
		}
	})
	for i, one := range log.Epochs {
		valid = valid && one.Offset >= 0 && (i == 0 || one.Epoch > log.Epochs[i-1].Epoch)
	}
	if !valid {
		return Log{}, fmt.Errorf("the leader epochs in the request are malformed: %w", kafka.InvalidRequest)
	}
	return log, nil
}

func appendVarints(dst []byte, numbers ...int64) []byte {
	for _, number := range numbers {
		dst = binary.AppendVarint(dst, number)
	}
	return dst
}

func appendEpochs(dst []byte, epochs []EpochStart) []byte {
	dst = appendVarints(dst, int64(len(epochs)))
	for _, one := range epochs {
		dst = appendVarints(dst, int64(one.Epoch), one.Offset)
	}
	return dst
}

func readEpochs(b *kbin.Reader) (epochs []EpochStart) {
	for n := b.Varint(); n > 0 && b.Ok(); n-- {
		epochs = append(epochs, EpochStart{kafka.LeaderEpoch(b.Varint()), b.Varlong()})
	}
	return epochs
}
