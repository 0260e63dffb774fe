package rowfile

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"

	"github.com/firnlog/firn/table/columns"
	"github.com/firnlog/firn/table/typed"
)

const (
	avroMagic = "Obj\x01"
	// maxAvroSchemaBytes equals the schema registry's limit. maxAvroHeaderBytes leaves room for other metadata.
	maxAvroSchemaBytes, maxAvroHeaderBytes = 1 << 20, 4 << 20
	// maxAvroBlockBytes limits a block, both compressed and decompressed, because it is held in memory. Writers usually
	// end a block at 64 KB or less.
	maxAvroBlockBytes = 64 << 20
	// A block may have this many rows, fields and elements for each of its bytes, and spareAvroValues more. Only nulls
	// outside unions and the records around other values take no byte.
	avroValuesPerByte, spareAvroValues = 32, 1 << 20
)

// avroFile is a cursor over the rows of an Avro container file. It reads the container itself, because package ocf
// returns neither the encoded rows nor the position of a block, and parses the schema of every file again.
type avroFile struct {
	in         countedReader
	schema     *typed.AvroSchema
	decompress avroCodec
	marker     [16]byte // ends the header and each block

	blocks        int   // the number of the current block, from 1
	left          int64 // rows remaining in the current block
	stored, plain []byte
	block         typed.AvroBlock
}

func (r *Reader) openAvro(in *bufio.Reader) error {
	f := &avroFile{in: countedReader{in: in}}
	if err := f.readHeader(r.options.Cache); err != nil {
		return fmt.Errorf("the Avro header, at byte %d: %w", f.in.position, damaged(err))
	}
	fields := newPicker(r.options.Fields)
	r.Format, r.decode = Avro, fields.decodeAvro
	r.fillWith(func(p *Piece) (rawRow, error) {
		tree, err := f.next()
		if err != nil {
			return rawRow{}, err
		}
		raw := fields.takeAvro(p, tree)
		if r.options.LocateBinary {
			raw.shape = avroShape(tree, 0)
		}
		if r.sink != nil {
			raw.binaryHeaders = avroBinaryHeaders(tree)
		}
		return raw, nil
	})
	return nil
}

func (f *avroFile) readHeader(cache *Cache) error {
	var schema, codec, other []byte
	_, err := f.in.take(nil, int64(len(avroMagic)))
	for count := int64(0); err == nil; count-- {
		if count == 0 {
			if count, err = f.in.mapCount(); err != nil || count == 0 {
				break
			}
		}
		if other, err = f.headerBytes(other, "it", maxAvroHeaderBytes); err != nil {
			break
		}
		switch string(other) {
		case "avro.schema":
			schema, err = f.headerBytes(nil, "the schema", maxAvroSchemaBytes)
		case "avro.codec":
			codec, err = f.headerBytes(nil, "it", maxAvroHeaderBytes)
		default:
			other, err = f.headerBytes(other, "it", maxAvroHeaderBytes)
		}
	}
	if err == nil {
		_, err = f.in.take(f.marker[:0], int64(len(f.marker)))
	}
	if err != nil {
		return err
	}
	if f.decompress, err = cache.avroCodec(string(codec)); err != nil {
		return err
	}
	if f.schema, err = cache.avroSchema(schema); err != nil {
		return fmt.Errorf("the schema: %w", err)
	}
	return nil
}

// headerBytes reads a key or value of the header's metadata into the memory of dst.
func (f *avroFile) headerBytes(dst []byte, what string, limit int64) ([]byte, error) {
	size, err := f.in.long()
	switch {
	case err != nil:
		return nil, err
	case size < 0:
		return nil, errors.New("the file is corrupt: a length is negative")
	case size > limit:
		return nil, fmt.Errorf("%s is larger than %d MiB", what, limit>>20)
	case f.in.position+size > maxAvroHeaderBytes:
		return nil, fmt.Errorf("it is larger than %d MiB", maxAvroHeaderBytes>>20)
	}
	return f.in.take(dst, size)
}

