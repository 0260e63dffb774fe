package metastore

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash"
	"hash/crc32"
	"io"
	"slices"

	"github.com/firnlog/firn/internal/buildinfo"
	"github.com/firnlog/firn/metastore/state"
)

// A snapshot is the content of the replicated spaces:
//
//	8 bytes  "firnmeta"
//	1 byte   version, 1
//	8 bytes  applied index, big endian
//	per key, in order:
//	  uvarint  length of the key, and the key with its space byte
//	  uvarint  length of the value, and the value
//	uvarint  0, as no key is empty
//	8 bytes  number of keys, big endian
//	4 bytes  CRC32C of everything before it, big endian
const (
	snapshotMagic      = "firnmeta"
	snapshotVersion    = 1
	snapshotHeaderSize = len(snapshotMagic) + 1 + 8

	// maxSnapshotField bounds the allocation for a corrupt length of a key or a value. Keys can be long too, because they
	// contain names that clients choose, such as those of groups and principals.
	maxSnapshotField = 64 << 20
)

// writeSnapshot writes the replicated key spaces of a database snapshot to sink.
func writeSnapshot(sink io.Writer, frozen *state.Snapshot) error {
	value, err := frozen.Get(state.SpaceApplied, nil)
	if err != nil {
		return fmt.Errorf("read the applied index: %w", err)
	}
	index, err := parseNumber("the applied index", value)
	if err != nil {
		return err
	}
	checksum := crc32.New(crc32.MakeTable(crc32.Castagnoli))
	w := bufio.NewWriterSize(io.MultiWriter(sink, checksum), 64<<10)
	header := append([]byte(snapshotMagic), snapshotVersion)
	// bufio.Writer remembers its first error, and Flush returns it.
	_, _ = w.Write(binary.BigEndian.AppendUint64(header, uint64(index)))
	var keys uint64
	for _, space := range state.ReplicatedSpaces() {
		err := frozen.Scan(space, state.Range{}, func(key, value []byte) error {
			keys++
			record := binary.AppendUvarint(nil, uint64(len(key))+1)
			record = append(append(record, byte(space)), key...)
			record = binary.AppendUvarint(record, uint64(len(value)))
			_, err := w.Write(append(record, value...))
			return err
		})
		if err != nil {
			return fmt.Errorf("write a metadata snapshot: %w", err)
		}
	}
	_, _ = w.Write(binary.BigEndian.AppendUint64([]byte{0}, keys))
	if err := w.Flush(); err != nil {
		return fmt.Errorf("write a metadata snapshot: %w", err)
	}
	if _, err := sink.Write(checksum.Sum(nil)); err != nil {
		return fmt.Errorf("write a metadata snapshot: %w", err)
	}
	return nil
}

// snapshotReader decodes a metadata snapshot and verifies its checksum.
type snapshotReader struct {
	source   *bufio.Reader
	checksum hash.Hash32
	keys     uint64
}

// openSnapshot reads a snapshot's header. It returns a reader for the keys, and the index of the last command in the
// snapshot.
func openSnapshot(source io.Reader) (*snapshotReader, uint64, error) {
	r := &snapshotReader{
		source:   bufio.NewReaderSize(source, 64<<10),
		checksum: crc32.New(crc32.MakeTable(crc32.Castagnoli)),
	}
	header, err := r.take(uint64(snapshotHeaderSize))
	switch {
	case err != nil:
		return nil, 0, err
	case !bytes.HasPrefix(header, []byte(snapshotMagic)):
		return nil, 0, errors.New("not a metadata snapshot")
	case header[len(snapshotMagic)] != snapshotVersion:
		return nil, 0, fmt.Errorf("snapshot version %d is not supported by release %s",
			header[len(snapshotMagic)], buildinfo.Release)
	}
	return r, binary.BigEndian.Uint64(header[len(snapshotMagic)+1:]), nil
}

