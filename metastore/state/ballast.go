package state

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// BallastBytes is the size of the ballast file, unless the node's disk reserve is too small for it. It covers the
// memtables and write-ahead logs that the state and raft databases may write before a node with a full disk stops
// accepting work.
const BallastBytes = 32 << 20

const (
	// firstRefill delays writing the ballast, so that it does not compete with the first clients for the disk.
	firstRefill = time.Second
	// refillInterval is how often the ballast file is checked.
	refillInterval = 10 * time.Second
	// ballastStep is the size of one write to the ballast, which bounds the delay for other disk users.
	ballastStep = 1 << 20
)

// Ballast is a file that reserves disk space. Commits block on a full disk, so the first such failure deletes the
// ballast and retries the write. That leaves time to reject new work and to free space.
type Ballast struct {
	inner  vfs.FS
	outer  vfs.FS
	path   string
	bytes  int64
	logger *slog.Logger
	onFull func()
	full   atomic.Bool
}

// NewBallast returns a Ballast without touching the disk. Run creates the file. onFull is called, if it is not nil,
// each time the disk turns out to be full; it must be quick, since all writes wait for it.
func NewBallast(inner vfs.FS, path string, bytes int64, logger *slog.Logger, onFull func()) *Ballast {
	inner = quotaFS{inner}
	b := &Ballast{inner: inner, path: path, bytes: bytes, logger: logger, onFull: onFull}
	b.outer = vfs.OnDiskFull(inner, b.release)
	return b
}

// FS returns the file system on which to open the databases. It releases the ballast when a write finds the disk full.
func (b *Ballast) FS() vfs.FS { return b.outer }

// Full reports whether the disk has filled up and the ballast file has not been recreated since.
func (b *Ballast) Full() bool { return b.full.Load() }

// release deletes the ballast file and calls onFull. It must use b.inner, because writes through b.outer block until
// release returns.
func (b *Ballast) release() {
	b.full.Store(true)
	err := b.inner.Remove(b.path)
	if err == nil || !errors.Is(err, fs.ErrNotExist) {
		b.logger.Error("metadata disk is full; releasing the ballast file", "path", b.path, "err", err)
	}
	if b.onFull != nil {
		b.onFull()
	}
}

// Run creates the ballast file, and recreates it whenever it is missing and there is space, until ctx ends. A failure
// is not fatal: the node must be able to run on a disk that is already full.
func (b *Ballast) Run(ctx context.Context) error {
	timer := time.NewTimer(firstRefill)
	defer timer.Stop()
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-timer.C:
		}
		if err := b.Refill(ctx); err != nil && ctx.Err() == nil && !errors.Is(err, syscall.ENOSPC) {
			b.logger.Warn("failed to create the ballast file that reserves space on the metadata disk, retrying", "err", err)
		}
		timer.Reset(refillInterval)
	}
}

// Refill creates the ballast file if it is missing or incomplete. It returns ENOSPC if there is too little space.
func (b *Ballast) Refill(ctx context.Context) error {
	info, err := b.inner.Stat(b.path)
	if err == nil && info.Size() >= b.bytes {
		b.full.Store(false)
		return nil
	}
	// If the free space is known, require twice the ballast's size, or the next write would fill the disk again.
	usage, err := b.inner.GetDiskUsage(b.inner.PathDir(b.path))
	if err == nil && usage.AvailBytes < 2*uint64(b.bytes) {
		return fmt.Errorf("create the ballast file %s: only %d bytes are free: %w", b.path, usage.AvailBytes, syscall.ENOSPC)
	}
	if err := b.write(ctx); err != nil {
		// A partial ballast is useless, so free its space.
		return errors.Join(fmt.Errorf("create the ballast file %s: %w", b.path, err), b.inner.Remove(b.path))
	}
	if b.full.Swap(false) {
		b.logger.Info("metadata disk has free space again", "path", b.path)
	}
	return nil
}

func (b *Ballast) write(ctx context.Context) (err error) {
	file, err := b.inner.Create(b.path, vfs.WriteCategoryUnspecified)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, file.Close()) }()
	// Write real zeros, because a sparse file reserves no space.
	for left := b.bytes; left > 0; left -= ballastStep {
		if ctx.Err() != nil {
			return ctx.Err()
		}
		if _, err := io.CopyN(file, zeros{}, min(left, ballastStep)); err != nil {
			return err
		}
		if err := file.SyncData(); err != nil {
			return err
		}
	}
	return file.Sync()
}

// zeros is an endless reader of zero bytes.
type zeros struct{}

func (zeros) Read(dst []byte) (int, error) {
	clear(dst)
	return len(dst), nil
}
