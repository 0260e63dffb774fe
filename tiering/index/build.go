package index

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"math/bits"
	"slices"

	"github.com/firnlog/firn/broker/record"
	"github.com/firnlog/firn/internal/heavy"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/query/term"
	"github.com/firnlog/firn/internal/schema"
	"github.com/firnlog/firn/tiering/objectstore"
	"github.com/firnlog/firn/tiering/segment"
)

const (
	// binEntries is the number of entries that each of the 4,096 bins keeps in memory, 16 MiB in all. Sorting that few
	// takes microseconds, so a build can yield to live traffic at any time.
	binEntries = 512
	entryBytes = 8
	// pageEntries is the most entries that a page has on average, until there are 4,096 pages. They take about 5 KiB.
	pageEntries = 2048
	// maxEntries limits the scratch file to about 3 GiB, and a page to about 200 KiB. Further blocks stay unindexed.
	maxEntries = 1 << 28
	// maxDecompressed limits the memory for a batch's records. The block of a larger batch stays unindexed.
	maxDecompressed = 8 << 20
	// stepRecords and stepValues are the most records and values between two calls of heavy.Budget.Yield.
	stepRecords, stepValues = 64, 4096
)

// entry says that a block has a value with a hash. The hash is in the upper half.
type entry uint64

func (e entry) hash() uint32  { return uint32(e >> hashBits) }
func (e entry) block() uint32 { return uint32(e) }

// bin collects the entries whose hashes start with the same maxPageBits bits.
type bin struct {
	entries []entry
	spilled []run
}

// run is entries in the spool.
type run struct {
	position        int64
	count, checksum uint32
}

// Schemas decode the values of one topic, as the methods of schema.Registry do.
type Schemas interface {
	Decode(schema.Frame) (schema.Decoded, error)
	Writer(schema.ID) (string, error)
}

// BuildOptions configure a Builder.
type BuildOptions struct {
	Segment    segment.Key
	Terms      []string   // as in firn.index, which has validated them
	Schemas    Schemas    // may be nil if no term is a field
	Salt       kafka.UUID // random for each build
	BlockBytes int64      // 0 means BlockBytes
	Scratch    segment.Scratch
	Heavy      *heavy.Budget // may be nil
}

// Builder builds the index of one segment from its batches. Its memory does not grow with the number of records.
type Builder struct {
	header     Header
	blockBytes int64
	heavy      *heavy.Budget
	hasher     *hasher
	terms      *term.Reader
	visit      func(term.Value) // b.add, bound once
	indexesKey bool
	schemas    Schemas
	writers    map[schema.ID]uint64 // the bit of each writer in a block

	records  record.Iterator
	position int64 // the bytes of the batches so far
	blockEnd int64 // the position at which the next block starts
	bins     [1 << maxPageBits]bin
	entries  int64
	values   int64 // so far, including repeated ones
	spool    spool
	encoded  []byte // reused for runs and pages
	err      error  // the first failure of the spool or of the registry
}

// NewBuilder returns a Builder without batches.
func NewBuilder(options BuildOptions) *Builder {
	b := &Builder{
		header: Header{
			Terms: options.Terms, segment: options.Segment, salt: options.Salt,
			blocks: []block{{start: options.Segment.BaseOffset}},
		},
		blockBytes: cmp.Or(options.BlockBytes, BlockBytes), heavy: options.Heavy, hasher: newHasher(options.Salt),
		indexesKey: slices.Contains(options.Terms, term.Key), schemas: options.Schemas, writers: map[schema.ID]uint64{},
		records: record.Iterator{MaxDecompressed: maxDecompressed}, spool: spool{file: options.Scratch},
	}
	b.blockEnd = b.blockBytes
	var terms []term.Term
	for _, text := range options.Terms {
		parsed, err := term.Parse(text)
		terms, b.err = append(terms, parsed), cmp.Or(b.err, err)
	}
	b.terms, b.visit = term.NewReader(terms, b.decode), b.add
	return b
}

// Add indexes the segment's next batch. It fails only if the scratch file or the schema registry does.
func (b *Builder) Add(batch record.Batch) error {
	current := b.blockFor(batch)
	b.position += int64(len(batch))
	if batch.IsControl() {
		return nil
	}
	_ = b.records.Reset(batch) // Err returns the error
	for seen := 0; b.err == nil && b.entries < maxEntries && b.records.Next(); seen++ {
		if seen%stepRecords == 0 {
			b.heavy.Yield()
		}
		if err := b.addRecord(b.records.Record(), current); err != nil {
			b.err = err
		}
	}
	if b.records.Err() != nil || b.entries >= maxEntries {
		current.flags |= unindexed
	}
	return b.err
}

// blockFor returns the block of the next batch, which it starts if the current one is full.
func (b *Builder) blockFor(batch record.Batch) *block {
	h, start := &b.header, batch.BaseOffset()
	if b.position >= b.blockEnd && len(h.blocks) < maxBlocks && start > h.blocks[len(h.blocks)-1].start {
		h.blocks, b.blockEnd = append(h.blocks, block{start: start}), (b.position/b.blockBytes+1)*b.blockBytes
	}
	return &h.blocks[len(h.blocks)-1]
}

