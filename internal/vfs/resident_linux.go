package vfs

import (
	"errors"
	"io"
	"os"
	"runtime"
	"syscall"
	"unsafe"

	"golang.org/x/sys/unix"
)

// ReadResident implements residency with preadv2 and RWF_NOWAIT. If that is unsupported, it reads normally.
func (f osFile) ReadResident(p []byte, off int64) (int, error) {
	read := 0
	for read < len(p) {
		n, err := f.readNow(p[read:], off+int64(read))
		switch {
		case errors.Is(err, unix.EINTR):
		case wouldWait(n, err, off+int64(read), f.Size):
			return read, ErrNotResident
		case err == nil && n == 0:
			return read, io.EOF
		case err == nil:
			read += n
		default:
			n, err := f.ReadAt(p[read:], off+int64(read))
			return read + n, err
		}
	}
	return read, nil
}

// wouldWait reports whether a non-blocking read missed the page cache. Linux returns EAGAIN, but 5.9 and 5.10 return 0
// bytes, which otherwise means EOF.
func wouldWait(n int, err error, off int64, size func() (int64, error)) bool {
	if err != nil || n > 0 {
		return errors.Is(err, unix.EAGAIN)
	}
	end, err := size()
	return err == nil && off < end
}

// Resident implements residency. It returns true if it cannot tell, as on a file system without RWF_NOWAIT.
func (f osFile) Resident(position, size int64) bool {
	last := position + size - 1
	if size > residentStep && f.cached(position, last) {
		return f.residentAt(last) // cachestat also counts pages that are still being read, so probe the last page
	}
	for at := position; ; at = min(at+residentStep, last) {
		if !f.residentAt(at) {
			return false
		}
		if at == last {
			return true
		}
	}
}

// cached uses cachestat to check that all pages of a range are cached. False is inconclusive: the call does not work
// before Linux 6.5, under a system call filter, or on overlayfs.
func (f osFile) cached(first, last int64) bool {
	var found unix.Cachestat_t
	err := unix.Cachestat(uint(f.Fd()), &unix.CachestatRange{Off: uint64(first), Len: uint64(last-first) + 1}, &found, 0)
	runtime.KeepAlive(f.File)
	page := int64(os.Getpagesize())
	return err == nil && int64(found.Cache) > last/page-first/page
}

func (f osFile) residentAt(position int64) bool {
	var one [1]byte
	for {
		n, err := f.readNow(one[:], position)
		if !errors.Is(err, unix.EINTR) {
			return !wouldWait(n, err, position, f.Size)
		}
	}
}

// readNow calls preadv2 with RWF_NOWAIT and one non-empty buffer. It is on the hot path of fetches, so it avoids the
// wrapper in package unix, which allocates.
func (f osFile) readNow(p []byte, off int64) (int, error) {
	vector := unix.Iovec{Base: &p[0]}
	vector.SetLen(len(p))
	n, _, errno := syscall.Syscall6(unix.SYS_PREADV2, f.Fd(),
		uintptr(unsafe.Pointer(&vector)), 1, //nolint:gosec // see above
		uintptr(off), uintptr(uint64(off)>>32), unix.RWF_NOWAIT)
	runtime.KeepAlive(f.File)
	if errno != 0 {
		return 0, errno
	}
	return int(n), nil
}
