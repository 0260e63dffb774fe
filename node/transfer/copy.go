package transfer

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"hash/crc32"
	"io"
	"io/fs"
	"path"
	"slices"
	"strings"
	"sync"

	"golang.org/x/sync/errgroup"
	"golang.org/x/sync/semaphore"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/tiering/objectstore"
)

const (
	// memoryBytes limits the object data that a copy holds in memory.
	memoryBytes = 128 << 20
	// pageObjects is how many objects are listed and compared at a time. Their keys take a few megabytes.
	pageObjects = 10_000
	// wholeBytes is the size up to which an object is buffered in memory. Larger objects are read twice, since their
	// checksum must be known before the upload starts.
	wholeBytes = 8 << 20
	// checkpointPrefix is the prefix of the checkpoints, which refer to other objects (docs/internals/format.md).
	checkpointPrefix = "/meta/ckpt/"
	// pointPrefix is the key prefix of the restore points, which refer to backup objects.
	pointPrefix = "/backup/points/"
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// copier copies from one bucket to another.
type copier struct {
	from, to objectstore.Bucket
	progress func(Report)

	mu     sync.Mutex // guards the field below while objects are copied
	report Report
}

// copy copies the objects of the given clusters. Checkpoints and restore points are listed first but copied last, so
// that the destination contains every object they refer to. This relies on a running node deleting a restore point
// before its objects.
func (c *copier) copy(ctx context.Context, clusters []kafka.UUID) error {
	var last []string
	for _, cluster := range clusters {
		last = append(last, cluster.Hex()+checkpointPrefix)
	}
	for _, cluster := range clusters {
		last = append(last, cluster.Hex()+pointPrefix)
	}
	listed := make([][]objectstore.ObjectInfo, len(last))
	// List restore points before checkpoints, so that the checkpoint on which a listed restore point depends is listed
	// too.
	for i, prefix := range slices.Backward(last) {
		err := c.from.List(ctx, prefix, "", func(object objectstore.ObjectInfo) error {
			listed[i] = append(listed[i], object)
			return nil
		})
		if err != nil {
			return err
		}
	}
	for _, cluster := range clusters {
		if err := c.copyPrefix(ctx, cluster.Hex()+"/"); err != nil {
			return err
		}
	}
	for i, prefix := range last {
		if err := c.missing(ctx, prefix, "", listed[i]); err != nil {
			return err
		}
	}
	return nil
}

// copyPrefix copies the objects under a prefix, except checkpoints and restore points.
func (c *copier) copyPrefix(ctx context.Context, prefix string) error {
	for after := ""; ; {
		var page []objectstore.ObjectInfo
		seen := 0
		from := after
		err := c.from.List(ctx, prefix, after, func(object objectstore.ObjectInfo) error {
			if after = object.Key; !strings.Contains(after, checkpointPrefix) && !strings.Contains(after, pointPrefix) {
				page = append(page, object)
			}
			seen++
			if seen == pageObjects {
				return fs.SkipAll
			}
			return nil
		})
		if err != nil || seen == 0 {
			return err
		}
		if err := c.missing(ctx, prefix, from, page); err != nil {
			return err
		}
	}
}

// missing copies the objects that are absent or incomplete at the destination. objects must be sorted by key, and all
// keys must be greater than after.
func (c *copier) missing(ctx context.Context, prefix, after string, objects []objectstore.ObjectInfo) error {
	if len(objects) == 0 {
		return nil
	}
	there, last := map[string]int64{}, objects[len(objects)-1].Key
	err := c.to.List(ctx, prefix, after, func(object objectstore.ObjectInfo) error {
		if object.Key > last {
			return fs.SkipAll
		}
		there[object.Key] = object.Size
		return nil
	})
	if err != nil {
		return err
	}
	copying, ctx := errgroup.WithContext(objectstore.WithFlow(ctx, c))
	copying.SetLimit(objectstore.MaxRequests)
	memory := semaphore.NewWeighted(memoryBytes)
	for _, object := range objects {
		if size, found := there[object.Key]; found && size == object.Size {
			c.count(func(r *Report) { r.Present++; r.PresentBytes += size })
			continue
		}
		needs := min(object.Size, heldBlocks*blockBytes)
		if err := memory.Acquire(ctx, needs); err != nil {
			return cmp.Or(copying.Wait(), err)
		}
		copying.Go(func() error {
			defer memory.Release(needs)
			return c.object(ctx, object)
		})
	}
	return copying.Wait()
}

func (c *copier) count(change func(*Report)) {
	c.mu.Lock()
	defer c.mu.Unlock()
	change(&c.report)
	c.progress(c.report)
}

// object copies one object. It is not an error if the object was deleted from the source after it was listed.
func (c *copier) object(ctx context.Context, object objectstore.ObjectInfo) error {
	body, checksum, err := c.open(ctx, object)
	if err == nil {
		err = c.to.Put(ctx, object.Key, body, object.Size, objectstore.PutOptions{
			CRC32C: checksum, HasCRC32C: true, Segment: path.Ext(object.Key) == ".seg", Lifetime: objectstore.Forever,
		})
	}
	if errors.Is(err, objectstore.ErrNotFound) {
		if there, statErr := exists(ctx, c.from, object.Key); statErr == nil && !there {
			return nil
		}
	}
	if err != nil {
		return err
	}
	c.count(func(r *Report) { r.Copied++; r.CopiedBytes += object.Size })
	return nil
}

// open reads an object to compute its checksum, and returns a reader for it.
func (c *copier) open(ctx context.Context, object objectstore.ObjectInfo) (
	body io.ReaderAt, checksum uint32, err error,
) {
	if object.Size <= wholeBytes {
		data := make([]byte, object.Size)
		_, err := c.from.Get(ctx, object.Key, 0, data)
		return bytes.NewReader(data), crc32.Checksum(data, castagnoli), err
	}
	large := &largeObject{ObjectInfo: object, ctx: ctx, bucket: c.from}
	checksum, err = large.checksum(ctx)
	return large, checksum, err
}
