package node

import (
	"context"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/rpc"
	"github.com/firnlog/firn/metastore"
)

// confirmedServer is an rpc.Server that confirms before each call that this node still leads the quorum. RPCs that can
// succeed without proposing a command need this, because a controller whose process was paused may not have noticed
// that it was replaced.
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
