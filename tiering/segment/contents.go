package segment

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/firnlog/firn/broker/record"
	"github.com/firnlog/firn/internal/heavy"
)

// DefaultChunkBytes is the size of a chunk, the unit of segment data that has its own checksum. It is small enough to
// verify a short read cheaply, and large enough that 1 GiB of data needs only 4 KiB of checksums. Readers fetch whole
// chunks.
const DefaultChunkBytes = 1 << 20

// Contents holds the statistics and checksums computed from a segment's data.
type Contents struct {
	DataBytes   int64
	BatchCount  int64
	RecordCount int64
	// MinTimestamp is the smallest first-record timestamp of any batch, or −1 if there is none. For a batch with a delete
	// horizon, the batch's largest timestamp is used instead.
	MinTimestamp int64
	MaxTimestamp int64 // the largest record timestamp, or −1
	// The offset of the first record with MaxTimestamp, or the last offset of its batch if that cannot be decoded; −1 if
	// there is none.
	MaxTimestampOffset int64
	ChunkBytes         int64
	Checksums          []uint32 // the CRC-32C of each chunk of ChunkBytes; the last chunk may be shorter

	dataChecksum uint32 // the CRC-32C of all data; computed by scan, and not stored
}

// chunks returns the number of chunks in dataBytes of data, counting a partial last one.
func chunks(dataBytes, chunkBytes int64) int64 { return (dataBytes + chunkBytes - 1) / chunkBytes }

// VerifyChunks verifies the checksums of a range of the uncompressed data. The range must start at a chunk boundary,
// and end at one or at the end of the data.
func (c *Contents) VerifyChunks(position int64, data []byte) error {
	err := c.checkWholeChunks(position, position+int64(len(data)))
	for len(data) > 0 && err == nil {
		chunk := data[:min(int64(len(data)), c.ChunkBytes)]
		err = c.verifyChunk(nil, position/c.ChunkBytes, chunk, position)
		data, position = data[len(chunk):], position+int64(len(chunk))
	}
	return err
}

// checkWholeChunks checks that [position, end) starts at a chunk boundary, and ends at one or at the end of the data.
func (c *Contents) checkWholeChunks(position, end int64) error {
	if position < 0 || position%c.ChunkBytes != 0 || end%c.ChunkBytes != 0 && end != c.DataBytes || end > c.DataBytes {
		return fmt.Errorf("read [%d, %d) of %d bytes: not a whole number of chunks of %d", position, end, c.DataBytes,
			c.ChunkBytes)
	}
	return nil
}

// verifyChunk verifies an uncompressed chunk's checksum, paced by budget. position locates the chunk in the error.
func (c *Contents) verifyChunk(budget *heavy.Budget, index int64, chunk []byte, position int64) error {
	want, got := c.Checksums[index], uint32(0)
	for step := range budget.Steps(chunk) {
		got = record.UpdateCRC(got, step)
	}
	if want != got {
		return corrupt(position, "the chunk's stored checksum is %08x but the computed checksum is %08x", want, got)
	}
	return nil
}

// scan reads contents.DataBytes of data sequentially, fills in the rest of contents, and calls visit with each batch
// and its position. A batch is valid until visit returns. scan checks each batch's CRC and that offsets ascend.
func scan(ctx context.Context, data io.ReaderAt, chunkBytes int64, contents *Contents,
	visit func(position int64, batch record.Batch) error) error {
	s := scanner{ctx: ctx, data: data, contents: contents, chunkBytes: chunkBytes}
	*contents = Contents{DataBytes: contents.DataBytes, MinTimestamp: -1, MaxTimestamp: -1, MaxTimestampOffset: -1,
		ChunkBytes: chunkBytes, Checksums: make([]uint32, 0, chunks(contents.DataBytes, chunkBytes))}
	var largest extent // the first batch that has the largest timestamp
	nextOffset := int64(0)
	for s.position < contents.DataBytes {
		position := s.position
		batch, err := s.next()
		if err != nil {
			return err
		}
		if batch.BaseOffset() < nextOffset || batch.LastOffsetDelta() < 0 {
			return corrupt(position, "%s follows offset %d", batch.String(), nextOffset-1)
		}
		nextOffset = batch.NextOffset()
		contents.add(batch)
		if batch.Count() > 0 && batch.MaxTimestamp() > contents.MaxTimestamp {
			contents.MaxTimestamp, largest = batch.MaxTimestamp(), extent{position, int64(len(batch))}
		}
		if err := visit(position, batch); err != nil {
			return err
		}
	}
	s.finishChunk()
	if largest.size == 0 {
		return nil
	}
	return contents.findMaxTimestamp(data, largest)
}

// extent is a range of bytes.
type extent struct{ position, size int64 }

func (c *Contents) add(batch record.Batch) {
	c.BatchCount++
	c.RecordCount += int64(batch.Count())
	first := batch.BaseTimestamp()
	if batch.TimestampType() == record.LogAppendTime || batch.HasDeleteHorizon() {
		first = batch.MaxTimestamp() // in these batches, the base timestamp is not the first record's
	}
	if first >= 0 && (c.MinTimestamp < 0 || first < c.MinTimestamp) {
		c.MinTimestamp = first
	}
}

