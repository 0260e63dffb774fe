package schema

import (
	"context"
	"errors"
	"fmt"
)

const (
	// memoryPerJSONByte is the memory that is charged per byte of JSON output. It allows for buffer growth and copies.
	memoryPerJSONByte = 4
	// maxValueMemory is the maximum number of bytes reserved from a Budget to decode one value.
	maxValueMemory = 96 << 20
)

// ErrBusy means that memory could not be reserved from the Budget. It does not imply a problem with the value or its
// schema.
var ErrBusy = errors.New("not enough memory to decode")

// Budget limits the memory that one request on a node may use to decode values.
type Budget interface {
	// Reserve waits until bytes are available for temporary use. A decoder holds one reservation at a time.
	Reserve(ctx context.Context, bytes int64) (release func(), err error)
	// Keep charges memory until the request ends.
	Keep(ctx context.Context, bytes int64) error
}

type budgetKey struct{}

// WithBudget returns a context in which a Registry takes memory from budget before it parses, decodes or caches.
func WithBudget(ctx context.Context, budget Budget) context.Context {
	return context.WithValue(ctx, budgetKey{}, budget)
}

func budgetOf(ctx context.Context) Budget {
	budget, _ := ctx.Value(budgetKey{}).(Budget)
	return budget
}

// within runs work. If ctx carries a Budget, it reserves bytes for the duration of the call, and returns ErrBusy if the
// reservation fails.
func within[T any](ctx context.Context, bytes int64, work func() (T, error)) (result T, _ error) {
	if budget := budgetOf(ctx); budget != nil {
		release, err := budget.Reserve(ctx, bytes)
		if err != nil {
			return result, fmt.Errorf("%w: %w", ErrBusy, err)
		}
		defer release()
	}
	return work()
}

// charged decodes frame with memory reserved from the context's Budget, if any. Few values expand much, so it starts
// with a small reservation, and retries with larger ones as needed, up to maxValueMemory.
func (decode decoder) charged(ctx context.Context, frame Frame) (Decoded, error) {
	const base, perByte, growth = 512 << 10, 8, 4
	if budgetOf(ctx) == nil {
		return decode(frame)
	}
	for frame.memory = base + perByte*int64(len(frame.Payload)); ; frame.memory *= growth {
		frame.memory = min(frame.memory, maxValueMemory)
		decoded, err := within(ctx, frame.memory, func() (Decoded, error) { return decode(frame) })
		if !errors.Is(err, errTooLarge) {
			return decoded, err
		}
		if frame.memory == maxValueMemory {
			return decoded, fmt.Errorf("%w for a node to decode: read it with `firn consume`", err)
		}
	}
}
