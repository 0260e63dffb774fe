package columns

import (
	"bytes"
	"encoding/binary"

	"github.com/firnlog/firn/broker/record"
	"github.com/firnlog/firn/broker/record/greedy"
)

const (
	// maxCells bounds the memory of a Splitter. Beyond it, texts stay whole; beyond twice as many, batches stay opaque.
	maxCells = maxEntries
	// maxStrangers is the number of compressed batches in a row that no style reproduces, after which only every
	// maxStrangers-th is tried.
	maxStrangers = 8
)

// Splitter splits chunks, and reuses some of its memory. It is not safe for concurrent use. The zero value is ready.
type Splitter struct {
	// Yield, if set, is called between steps of the work.
	Yield func()

	streams  [streams][]byte
	graph    graph
	expected expected
	records  []byte // all records that were split, decompressed; cells refer to it
	// effort is the number of bytes that may still be examined without result. It keeps the cost linear in the input.
	effort     int
	chunkBytes int
	strangers  int
	style      greedy.Style // of the last compressed batch
	sinceYield int

	parsed     []parsed
	texts      []span
	iterator   record.Iterator
	compressed []byte
	compressor greedy.Compressor
}

// parsed is a record. Its texts follow those of the previous record in Splitter.texts.
type parsed struct{ timestampDelta, offsetDelta, headers int64 }

// null stands for a text that is null.
var null = span{start: 1}

// Split returns the parts of a chunk and their total size, or nil if it has no records that can be split, or too many.
// The parts are valid until the next call, and compress best in separate blocks. The chunk may start and end anywhere
// in a batch. With whole, keys and values are not split into their fields.
func (s *Splitter) Split(chunk []byte, whole bool) (parts [][]byte, size int) {
	for i := range s.streams {
		s.streams[i] = s.streams[i][:0]
	}
	s.graph.reset(whole)
	s.expected, s.records, s.effort, s.strangers, s.chunkBytes = expected{}, s.records[:0], 2*MaxBytes, 0, len(chunk)
	done := 0
	for at := 0; at < len(chunk) && s.effort > 0; {
		s.worked(1)
		found, split := s.item(chunk[done:at], chunk[at:])
		at += max(found, 1)
		if split {
			done = at
		}
	}
	if done == 0 {
		return nil, 0
	}
	s.addOpaque(chunk[done:])
	var out layout
	for _, stream := range s.streams {
		out.part(stream)
	}
	s.graph.write(&out, s.records, s.worked)
	s.graph.reset(whole)
	parts = append([][]byte{appendText(nil, out.directory)}, out.parts...)
	for _, part := range parts {
		size += len(part)
	}
	if size > MaxBytes {
		return nil, 0
	}
	return parts, size
}

// room returns how many more bytes of records can be split. It leaves space in the parts for what stays opaque, unless
// the fixed text, which is stored only once, has freed enough.
func (s *Splitter) room() int {
	return max(MaxBytes-len(s.records)-max(s.chunkBytes-s.graph.fixed, 0), 0)
}

// layout collects the directory and the other parts.
type layout struct {
	directory []byte
	parts     [][]byte
}

func (l *layout) number(value int) { l.directory = binary.AppendUvarint(l.directory, uint64(value)) }

func (l *layout) part(part []byte) {
	l.number(len(part))
	l.parts = append(l.parts, part)
}

func (s *Splitter) worked(size int) {
	if s.sinceYield += size; s.sinceYield >= yieldBytes && s.Yield != nil {
		s.sinceYield = 0
		s.Yield()
	}
}

// item splits the batch or the records at the start of data, if there are any, after the opaque bytes before them. It
// returns how many bytes it has recognized. Bytes that only look like a batch or a record do no harm, because they
// come back the same.
func (s *Splitter) item(opaque, data []byte) (size int, split bool) {
	if isHeader(data) {
		if batch, _, err := record.Next(data); err == nil {
			s.effort -= len(batch)
			if batch.VerifyCRC() == nil {
				return len(batch), s.addBatch(opaque, batch)
			}
		}
	}
	if size = s.parse(data); size > 0 {
		s.addItem(opaque, itemRecords)
		s.addRecords(data[:size])
	}
	return size, size > 0
}

// isHeader rules out nearly all bytes that are not a batch, before its checksum is computed.
func isHeader(data record.Batch) bool {
	return len(data) >= record.HeaderSize && data.Magic() == record.Magic && data.Attributes()>>8 == 0 &&
		data.ProducerID() >= record.NoProducerID && uint32(data.Count()) <= min(uint32(data.LastOffsetDelta())+1, MaxBytes)
}

func (s *Splitter) put(stream int, value int64) {
	s.streams[stream] = binary.AppendVarint(s.streams[stream], value)
}

// putNext stores the next value of a field, and makes it the expected one.
func (s *Splitter) putNext(stream int, expected *int64, value int64) {
	s.put(stream, value-*expected)
	*expected = value
}

func (s *Splitter) addOpaque(data []byte) {
	if len(data) > 0 {
		s.put(streamItem, itemOpaque)
		s.put(streamCount, int64(len(data)))
		s.streams[streamOpaque] = append(s.streams[streamOpaque], data...)
	}
}

func (s *Splitter) addItem(opaque []byte, item int64) {
	s.addOpaque(opaque)
	s.put(streamItem, item)
	s.put(streamCount, int64(len(s.parsed)))
}