// findMaxTimestamp decodes the batch with the largest timestamp to find that record's offset. If record validation
// was disabled, the header may be wrong or the records undecodable. That is not corruption: the offset then falls
// back to the batch's last offset, as in Kafka's time index.
func (c *Contents) findMaxTimestamp(data io.ReaderAt, largest extent) error {
	batch := make(record.Batch, largest.size)
	if err := readFull(data, batch, largest.position); err != nil {
		return err
	}
	var lookup record.Lookup
	c.MaxTimestampOffset = batch.LastOffset()
	if found, ok, err := lookup.MaxTimestamp(batch, batch.BaseOffset()); ok && err == nil {
		c.MaxTimestampOffset = found.Offset
	}
	return nil
}

// scanBufferBytes is the size of a scanner's reads: large enough to make system call overhead negligible, and small
// enough to stay in the CPU cache.
const scanBufferBytes = 256 << 10

// scanner splits data into batches, and computes the chunk checksums as it reads.
type scanner struct {
	ctx        context.Context
	data       io.ReaderAt
	contents   *Contents
	chunkBytes int64
	position   int64  // the byte position of the next batch
	buffer     []byte // data from position on
	memory     []byte // the backing array of buffer
	chunk      uint32 // checksum of the current chunk so far
	summed     int64  // number of bytes checksummed so far
}

func (s *scanner) next() (record.Batch, error) {
	if err := s.fill(record.PrefixSize); err != nil {
		return nil, err
	}
	size, err := record.SizeOf(s.buffer)
	if err == nil {
		err = s.fill(size)
	}
	if err != nil {
		return nil, s.corrupt(err)
	}
	batch := record.Batch(s.buffer[:size:size])
	if err := batch.VerifyCRC(); err != nil {
		return nil, s.corrupt(err)
	}
	s.buffer, s.position = s.buffer[size:], s.position+int64(size)
	return batch, nil
}

// corrupt adds the current position to a batch corruption error. It returns I/O errors unchanged.
func (s *scanner) corrupt(err error) error {
	var inBatch *record.CorruptError
	if errors.As(err, &inBatch) {
		return &CorruptError{Position: s.position, Err: err}
	}
	return err
}

// fill buffers at least size bytes. It reports corruption if fewer remain.
func (s *scanner) fill(size int) error {
	if len(s.buffer) >= size {
		return nil
	}
	remaining := s.contents.DataBytes - s.position
	if remaining < int64(size) {
		return corrupt(s.position, "a batch of at least %d bytes extends past the remaining %d bytes of data",
			size, remaining)
	}
	if err := s.ctx.Err(); err != nil {
		return err
	}
	have := len(s.buffer)
	want := int(min(int64(max(size, scanBufferBytes)), remaining))
	if cap(s.memory) < want {
		s.memory = append(make([]byte, 0, want), s.buffer...)
	} else {
		copy(s.memory[:have], s.buffer)
	}
	s.buffer = s.memory[:want]
	if err := readFull(s.data, s.buffer[have:], s.position+int64(have)); err != nil {
		return err
	}
	s.sum(s.buffer[have:])
	return nil
}

func (s *scanner) sum(data []byte) {
	for len(data) > 0 {
		part := data[:min(int64(len(data)), s.chunkBytes-s.summed%s.chunkBytes)]
		s.chunk = record.UpdateCRC(s.chunk, part)
		s.contents.dataChecksum = record.UpdateCRC(s.contents.dataChecksum, part)
		s.summed += int64(len(part))
		if s.summed%s.chunkBytes == 0 {
			s.contents.Checksums, s.chunk = append(s.contents.Checksums, s.chunk), 0
		}
		data = data[len(part):]
	}
}

// finishChunk records the checksum of the last chunk if that chunk is partial.
func (s *scanner) finishChunk() {
	if s.summed%s.chunkBytes != 0 {
		s.contents.Checksums = append(s.contents.Checksums, s.chunk)
	}
}

func readFull(data io.ReaderAt, dst []byte, position int64) error {
	n, err := data.ReadAt(dst, position)
	if n == len(dst) {
		return nil
	}
	if err == nil || err == io.EOF {
		err = io.ErrUnexpectedEOF
	}
	return fmt.Errorf("read %d bytes at %d: %w", len(dst), position, err)
}

// equal reports whether the stored fields of two Contents match.
func (c *Contents) equal(other *Contents) bool {
	return c.DataBytes == other.DataBytes && c.BatchCount == other.BatchCount && c.RecordCount == other.RecordCount &&
		c.MinTimestamp == other.MinTimestamp && c.MaxTimestamp == other.MaxTimestamp &&
		c.MaxTimestampOffset == other.MaxTimestampOffset && c.ChunkBytes == other.ChunkBytes &&
		slices.Equal(c.Checksums, other.Checksums)
}
