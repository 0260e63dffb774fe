package api

import (
	"context"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/broker/coordinator"
	"github.com/firnlog/firn/broker/wire"
)

// A broker closes the socket only after it has canceled the context. A consumer would take an empty response for
// "no committed offsets", or for a successful commit.
func TestAClosingConnectionGetsNoEmptyResponseOfACoordinator(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	req := &wire.Request{Conn: &wire.Conn{Context: ctx}}
	req.Key, req.Version = wire.KeyOffsetFetch, fetchGroupsFrom
	promised := []*promise{kept(kmsg.NewPtrOffsetFetchResponse()), coordinator.NewPromise[kmsg.Response]()}
	reply := awaitAll(req, promised, func(bodies []kmsg.Response) kmsg.Response { return bodies[0] })
	if response := reply.Finish(); response != nil {
		t.Errorf("a response of %d bytes is sent", response.Size())
	}
}
