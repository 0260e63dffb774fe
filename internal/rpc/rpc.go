package rpc

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/firnlog/firn/internal/kafka"
)

// The limits of calls between brokers.
const (
	// MaxRequestBytes limits an RPC request. It fits within the smallest size limit that a broker applies to Kafka
	// requests with lists of topics or partitions.
	MaxRequestBytes = 4 << 20
	// MaxResponseBytes limits an RPC response. It allows about 300 bytes for each of 100,000 partitions.
	MaxResponseBytes = 32 << 20
	// DefaultTimeout is the timeout of a call whose context has no deadline. It is short, because a user may be waiting
	// for the result.
	DefaultTimeout = 3 * time.Second
	// MaxTimeout is the longest timeout of a handler's context, even if the caller's deadline is later.
	MaxTimeout = 30 * time.Second
)

var (
	// ErrUnsupported is returned for a broker that has no handler for the kind, such as one of an older release.
	ErrUnsupported = errors.New("unsupported RPC: the broker runs a different release")
	// ErrFenced is returned for a broker that was not called because it is fenced.
	ErrFenced = errors.New("the broker is fenced")
	// ErrWrongBroker means that a broker's address leads to another broker, or to another cluster.
	ErrWrongBroker = errors.New("connected to the wrong broker")
	// ErrTooLarge means that a request or a response exceeds its limit. Nodes compare this text: do not change it.
	ErrTooLarge = fmt.Errorf("it is too large to go between brokers: %w", kafka.MessageTooLarge)
)

// Handler serves the requests of one RPC kind. In a call between brokers, its context ends at the caller's deadline,
// after MaxTimeout, or when the node stops. A request may arrive twice, unless it was sent with CallOnce. If the
// handler fails, the caller receives the error's text and Kafka error code.
type Handler = func(ctx context.Context, from kafka.BrokerID, request []byte) (response []byte, err error)

// Result is one broker's response or error in a call to several brokers.
type Result[Response any] struct {
	Broker   kafka.BrokerID
	Response Response
	Err      error
}

// Server is the receiving side of a transport.
type Server interface {
	// Serve registers this node's handler for a kind. Registering a second handler for the same kind is a fatal error.
	Serve(kind Kind, handler Handler)
}

// Brokers is the transport for RPCs between brokers. peers.Questions implements it.
type Brokers interface {
	Server
	// Call calls one broker, which may be this node.
	Call(ctx context.Context, broker kafka.BrokerID, kind Kind, request []byte) ([]byte, error)
	// CallOnce is Call without a retry, for a request that is not idempotent. A failed call may have taken effect.
	CallOnce(ctx context.Context, broker kafka.BrokerID, kind Kind, request []byte) ([]byte, error)
	// CallAll is like CallEach, but sends the same request to all registered brokers and this node.
	CallAll(ctx context.Context, kind Kind, request []byte) []Result[[]byte]
	// CallEach sends each broker its request concurrently, and returns the results ordered by broker id. A fenced broker
	// other than this node is not called, and its result is ErrFenced.
	CallEach(ctx context.Context, kind Kind, requests map[kafka.BrokerID][]byte) []Result[[]byte]
}
