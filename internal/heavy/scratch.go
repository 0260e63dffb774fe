package heavy

import "context"

// Scratch is memory that one goroutine reuses for successive responses. Allocating each of them would keep the garbage
// collector running, which does not yield to live requests. The zero value is ready to use.
type Scratch struct{ memory []byte }

type scratchKey struct{}

// WithScratch returns a context for one request. Its response is valid until the next request with the same scratch.
func WithScratch(ctx context.Context, scratch *Scratch) context.Context {
	return context.WithValue(ctx, scratchKey{}, scratch)
}

// Memory returns size bytes with any content: from the scratch of a context if it has one, and otherwise new ones.
func Memory(ctx context.Context, size int) []byte {
	scratch, found := ctx.Value(scratchKey{}).(*Scratch)
	if !found {
		return make([]byte, size)
	}
	if size > cap(scratch.memory) {
		scratch.memory = make([]byte, size, size+size/8) // sizes vary a little
	}
	return scratch.memory[:size:size]
}
