package survey

import (
	"context"
	"sync"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/rpc"
	"github.com/firnlog/firn/metastore/image"
)

// Metadata provides the cluster's metadata, the quorum's state, and RPCs to the active controller. metastore.Store
// implements it.
type Metadata interface {
	rpc.Server
	Ask(ctx context.Context, kind rpc.Kind, request []byte) ([]byte, error)
	Image() *image.Image
	Quorum(ctx context.Context) (image.Quorum, error)
}

// Nodes sends RPCs to all brokers and to the active controller. A dedicated controller is included because it writes
// checkpoints and verifies the bucket.
type Nodes struct {
	Self     kafka.BrokerID
	Brokers  rpc.Brokers
	Metadata Metadata
}

// Serve registers an RPC handler on both the broker and the controller transport.
func (n *Nodes) Serve(kind rpc.Kind, handler rpc.Handler) {
	n.Brokers.Serve(kind, handler)
	n.Metadata.Serve(kind, handler)
}

// CallAll returns a result for each broker, and for a dedicated controller.
func (n *Nodes) CallAll(ctx context.Context, kind rpc.Kind, request []byte) []rpc.Result[[]byte] {
	ctx, cancel := context.WithTimeout(ctx, rpc.DefaultTimeout)
	defer cancel()
	img := n.Metadata.Image()
	controller := rpc.Result[[]byte]{Broker: img.Controller}
	var asking sync.WaitGroup
	_, isBroker := img.Broker(img.Controller)
	dedicated := !isBroker && img.Controller != n.Self && img.Controller != kafka.NoBroker
	if dedicated {
		asking.Go(func() { controller.Response, controller.Err = n.Metadata.Ask(ctx, kind, request) })
	}
	answers := n.Brokers.CallAll(ctx, kind, request)
	asking.Wait()
	if dedicated {
		answers = append(answers, controller)
	}
	return answers
}

// DedicatedController returns the report of the active controller, unless it is a broker or does not respond.
func (n *Nodes) DedicatedController(ctx context.Context) (Node, bool) {
	img := n.Metadata.Image()
	if _, isBroker := img.Broker(img.Controller); isBroker || img.Controller == kafka.NoBroker {
		return Node{}, false
	}
	ctx, cancel := context.WithTimeout(ctx, rpc.DefaultTimeout)
	defer cancel()
	response, err := n.Metadata.Ask(ctx, rpc.SurveyController, controllerRPC.Encode(true))
	result := controllerRPC.Decode(rpc.Result[[]byte]{Broker: img.Controller, Response: response, Err: err})
	return result.Response, result.Err == nil
}
