package storage

import "github.com/firnlog/firn/internal/vfs"

// freshMs is how long appended bytes are taken to be in the page cache. Asking the kernel costs two system calls for
// each partition of a fetch, which is more than the read of a small batch.
const freshMs = 100

// freshBytes says that a segment's bytes from a position on were appended at or after a time, in Unix milliseconds.
type freshBytes struct{ from, since int64 }

// holds reports whether the bytes from position on were appended within freshMs before now.
func (f freshBytes) holds(position, now int64) bool {
	return position >= f.from && f.since <= now && now < f.since+freshMs
}

// isResident reports whether a region of the segment is in the page cache.
func (v *segmentView) isResident(region vfs.Region) bool {
	return v.fresh.holds(region.Position(), v.segment.env.now().UnixMilli()) || region.Resident()
}
