package s3

import (
	"context"
	"errors"

	"github.com/aws/smithy-go/middleware"

	"github.com/firnlog/firn/internal/heavy"
)

// inSteps returns an option that makes Amazon's library call budget.Yield between the stages of building a request,
// which would otherwise occupy the CPU for a millisecond.
func inSteps(budget *heavy.Budget) func(*middleware.Stack) error {
	return func(stack *middleware.Stack) error {
		if !budget.Shared() {
			return nil
		}
		budget.Yield()
		var err error
		for _, stage := range stack.Finalize.List() {
			yield := middleware.FinalizeMiddlewareFunc("YieldBefore"+stage, func(
				ctx context.Context, in middleware.FinalizeInput, next middleware.FinalizeHandler,
			) (middleware.FinalizeOutput, middleware.Metadata, error) {
				budget.Yield()
				return next.HandleFinalize(ctx, in)
			})
			err = errors.Join(err, stack.Finalize.Insert(yield, stage, middleware.Before))
		}
		return err
	}
}
