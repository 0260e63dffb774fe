package backup

import (
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"slices"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/limit"
	"github.com/firnlog/firn/tiering/objectstore"
	"github.com/firnlog/firn/tiering/segment"
)

const (
	// readAheadBytes limits the total uncompressed size of the backup objects that are read concurrently.
	readAheadBytes = 128 << 20
	// skipBytes is the smallest gap between two wanted parts at which they are read with separate requests. An object up
	// to this size is read whole, with one request.
	skipBytes = 1 << 20
)

// Reader holds the callbacks for Location.Read and Location.ReadSnapshots.
type Reader struct {
	// Part is called for each part, in offset order within a partition. It may retain data.
	Part func(part Part, data []byte) error
	// Damage is called for a missing or corrupt object, after its intact parts were delivered. If it returns nil, Read
	// continues.
	Damage func(*DamageError) error
}

// found holds the intact parts read from one backup object, and any damage detected.
type found struct {
	parts  []Part
	data   [][]byte
	damage *DamageError
}

// reading is the objectstore.WithFlow key of Read.
type reading struct{}

// Read passes the backed-up batches of a restore point to reader. from maps each partition to read to its first wanted
// offset. A Part that ends exactly at that offset is also delivered, so that the caller can compare its last batch.
func (f Location) Read(ctx context.Context, p *Point, from map[kafka.TopicIDPartition]int64, reader Reader) error {
	var entries []*Entry
	for id := range from {
		entries = append(entries, p.Entry(id))
	}
	return f.readObjects(ctx, recordsPrefix, usedBy(p.Objects, slices.Values(entries)), reader,
		func(o Object, part Part) bool {
			offset, wanted := from[part.Partition]
			return wanted && part.To >= offset && p.Entry(part.Partition).uses(o.Round)
		})
}

// ReadSnapshots passes the __consumer_offsets snapshots of a restore point to reader.
func (f Location) ReadSnapshots(ctx context.Context, p *Point, reader Reader) error {
	var objects []Object
	for i := range p.Entries {
		if o := p.Entries[i].Snapshot; o != (Object{}) && !slices.Contains(objects, o) {
			objects = append(objects, o)
		}
	}
	return f.readObjects(ctx, snapshotsPrefix, objects, reader, func(o Object, part Part) bool {
		e := p.Entry(part.Partition)
		return e != nil && e.Snapshot == o
	})
}

func (f Location) readObjects(ctx context.Context, prefix string, objects []Object, reader Reader,
	wanted func(Object, Part) bool,
) error {
	codec := segment.NewCodec(nil)
	window := limit.Window[Object]{
		Items: objectstore.MaxRequests, Bytes: readAheadBytes, Size: func(o Object) int64 { return o.PlainBytes },
	}
	read := func(ctx context.Context, o Object) (*found, error) {
		r := &objectReader{Location: f, codec: codec, key: f.objectKey(prefix, o), object: o}
		err := r.read(ctx, func(part Part) bool { return wanted(o, part) })
		if damage, isDamaged := errors.AsType[*DamageError](err); isDamaged {
			r.found.damage, err = damage, nil
		}
		return &r.found, err
	}
	for one, err := range limit.Ordered(objectstore.WithFlow(ctx, reading{}), window, limit.Each(objects), read) {
		for i := 0; err == nil && i < len(one.parts); i++ {
			err = reader.Part(one.parts[i], one.data[i])
		}
		if err == nil && one.damage != nil {
			err = reader.Damage(one.damage)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// objectReader reads the wanted parts of one object.
type objectReader struct {
	Location
	codec  *segment.Codec
	key    string
	object Object
	whole  []byte // the entire object, cached if it is at most skipBytes long
	found  found
}

func (r *objectReader) bytesAt(ctx context.Context, position, size int64) (_ []byte, err error) {
	if r.object.Bytes > skipBytes {
		return r.get(ctx, r.key, position, size)
	}
	if r.whole == nil {
		if r.whole, err = r.get(ctx, r.key, 0, r.object.Bytes); err != nil {
			return nil, err
		}
	}
	return r.whole[position : position+size], nil
}

func (r *objectReader) read(ctx context.Context, wanted func(Part) bool) error {
	index, err := r.bytesAt(ctx, r.object.Bytes-r.object.IndexBytes, r.object.IndexBytes)
	if err != nil {
		return err
	}
	parts, err := parseIndex(r.object, index)
	if err != nil {
		return &DamageError{Key: r.key, Err: err}
	}
	parts = slices.DeleteFunc(parts, func(part Part) bool { return !wanted(part) })
	for len(parts) > 0 {
		start, end, n := parts[0].position, parts[0].position, 0
		for ; n < len(parts) && parts[n].position-end < skipBytes; n++ {
			end = parts[n].position + int64(parts[n].stored)
		}
		run, err := r.bytesAt(ctx, start, end-start)
		if err != nil {
			return err
		}
		for _, part := range parts[:n] {
			r.add(ctx, part, run[part.position-start:][:part.stored])
		}
		parts = parts[n:]
	}
	return ctx.Err() // cancellation may have interrupted a decompression
}

// add decompresses and verifies a part, and adds it to r.found. A corrupt part is recorded as damage and skipped.
func (r *objectReader) add(ctx context.Context, part Part, stored []byte) {
	var err error
	data := stored
	if part.stored < part.plain {
		data = make([]byte, part.plain)
		err = r.codec.Decompress(ctx, data, stored)
	}
	if err == nil && crc32.Checksum(data, castagnoli) != part.checksum {
		err = errors.New("the checksum does not match")
	}
	if err != nil {
		r.found.damage = &DamageError{Key: r.key, Err: fmt.Errorf("the part at byte %d: %w", part.position, err)}
		return
	}
	r.found.parts, r.found.data = append(r.found.parts, part), append(r.found.data, data)
}
