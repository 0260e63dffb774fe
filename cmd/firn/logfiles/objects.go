package logfiles

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/url"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/firnlog/firn/cmd/firn/cli"
	"github.com/firnlog/firn/internal/storeurl"
	"github.com/firnlog/firn/tiering/backup"
	"github.com/firnlog/firn/tiering/checkpoint"
	"github.com/firnlog/firn/tiering/manifest"
	"github.com/firnlog/firn/tiering/objectstore"
	"github.com/firnlog/firn/tiering/objectstore/open"
	"github.com/firnlog/firn/tiering/segment"
)

// The suffixes of segment, manifest and checkpoint objects.
const (
	segmentSuffix    = ".seg"
	leafSuffix       = ".leaf"
	nodeSuffix       = ".node"
	checkpointSuffix = ".ckpt"
	shardSuffix      = ".shard"
)

const objectURLHelp = "URL is a bucket URL, as in firn.object.store, followed by an object key. If the key ends in a " +
	"slash,\n" +
	"the command reads every object under that prefix, in order. Objects are read with range requests.\n" +
	"Credentials come from the environment, as for a broker."

// bucketObject is an object in a bucket, or a copy of one in a file.
type bucketObject struct {
	io.ReaderAt
	name string // path or URL for display
	key  string // object key in the bucket; "" if unknown
	size int64
}

func isObjectName(name string) bool {
	suffixes := []string{segmentSuffix, leafSuffix, nodeSuffix, checkpointSuffix, shardSuffix}
	return slices.Contains(suffixes, path.Ext(name)) || backup.IsObjectName(filepath.ToSlash(name))
}

func (o bucketObject) isSegment() bool { return path.Ext(o.name) == segmentSuffix }

// eachObject visits and counts the objects that a path or URL names. A URL that matches no object is an error, but a
// plain path without objects is not, because it may hold log files.
func eachObject(ctx context.Context, place string, visit func(bucketObject) error) (found int, err error) {
	counting := func(object bucketObject) error {
		found++
		return visit(object)
	}
	if !cli.IsURL(place) {
		err = eachLocalObject(place, counting)
		return found, err
	}
	location, err := storeurl.Parse(place)
	if err != nil {
		return 0, err
	}
	if location.Scheme == storeurl.File {
		err = eachLocalObject(location.Path, counting)
	} else {
		err = eachRemoteObject(ctx, place, counting)
	}
	if err == nil && found == 0 {
		err = fmt.Errorf("%s matches no object: a prefix must end in a slash", withoutParameters(place))
	}
	return found, err
}

// eachLocalObject visits one object file, or all object files in a directory tree.
func eachLocalObject(name string, visit func(bucketObject) error) error {
	return filepath.WalkDir(name, func(name string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() || !isObjectName(name) {
			return err
		}
		return visitFile(name, visit)
	})
}

func visitFile(name string, visit func(bucketObject) error) error {
	file, err := os.Open(name)
	if err != nil {
		return err
	}
	defer file.Close()
	info, err := file.Stat()
	if err != nil {
		return err
	}
	return visit(bucketObject{ReaderAt: file, name: name, size: info.Size()})
}

// eachRemoteObject visits the object that a URL names, or all objects under a prefix.
func eachRemoteObject(ctx context.Context, place string, visit func(bucketObject) error) error {
	store, key, err := splitObjectURL(place)
	if err != nil {
		return err
	}
	bucket, err := open.ForCommand(ctx, store)
	if err != nil {
		return err
	}
	err = bucket.List(ctx, key, "", func(info objectstore.ObjectInfo) error {
		if !isObjectName(info.Key) || info.Key != key && key != "" && !strings.HasSuffix(key, "/") {
			return nil
		}
		blocks := &blockReader{size: info.Size, get: func(position int64, dst []byte) error {
			_, err := bucket.Get(ctx, info.Key, position, dst)
			return err
		}}
		return visit(bucketObject{ReaderAt: blocks, name: withoutParameters(store) + "/" + info.Key, key: info.Key,
			size: info.Size})
	})
	return errors.Join(err, bucket.Close())
}

