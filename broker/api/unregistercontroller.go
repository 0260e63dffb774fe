package api

import (
	"context"
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/broker/wire"
	"github.com/firnlog/firn/internal/kafka"
)

// unregisterController serves UnregisterController v0. It only validates the controller id and changes nothing: firn's
// controllers have no registration apart from their quorum membership, and the quorum drops a former voter
// automatically once it has stopped.
func (h *Handlers) unregisterController(req *wire.Request, request *kmsg.UnregisterControllerRequest) wire.Reply {
	return later(req, func(ctx context.Context) kmsg.Response {
		ctx, cancel := context.WithTimeout(ctx, metadataTimeout)
		defer cancel()
		resp := kmsg.NewPtrUnregisterControllerResponse()
		resp.ErrorCode, resp.ErrorMessage = fail(h.checkFormerVoter(ctx, kafka.BrokerID(request.ControllerID)))
		return resp
	})
}

func (h *Handlers) checkFormerVoter(ctx context.Context, id kafka.BrokerID) error {
	quorum, err := h.options.Quorum.Quorum(ctx)
	if err != nil {
		return err
	}
	node, known := quorum.Node(id)
	_, isBroker := h.options.Metadata.Image().Broker(id)
	switch {
	case node.Wanted || id == quorum.Leader:
		return fmt.Errorf("controller %d is a voter: remove it with `firn cluster remove-voter` first: %w", id,
			kafka.InvalidRequest)
	case !known || isBroker:
		return fmt.Errorf("node %d is not a controller; former voters are unregistered automatically: %w", id,
			kafka.ControllerIDNotRegistered)
	}
	return nil
}
