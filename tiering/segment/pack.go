package segment

import (
	"context"
	"fmt"
	"hash/crc32"
	"io"
	"sort"
)

const (
	// MaxMisses is the number of consecutive incompressible chunks after which Pack tries only every tryEvery-th chunk.
	// Compressed or encrypted records then cost almost nothing, and compressible data among them is still noticed.
	MaxMisses = 4
	tryEvery  = 16
)

// gains reports whether compression has shrunk a chunk by at least 10%, enough to justify the cost of decompressing it.
func gains(plain, stored int) bool { return stored <= plain-(plain+9)/10 }

// Scratch holds the compressed chunks of an object until it is uploaded.
type Scratch interface {
	io.ReaderAt
	io.WriterAt
}

// PackOptions say how Pack compresses an object. The zero value uses only zstd.
type PackOptions struct {
	// Misses is the number of incompressible chunks assumed to precede the object; see MaxMisses.
	Misses int
	// Columns, if set, is asked for each chunk whether it may be stored in columns.
	Columns func() bool
	// OnFault is told why the columns of a chunk failed their check, after which it is stored with zstd. It must be set
	// if Columns is.
	OnFault func(error)
}

// StoredSize returns the size with which Pack would store a chunk, with or without columns.
func (c *Codec) StoredSize(ctx context.Context, chunk []byte, columns bool) (int, error) {
	options := PackOptions{Columns: func() bool { return columns }, OnFault: func(error) {}}
	stored, err := (&chooser{codec: c, options: options, estimates: true}).compress(ctx, chunk)
	if stored == nil {
		return len(chunk), err
	}
	return len(stored), err
}

// Pack returns the packed form of an object from New, or the object itself if no chunk compresses well. The result
// reads its compressed chunks from scratch and the others from the original data.
//
// Because the object will be the only copy of its records, each compressed chunk is decompressed and compared with the
// original. The object's CRC32C is computed from the verified bytes in memory, so the upload fails if scratch corrupts
// them.
func (c *Codec) Pack(ctx context.Context, object *Object, scratch Scratch, options PackOptions) (*Object, error) {
	p := &packer{
		chooser: chooser{codec: c, options: options}, tail: object.Tail,
		data: packedData{source: object.data, scratch: scratch},
	}
	misses := options.Misses
	for index := range int64(len(p.tail.Checksums)) {
		if misses >= MaxMisses && index%tryEvery != 0 {
			continue
		}
		packed, err := p.try(ctx, index)
		if err != nil {
			return nil, fmt.Errorf("pack chunk %d: %w", index, err)
		}
		misses++
		if packed {
			misses = 0
		}
	}
	if p.written == 0 {
		return object, nil
	}
	if err := p.addPlainChunks(int64(len(p.tail.Checksums))); err != nil {
		return nil, err
	}
	tail := *object.Tail
	tail.StoredEnds, tail.HasColumns, tail.parsedBytes = p.data.ends, p.hasColumns, 0
	tail.Unfinished = p.hasColumns && p.declined
	return newObject(&p.data, &tail, p.checksum)
}

// packer holds the state of one call of Pack.
type packer struct {
	chooser
	tail     *Tail // the unpacked object's tail
	data     packedData
	checksum uint32 // the CRC-32C of the chunks added to data so far
	written  int64  // bytes written to the scratch file

	hasColumns bool
	plain      []byte
}

// read returns a verified chunk of the plain object, which is valid until the next call.
func (p *packer) read(index int64) ([]byte, error) {
	if p.plain == nil {
		p.plain = make([]byte, min(p.tail.ChunkBytes, p.tail.DataBytes))
	}
	at, _ := p.tail.chunk(index)
	chunk := p.plain[:at.size]
	if err := readFull(p.data.source, chunk, at.position); err != nil {
		return nil, err
	}
	return chunk, p.tail.verifyChunk(p.codec.budget, index, chunk, at.position)
}

// try compresses a chunk, and reports whether it shrank enough. If so, it adds any earlier skipped chunks to the object
// uncompressed, followed by the compressed chunk.
func (p *packer) try(ctx context.Context, index int64) (packed bool, err error) {
	chunk, err := p.read(index)
	if err != nil {
		return false, err
	}
	stored, err := p.compress(ctx, chunk)
	if err != nil || stored == nil {
		return false, err
	}
	p.hasColumns = p.hasColumns || stored[0] == modeColumns
	if err := p.addPlainChunks(index); err != nil {
		return false, err
	}
	n, err := p.data.scratch.WriteAt(stored, p.written)
	if err == nil && n < len(stored) {
		err = io.ErrShortWrite
	}
	if err != nil {
		return false, err
	}
	p.add(stored, place{scratch: true, position: p.written})
	p.written += int64(len(stored))
	return true, nil
}

// addPlainChunks adds, uncompressed, the chunks in the index range [0, before) that have not been added yet.
func (p *packer) addPlainChunks(before int64) error {
	for index := int64(len(p.data.ends)); index < before; index++ {
		chunk, err := p.read(index)
		if err != nil {
			return err
		}
		p.add(chunk, place{position: index * p.tail.ChunkBytes})
	}
	return nil
}

func (p *packer) add(stored []byte, at place) {
	for step := range p.codec.budget.Steps(stored) {
		p.checksum = crc32.Update(p.checksum, castagnoli, step)
	}
	p.data.ends = append(p.data.ends, p.data.start(len(p.data.ends))+int64(len(stored)))
	p.data.places = append(p.data.places, at)
}

// packedData is an io.ReaderAt over a packed object's data. It reads compressed chunks from scratch and the others from
// source.
type packedData struct {
	source  io.ReaderAt
	scratch Scratch
	ends    []int64 // the end position of each chunk in the object
	places  []place
}

// place is the position of a chunk's stored bytes, in either the scratch file or the original data.
type place struct {
	scratch  bool
	position int64
}

func (d *packedData) start(index int) int64 {
	if index == 0 {
		return 0
	}
	return d.ends[index-1]
}

// ReadAt implements io.ReaderAt.
func (d *packedData) ReadAt(p []byte, position int64) (n int, err error) {
	index := sort.Search(len(d.ends), func(i int) bool { return d.ends[i] > position })
	for ; n < len(p); index++ {
		if index == len(d.ends) {
			return n, io.EOF
		}
		from, part := d.source, p[n:n+int(min(int64(len(p)-n), d.ends[index]-position))]
		if d.places[index].scratch {
			from = d.scratch
		}
		if err := readFull(from, part, d.places[index].position+position-d.start(index)); err != nil {
			return n, err
		}
		n, position = n+len(part), position+int64(len(part))
	}
	return n, nil
}
