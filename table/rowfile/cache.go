package rowfile

import (
	"io"
	"sync"

	"github.com/klauspost/compress/gzip"
	"github.com/klauspost/compress/zstd"

	"github.com/firnlog/firn/table/typed"
)

// cachedSchemaBytes limits the total text of the Avro schemas in a Cache. An archive has few versions of its schema.
const cachedSchemaBytes = 2 * maxAvroSchemaBytes

// Cache holds the decompressors and parsed Avro schemas that Readers share, which cost more than reading a small file.
// The zero value is ready to use. It is safe for concurrent use.
type Cache struct {
	gzip, zstd            sync.Pool // pools of *gzip.Reader and *zstd.Decoder, for whole files
	blockFlate, blockZstd sync.Pool // pools of flate readers and *zstd.Decoder, for Avro blocks

	mu          sync.Mutex // guards the fields below
	schemas     map[string]*typed.AvroSchema
	schemaBytes int
}

// closerFunc is an io.Closer that cannot fail.
type closerFunc func()

// Close implements io.Closer.
func (f closerFunc) Close() error {
	f()
	return nil
}

// unpackGzip returns a decompressor for in, which r.Close gives back to the cache.
func (r *Reader) unpackGzip(in io.Reader) (io.Reader, error) {
	pool := &r.options.Cache.gzip
	decoder, pooled := pool.Get().(*gzip.Reader)
	if !pooled {
		decoder = new(gzip.Reader)
	}
	r.closers = append(r.closers, closerFunc(func() { pool.Put(decoder) }))
	return decoder, decoder.Reset(in)
}

// unpackZstd is like unpackGzip.
func (r *Reader) unpackZstd(in io.Reader) (io.Reader, error) {
	decoder, release, err := borrowZstd(&r.options.Cache.zstd, in)
	if err == nil {
		r.closers = append(r.closers, closerFunc(release))
	}
	return decoder, err
}

// borrowZstd returns a decompressor for in, and a function that gives it back to pool. A pool must always be used with
// the same options.
func borrowZstd(pool *sync.Pool, in io.Reader, options ...zstd.DOption) (_ io.Reader, release func(), err error) {
	decoder, pooled := pool.Get().(*zstd.Decoder)
	if !pooled { // with a concurrency of 1, it starts no goroutines and need not be closed
		if decoder, err = zstd.NewReader(nil, append(options, zstd.WithDecoderConcurrency(1))...); err != nil {
			return nil, nil, err
		}
	}
	return decoder, func() {
		_ = decoder.Reset(nil) // only drops the input
		pool.Put(decoder)
	}, decoder.Reset(in)
}

func (c *Cache) avroSchema(text []byte) (*typed.AvroSchema, error) {
	c.mu.Lock()
	defer c.mu.Unlock() // also lets only one Reader at a time use the memory for parsing
	if schema := c.schemas[string(text)]; schema != nil {
		return schema, nil
	}
	schema, err := typed.ParseAvro(string(text))
	if err != nil {
		return nil, err
	}
	if c.schemaBytes += len(text); c.schemas == nil || c.schemaBytes > cachedSchemaBytes {
		c.schemas, c.schemaBytes = map[string]*typed.AvroSchema{}, len(text)
	}
	c.schemas[string(text)] = schema
	return schema, nil
}
