package coordination

import (
	"context"
	"fmt"
	"slices"
	"sync"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/image"
)

// leaders sends requests to partition leaders. It cancels a request once the broker leads none of the request's
// partitions, because a frozen or unreachable broker would otherwise block the client until sendTimeout.
type leaders struct {
	metadata Metadata
	peers    Peers

	mu      sync.Mutex // guards waiting; no other lock is taken while it is held
	waiting map[*leaderRequest]struct{}
}

type leaderRequest struct {
	leader     kafka.BrokerID
	partitions []kafka.TopicPartition
	cancel     context.CancelCauseFunc
}

var errLeaderChanged = fmt.Errorf("the leader changed before it responded: %w", kafka.NotLeaderOrFollower)

func newLeaders(metadata Metadata, peers Peers) *leaders {
	return &leaders{metadata: metadata, peers: peers, waiting: map[*leaderRequest]struct{}{}}
}

// send sends a request to the leader of the given partitions, and waits for the response. After an error, the request
// may or may not have taken effect.
func (l *leaders) send(
	ctx context.Context, leader kafka.BrokerID, partitions []kafka.TopicPartition, request kmsg.Request,
) (kmsg.Response, error) {
	return l.sendVia(ctx, l.peers, leader, partitions, request)
}

// sendVia is like send, but sends the request through via.
func (l *leaders) sendVia(
	ctx context.Context, via Peers, leader kafka.BrokerID, partitions []kafka.TopicPartition, request kmsg.Request,
) (kmsg.Response, error) {
	ctx, stop := context.WithTimeout(ctx, sendTimeout)
	defer stop()
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	waiting := &leaderRequest{leader, partitions, cancel}
	l.mu.Lock()
	l.waiting[waiting] = struct{}{}
	l.mu.Unlock()
	defer func() {
		l.mu.Lock()
		defer l.mu.Unlock()
		delete(l.waiting, waiting)
	}()
	waiting.check(l.metadata.Image()) // apply may have run since the caller chose the leader
	response, err := via.Send(ctx, leader, request)
	if err != nil && context.Cause(ctx) == errLeaderChanged {
		err = fmt.Errorf("broker %d: %w", leader, errLeaderChanged)
	}
	return response, err
}

// apply cancels each in-flight request whose broker, according to img, leads none of the request's partitions.
func (l *leaders) apply(img *image.Image) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for waiting := range l.waiting {
		waiting.check(img)
	}
}

func (r *leaderRequest) check(img *image.Image) {
	if !slices.ContainsFunc(r.partitions, func(tp kafka.TopicPartition) bool {
		partition, exists := img.Partition(tp)
		return exists && partition.Leader == r.leader
	}) {
		r.cancel(errLeaderChanged)
	}
}
