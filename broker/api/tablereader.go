package api

import (
	"context"
	"encoding/binary"
	"fmt"
	"net"
	"time"

	"github.com/firnlog/firn/broker/wire"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/rpc"
)

// TableReader serves the Kafka requests of a node's table export process, which has no Kafka connection and no
// credentials. Like replication, it is exempt from ACLs and client quotas. Read permission was checked when the topic's
// export was configured.
type TableReader struct {
	handlers *Handlers
	brokers  rpc.Brokers
	listener string
}

// NewTableReader returns a TableReader, and registers the RPC through which other brokers send it requests. listener is
// the name of the inter-broker listener.
func NewTableReader(handlers *Handlers, brokers rpc.Brokers, listener string) *TableReader {
	r := &TableReader{handlers: handlers, brokers: brokers, listener: listener}
	brokers.Serve(rpc.TableRead, func(ctx context.Context, _ kafka.BrokerID, request []byte) ([]byte, error) {
		return r.Send(ctx, handlers.options.BrokerID, request)
	})
	return r
}

// Send serves a request, and returns the response frame. The request is an API key and a version of two bytes each,
// followed by the body. Fetch, ListOffsets and OffsetForLeaderEpoch go to the given broker. ApiVersions, Metadata and
// DescribeConfigs are served locally, so that an unavailable broker does not delay them. Other APIs are rejected.
func (r *TableReader) Send(ctx context.Context, broker kafka.BrokerID, request []byte) ([]byte, error) {
	if len(request) < 4 {
		return nil, kafka.InvalidRequest
	}
	key, version := int16(binary.BigEndian.Uint16(request)), int16(binary.BigEndian.Uint16(request[2:]))
	switch key {
	case wire.KeyApiVersions, wire.KeyMetadata, wire.KeyDescribeConfigs:
	case wire.KeyFetch, wire.KeyListOffsets, wire.KeyOffsetForLeaderEpoch:
		if broker != r.handlers.options.BrokerID {
			return r.brokers.Call(ctx, broker, rpc.TableRead, request)
		}
	default:
		return nil, fmt.Errorf("an export may not use API %d: %w", key, kafka.InvalidRequest)
	}
	req := &wire.Request{
		Key: key, Version: version, ClientID: "firn-export", Body: request[4:], ReceivedAt: time.Now(),
		Conn: &wire.Conn{Context: ctx, Listener: r.listener, Remote: &net.TCPAddr{}},
	}
	req.Conn.Rights.Store((*connAuthorization)(nil)) // disables ACL checks; see caller.unchecked
	return r.handlers.serveWhole(ctx, req, r.handlers.routes[key])
}
