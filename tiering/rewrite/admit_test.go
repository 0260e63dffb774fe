package rewrite

import (
	"context"
	"errors"
	"iter"
	"testing"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/command"
)

func TestAdmitMakesOnlyTheSelectedChecksInOrder(t *testing.T) {
	unsaved, unreadable := errors.New("no checkpoint"), errors.New("unreadable")
	backlog := func(objects int, err error) *Backlog {
		return NewBacklog(func(command.CollectedObject) iter.Seq2[command.Garbage, error] {
			return func(yield func(command.Garbage, error) bool) {
				for n := 0; (n < objects || err != nil) && yield(command.Garbage{}, err); n++ {
					if n > maxGarbage {
						t.Fatal("the count continues beyond the limit")
					}
				}
			}
		})
	}
	r := New(Options{
		Shared:       func() bool { return false },
		Checkpointed: func(context.Context, kafka.TopicID) error { return unsaved },
	})
	defer r.Stop()
	full := backlog(2*maxGarbage, nil)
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
