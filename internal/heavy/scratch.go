package heavy

import "context"

// Scratch is memory that one goroutine reuses for successive responses. Allocating each of them would keep the garbage
// collector running, which does not yield to live requests. The zero value is ready to use.
type Scratch struct{ memory []byte }

type scratchKey struct{}

// WithScratch returns a context in which Memory allocates from scratch. A response built in that memory is valid only
// until the next request that uses the same Scratch.
func WithScratch(ctx context.Context, scratch *Scratch) context.Context {
	return context.WithValue(ctx, scratchKey{}, scratch)
}

// Memory returns a slice of size bytes with unspecified contents. If ctx carries a Scratch, every call reuses its
// buffer. Otherwise Memory allocates.
func Memory(ctx context.Context, size int) []byte {
	scratch, found := ctx.Value(scratchKey{}).(*Scratch)
	if !found {
		return make([]byte, size)
	}
	if size > cap(scratch.memory) {
		scratch.memory = make([]byte, size, size+size/8) // leave headroom, because response sizes vary a little
	}
	return scratch.memory[:size:size]
}
