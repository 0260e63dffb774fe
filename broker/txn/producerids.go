package txn

import (
	"context"
	"fmt"
)

// BlockSource allocates a range of producer ids, [first, end), that is unique in the cluster.
type BlockSource func(ctx context.Context) (first, end int64, err error)

// ProducerIDs allocates producer ids from blocks, so that a thousand producers cost only one metastore command. The
// unused ids of a block are lost when the broker stops, which is harmless with 63-bit ids.
type ProducerIDs struct {
	source BlockSource
	// Usable reports whether an id may still be handed out. If it may not, Next discards the current block. Nil allows all
	// ids. Set it before the first call of Next.
	Usable func(id int64) bool
	// turn is the lock for the fields below, and is held while a block is fetched. It is a channel so that a context can
	// cancel the wait.
	turn chan struct{}
	next int64
	end  int64
}

// NewProducerIDs makes an allocator that has no block yet.
func NewProducerIDs(source BlockSource) *ProducerIDs {
	return &ProducerIDs{source: source, turn: make(chan struct{}, 1)}
}

// Next returns a producer id that has never been used. It fails if a new block is needed and cannot be allocated, or if
// ctx ends while it waits.
func (p *ProducerIDs) Next(ctx context.Context) (int64, error) {
	select {
	case p.turn <- struct{}{}:
	case <-ctx.Done():
		return 0, fmt.Errorf("wait for a producer id: %w", ctx.Err())
	}
	defer func() { <-p.turn }()
	if p.next == p.end || p.outdated(p.next) {
		first, end, err := p.source(ctx)
		if err != nil {
			return 0, fmt.Errorf("allocate a block of producer ids: %w", err)
		}
		p.next, p.end = first, end
	}
	id := p.next
	p.next++
	return id, nil
}

func (p *ProducerIDs) outdated(id int64) bool { return p.Usable != nil && !p.Usable(id) }