// take reads count bytes. Its buffer grows with the data, so a corrupt count causes no large allocation.
func (r *snapshotReader) take(count uint64) ([]byte, error) {
	var taken bytes.Buffer
	if _, err := io.CopyN(io.MultiWriter(&taken, r.checksum), r.source, int64(count)); err != nil {
		return nil, cutShort(err)
	}
	return taken.Bytes(), nil
}

func cutShort(err error) error {
	if errors.Is(err, io.EOF) {
		err = io.ErrUnexpectedEOF
	}
	return fmt.Errorf("read a metadata snapshot: %w", err)
}

func (r *snapshotReader) length() (uint64, error) {
	length, err := binary.ReadUvarint(byteReader{r})
	if err != nil {
		return 0, cutShort(err)
	}
	if length > maxSnapshotField {
		return 0, fmt.Errorf("a metadata snapshot has a length field of %d, the limit is %d", length, maxSnapshotField)
	}
	return length, nil
}

// byteReader reads single bytes and includes them in the checksum.
type byteReader struct{ r *snapshotReader }

func (b byteReader) ReadByte() (byte, error) {
	c, err := b.r.source.ReadByte()
	if err == nil {
		_, _ = b.r.checksum.Write([]byte{c})
	}
	return c, err
}

// next reads one key and value. After the last one, it verifies the trailer and returns io.EOF.
func (r *snapshotReader) next() (key, value []byte, err error) {
	length, err := r.length()
	if err != nil {
		return nil, nil, err
	}
	if length == 0 {
		return nil, nil, r.finish()
	}
	if key, err = r.take(length); err != nil {
		return nil, nil, err
	}
	if length, err = r.length(); err != nil {
		return nil, nil, err
	}
	if value, err = r.take(length); err != nil {
		return nil, nil, err
	}
	r.keys++
	return key, value, nil
}

func (r *snapshotReader) finish() error {
	count, err := r.take(8)
	if err != nil {
		return err
	}
	want := r.checksum.Sum32()
	sum := make([]byte, 4)
	if _, err := io.ReadFull(r.source, sum); err != nil {
		return cutShort(err)
	}
	if binary.BigEndian.Uint32(sum) != want || binary.BigEndian.Uint64(count) != r.keys {
		return errors.New("corrupt metadata snapshot: wrong checksum or number of keys")
	}
	return io.EOF
}

// readSnapshot atomically replaces the replicated key spaces with a snapshot's contents. It changes nothing until the
// snapshot is fully read and verified.
func readSnapshot(source io.Reader, db *state.DB) (err error) {
	r, index, err := openSnapshot(source)
	if err != nil {
		return err
	}
	bulk := db.NewBulk()
	defer func() { err = errors.Join(err, bulk.Close()) }()
	bulk.Replace(state.SpaceApplied)
	space := state.SpaceApplied
	if err := bulk.Set(space, nil, encodeNumber(int64(index))); err != nil {
		return err
	}
	for {
		key, value, err := r.next()
		if errors.Is(err, io.EOF) {
			break
		}
		if err != nil {
			return err
		}
		next := state.Space(key[0])
		if next == state.SpaceApplied {
			continue
		}
		if space, err = replaceUpTo(bulk, space, next); err != nil {
			return err
		}
		if err := bulk.Set(next, key[1:], value); err != nil {
			return err
		}
	}
	if _, err := replaceUpTo(bulk, space, lastReplicated()); err != nil {
		return err
	}
	return bulk.Commit()
}

// replaceUpTo marks the spaces in (done, next] for replacement, including those with no keys in the snapshot.
func replaceUpTo(bulk *state.Bulk, done, next state.Space) (state.Space, error) {
	if !isReplicated(next) {
		return done, fmt.Errorf("a metadata snapshot has a key in the unexpected key space %q", next)
	}
	for _, space := range state.ReplicatedSpaces() {
		if space > done && space <= next {
			bulk.Replace(space)
		}
	}
	return max(done, next), nil
}

func lastReplicated() state.Space { return slices.Max(state.ReplicatedSpaces()) }

func isReplicated(space state.Space) bool { return slices.Contains(state.ReplicatedSpaces(), space) }