// splitObjectURL splits a URL into the store's URL and an object key. Keys begin with a cluster id; if the path has
// none, the key is empty.
func splitObjectURL(text string) (store, key string, err error) {
	location, err := url.Parse(text)
	if err != nil {
		return "", "", fmt.Errorf("invalid URL: use one of %s", storeurl.Forms())
	}
	parts := strings.Split(location.Path, "/")
	begin := slices.IndexFunc(parts, isClusterID)
	if begin < 0 {
		begin = len(parts)
		if !strings.HasSuffix(location.Path, "/") && isObjectName(location.Path) {
			return "", "", fmt.Errorf("%s has no object key: a key starts with the cluster id, 32 hexadecimal digits",
				location.Redacted())
		}
	}
	folder := *location
	folder.Path, folder.RawPath = strings.Join(parts[:begin], "/"), ""
	return folder.String(), strings.Join(parts[begin:], "/"), nil
}

func isClusterID(component string) bool {
	id, err := checkpoint.ParseClusterID(component)
	return err == nil && id.Hex() == component
}

// withoutParameters strips the query and any trailing slash from a URL.
func withoutParameters(location string) string {
	location, _, _ = strings.Cut(location, "?")
	return strings.TrimSuffix(location, "/")
}

// parse reads a whole manifest, checkpoint or backup object into memory and decodes it.
func (o bucketObject) parse(ctx context.Context) (any, error) {
	if o.size > segment.MaxTailBytes {
		return nil, &segment.CorruptError{Err: fmt.Errorf("%d bytes is too large for this type of object", o.size)}
	}
	data := make([]byte, o.size)
	if n, err := o.ReadAt(data, 0); n < len(data) {
		return nil, fmt.Errorf("read %s: %w", o.name, err)
	}
	var parsed any
	var err error
	switch path.Ext(o.name) {
	case leafSuffix, nodeSuffix:
		parsed, err = manifest.Parse(data)
	case checkpointSuffix, shardSuffix:
		parsed, err = checkpoint.ParseObject(data)
	default:
		parsed, err = backup.Inspect(ctx, data)
	}
	if err != nil {
		return nil, &segment.CorruptError{Err: err}
	}
	return parsed, nil
}

// tail reads the metadata at the end of a segment object.
func (o bucketObject) tail() (*segment.Tail, error) {
	end := make([]byte, min(o.size, segment.TrailerSize))
	if err := o.readFull(end, o.size-int64(len(end))); err != nil {
		return nil, err
	}
	trailer, err := segment.ParseTrailer(end)
	if err != nil {
		return nil, err
	}
	if trailer.ObjectBytes() != o.size {
		return nil, fmt.Errorf("the trailer describes an object of %d bytes, not of %d", trailer.ObjectBytes(), o.size)
	}
	encoded := make([]byte, o.size-trailer.DataBytes)
	if err := o.readFull(encoded, trailer.DataBytes); err != nil {
		return nil, err
	}
	return segment.ParseTail(encoded)
}

func (o bucketObject) readFull(dst []byte, position int64) error {
	n, err := o.ReadAt(dst, position)
	if n == len(dst) {
		return nil
	}
	return err
}

// blockBytes is the size of a blockReader's range requests. It is large so that one request covers many batches.
const blockBytes = 4 << 20

// blockReader reads an object in blocks. It caches the last two, because batch scanners read the next header before
// the current batch. It is not safe for concurrent use.
type blockReader struct {
	get    func(position int64, dst []byte) error
	size   int64
	blocks [2]block // most recently used first
}

type block struct {
	position int64
	data     []byte
}

var _ io.ReaderAt = (*blockReader)(nil)

// ReadAt implements io.ReaderAt.
func (r *blockReader) ReadAt(p []byte, position int64) (n int, err error) {
	for n < len(p) {
		if position >= r.size {
			return n, io.EOF
		}
		data, err := r.block(position - position%blockBytes)
		if err != nil {
			return n, err
		}
		copied := copy(p[n:], data[position%blockBytes:])
		n, position = n+copied, position+int64(copied)
	}
	return n, nil
}

func (r *blockReader) block(position int64) ([]byte, error) {
	for i, held := range r.blocks {
		if held.data != nil && held.position == position {
			r.blocks[0], r.blocks[i] = held, r.blocks[0]
			return held.data, nil
		}
	}
	size := min(blockBytes, r.size-position)
	data := slices.Grow(r.blocks[1].data[:0], int(size))[:size]
	if err := r.get(position, data); err != nil {
		r.blocks[1] = block{}
		if errors.Is(err, io.ErrUnexpectedEOF) {
			return nil, fmt.Errorf("it was truncated during the read: %w", err)
		}
		return nil, err
	}
	r.blocks[1] = r.blocks[0]
	r.blocks[0] = block{position, data}
	return data, nil
}
