package archive

import (
	"context"
	"io"
	"io/fs"
	"sync"

	"github.com/firnlog/firn/tiering/objectstore"
)

// objectContent is an open object.
type objectContent struct {
	file      *File
	ctx       context.Context // ends the downloads and reads
	cancel    context.CancelCauseFunc
	close     sync.Once
	downloads sync.WaitGroup
	position  int64 // of Read

	mu    sync.Mutex // guards cache
	cache cache
}

func openObject(ctx context.Context, f *File) *objectContent {
	c := &objectContent{file: f}
	c.ctx, c.cancel = context.WithCancelCause(objectstore.WithFlow(ctx, c))
	c.cache = cache{size: f.Size, request: func(d *download) { c.downloads.Go(func() { d.run(c.ctx, f) }) }}
	for _, d := range f.queued.Load().take() {
		c.cache.extents = append(c.cache.extents, &extent{start: d.start, end: d.end, download: d})
		c.cache.eager = true
	}
	if len(c.cache.extents) == 0 && f.Size > 0 {
		c.cache.fetch(0, 0, blockBytes)
	}
	if f.Size > blockBytes {
		f.bucket.reading.Add(1)
	}
	return c
}

func (c *objectContent) Size() int64 { return c.file.Size }

func (c *objectContent) Read(p []byte) (int, error) {
	n, err := c.readSome(p, c.position)
	c.position += int64(n)
	return n, err
}

func (c *objectContent) ReadAt(p []byte, position int64) (n int, err error) {
	if position < 0 {
		return 0, &fs.PathError{Op: "read", Path: c.file.Name, Err: fs.ErrInvalid}
	}
	for n < len(p) && err == nil {
		var more int
		more, err = c.readSome(p[n:], position+int64(n))
		n += more
	}
	return n, err
}

// readSome reads from the one download that contains position.
func (c *objectContent) readSome(p []byte, position int64) (int, error) {
	for {
		d, err := c.take(position, int64(len(p)))
		if d == nil {
			return 0, err
		}
		select {
		case <-d.done:
		case <-c.ctx.Done():
		}
		switch {
		case c.ctx.Err() != nil:
			return 0, c.ended()
		case d.err == nil:
			return copy(p, d.data[position-d.start:]), nil
		case !d.early:
			return 0, d.err
		}
		// FetchAhead may have been stopped, or have met an outage that is long over.
		c.mu.Lock()
		c.cache.forget(d)
		c.mu.Unlock()
	}
}

// take returns the download that contains position, or nil if there is nothing to read.
func (c *objectContent) take(position, wanted int64) (*download, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	switch {
	case c.ctx.Err() != nil:
		return nil, c.ended()
	case wanted == 0:
		return nil, nil
	case position >= c.file.Size:
		return nil, io.EOF
	}
	return c.cache.take(position, wanted, max(cacheBytes/max(c.file.bucket.reading.Load(), 1), minShare)), nil
}

func (c *objectContent) ended() error {
	return &fs.PathError{Op: "read", Path: c.file.Name, Err: context.Cause(c.ctx)}
}

func (c *objectContent) Close() error {
	c.close.Do(func() {
		c.cancel(fs.ErrClosed)
		c.mu.Lock()
		c.cache.extents = nil
		c.mu.Unlock()
		c.downloads.Wait()
		if c.file.Size > blockBytes {
			c.file.bucket.reading.Add(-1)
		}
	})
	return nil
}
