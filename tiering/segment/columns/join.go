package columns

import (
	"encoding/binary"
	"math"
	"math/bits"

	"github.com/firnlog/firn/broker/record"
	"github.com/firnlog/firn/broker/record/greedy"
)

// Joiner restores chunks, and reuses its memory. It is not safe for concurrent use. The zero value is ready.
type Joiner struct {
	// Yield, if set, is called between steps of the work.
	Yield func()

	streams    [streams]reader
	nodes      []node
	edges      []edge
	dictionary []byte // the entries of all dictionaries
	entries    int
	expected   expected
	left       int // bytes of records that the chunk may still have
	sinceYield int
	failed     bool

	out, records []byte
	compressor   greedy.Compressor
}

// node is a column, or a root.
type node struct {
	edges   []edge
	choices []byte // among the edges, unless there is only one
	cells
}

// edge is fixed text, and what follows it: the next cell of a column, or the end of the text.
type edge struct {
	literal []byte
	target  int
}

// Join fills chunk from the concatenated parts that Split returned. It fails unless they give len(chunk) bytes.
func (j *Joiner) Join(chunk, parts []byte) error {
	j.dictionary, j.entries, j.expected, j.left, j.failed = j.dictionary[:0], 0, expected{}, MaxBytes, false
	if len(parts) > MaxBytes || !j.open(parts) {
		return errMalformed
	}
	out := j.out[:0]
	for items := &j.streams[streamItem]; len(items.data) > 0 && len(out) <= len(chunk) && !j.failed; {
		switch item, count := items.varint(), j.get(streamCount); {
		case item == itemOpaque:
			out = append(out, j.streams[streamOpaque].take(uint64(count))...)
		case item == itemRecords:
			out, _, _ = j.appendRecords(out, count)
		case item >= itemBatch && item < itemBatch+int64(greedy.Styles):
			out = j.appendBatch(out, count, greedy.Style(item-itemBatch))
		default:
			j.failed = true
		}
	}
	j.out = out
	for _, stream := range j.streams {
		j.failed = j.failed || stream.failed || len(stream.data) > 0
	}
	if j.failed || len(out) != len(chunk) {
		return errMalformed
	}
	copy(chunk, out)
	return nil
}

// open reads the directory, which has the graph and the size of each part, and finds the parts.
func (j *Joiner) open(parts []byte) bool {
	rest := &reader{data: parts}
	directory := &reader{data: rest.text()}
	for i := range j.streams {
		j.streams[i] = reader{data: rest.take(directory.uvarint())}
	}
	nodes := roots + directory.below(maxNodes-roots+1)
	clear(j.nodes)
	j.nodes, j.edges = append(j.nodes[:0], make([]node, nodes)...), j.edges[:0]
	for i := range j.nodes {
		first := len(j.edges)
		for range directory.below(min(maxNodeEdges, maxEdges-first) + 1) {
			next := edge{literal: directory.text(), target: directory.below(nodes)}
			j.edges = append(j.edges, next)
		}
		j.nodes[i].edges, j.nodes[i].choices = j.edges[first:], rest.take(directory.uvarint())
	}
	for i := roots; i < nodes; i++ {
		j.nodes[i].open(directory, rest)
	}
	return !directory.failed && !rest.failed && len(directory.data)+len(rest.data) == 0
}

func (j *Joiner) get(stream int) int64 {
	from := &j.streams[stream]
	value := from.varint()
	j.failed = j.failed || from.failed
	return value
}

// next returns the next value of a field, and makes it the expected one.
func (j *Joiner) next(stream int, expected *int64) int64 {
	*expected += j.get(stream)
	return *expected
}

