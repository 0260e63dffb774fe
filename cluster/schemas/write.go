package schemas

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/firnlog/firn/broker/registry"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/rpc"
	"github.com/firnlog/firn/internal/settings"
)

const changeRPC = rpc.Method[registry.Change, changeResponse](rpc.ChangeSchemas)

// changeResponse is the leader's response to a schema change. After an error of the RPC itself, the change may or may
// not be in the log.
type changeResponse struct {
	Result   registry.Result
	Rejected *registry.Error
	Retry    string // if not empty, the reason why nothing was appended; the caller should retry
}

// Write sends a change to the leader of _schemas, and waits up to requestTimeout until it is committed or rejected. It
// answers a registration itself if the schema is already registered.
func (s *Service) Write(ctx context.Context, change registry.Change) (result registry.Result, err error) {
	err = retryRequest(ctx, func(ctx context.Context) error {
		at, err := s.catchUp(ctx)
		if err != nil {
			return err
		}
		if change.Operation == registry.Register {
			var done bool
			err := s.withMemory(ctx, at.state, change, func() { result, done = at.state.Registered(change) })
			if err != nil || done {
				return err
			}
		}
		if err := s.checkWritable(); err != nil {
			return err
		}
		result, err = s.forward(ctx, change)
		return err
	})
	return result, err
}

func (s *Service) forward(ctx context.Context, change registry.Change) (result registry.Result, err error) {
	if err := s.ensureTopic(ctx, change); err != nil {
		return result, err
	}
	topic := s.topic()
	if topic == nil || topic.Partitions[0].Leader == kafka.NoBroker {
		return result, fmt.Errorf("%s has no leader", settings.RegistryTopic)
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	s.cancelAfterEpoch(ctx, cancel, topic.Partitions[0].Epoch)
	call := rpc.Result[[]byte]{Broker: topic.Partitions[0].Leader}
	call.Response, call.Err = s.options.Brokers.CallOnce(ctx, call.Broker, rpc.ChangeSchemas, changeRPC.Encode(change))
	outcome := changeRPC.Decode(call)
	switch {
	case outcome.Err != nil && change.Repeatable():
		return result, outcome.Err
	case outcome.Err != nil:
		return result, registry.Errorf(registry.StoreError, "The deletion may or may not have taken effect: %v", outcome.Err)
	case outcome.Response.Rejected != nil:
		return result, outcome.Response.Rejected
	case outcome.Response.Retry != "":
		return result, errors.New(outcome.Response.Retry)
	}
	_, _ = s.catchUp(ctx) // refresh the cached state; the change is committed even if this fails
	return outcome.Response.Result, nil
}

// cancelAfterEpoch calls cancel once the leader epoch of _schemas has changed. This ends the wait for a former leader,
// which may have lost power and never respond.
func (s *Service) cancelAfterEpoch(ctx context.Context, cancel context.CancelFunc, epoch kafka.LeaderEpoch) {
	time.AfterFunc(followInterval, func() {
		if topic := s.topic(); ctx.Err() != nil || topic == nil || topic.Partitions[0].Epoch != epoch {
			cancel()
			return
		}
		s.cancelAfterEpoch(ctx, cancel, epoch)
	})
}

// ensureTopic creates the topic unless the change would be rejected.
func (s *Service) ensureTopic(ctx context.Context, change registry.Change) error {
	if s.Exists() {
		return nil
	}
	if err := s.confirm(ctx); err != nil {
		return err
	}
	if s.Exists() {
		return nil
	}
	var rejected error
	empty := registry.NewState()
	err := s.withMemory(ctx, empty, change, func() { _, rejected = empty.Decide(change, 0) })
	if err := cmp.Or(err, rejected); err != nil {
		return err
	}
	return s.createTopic(ctx)
}