func (s *Splitter) addBatch(opaque []byte, batch record.Batch) bool {
	records, style, found := s.decompress(batch)
	if !found || s.parse(records) != len(records) || len(s.parsed) != int(batch.Count()) {
		return false
	}
	s.addItem(opaque, itemBatch+int64(style))
	e := &s.expected
	s.putNext(streamBaseTimestamp, &e.timestamp, batch.BaseTimestamp())
	lastOffsetDelta, maxTimestampDelta := s.addRecords(records)
	s.put(streamLastOffset, int64(batch.LastOffsetDelta())-lastOffsetDelta)
	s.put(streamMaxTimestamp, batch.MaxTimestamp()-batch.BaseTimestamp()-maxTimestampDelta)
	s.putNext(streamBaseOffset, &e.offset, batch.BaseOffset())
	s.putNext(streamLeaderEpoch, &e.leaderEpoch, int64(batch.LeaderEpoch()))
	s.putNext(streamAttributes, &e.attributes, int64(batch.Attributes()))
	s.putNext(streamProducerID, &e.producerID, batch.ProducerID())
	producer := &e.producers[byte(e.producerID)]
	s.putNext(streamProducerEpoch, &producer.epoch, int64(batch.ProducerEpoch()))
	s.putNext(streamBaseSequence, &producer.sequence, int64(batch.BaseSequence()))
	e.advance(int64(batch.LastOffsetDelta()))
	return true
}

// decompress returns the records of a batch, if some style compresses them to the batch's own bytes.
func (s *Splitter) decompress(batch record.Batch) (records []byte, _ greedy.Style, found bool) {
	styles := []greedy.Style{greedy.LZ4}
	switch batch.Codec() {
	case record.None:
		return batch.Records(), greedy.None, true
	case record.LZ4:
	case record.Snappy:
		styles = []greedy.Style{max(s.style, greedy.SnappyJava), greedy.SnappyJava, greedy.SnappyC, greedy.SnappyGo}
	default:
		return nil, 0, false
	}
	s.strangers++
	if s.strangers > maxStrangers && s.strangers%maxStrangers != 0 {
		return nil, 0, false
	}
	s.iterator.MaxDecompressed = int64(max(s.room(), 1))
	if s.iterator.Reset(batch) != nil {
		s.effort -= int(s.iterator.MaxDecompressed)
		return nil, 0, false
	}
	records = s.iterator.Encoded()
	for _, style := range styles {
		s.worked(len(records))
		if s.compressed = s.compressor.Append(s.compressed[:0], records, style); bytes.Equal(s.compressed, batch.Records()) {
			s.style, s.strangers = style, 0
			return records, style, true
		}
	}
	s.effort -= len(records)
	return nil, 0, false
}

// parse reads the records at the start of data into s.parsed and s.texts, and returns their size. It stops at a limit,
// and at a record that the Joiner would encode differently.
func (s *Splitter) parse(data []byte) (size int) {
	s.parsed, s.texts = s.parsed[:0], s.texts[:0]
	data = data[:min(len(data), s.room())]
	for {
		c, texts := cursor{data: data, at: size}, len(s.texts)
		body := c.text()
		if c.failed || body.end <= body.start || data[body.start] != 0 { // the attributes are unused
			return size
		}
		c = cursor{data: data[:body.end], at: int(body.start) + 1}
		next := parsed{timestampDelta: c.varint(), offsetDelta: c.varint()}
		s.texts = append(s.texts, c.text(), c.text())
		next.headers = c.varint()
		for i := int64(0); i < next.headers && !c.failed; i++ {
			s.texts = append(s.texts, c.text(), c.text())
		}
		if c.failed || next.headers < 0 || c.at != len(c.data) || s.graph.cells+len(s.texts) > 2*maxCells {
			s.texts, s.effort = s.texts[:texts], s.effort-len(s.texts)
			return size
		}
		s.parsed, size = append(s.parsed, next), c.at
	}
}

// cursor reads the fields of a record, and fails at a varint that is longer than necessary.
type cursor struct {
	data   []byte
	at     int
	failed bool
}

func (c *cursor) varint() int64 {
	value, size := binary.Uvarint(c.data[c.at:])
	if size != varintSize(value) {
		c.failed = true
		return 0
	}
	c.at += size
	return unzigzag(value)
}

func (c *cursor) text() span {
	length := c.varint()
	if length < 0 || length > int64(len(c.data)-c.at) {
		c.failed = c.failed || length != -1
		return null
	}
	c.at += int(length)
	return span{uint32(c.at - int(length)), uint32(c.at)}
}

// addRecords stores what parse has found in data. It returns the last offset delta, and the largest timestamp delta or
// 0.
func (s *Splitter) addRecords(data []byte) (offsetDelta, maxTimestampDelta int64) {
	base, texts := len(s.records), s.texts
	s.records = append(s.records, data...)
	add := func(root int, at *place) (text []byte) {
		next := texts[0]
		texts = texts[1:]
		if next == null {
			s.graph.addNull(root)
			return nil
		}
		s.worked(int(next.end - next.start))
		s.graph.add(root, at, s.records[:base+int(next.end)], base+int(next.start))
		return data[next.start:next.end]
	}
	offsetDelta = -1
	var timestampDelta int64
	for _, next := range s.parsed {
		s.putNext(streamTimestamp, &timestampDelta, next.timestampDelta)
		s.putNext(streamOffset, &offsetDelta, next.offsetDelta-1)
		s.put(streamHeaders, next.headers)
		offsetDelta, maxTimestampDelta = next.offsetDelta, max(maxTimestampDelta, timestampDelta)
		add(rootKey, s.graph.nodes[rootKey].place)
		add(rootValue, s.graph.nodes[rootValue].place)
		for range next.headers {
			name := add(rootHeaderName, s.graph.nodes[rootHeaderName].place)
			add(rootHeaderValue, s.graph.child(s.graph.nodes[rootHeaderValue].place, name))
		}
	}
	s.expected.timestamp += timestampDelta
	return offsetDelta, maxTimestampDelta
}
