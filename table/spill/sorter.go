package spill

import (
	"bytes"
	"cmp"
	"context"
	"encoding/binary"
	"slices"

	"github.com/klauspost/compress/s2"

	"github.com/firnlog/firn/internal/vfs"
)

const (
	// blockBytes is the target size of a block of entries that are compressed together. A merge keeps one block of each
	// sorted run in memory.
	blockBytes = 32 << 10
	// lengthBytes is the size of the prefix that holds a block's compressed length.
	lengthBytes = 4
	// slotBytes is the size of a slot.
	slotBytes = 12
)

// Sorter sorts key-value entries by key, spilling to a scratch file when they exceed its memory. The sort is stable. A
// Sorter is not safe for concurrent use.
type Sorter struct {
	memoryBytes int
	count       int64
	largest     int // size of the largest entry, in bytes

	memory []byte // keys and values
	slots  []slot
	sorted bool

	file          File
	runs          []run
	plain, packed []byte // buffers for one block, uncompressed and compressed
}

// slot locates an entry in Sorter.memory: the key is [start, middle), and the value is [middle, end).
type slot struct{ start, middle, end uint32 }

// run is the byte range of the scratch file that holds one sorted sequence of entries.
type run struct{ start, end int64 }

// NewSorter returns a sorter that holds about memoryBytes, which must be under 2 GiB, and spills the rest into dir.
func NewSorter(fs vfs.FS, dir string, memoryBytes int) *Sorter {
	return &Sorter{memoryBytes: memoryBytes, file: File{FS: fs, Dir: dir}}
}

// Add adds a copy of key and value as an entry. It invalidates all cursors.
func (s *Sorter) Add(key, value []byte) error {
	size := len(key) + len(value)
	if len(s.memory)+size+slotBytes*len(s.slots) > s.memoryBytes {
		if err := s.spill(); err != nil {
			return err
		}
	}
	// Grow fourfold, because append's smaller steps would leave five times the size as garbage.
	if needed := len(s.memory) + size; needed > cap(s.memory) {
		s.memory = append(make([]byte, 0, max(needed, min(4*needed, s.memoryBytes))), s.memory...)
	}
	start := len(s.memory)
	s.memory = append(append(s.memory, key...), value...)
	s.slots = append(s.slots, slot{uint32(start), uint32(start + len(key)), uint32(start + size)})
	s.count, s.largest, s.sorted = s.count+1, max(s.largest, size), false
	return nil
}

// Len returns the number of entries.
func (s *Sorter) Len() int64 { return s.count }

// Close removes all entries, and frees memory and disk space.
func (s *Sorter) Close() {
	s.file.Close()
	*s = Sorter{memoryBytes: s.memoryBytes, file: s.file}
}

func (s *Sorter) sort() {
	if s.sorted {
		return
	}
	memory := s.memory
	slices.SortFunc(s.slots, func(a, b slot) int {
		if order := bytes.Compare(memory[a.start:a.middle], memory[b.start:b.middle]); order != 0 {
			return order
		}
		return cmp.Or(cmp.Compare(a.start, b.start), cmp.Compare(a.end, b.end))
	})
	s.sorted = true
}

// spill sorts the buffered entries and writes them to the scratch file as one sorted run.
func (s *Sorter) spill() error {
	if len(s.slots) == 0 {
		return nil
	}
	s.sort()
	written, err := s.writeRun(context.Background(), &s.file, &Cursor{memory: s.memory, slots: s.slots})
	s.runs, s.memory, s.slots = append(s.runs, written), s.memory[:0], s.slots[:0]
	return err
}

func (s *Sorter) writeRun(ctx context.Context, to *File, from *Cursor) (run, error) {
	start := to.Size()
	for more := from.Next(); more; {
		for s.plain = s.plain[:0]; more && len(s.plain) < blockBytes; more = from.Next() {
			s.plain = binary.AppendUvarint(binary.AppendUvarint(s.plain, uint64(len(from.Key))), uint64(len(from.Value)))
			s.plain = append(append(s.plain, from.Key...), from.Value...)
		}
		room := lengthBytes + s2.MaxEncodedLen(len(s.plain))
		s.packed = slices.Grow(s.packed[:0], room)[:room]
		//nolint:staticcheck // its successor takes at most 8 MiB, and a row can be larger
		size := len(s2.Encode(s.packed[lengthBytes:], s.plain))
		binary.BigEndian.PutUint32(s.packed, uint32(size))
		if _, err := to.Write(s.packed[:lengthBytes+size]); err != nil || ctx.Err() != nil {
			return run{}, cmp.Or(err, ctx.Err())
		}
	}
	return run{start, to.Size()}, from.Err()
}

// Open returns a cursor before the first entry. It may be called again, for another pass.
func (s *Sorter) Open(ctx context.Context) (*Cursor, error) {
	if len(s.runs) == 0 {
		s.sort()
		return &Cursor{memory: s.memory, slots: s.slots}, nil
	}
	if err := s.spill(); err != nil {
		return nil, err
	}
	s.memory, s.slots = nil, nil
	for width := max(s.memoryBytes/(blockBytes+s.largest), 2); len(s.runs) > width; {
		if err := s.mergeRuns(ctx, width); err != nil {
			return nil, err
		}
	}
	return newCursor(&s.file, s.runs), nil
}

// mergeRuns merges every width consecutive sorted runs into one, in a new scratch file that replaces the old one.
func (s *Sorter) mergeRuns(ctx context.Context, width int) error {
	next, runs := File{FS: s.file.FS, Dir: s.file.Dir}, []run(nil)
	for group := range slices.Chunk(s.runs, width) {
		written, err := s.writeRun(ctx, &next, newCursor(&s.file, group))
		if err != nil {
			next.Close()
			return err
		}
		runs = append(runs, written)
	}
	s.file.Close()
	s.file, s.runs = next, runs
	return nil
}
