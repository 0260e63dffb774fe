package coordination

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/image"
)

// Metadata is the cluster's metadata (metastore.Store).
type Metadata interface {
	Image() *image.Image
	// WaitReady blocks until Image includes every change that was acknowledged before the call.
	WaitReady(ctx context.Context) error
}

// Peers sends requests to other brokers. peers.Client implements it.
type Peers interface {
	// Send sends a request, in the version that is set on it, and waits for the response.
	Send(ctx context.Context, broker kafka.BrokerID, request kmsg.Request) (kmsg.Response, error)
}
