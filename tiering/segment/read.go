package segment

import (
	"context"
	"errors"
	"fmt"
	"io"
)

// Getter is the read-only subset of a bucket.
type Getter interface {
	// Get fills dst from the given offset of the object.
	Get(ctx context.Context, key string, offset int64, dst []byte) (int, error)
}

// tailGuess is the number of bytes first read from the end of an object whose tail size is unknown. A larger tail takes
// a second request.
const tailGuess = 256 << 10

// ReadTail reads and parses the tail of an object of objectBytes bytes. tailBytes is the size of the tail with its
// trailer, as recorded in the manifest, or 0 if unknown. It takes one request, or up to two if tailBytes is 0.
func ReadTail(ctx context.Context, bucket Getter, key string, objectBytes int64, tailBytes int32) (*Tail, error) {
	size := int64(tailBytes)
	if size == 0 {
		size = min(objectBytes, tailGuess)
	}
	if size < TrailerSize || size > objectBytes || size > MaxTailBytes+TrailerSize {
		return nil, fmt.Errorf("read the tail of %s: %w", key, corrupt(0, "a tail of %d bytes in an object of %d", size,
			objectBytes))
	}
	data := make([]byte, size)
	if _, err := bucket.Get(ctx, key, objectBytes-size, data); err != nil {
		return nil, fmt.Errorf("read the tail of %s: %w", key, err)
	}
	if tailBytes == 0 {
		var err error
		if data, err = completeTail(ctx, bucket, key, objectBytes, data); err != nil {
			return nil, fmt.Errorf("read the tail of %s: %w", key, err)
		}
	}
	return ParseTailOf(key, objectBytes, data)
}

// ParseTailOf is like ParseTail, but also checks that the tail matches the object's key and size.
func ParseTailOf(key string, objectBytes int64, data []byte) (*Tail, error) {
	tail, err := ParseTail(data)
	if err == nil {
		err = tail.checkObject(key, objectBytes)
	}
	if err != nil {
		return nil, fmt.Errorf("read the tail of %s: %w", key, err)
	}
	return tail, nil
}

// completeTail returns an object's tail and trailer, given end, the last bytes of the object. It trims end if it is too
// long, and reads the remainder if it is too short.
func completeTail(ctx context.Context, bucket Getter, key string, objectBytes int64, end []byte) ([]byte, error) {
	trailer, err := ParseTrailer(end)
	if err == nil && trailer.ObjectBytes() != objectBytes {
		err = fmt.Errorf("the trailer describes an object of %d bytes, but it has %d", trailer.ObjectBytes(), objectBytes)
	}
	if err != nil {
		return nil, &CorruptError{Position: objectBytes - TrailerSize, Err: err}
	}
	size := int64(trailer.TailBytes) + TrailerSize
	if missing := size - int64(len(end)); missing > 0 {
		data := make([]byte, size)
		if _, err := bucket.Get(ctx, key, trailer.DataBytes, data[:missing]); err != nil {
			return nil, err
		}
		copy(data[missing:], end)
		return data, nil
	}
	return end[int64(len(end))-size:], nil
}

// checkObject verifies that the tail matches the object's key and size.
func (t *Tail) checkObject(key string, objectBytes int64) error {
	if size := t.StoredBytes() + int64(t.EncodedBytes()); size != objectBytes {
		return corrupt(objectBytes-TrailerSize, "the tail describes an object of %d bytes, but it has %d", size, objectBytes)
	}
	if own := t.Key().String(); own != key {
		return corrupt(t.DataBytes, "the tail belongs to %s", own)
	}
	return nil
}

// Verify reads a whole object. It checks all checksums, that the batches fill the data without gaps, and that they
// agree with the tail's offset range, offset index and statistics. Corruption yields a *CorruptError.
func Verify(ctx context.Context, object io.ReaderAt, objectBytes int64) (*Tail, error) {
	return NewCodec(nil).verify(ctx, object, objectBytes, true)
}

// Verify is like the package-level Verify, but uses the codec's pacing and memory. It does not check TimeBounds.Min,
// which would require decoding every record.
func (c *Codec) Verify(ctx context.Context, object io.ReaderAt, objectBytes int64) (*Tail, error) {
	return c.verify(ctx, object, objectBytes, false)
}

func (c *Codec) verify(ctx context.Context, object io.ReaderAt, objectBytes int64, decode bool) (*Tail, error) {
	end := make([]byte, min(objectBytes, TrailerSize))
	if err := readFull(object, end, objectBytes-int64(len(end))); err != nil {
		return nil, err
	}
	trailer, err := ParseTrailer(end)
	if err == nil && trailer.ObjectBytes() != objectBytes {
		err = fmt.Errorf("the trailer describes an object of %d bytes, but it has %d", trailer.ObjectBytes(), objectBytes)
	}
	if err != nil {
		return nil, &CorruptError{Position: objectBytes - int64(len(end)), Err: err}
	}
	encoded := make([]byte, objectBytes-trailer.DataBytes)
	if err := readFull(object, encoded, trailer.DataBytes); err != nil {
		return nil, err
	}
	tail, err := ParseTail(encoded)
	if err != nil {
		return nil, err
	}
	found := *tail
	found.WantsTimeBounds = tail.TimeBounds.Min.Known
	if decode {
		found.TimeBounds = TimeBounds{}
	}
	err = examine(ctx, c.Data(ctx, object, tail), tail.ChunkBytes, &found)
	if err := tail.firstWrongChunk(&found.Contents); err != nil {
		return nil, err // a chunk checksum mismatch is more informative than examine's error
	}
	if err == nil && !found.Contents.equal(&tail.Contents) {
		err = corrupt(tail.DataBytes, "the tail describes %+v, but the data has %+v",
			tail.Contents.summary(), found.Contents.summary())
	}
	if err == nil && found.TimeBounds != tail.TimeBounds {
		err = corrupt(tail.DataBytes, "the tail has the time bounds %+v, but the data has %+v", tail.TimeBounds,
			found.TimeBounds)
	}
	return tail, err
}

// firstWrongChunk returns an error for the first checksum in found that differs from the tail's. found may cover only
// the first chunks of the data.
func (t *Tail) firstWrongChunk(found *Contents) error {
	for i, checksum := range found.Checksums {
		if checksum != t.Checksums[i] {
			return corrupt(int64(i)*t.ChunkBytes, "the chunk's stored checksum is %08x but the computed checksum is %08x",
				t.Checksums[i],
				checksum)
		}
	}
	return nil
}

// summary returns the contents without the checksums, for error messages.
func (c Contents) summary() Contents {
	c.Checksums = nil
	return c
}

// IsCorrupt reports whether err means that an object, or the data to upload, is corrupt.
func IsCorrupt(err error) bool {
	var damage *CorruptError
	return errors.As(err, &damage)
}
