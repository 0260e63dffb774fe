package schemas

import (
	"context"
	"fmt"

	"github.com/firnlog/firn/broker/registry"
	"github.com/firnlog/firn/internal/breakage"
)

// enterSubject locks a subject until leave is called, so that one change to the subject cannot invalidate the checks
// that Service.draft has made for another.
func (s *Service) enterSubject(ctx context.Context, subject string) (leave func(), err error) {
	done := make(chan struct{})
	for {
		earlier, busy := s.changing.LoadOrStore(subject, done)
		if !busy {
			return func() {
				s.changing.Delete(subject)
				close(done)
			}, nil
		}
		select {
		case <-earlier.(chan struct{}):
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
}

// draft parses a change and validates it against the current state. Because this is slow, it runs concurrently with
// changes to other subjects.
func (s *Service) draft(ctx context.Context, change registry.Change) (draft *registry.Draft, err error) {
	state := s.Cached()
	if !breakage.RegistryStaleDecision || state == nil {
		at, err := s.catchUp(ctx)
		if err != nil {
			return nil, err
		}
		state = at.state
	}
	err = s.withMemory(ctx, state, change, func() { draft = state.Draft(change) })
	return draft, err
}

// withMemory calls work. If change registers a schema, it first reserves the memory needed to parse the schema from the
// node's budget.
func (s *Service) withMemory(ctx context.Context, state *registry.State, change registry.Change, work func()) error {
	if change.Operation == registry.Register {
		release, err := s.options.Memory.Reserve(ctx, change.User, state.Memory(change.Subject, change.Schema))
		if err != nil {
			return fmt.Errorf("too many large requests are in progress: %w", err)
		}
		defer release()
	}
	work()
	return nil
}
