package fetch

import "sync"

// bufferUnit is the step between the sizes of pooled buffers, and so the most that one of them wastes.
const bufferUnit = 64 << 10

// buffers pools the memory of chunks and responses. Allocating each one would run the garbage collector several times
// a second and delay live requests. Unused buffers are still collected.
type buffers struct {
	pools [maxChunkBytes/bufferUnit + 1]sync.Pool // pools of *[]byte, indexed by capacity in bufferUnits
}

func isLent(size int64) bool { return size >= 4*bufferUnit && size <= maxChunkBytes }

// capacityFor returns the memory that take uses for a size.
func capacityFor(size int64) int64 {
	if !isLent(size) {
		return size + size/8 // allow for rounding up to the Go allocator's size classes
	}
	return (size + bufferUnit - 1) / bufferUnit * bufferUnit
}

// take returns a buffer, which may not be zeroed.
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

// give returns a buffer from take to the pool. The buffer must no longer be in use.
func (b *buffers) give(data []byte) {
	if isLent(int64(len(data))) {
		b.pools[cap(data)/bufferUnit].Put(&data)
	}
}
