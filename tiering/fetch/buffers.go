package fetch

import "sync"

// bufferUnit is by how much the sizes of buffers differ, and so the most that one wastes.
const bufferUnit = 64 << 10

// buffers lends the memory of chunks and of answers. New memory for each would have the garbage collector run several
// times a second, and live requests wait for it. The collector takes what is not used again.
type buffers struct {
	pools [maxChunkBytes/bufferUnit + 1]sync.Pool // of *[]byte, by their number of units
}

func isLent(size int64) bool { return size >= 4*bufferUnit && size <= maxChunkBytes }

// capacityFor returns the memory that take uses for a size.
func capacityFor(size int64) int64 {
	if !isLent(size) {
		return size + size/8 // the allocator's size classes
	}
	return (size + bufferUnit - 1) / bufferUnit * bufferUnit
}

// take returns memory with any content.
func (b *buffers) take(size int64) []byte {
	if !isLent(size) {
		return make([]byte, size)
	}
	units := (size + bufferUnit - 1) / bufferUnit
	if kept, ok := b.pools[units].Get().(*[]byte); ok {
		return (*kept)[:size]
	}
	return make([]byte, size, units*bufferUnit)
}

// give takes back what take has returned, once nobody reads it.
func (b *buffers) give(data []byte) {
	if isLent(int64(len(data))) {
		b.pools[cap(data)/bufferUnit].Put(&data)
	}
}
