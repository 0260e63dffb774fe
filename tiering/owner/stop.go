package owner

import (
	"errors"
	"fmt"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/tiering/checkpoint"
)

// Cause is why a cluster must not change a bucket.
type Cause string

// The values of Cause. They appear in JSON output.
const (
	// WrongStore means that the bucket lacks what the cluster has written.
	WrongStore Cause = "wrong_store"
	// Ahead means that another copy of the cluster's metadata has written to the bucket.
	Ahead Cause = "ahead"
	// TakenOver means that another cluster owns the objects.
	TakenOver Cause = "taken_over"
)

// StopError indicates that the cluster is not the current owner of the bucket.
type StopError struct {
	Cause Cause
	// Evidence describes what the check found. It must not name a topic, because health reports show it to any caller.
	Evidence string

	lostVoters bool // the newer writes came from voters that a quorum recovery replaced
}

// Error describes the cause and the command that resolves it.
func (e *StopError) Error() string {
	switch {
	case e.lostVoters:
		return "the bucket is ahead of this recovered cluster (" + e.Evidence + "): stop the nodes that were " +
			"named in --lost and give them empty disks; then stop this node and run `firn tier adopt`, which lists " +
			"the records that they have uploaded since and that it gives up"
	case e.Cause == WrongStore:
		return "the object store is not the one that this cluster has used, or is an incomplete copy of it (" +
			e.Evidence + "): set firn.object.store to the right URL, or finish the copy by running `firn tier copy` with " +
			"the former store's settings; if the objects are permanently lost, see `firn tier adopt --help`"
	case e.Cause == Ahead:
		return "the bucket is ahead of this node, which runs from an old disk snapshot or is a clone (" + e.Evidence +
			"): start the node on its current disk or, if that is lost, run `firn restore` with empty directories; to " +
			"give up the newer data instead, see `firn tier adopt --help`"
	default:
		return fmt.Sprintf("%v: %s; stop this cluster and use that one or, if that has never started, see "+
			"`firn tier adopt --take-back`", checkpoint.ErrSuperseded, e.Evidence)
	}
}

// Is matches checkpoint.ErrNotOwner, and after a takeover also checkpoint.ErrSuperseded.
func (e *StopError) Is(target error) bool {
	return target == checkpoint.ErrNotOwner || e.Cause == TakenOver && target == checkpoint.ErrSuperseded
}

func stop(cause Cause, format string, args ...any) *StopError {
	return &StopError{Cause: cause, Evidence: fmt.Sprintf(format, args...)}
}

// ErrNotShared indicates that the nodes of a cluster do not have an object store in common.
var ErrNotShared = fmt.Errorf("the nodes do not share a bucket: see `firn cluster health`: %w", kafka.PolicyViolation)

// errNoCheckpoint rejects writes until the controller has replaced a missing checkpoint. The error persists if this
// node and the controller use different stores.
var errNoCheckpoint = errors.New("waiting for the controller to write a checkpoint to this node's object store; if " +
	"this continues, check that firn.object.store is the same on all nodes")

// errChanged indicates that the cluster modified the bucket during a check, which must then be repeated.
var errChanged = errors.New("the cluster changed the bucket during the ownership check")