// next decodes the next row, or returns io.EOF.
func (f *avroFile) next() (*columns.Tree, error) {
	for f.left == 0 {
		start := f.in.position
		_, err := f.in.in.Peek(1)
		if err == io.EOF {
			return nil, err
		}
		f.blocks++
		if err == nil {
			err = f.readBlock()
		}
		if err != nil {
			return nil, fmt.Errorf("block %d, at byte %d: %w", f.blocks, start, damaged(err))
		}
	}
	f.left--
	return f.block.Next(f.schema, MaxRowBytes)
}

func (f *avroFile) readBlock() error {
	count, err := f.in.long()
	if err != nil {
		return err
	}
	size, err := f.in.long()
	switch {
	case err != nil:
		return err
	case count < 0 || size < 0:
		return errors.New("the file is corrupt: a count or length is negative")
	case size > maxAvroBlockBytes:
		return errLargeBlock
	}
	if f.stored, err = f.in.take(f.stored, size+int64(len(f.marker))); err != nil {
		return err
	}
	if !bytes.Equal(f.stored[size:], f.marker[:]) {
		return errors.New("the file is corrupt: the block does not end with the sync marker")
	}
	if f.plain, err = f.decompress(f.plain, f.stored[:size]); err != nil {
		return err
	}
	if err := f.check(count); err != nil {
		return err
	}
	f.block.Reset(f.plain)
	f.left = count
	return nil
}

// check decodes the whole block before any of its rows is used. Most codecs have no checksum, and damage can turn
// several rows into plausible nonsense before it shows.
func (f *avroFile) check(count int64) error {
	allowed := avroValuesPerByte*len(f.plain) + spareAvroValues
	f.block.Reset(f.plain)
	for row := range count {
		start := f.block.Position()
		tree, err := f.block.Next(f.schema, MaxRowBytes)
		if err != nil {
			return fmt.Errorf("its row %d cannot be decoded: %w", row+1, err)
		}
		if allowed -= len(tree.Data); allowed < 0 {
			return fmt.Errorf("the file is corrupt: the block has too many values for its %d bytes", len(f.plain))
		}
		if f.block.Position()-start > MaxRowBytes {
			return fmt.Errorf("its row %d is larger than %d MiB", row+1, MaxRowBytes>>20)
		}
	}
	if extra := len(f.plain) - f.block.Position(); extra > 0 {
		return fmt.Errorf("the file is corrupt: %d bytes follow the block's last row", extra)
	}
	return nil
}

// countedReader reads Avro's primitives and counts their bytes. It reports the end of the input as io.ErrUnexpectedEOF.
type countedReader struct {
	in       *bufio.Reader
	position int64
}

// ReadByte implements io.ByteReader.
func (c *countedReader) ReadByte() (byte, error) {
	b, err := c.in.ReadByte()
	if err == nil {
		c.position++
	}
	return b, unexpected(err)
}

func (c *countedReader) long() (int64, error) { return binary.ReadVarint(c) }

// mapCount reads the number of entries in the next block of a map.
func (c *countedReader) mapCount() (int64, error) {
	count, err := c.long()
	if err == nil && count < 0 {
		count = -count
		_, err = c.long() // the size in bytes follows a negative count
	}
	return count, err
}

// take reads size bytes into the memory of dst. It allocates as the bytes arrive, because size may be corrupt.
func (c *countedReader) take(dst []byte, size int64) ([]byte, error) {
	dst, err := readUpTo(dst[:0], c.in, int(size), min(int(size), pieceBytes))
	c.position += int64(len(dst))
	if int64(len(dst)) == size {
		return dst, nil
	}
	return dst, unexpected(err)
}

func unexpected(err error) error {
	if err == io.EOF {
		return io.ErrUnexpectedEOF
	}
	return err
}
