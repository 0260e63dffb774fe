//go:build integration

package simulation

import (
	"bytes"
	"context"
	"io"
	"net"
	"testing"

	pebblevfs "github.com/cockroachdb/pebble/v2/vfs"

	"github.com/firnlog/firn"
	"github.com/firnlog/firn/internal/network"
	"github.com/firnlog/firn/internal/vfs"
	"github.com/firnlog/firn/tiering/objectstore"
)

// hashBytes mixes into the trace's hash what a node sends, receives, and writes to its disks and to the bucket. It
// must wrap last, since the wrappers of package vfs recognize each other.
func (t *trace) hashBytes(_ *node, d *firn.Dependencies) {
	d.Network, d.FS = hashedNetwork{d.Network, t}, hashedFS{d.FS, t}
	d.PebbleFS, d.Bucket = hashedPebbleFS{d.PebbleFS, t}, hashedBucket{d.Bucket, t}
}

type hashedNetwork struct {
	network.Network
	trace *trace
}

func (n hashedNetwork) Listen(ctx context.Context, address string) (net.Listener, error) {
	listener, err := n.Network.Listen(ctx, address)
	if err != nil {
		return nil, err
	}
	return &hashedListener{listener, n.trace}, nil
}

func (n hashedNetwork) Dial(ctx context.Context, address string) (net.Conn, error) {
	conn, err := n.Network.Dial(ctx, address)
	if err != nil {
		return nil, err
	}
	return &hashedConn{conn, n.trace}, nil
}

type hashedListener struct {
	net.Listener
	trace *trace
}

func (l *hashedListener) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return &hashedConn{conn, l.trace}, nil
}

type hashedConn struct {
	net.Conn
	trace *trace
}

func (c *hashedConn) Read(into []byte) (int, error) {
	n, err := c.Conn.Read(into)
	c.trace.mix(into[:n])
	return n, err
}

func (c *hashedConn) Write(data []byte) (int, error) {
	c.trace.mix(data)
	return c.Conn.Write(data)
}

func (c *hashedConn) CloseWrite() error {
	if half, ok := c.Conn.(interface{ CloseWrite() error }); ok {
		return half.CloseWrite()
	}
	return c.Close()
}

type hashedFS struct {
	vfs.FS
	trace *trace
}

func (f hashedFS) Create(name string) (vfs.File, error) { return f.wrap(f.FS.Create(name)) }

func (f hashedFS) OpenReadWrite(name string) (vfs.File, error) {
	return f.wrap(f.FS.OpenReadWrite(name))
}

func (f hashedFS) wrap(file vfs.File, err error) (vfs.File, error) {
	if err != nil {
		return nil, err
	}
	return &hashedFile{file, f.trace}, nil
}

type hashedFile struct {
	vfs.File
	trace *trace
}

func (f *hashedFile) WriteAt(data []byte, position int64) (int, error) {
	f.trace.mix(data)
	return f.File.WriteAt(data, position)
}

type hashedPebbleFS struct {
	pebblevfs.FS
	trace *trace
}

func (f hashedPebbleFS) Create(name string, category pebblevfs.DiskWriteCategory) (pebblevfs.File, error) {
	return f.wrap(f.FS.Create(name, category))
}

func (f hashedPebbleFS) ReuseForWrite(from, to string, category pebblevfs.DiskWriteCategory) (pebblevfs.File, error) {
	return f.wrap(f.FS.ReuseForWrite(from, to, category))
}

func (f hashedPebbleFS) Unwrap() pebblevfs.FS { return f.FS }

func (f hashedPebbleFS) wrap(file pebblevfs.File, err error) (pebblevfs.File, error) {
	if err != nil {
		return nil, err
	}
	return &hashedPebbleFile{file, f.trace}, nil
}

type hashedPebbleFile struct {
	pebblevfs.File
	trace *trace
}

func (f *hashedPebbleFile) Write(data []byte) (int, error) {
	f.trace.mix(data)
	return f.File.Write(data)
}

type hashedBucket struct {
	objectstore.Bucket
	trace *trace
}

func (b hashedBucket) Unwrap() objectstore.Bucket { return b.Bucket }

func (b hashedBucket) Put(ctx context.Context, key string, body io.ReaderAt, size int64, options objectstore.PutOptions) error {
	b.trace.mix([]byte(key))
	return b.Bucket.Put(ctx, key, hashedBody{body, b.trace}, size, options)
}

func (b hashedBucket) PutIfAbsent(ctx context.Context, key string, data []byte) (bool, error) {
	b.trace.mix(append([]byte(key), data...))
	return b.Bucket.PutIfAbsent(ctx, key, data)
}

type hashedBody struct {
	io.ReaderAt
	trace *trace
}

func (b hashedBody) ReadAt(into []byte, position int64) (int, error) {
	n, err := b.ReaderAt.ReadAt(into, position)
	b.trace.mix(into[:n])
	return n, err
}

func TestTheTraceHashesNetworkDisksAndBucket(t *testing.T) {
	ctx := t.Context()
	for name, write := range map[string]func(firn.Dependencies, []byte){
		"network": func(d firn.Dependencies, data []byte) {
			listener, _ := d.Network.Listen(ctx, ":1")
			conn, _ := d.Network.Dial(ctx, listener.Addr().String())
			conn.Write(data)
		},
		"log": func(d firn.Dependencies, data []byte) {
			file, _ := d.FS.Create("a")
			file.WriteAt(data, 0)
		},
		"metadata": func(d firn.Dependencies, data []byte) {
			file, _ := d.PebbleFS.Create("a", pebblevfs.WriteCategoryUnspecified)
			file.Write(data)
		},
		"bucket": func(d firn.Dependencies, data []byte) {
			d.Bucket.Put(ctx, "a", bytes.NewReader(data), int64(len(data)), objectstore.PutOptions{})
		},
	} {
		hash := func(data string) string {
			trace := newTrace(nil, nil)
			d := firn.Dependencies{
				Network: network.NewMemory(), FS: vfs.NewMem(), PebbleFS: pebblevfs.NewMem(), Bucket: objectstore.NewMemory(),
			}
			trace.hashBytes(nil, &d)
			write(d, []byte(data))
			return trace.sum()
		}
		if one, again, other := hash("one"), hash("one"), hash("two"); one != again || one == other {
			t.Errorf("%s: equal bytes give %s and %s, other bytes %s", name, one, again, other)
		}
	}
}
