package segment

import (
	"context"
	"fmt"
	"hash/crc32"
	"io"

	"github.com/firnlog/firn/broker/record"
)

// Object is a segment object ready for upload: the data, read in place without copying, followed by the tail in
// memory. It supports concurrent reads for as long as the data stays readable.
type Object struct {
	Tail     *Tail // parsed from encoded, so it shares no memory with the Tail passed to New
	data     io.ReaderAt
	encoded  []byte // tail and trailer
	checksum uint32
}

var _ io.ReaderAt = (*Object)(nil)

// New builds a segment object from data and tail. It reads the data to verify it and to compute the tail's Contents, of
// which the caller sets only DataBytes. It returns a *CorruptError if the data is damaged or does not match the offset
// range or the indexes, because corrupt data must not become the only copy.
func New(ctx context.Context, data io.ReaderAt, tail Tail) (*Object, error) {
	if err := examine(ctx, data, DefaultChunkBytes, &tail); err != nil {
		return nil, err
	}
	if err := tail.check(); err != nil {
		return nil, err
	}
	return newObject(data, &tail, tail.dataChecksum)
}

// newObject encodes tail and combines it with data, which is in its stored form and has the CRC-32C dataChecksum.
func newObject(data io.ReaderAt, tail *Tail, dataChecksum uint32) (*Object, error) {
	if size := tail.EncodedBytes(); size > MaxTailBytes {
		return nil, fmt.Errorf("the tail would have %d bytes, more than the limit of %d", size, MaxTailBytes)
	}
	o := &Object{data: data, encoded: tail.AppendTo(make([]byte, 0, tail.EncodedBytes()))}
	o.checksum = crc32.Update(dataChecksum, castagnoli, o.encoded)
	var err error
	if o.Tail, err = ParseTail(o.encoded); err != nil { // never upload a tail that cannot be parsed
		return nil, err
	}
	return o, nil
}

// Size returns the length of the whole object in bytes.
func (o *Object) Size() int64 { return o.Tail.StoredBytes() + int64(len(o.encoded)) }

// CRC32C returns the checksum of the whole object.
func (o *Object) CRC32C() uint32 { return o.checksum }

// ReadAt implements io.ReaderAt.
func (o *Object) ReadAt(p []byte, position int64) (n int, err error) {
	if fromData := o.Tail.StoredBytes() - position; fromData > 0 {
		n, err = o.data.ReadAt(p[:min(int64(len(p)), fromData)], position)
		if int64(n) < min(int64(len(p)), fromData) {
			return n, shorterThanData(err)
		}
	}
	if n == len(p) {
		return n, nil
	}
	position += int64(n)
	if position < o.Size() {
		n += copy(p[n:], o.encoded[position-o.Tail.StoredBytes():])
	}
	if n < len(p) {
		return n, io.EOF
	}
	return n, nil
}

func shorterThanData(err error) error {
	if err == nil || err == io.EOF {
		return io.ErrUnexpectedEOF
	}
	return err
}

// examine scans the data, computes the tail's Contents and TimeBounds, and checks the batches against the tail's offset
// range and offset index.
func examine(ctx context.Context, data io.ReaderAt, chunkBytes int64, tail *Tail) error {
	first, end, indexed := int64(-1), int64(0), 0
	bounds := newBoundsFinder(tail)
	err := scan(ctx, data, chunkBytes, &tail.Contents, func(position int64, batch record.Batch) error {
		if first < 0 {
			first = batch.NextOffset()
		}
		end = batch.NextOffset()
		bounds.add(batch)
		if indexed < tail.offsetEntries() && tail.offsetEntry(indexed).position == position {
			if entry := tail.offsetEntry(indexed); entry.offset < batch.BaseOffset() {
				return corrupt(position, "the offset index has offset %d at this position, which is before %s",
					entry.offset, batch.String())
			}
			indexed++
		}
		return nil
	})
	tail.TimeBounds = bounds.result()
	switch {
	case err != nil:
		return err
	case indexed < tail.offsetEntries():
		position := tail.offsetEntry(indexed).position
		return corrupt(position, "the offset index points to byte %d, where no batch starts", position)
	case first >= 0 && first <= tail.BaseOffset:
		return corrupt(0, "the first batch ends before offset %d, where the range starts", tail.BaseOffset)
	case end > tail.EndOffset:
		return corrupt(tail.DataBytes, "the last batch ends at offset %d, but the range ends at %d", end, tail.EndOffset)
	}
	return nil
}
