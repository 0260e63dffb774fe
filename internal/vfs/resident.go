package vfs

import "errors"

// ErrNotResident means that the bytes are not in the page cache, so reading them would wait for the disk.
var ErrNotResident = errors.New("not in memory")

// residency is implemented by files that know which of their bytes are in the page cache.
type residency interface {
	// ReadResident is like ReadAt, but stops with ErrNotResident at the first byte that is not in the page cache.
	ReadResident(p []byte, off int64) (int, error)
	// Resident reports whether a range is in the page cache, based on a sample of its pages.
	Resident(position, size int64) bool
}

// ReadResident is like File.ReadAt, but stops with ErrNotResident at the first byte that is not in the page cache. If
// the file cannot report what is cached, it is read normally.
func ReadResident(file File, p []byte, off int64) (int, error) {
	if known, ok := file.(residency); ok {
		return known.ReadResident(p, off)
	}
	return file.ReadAt(p, off)
}

// residentStep is the distance in bytes between the pages that Resident probes. The kernel's default readahead is at
// least this large.
const residentStep = 128 << 10

// Resident reports whether the region is in the page cache, based on a sample of its pages. It returns true if the file
// cannot report what is cached.
func (r Region) Resident() bool {
	known, ok := r.file.(residency)
	return !ok || r.size == 0 || known.Resident(r.position, r.size)
}