func (j *Joiner) appendBatch(out []byte, count int64, style greedy.Style) []byte {
	start, e, be := len(out), &j.expected, binary.BigEndian
	out = append(out, make([]byte, record.HeaderSize)...)
	baseTimestamp := j.next(streamBaseTimestamp, &e.timestamp)
	var lastOffsetDelta, maxTimestampDelta int64
	if style == greedy.None {
		out, lastOffsetDelta, maxTimestampDelta = j.appendRecords(out, count)
	} else {
		j.records, lastOffsetDelta, maxTimestampDelta = j.appendRecords(j.records[:0], count)
		out = j.compressor.Append(out, j.records, style)
	}
	lastOffsetDelta += j.get(streamLastOffset)
	producer := &e.producers[byte(j.next(streamProducerID, &e.producerID))]

	header := be.AppendUint64(out[start:start], uint64(j.next(streamBaseOffset, &e.offset)))
	header = be.AppendUint32(header, uint32(len(out)-start-record.LogOverhead))
	header = be.AppendUint32(header, uint32(j.next(streamLeaderEpoch, &e.leaderEpoch)))
	header = append(header, record.Magic, 0, 0, 0, 0)
	checked := start + len(header)
	header = be.AppendUint16(header, uint16(j.next(streamAttributes, &e.attributes)))
	header = be.AppendUint32(header, uint32(lastOffsetDelta))
	header = be.AppendUint64(header, uint64(baseTimestamp))
	header = be.AppendUint64(header, uint64(baseTimestamp+maxTimestampDelta+j.get(streamMaxTimestamp)))
	header = be.AppendUint64(header, uint64(e.producerID))
	header = be.AppendUint16(header, uint16(j.next(streamProducerEpoch, &producer.epoch)))
	header = be.AppendUint32(header, uint32(j.next(streamBaseSequence, &producer.sequence)))
	be.PutUint32(out[start+len(header):], uint32(count))
	be.PutUint32(out[checked-4:], record.UpdateCRC(0, out[checked:]))
	e.advance(lastOffsetDelta)
	return out
}

// advance moves the expected offset and sequence past a batch, whose own values they have.
func (e *expected) advance(lastOffsetDelta int64) {
	e.offset += lastOffsetDelta + 1
	if producer := &e.producers[byte(e.producerID)]; producer.sequence >= 0 {
		producer.sequence += lastOffsetDelta + 1
	}
}

// appendRecords also returns the last offset delta, and the largest timestamp delta or 0.
func (j *Joiner) appendRecords(out []byte, count int64) (_ []byte, offsetDelta, maxTimestampDelta int64) {
	offsetDelta = -1
	var timestampDelta int64
	limit := len(out) + j.left
	for ; count > 0 && !j.failed; count-- {
		start := len(out)
		timestampDelta += j.get(streamTimestamp)
		offsetDelta += j.get(streamOffset) + 1
		maxTimestampDelta = max(maxTimestampDelta, timestampDelta)
		out = append(out, 0, 0, 0) // the length, and the attributes
		out = binary.AppendVarint(binary.AppendVarint(out, timestampDelta), offsetDelta)
		out = j.appendText(j.appendText(out, rootKey, limit), rootValue, limit)
		headers := j.get(streamHeaders)
		for out = binary.AppendVarint(out, headers); headers > 0 && !j.failed; headers-- {
			out = j.appendText(j.appendText(out, rootHeaderName, limit), rootHeaderValue, limit)
		}
		out = setLength(out, start)
		if j.sinceYield += len(out) - start; j.sinceYield >= yieldBytes && j.Yield != nil {
			j.sinceYield = 0
			j.Yield()
		}
	}
	j.left = limit - len(out)
	j.failed = j.failed || j.left < 0
	j.expected.timestamp += timestampDelta
	return out, offsetDelta, maxTimestampDelta
}

// appendText walks the graph from a root, and appends the text with its length. Every step but the last consumes a
// cell, so the walk ends.
func (j *Joiner) appendText(out []byte, root, limit int) []byte {
	start := len(out)
	out = append(out, 0, 0)
	// The two lengths that are not set yet may each turn out one byte shorter.
	for n := &j.nodes[root]; len(out) <= limit+2 && !j.failed; {
		choice := 0
		if len(n.edges) != 1 {
			if len(n.choices) == 0 || int(n.choices[0]) >= len(n.edges) {
				break
			}
			choice, n.choices = int(n.choices[0]), n.choices[1:]
		}
		e := &n.edges[choice]
		out = append(out, e.literal...)
		switch {
		case e.target >= roots:
			n = &j.nodes[e.target]
			out = j.appendCell(out, &n.cells)
		case e.target == targetEnd:
			return setLength(out, start)
		default:
			j.failed = e.target != targetNull || len(out) > start+2 // no limit would count the discarded bytes
			return binary.AppendVarint(out[:start], -1)
		}
	}
	j.failed = true
	return out
}

// setLength replaces the two bytes at start with the length of what follows them, as a varint.
func setLength(out []byte, start int) []byte {
	length := len(out) - start - 2
	value := uint64(length) << 1
	if value > math.MaxInt8 && value < 1<<14 {
		out[start], out[start+1] = byte(value)|0x80, byte(value>>7)
		return out
	}
	size := varintSize(value)
	out = append(out, make([]byte, max(size-2, 0))...)
	copy(out[start+size:], out[start+2:][:length])
	binary.PutUvarint(out[start:], value)
	return out[:start+size+length]
}

func varintSize(value uint64) int { return (bits.Len64(value|1) + 6) / 7 }
