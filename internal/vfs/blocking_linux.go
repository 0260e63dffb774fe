//go:build amd64 || arm64

package vfs

import (
	"errors"
	"io/fs"
	"os"
	"syscall"
	"unsafe"

	"golang.org/x/sys/unix"
)

// A goroutine in a system call holds its Go scheduler processor (P) until the runtime's monitor retakes it, which can
// take 20 ms. With few processors, requests wait that long. System calls that are known to wait for the disk therefore
// release their processor first, using the two runtime functions below. The runtime promises to keep both accessible by
// linkname (go.dev/issue/67401).

//go:linkname entersyscallblock runtime.entersyscallblock
func entersyscallblock()

//go:linkname exitsyscall runtime.exitsyscall
func exitsyscall()

// blocking is syscall.Syscall6 for a call that waits.
//
//go:nosplit
//go:norace
//go:uintptrescapes
func blocking(trap, a1, a2, a3, a4 uintptr) (uintptr, syscall.Errno) {
	entersyscallblock()
	result, _, errno := syscall.RawSyscall6(trap, a1, a2, a3, a4, 0, 0)
	exitsyscall()
	return result, errno
}

func errorOf(_ uintptr, errno syscall.Errno) error {
	if errno != 0 {
		return errno
	}
	return nil
}

// blockingOn makes the system call trap through blocking, with file's descriptor as the first argument. It reports a
// failure as an fs.PathError for op.
func blockingOn(file *os.File, op Kind, trap, a2, a3, a4 uintptr) error {
	err := control(file, func(fd int) error { return errorOf(blocking(trap, uintptr(fd), a2, a3, a4)) })
	if err == nil {
		return nil
	}
	if _, called := errors.AsType[syscall.Errno](err); !called {
		err = fs.ErrClosed
	}
	return &fs.PathError{Op: string(op), Path: file.Name(), Err: err}
}

func syncData(file *os.File) error { return blockingOn(file, OpSyncData, unix.SYS_FDATASYNC, 0, 0, 0) }

func syncAll(file *os.File) error { return blockingOn(file, OpSync, unix.SYS_FSYNC, 0, 0, 0) }

// remove is like os.Remove, but releases the goroutine's scheduler processor while it unlinks a file. If that fails, it
// calls os.Remove, which handles directories and builds the error.
func remove(name string) error {
	here := unix.AT_FDCWD
	path, err := unix.BytePtrFromString(name)
	if err == nil {
		err = errorOf(blocking(unix.SYS_UNLINKAT, uintptr(here),
			uintptr(unsafe.Pointer(path)), 0, 0)) //nolint:gosec // a call
	}
	if err != nil {
		return os.Remove(name)
	}
	return nil
}

// rename is like os.Rename, but releases the goroutine's scheduler processor when it replaces a file, which takes as
// long as deleting one.
func rename(oldName, newName string) error {
	here := unix.AT_FDCWD
	from, fromErr := unix.BytePtrFromString(oldName)
	to, toErr := unix.BytePtrFromString(newName)
	if replaced, err := os.Lstat(newName); err != nil || replaced.IsDir() || fromErr != nil || toErr != nil {
		return os.Rename(oldName, newName)
	}
	_, errno := blocking(unix.SYS_RENAMEAT,
		uintptr(here), uintptr(unsafe.Pointer(from)), uintptr(here), uintptr(unsafe.Pointer(to))) //nolint:gosec // a call
	if errno != 0 {
		return os.Rename(oldName, newName)
	}
	return nil
}

// ReadFromDisk is like File.ReadAt, for data that is not expected to be in the page cache. It releases the goroutine's
// scheduler processor while it waits for the disk.
func ReadFromDisk(file File, p []byte, off int64) (int, error) {
	file, operation := beginOn(file)
	defer operation.End()
	system, ok := file.(osFile)
	if !ok || len(p) == 0 {
		return file.ReadAt(p, off)
	}
	read := 0
	_ = control(system.File, func(fd int) error { // on failure, ReadAt retries and reports the error
		n, errno := blocking(unix.SYS_PREAD64, uintptr(fd),
			uintptr(unsafe.Pointer(&p[0])), uintptr(len(p)), uintptr(off)) //nolint:gosec // a call
		if errno == 0 {
			read = int(n)
		}
		return nil
	})
	n, err := file.ReadAt(p[read:], off+int64(read))
	return read + n, err
}

// WriteBack writes a range of a file to the disk and waits, without making it durable. Treat an error as a failed sync:
// no later sync reports it again.
func WriteBack(file File, position, length int64) error {
	file, operation := beginOn(file)
	defer operation.End()
	system, ok := file.(osFile)
	if !ok {
		return nil
	}
	err := blockingOn(system.File, OpSyncData, unix.SYS_SYNC_FILE_RANGE, uintptr(position), uintptr(length),
		unix.SYNC_FILE_RANGE_WRITE|unix.SYNC_FILE_RANGE_WAIT_AFTER)
	if errors.Is(err, errors.ErrUnsupported) {
		return nil
	}
	return err
}
