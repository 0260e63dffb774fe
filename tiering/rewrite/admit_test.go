package rewrite

import (
	"context"
	"errors"
	"testing"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/command"
)

func TestAdmitMakesOnlyTheSelectedChecksInOrder(t *testing.T) {
	unsaved, unreadable := errors.New("no checkpoint"), errors.New("unreadable")
	backlog := func(objects int, err error) *Backlog {
		return NewBacklog(func() ([]command.Garbage, error) { return make([]command.Garbage, objects), err })
	}
	r := New(Options{
		Shared:       func() bool { return false },
		Checkpointed: func(context.Context, kafka.TopicID) error { return unsaved },
	})
	defer r.Stop()
	full := backlog(maxGarbage, nil)
	for want, checks := range map[error]Checks{
		ErrNotShared: {SharedBucket: true, Cleaning: true, Backlog: full, Checkpoint: true},
		ErrCleaning:  {Cleaning: true, Backlog: full, Checkpoint: true},
		ErrBacklog:   {Backlog: full, Checkpoint: true},
		unreadable:   {Backlog: backlog(0, unreadable), Checkpoint: true},
		unsaved:      {Backlog: backlog(maxGarbage-1, nil), Checkpoint: true},
		nil:          {},
	} {
		if err := r.Admit(t.Context(), kafka.TopicID{1}, checks); err != want {
			t.Errorf("%+v: got %v, want %v", checks, err, want)
		}
	}
}
