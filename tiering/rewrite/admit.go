package rewrite

import (
	"cmp"
	"context"
	"errors"

	"github.com/firnlog/firn/internal/kafka"
)

// Checks selects the preconditions of a rewrite. Jobs differ in what they do if one is not met:
//
//	                      SharedBucket   Cleaning   Backlog   Checkpoint
//	merge                 skips          skips      skips     waits
//	firn tier pack        fails          waits      waits     waits
//	compaction, erasure   -              -          -         -
//
// An erasure waits separately until a checkpoint records it. For every job, Rewriter.Log checks the leadership, and the
// bucket rejects writes unless the nodes share and own it.
type Checks struct {
	SharedBucket bool     // the other nodes must see the same bucket
	Cleaning     bool     // reject the rewrite: the log cleaner is compacting the partition
	Backlog      *Backlog // the garbage backlog, which must not be full; may be nil
	Checkpoint   bool     // wait until a checkpoint includes the topic's latest definition, as uploads do
}

// Errors that Admit returns when a precondition is not met.
var (
	ErrNotShared = errors.New("the other nodes do not see this broker's bucket: see `firn cluster health`")
	ErrCleaning  = errors.New("the log cleaner is compacting")
	ErrBacklog   = errors.New("too many objects are pending deletion: see `firn tier gc`")
)

// Admit returns nil if a topic's objects may be rewritten. It tests the preconditions in the order of the fields of
// Checks, and blocks for the Checkpoint condition.
func (r *Rewriter) Admit(ctx context.Context, topic kafka.TopicID, checks Checks) error {
	switch {
	case checks.SharedBucket && !r.SharesBucket():
		return ErrNotShared
	case checks.Cleaning:
		return ErrCleaning
	}
	if checks.Backlog != nil {
		if full, err := checks.Backlog.full(ctx); full || err != nil {
			return cmp.Or(err, ErrBacklog)
		}
	}
	if checks.Checkpoint && r.options.Checkpointed != nil {
		return r.options.Checkpointed(ctx, topic)
	}
	return nil
}

// SharesBucket reports whether the other nodes see the same bucket.
func (r *Rewriter) SharesBucket() bool { return r.options.Shared == nil || r.options.Shared() }
