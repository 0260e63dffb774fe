package owner

import (
	"context"
	"fmt"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/command"
)

// Advance implements checkpoint.Ownership. If an adoption is pending, it carries it out. Otherwise it creates the
// next generation. It records the generation in the metadata first, so that no controller of this cluster mistakes it
// for a clone's. It then writes it to the bucket, and fails if a clone has already used that number.
func (g *Guard) Advance(ctx context.Context) error {
	g.mu.Lock()
	v := g.decided.verdict
	g.mu.Unlock()
	var err error
	if v == nil || v.stop != nil || v.adopted {
		if v, err = g.fresh(ctx); err != nil {
			return err
		}
	}
	if v.adopted { // the adoption object serves as this checkpoint's generation
		if err := g.startAdoption(ctx, v.adoption.number); err != nil {
			return err
		}
		if v.adoption.Adoption.Ahead && g.options.DiscardBackup != nil {
			if err := g.options.DiscardBackup(ctx); err != nil {
				return fmt.Errorf("delete the backup that was given up: %w", err)
			}
		}
		return g.checker.giveUp(ctx, v, g.options.Now())
	}
	number, err := g.take(ctx, v)
	if err != nil {
		return err
	}
	if v, err = g.fresh(ctx); err != nil {
		return err
	}
	if v.generation == nil || v.generation.number < number {
		return fmt.Errorf("generation %d is not listed after it was written", number)
	}
	if surplus := len(v.generations) - keptObjects; surplus >= keptObjects {
		if err := g.options.Bucket.Delete(ctx, keysOf(v.generations[:surplus])...); err != nil {
			g.options.Logger.Warn("failed to delete old generations, retrying with the next checkpoint", "err", err)
		}
	}
	return nil
}

// startAdoption durably records that this node has begun an adoption. The adoption then stays valid even if this node
// writes a checkpoint to the bucket but fails to record it in the metadata.
func (g *Guard) startAdoption(ctx context.Context, number uint64) error {
	select {
	case g.turn <- struct{}{}:
		defer func() { <-g.turn }()
	case <-ctx.Done():
		return ctx.Err()
	}
	g.checker.carrying = number
	return g.saveNote()
}

func (g *Guard) take(ctx context.Context, v *verdict) (uint64, error) {
	record, err := g.options.Metadata.BucketRecord()
	if err != nil {
		return 0, err
	}
	next := command.TakeGeneration{Number: nextNumber(record.Generations, v.generations), Token: kafka.NewUUID()}
	proposing, cancel := context.WithTimeout(ctx, catchUpTimeout)
	defer cancel()
	if _, err := g.options.Quorum.Propose(proposing, next); err != nil {
		return 0, fmt.Errorf("take a generation: %w", err)
	}
	object := generation{
		number: next.Number, Token: next.Token.Hex(), Writer: g.options.Writer, WrittenAt: g.options.Now().UnixMilli(),
	}
	// The next check detects if a clone took the number first.
	_, err = object.create(ctx, g.options.Bucket, g.checker.cluster)
	return next.Number, err
}

func keysOf(objects []listed) []string {
	keys := make([]string, len(objects))
	for i, object := range objects {
		keys[i] = object.Key
	}
	return keys
}