func (b *Builder) addRecord(r *record.Record, in *block) error {
	read, err := b.terms.Read(r.Key, r.Value, r.Headers(), b.visit)
	if err != nil {
		return fmt.Errorf("decode a value: %w", err)
	}
	for i, traits := range read.Traits {
		in.traits[i] |= byte(traits | read.Kinds[i])
	}
	if read.Undecodable != nil {
		in.flags |= undecodable
	}
	if read.KeyHasSchema && b.indexesKey {
		in.flags |= schemaKeys
	}
	return nil
}

// decode decodes a value of the current block, and notes its writer. After a failure the block is never ruled out,
// even if the value has a second schema id: a reader with another registry may succeed with the first.
func (b *Builder) decode(frame schema.Frame) (decoded schema.Decoded, err error) {
	h := &b.header
	in := &h.blocks[len(h.blocks)-1]
	writer, known := b.writers[frame.ID]
	if !known && len(h.Writers) == maxWriters {
		in.flags |= undecodable
		return decoded, errors.New("the segment has too many schema ids")
	}
	if !known {
		var name string
		if name, err = b.schemas.Writer(frame.ID); term.Inconclusive(err) {
			return decoded, err
		}
		if err == nil || len(h.Writers) < maxWriters/2 { // binary data that looks like ids must leave room for real ones
			writer, h.Writers = 1<<len(h.Writers), append(h.Writers, name)
			b.writers[frame.ID] = writer
		}
	}
	in.writers |= writer
	if err == nil {
		decoded, err = b.schemas.Decode(frame)
	}
	if err != nil {
		in.flags |= undecodable
	}
	return decoded, err
}

func (b *Builder) add(value term.Value) {
	b.values++
	if b.values%stepValues == 0 {
		b.heavy.Yield()
	}
	hash := b.hasher.sum(value.Term, value.Bytes)
	into := &b.bins[hash>>(hashBits-maxPageBits)]
	if size := len(into.entries); size == binEntries {
		// Spill only if removing duplicates frees little, so that a frequent value takes no more room than its blocks.
		b.compact(into)
		if len(into.entries) > binEntries/2 {
			b.spill(into)
		}
	} else if size == cap(into.entries) { // append would allocate more than binEntries
		into.entries = append(make([]entry, 0, min(max(8*size, 8), binEntries)), into.entries...)
	}
	into.entries = append(into.entries, entry(hash)<<hashBits|entry(len(b.header.blocks)-1))
	b.entries++
}

func (b *Builder) compact(one *bin) {
	b.entries -= int64(len(one.entries))
	slices.Sort(one.entries)
	one.entries = slices.Compact(one.entries)
	b.entries += int64(len(one.entries))
}

func (b *Builder) spill(from *bin) {
	b.encoded = b.encoded[:0]
	for _, e := range from.entries {
		b.encoded = binary.BigEndian.AppendUint64(b.encoded, uint64(e))
	}
	from.spilled = append(from.spilled,
		run{b.spool.size(), uint32(len(from.entries)), crc32.Checksum(b.encoded, objectstore.Castagnoli)})
	from.entries = from.entries[:0]
	if err := b.spool.append(b.encoded); err != nil && b.err == nil {
		b.err = fmt.Errorf("write the scratch file: %w", err)
	}
}

// load appends all entries of a bin to dst, unsorted.
func (b *Builder) load(dst []entry, from *bin) ([]entry, error) {
	for _, r := range from.spilled {
		data := slices.Grow(b.encoded[:0], int(r.count)*entryBytes)[:r.count*entryBytes]
		if _, err := b.spool.ReadAt(data, r.position); err != nil {
			return nil, err
		}
		b.encoded = data
		if crc32.Checksum(data, objectstore.Castagnoli) != r.checksum {
			return nil, errors.New("the scratch file is corrupt")
		}
		for ; len(data) > 0; data = data[entryBytes:] {
			dst = append(dst, entry(binary.BigEndian.Uint64(data)))
		}
	}
	return append(dst, from.entries...), nil
}

// Finish returns the index of the batches that were added. The Builder cannot be used afterwards.
func (b *Builder) Finish(ctx context.Context) (_ *Object, err error) {
	h := &b.header
	for i := range b.bins {
		b.heavy.Yield()
		b.compact(&b.bins[i])
	}
	h.pageBits = min(bits.Len(uint(b.entries/pageEntries)), maxPageBits)
	start, sizes := b.spool.size(), make([]int, 1<<h.pageBits)
	var entries []entry
	for number := range sizes {
		entries = entries[:0]
		for i := range len(b.bins) / len(sizes) {
			if entries, err = b.load(entries, &b.bins[number*len(b.bins)/len(sizes)+i]); err != nil {
				return nil, fmt.Errorf("read the scratch file: %w", err)
			}
		}
		b.heavy.Yield()
		slices.Sort(entries)
		b.encoded = h.encodePage(b.encoded, number, slices.Compact(entries))
		sizes[number] = len(b.encoded)
		if err := ctx.Err(); err != nil {
			return nil, err
		}
		if err := b.spool.append(b.encoded); err != nil {
			return nil, err
		}
	}
	return &Object{h, h.encode(sizes), io.NewSectionReader(&b.spool, start, b.spool.size()-start)}, nil
}
