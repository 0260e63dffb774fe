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

// ReadResident implements residency by preadv2 with RWF_NOWAIT. File systems that cannot are read as usual.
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

// wouldWait reports whether a read that does not wait has found nothing in memory at an offset. Linux says so with
// EAGAIN, and 5.9 and 5.10 do with 0 bytes, which mean the end everywhere else.
func wouldWait(n int, err error, off int64, size func() (int64, error)) bool {
	if err != nil || n > 0 {
		return errors.Is(err, unix.EAGAIN)
	}
	end, err := size()
	return err == nil && off < end
}

// Resident implements residency. What cannot be found out, as on a file system without RWF_NOWAIT, counts as resident.
func (f osFile) Resident(position, size int64) bool {
	last := position + size - 1
	if size > residentStep && f.cached(position, last) {
		return f.residentAt(last) // pages that are still being read count as cached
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

// cached tells by one call that the page cache has all pages of a range. False proves nothing: Linux before 6.5, a
// filter of system calls and overlayfs do not tell.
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

// readNow is preadv2 with RWF_NOWAIT and one buffer, which must not be empty. It is called by hand because the wrapper
// of package unix makes garbage, and this is done for every fetch.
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
