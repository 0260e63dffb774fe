package node

import (
	"context"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/rpc"
	"github.com/firnlog/firn/metastore"
)

// confirmedServer serves RPCs that may succeed without a proposal. After a pause, a controller may not have noticed its
// successor yet.
type confirmedServer struct{ meta *metastore.Store }

// Serve implements rpc.Server.
func (s confirmedServer) Serve(kind rpc.Kind, handler rpc.Handler) {
	s.meta.Serve(kind, func(ctx context.Context, from kafka.BrokerID, request []byte) ([]byte, error) {
		if err := s.meta.ConfirmLeader(); err != nil {
			return nil, err
		}
		return handler(ctx, from, request)
	})
}
