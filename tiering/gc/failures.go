package gc

import (
	"context"
	"fmt"
)

// skipped counts the items that a round failed to collect. The next round tries them again.
type skipped struct {
	count int
	first error
}

func (s skipped) err() error {
	if s.count <= 1 {
		return s.first
	}
	return fmt.Errorf("%d items failed; the first error: %w", s.count, s.first)
}

// skip records the failure of one item, so that the round can continue. It returns the error instead if all other items
// would fail too.
func (c *Collector) skip(ctx context.Context, err error) error {
	if err == nil || c.allFail(ctx) {
		return err
	}
	c.skipped.count++
	if c.skipped.first == nil {
		c.skipped.first = err
	}
	return nil
}

// allFail reports whether every further deletion in this round would fail, because ctx has ended or the node is not the
// controller, does not own the bucket, or cannot reach it.
func (c *Collector) allFail(ctx context.Context) bool {
	c.claimed.Store(false) // repeating the ownership check shows whether the bucket responds
	return ctx.Err() != nil || c.checkControllerTerm() != nil || c.checkClaim(ctx) != nil
}
