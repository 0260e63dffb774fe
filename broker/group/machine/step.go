package machine

import (
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/broker/coordinator"
)

// Waiter identifies a pending request, and is never 0. The coordinator assigns it. Unless a machine rejects the request
// by returning an error, it must name the Waiter in exactly one Reply, at once or in a later step. If the coordinator
// loses the group, it fails the remaining waiters itself and drops the machine.
type Waiter uint64

// Reply is the response for a Waiter.
type Reply struct {
	Waiter   Waiter
	Response kmsg.Response
}

// Client identifies the sender of a request.
type Client struct {
	ID   string // client.id of the request's header
	Host string // the peer's address, as Kafka writes it: "/127.0.0.1"
	// Principal is the client's user, who is charged for the memory of a group that the client is the first to join.
	Principal string
	// Sight limits the topics that the client's regular expressions match. Nil allows all.
	Sight Sight
}

// Sight reports which topics a client is authorized to see.
type Sight interface{ SeesTopic(name string) bool }

// Rebalance is the reason for a rebalance, for the log (KIP-800).
type Rebalance struct {
	Member string // the member that caused it, if any
	Cause  string
	Reason string // the reason that the client sent, if any
}

// Step is the result of an event. The coordinator executes it in this order:
//   - Records are appended as one batch. If that fails, nothing is appended, Durable is called with the error, Appended
//     and Successor are ignored, and the waiters of Replies get the error.
//   - Appended is called, and then Successor replaces the machine.
//   - Once the records are below the high watermark, Durable is called with nil and its step is executed. Then Replies
//     are sent. Without records, both happen immediately, except that AfterEarlier may delay Replies.
//
// All callbacks run with the shard's lock held. Other events may occur between Appended and Durable.
type Step struct {
	Records []coordinator.Record
	// Appended is called once Records are appended, for state changes that must not happen if the append fails. It may be
	// nil.
	Appended func()
	// Durable is called with nil once Records are committed, or with the error if they fail. It is not called if this
	// broker has stopped serving the shard. It may be nil.
	Durable func(now time.Time, err error) Step
	Replies []Reply
	// AfterEarlier makes Replies wait until the records of the group's earlier steps are committed, even if this step has
	// no records. Set it if the replies may reflect state that is not committed yet.
	AfterEarlier bool
	// Rebalance, if not nil, is the reason why this step starts a rebalance. The coordinator logs it.
	Rebalance *Rebalance
	// Successor, if not nil, becomes the group's state machine, as when the group is created or changes its protocol.
	Successor Group
}
