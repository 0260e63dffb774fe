package backup

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/rpc"
)

// stepRPC is the long poll with which a broker reports the result of its last step and receives the next step. Brokers
// must poll because the controller may have no listener through which to call them.
const stepRPC = rpc.Method[result, step](rpc.Backup)

// pollTimeout is how long the controller holds a poll for which it has no step.
const pollTimeout = 45 * time.Second

// action is the operation that a step asks a broker to perform. A round runs the actions in the order declared.
type action uint8

const (
	actionCheck   action = iota + 1 // report whether a log has changed since the last committed round
	actionPrepare                   // look up the logs, and roll or snapshot them if due
	actionPause                     // freeze the high watermarks and sample the offsets
	actionResume                    // confirm the sampled offsets, end the pause, and return the offsets
	actionCopy                      // upload the batches up to the sampled high watermarks
	actionCommit                    // let segment uploads and removals proceed up to the sampled offsets
)

// roundID identifies a round among those of all controllers.
type roundID struct{ Term, Round uint64 }

// step is an instruction from the controller. The zero value tells the broker to poll again.
type step struct {
	Round  roundID
	Action action
	// Last is true in the final rounds that a single-node cluster runs at shutdown.
	Last      bool
	Committed roundID       // for actionCheck: the last round that was committed
	Damaged   bool          // for actionCheck: an object of the newest restore point is missing or corrupt
	Late      time.Duration // for actionCheck: the time without a complete restore point
	Tasks     []task        // for actionPrepare
	Limit     time.Duration // for actionPause: how long until the broker resumes by itself
	Verdict   verdict       // the response to a request with result.Verifies set
}

// task is a partition that a broker leads, with its backup state.
type task struct {
	Partition kafka.TopicIDPartition
	Kind      Kind
	Epoch     kafka.LeaderEpoch
	End       int64
	EndEpoch  kafka.LeaderEpoch
	FreeBelow int64 // see Entry.freeBelow
	// HasBatches is true if the backup holds batches of the partition. Stalled is true if the oldest of them have not been
	// replaced by a remote segment within stalledAfter.
	HasBatches, Stalled bool
}

// result is a broker's response to a step.
type result struct {
	Broker kafka.BrokerID
	Round  roundID
	Action action
	// Failure is the reason why the broker dropped out of the round, or "".
	Failure    string
	Changed    bool          // for actionCheck: a log may have changed since the last committed round
	Resting    bool          // for actionCheck: it is too early for another pause
	Late       time.Duration // for actionCheck: the last step.Late of the previous controller
	Problems   []problem
	Samples    []sample
	Committing []Producer
	Objects    []Object
	Copies     []progress
	// Verifies is true if this is a request from Service.Check instead of a poll. Damaged then lists the unreadable keys.
	Verifies bool
	Damaged  []string
}

// problem records why a partition was excluded from a round.
type problem struct {
	Partition kafka.TopicIDPartition
	Reason    string
}

// sample holds a log's high watermark, last stable offset and visible log start offset, as read during the pause.
type sample struct {
	Partition          kafka.TopicIDPartition
	End, Stable, Start int64
}

// progress reports that a broker has backed up the offsets [From, End) of a partition.
type progress struct {
	Partition kafka.TopicIDPartition
	// Restarts is true if the partition's earlier backup objects are obsolete. For __consumer_offsets, Snapshot replaces
	// them.
	Restarts   bool
	Snapshot   Object
	From, End  int64
	EndEpoch   kafka.LeaderEpoch
	Bytes      int64
	ActiveBase int64 // the base offset of the active segment
	// Diverged is set with Restarts if the earlier objects have records that the leader lacks.
	Diverged *divergence
}

// exchange passes the controller's steps to the brokers' long polls, and passes their results back.
type exchange struct {
	mu      sync.Mutex // guards the fields below
	boxes   map[kafka.BrokerID]*mailbox
	stopped bool
}

// mailbox holds the current step for one broker.
type mailbox struct {
	step    step
	sent    bool
	results chan<- result // buffered; nil unless the controller waits for the result
	poll    chan struct{} // closed to wake the broker's newest poll; may be nil
}

// box returns a broker's mailbox. The caller must hold mu.
func (x *exchange) box(broker kafka.BrokerID) *mailbox {
	if x.boxes == nil {
		x.boxes = map[kafka.BrokerID]*mailbox{}
	}
	if x.boxes[broker] == nil {
		x.boxes[broker] = &mailbox{sent: true}
	}
	return x.boxes[broker]
}

func (b *mailbox) wake() {
	if b.poll != nil {
		close(b.poll)
		b.poll = nil
	}
}

// call sends a step to each given broker, and returns the results that arrive in time.
func (x *exchange) call(ctx context.Context, steps map[kafka.BrokerID]step, timeout time.Duration,
) map[kafka.BrokerID]result {
	arriving, results := make(chan result, len(steps)), map[kafka.BrokerID]result{}
	x.mu.Lock()
	for broker, next := range steps {
		b := x.box(broker)
		b.step, b.sent, b.results = next, false, arriving
		b.wake()
	}
	x.mu.Unlock()
	timer := time.NewTimer(timeout)
	defer timer.Stop()
	for len(results) < len(steps) {
		select {
		case r := <-arriving:
			results[r.Broker] = r
		case <-timer.C:
			return results
		case <-ctx.Done():
			return results
		}
	}
	return results
}

// servePoll serves stepRPC.
func (x *exchange) servePoll(ctx context.Context, last result) (step, error) {
	x.mu.Lock()
	if x.stopped {
		x.mu.Unlock()
		return step{}, fmt.Errorf("the controller is shutting down: %w", kafka.NotController)
	}
	b := x.box(last.Broker)
	b.deliver(last)
	b.wake() // ends any earlier poll, which the broker has abandoned
	poll := make(chan struct{})
	b.poll = poll
	if !b.sent {
		b.wake()
	}
	x.mu.Unlock()
	timer := time.NewTimer(pollTimeout)
	defer timer.Stop()
	select {
	case <-poll:
	case <-timer.C:
	case <-ctx.Done():
		return step{}, ctx.Err()
	}
	x.mu.Lock()
	defer x.mu.Unlock()
	if b.sent || b.poll != nil && b.poll != poll {
		return step{}, nil
	}
	next := b.step
	b.sent, b.step.Tasks = true, nil
	return next, nil
}

// deliver sends r to the controller if it is waiting for the result of the current step. If r belongs to another step,
// the broker has restarted or missed the step, and a failure is sent instead.
func (b *mailbox) deliver(r result) {
	if !b.sent || b.results == nil {
		return
	}
	if r.Round != b.step.Round || r.Action != b.step.Action {
		r = result{Broker: r.Broker, Failure: "it has missed a step"}
	}
	b.results <- r
	b.results = nil
}

// fail completes the broker's pending step, if any, with a failure, so that the controller stops waiting for it.
func (x *exchange) fail(broker kafka.BrokerID, reason string) {
	x.mu.Lock()
	defer x.mu.Unlock()
	if b := x.boxes[broker]; b != nil && b.results != nil {
		b.results <- result{Broker: broker, Failure: reason}
		b.results = nil
	}
}

// stop ends all polls.
func (x *exchange) stop() {
	x.mu.Lock()
	defer x.mu.Unlock()
	x.stopped = true
	for _, b := range x.boxes {
		b.sent = true
		b.wake()
	}
}
