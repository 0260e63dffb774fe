package vfs

import (
	"os"

	"golang.org/x/sys/unix"
)

// keepAccessTime asks the kernel not to update the file's access time. Even with relatime, it would otherwise rewrite
// the inode for the first read after each write. The kernel refuses if the file belongs to another user.
func keepAccessTime(file *os.File) {
	_ = control(file, func(fd int) error {
		_, err := unix.FcntlInt(uintptr(fd), unix.F_SETFL, unix.O_NOATIME)
		return err
	})
}

// ReadAhead advises the kernel to prefetch a range of a file. It does not wait. Errors surface in the later read.
func ReadAhead(file File, position, length int64) {
	if osFile := file.OSFile(); osFile != nil && length > 0 {
		_ = control(osFile, func(fd int) error { return unix.Fadvise(fd, position, length, unix.FADV_WILLNEED) })
	}
}

// WriteBehind advises the kernel to start writing a range to disk, to shorten a later sync. Only that sync makes the
// data durable and reports errors.
func WriteBehind(file File, position, length int64) {
	if osFile := file.OSFile(); osFile != nil && length > 0 {
		_ = control(osFile, func(fd int) error {
			return unix.SyncFileRange(fd, position, length, unix.SYNC_FILE_RANGE_WRITE)
		})
	}
}

// Evict advises the kernel to drop the clean pages of a range from the page cache.
func Evict(file File, position, length int64) {
	if osFile := file.OSFile(); osFile != nil && length > 0 {
		_ = control(osFile, func(fd int) error { return unix.Fadvise(fd, position, length, unix.FADV_DONTNEED) })
	}
}
