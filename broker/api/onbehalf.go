package api

import (
	"context"
	"fmt"
	"net"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/broker/auth/audit"
	"github.com/firnlog/firn/broker/wire"
	"github.com/firnlog/firn/internal/heavy"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/rpc"
	"github.com/firnlog/firn/internal/wirestring"
)

// ConsoleClientID is the client id of requests from the JSON API, which quotas can match.
const ConsoleClientID = "firn-console"

// OnBehalf runs Kafka requests for HTTP callers, with the same ACLs, quotas and audit logging as for Kafka clients.
type OnBehalf struct {
	handlers *Handlers
	brokers  rpc.Brokers
}

// NewOnBehalf returns an OnBehalf, and registers the RPC through which other brokers send it requests.
func NewOnBehalf(handlers *Handlers, brokers rpc.Brokers) *OnBehalf {
	o := &OnBehalf{handlers: handlers, brokers: brokers}
	brokers.Serve(rpc.OnBehalf, func(ctx context.Context, _ kafka.BrokerID, question []byte) ([]byte, error) {
		req, err := handlers.forwarded(ctx, question)
		if err != nil {
			return nil, err
		}
		return handlers.serveWhole(ctx, req, o.dispatch)
	})
	return o
}

// Send runs a request on the given broker on behalf of a user (who), using the API version set in the request. If the
// response has a throttle time, Send waits that long before it returns.
func (o *OnBehalf) Send(ctx context.Context, who audit.Who, broker kafka.BrokerID, request kmsg.Request) (
	kmsg.Response, error,
) {
	req := &wire.Request{
		Key: request.Key(), Version: request.GetVersion(), ClientID: ConsoleClientID, Body: request.AppendTo([]byte{}),
		Conn: &wire.Conn{Context: ctx, Remote: &net.TCPAddr{IP: who.Address.AsSlice()}}, ReceivedAt: time.Now(),
	}
	if req.Body == nil {
		return nil, wirestring.ErrTooLong
	}
	req.Conn.SetPrincipal(who.Principal)
	var (
		frame []byte
		err   error
	)
	if options := &o.handlers.options; broker == options.BrokerID {
		frame, err = o.handlers.serveWhole(ctx, req, o.dispatch)
	} else {
		asks := o.brokers.Call
		if req.Key == wire.KeyProduce { // a retry could store the records twice
			asks = o.brokers.CallOnce
		}
		frame, err = asks(ctx, broker, rpc.OnBehalf, encodeForwarded(req, options.Authorizer.Policy()))
	}
	response := request.ResponseKind()
	if err == nil {
		err = readResponse(frame, response)
	}
	if err != nil {
		return nil, fmt.Errorf("%s to broker %d: %w", kmsg.NameForKey(req.Key), broker, err)
	}
	if throttling, ok := response.(kmsg.ThrottleResponse); ok {
		if ms, _ := throttling.Throttle(); ms > 0 {
			select {
			case <-time.After(time.Duration(ms) * time.Millisecond):
			case <-ctx.Done(): // the request has run, so its response is still returned
			}
		}
	}
	return response, nil
}

// serveWhole serves a request and returns the complete response frame.
func (h *Handlers) serveWhole(ctx context.Context, req *wire.Request, dispatch route) ([]byte, error) {
	if known, ok := wire.LookupAPI(req.Key); !ok || !known.Serves(req.Version) {
		return nil, fmt.Errorf("version %d of API %d: %w", req.Version, req.Key, kafka.UnsupportedVersion)
	}
	if req.Conn.Remote == nil {
		req.Conn.Remote = &net.TCPAddr{}
	}
	req.Conn.Local = &net.TCPAddr{}
	response, err := h.complete(ctx, req, dispatch)
	if err != nil {
		return nil, err
	}
	if response == nil {
		return nil, fmt.Errorf("no response; the request may or may not have been applied: %w", kafka.RequestTimedOut)
	}
	defer response.Release()
	frame := heavy.Memory(ctx, int(response.Size()))
	rest := frame
	for _, chunk := range response.Chunks() {
		if err := copyChunk(rest[:chunk.Size()], chunk); err != nil {
			return nil, err
		}
		rest = rest[chunk.Size():]
	}
	return frame, nil
}

// copyChunk copies chunk into dst, which must have the same size. A chunk that is background work is copied in steps,
// to yield to live traffic.
func copyChunk(dst []byte, chunk wire.Chunk) error {
	at := 0
	for step := range chunk.Heavy.Steps(dst) {
		if len(chunk.Bytes) > 0 {
			copy(step, chunk.Bytes[at:])
		} else if n, err := chunk.Region.ReadAt(step, int64(at)); n < len(step) {
			return fmt.Errorf("read records: %w", err)
		}
		at += len(step)
	}
	return nil
}

// dispatch serves a request for an HTTP caller. It rejects a Produce request that is over quota before appending
// anything. A Kafka client is throttled by pausing its connection instead, but an HTTP caller can send further requests
// without waiting for responses.
func (o *OnBehalf) dispatch(ctx context.Context, req *wire.Request) wire.Reply {
	client := o.handlers.quotasOf(req)
	if client == nil || req.Key != wire.KeyProduce {
		return o.handlers.admit(ctx, req, nil) // the HTTP listener has already reserved the memory
	}
	wait := client.AdmitProduce(len(req.Body), time.Now())
	if wait == 0 {
		return o.handlers.metered(ctx, req, client, 0)
	}
	request := &kmsg.ProduceRequest{Version: req.Version}
	if err := request.ReadFrom(req.Body); err != nil {
		return malformed(err)
	}
	response := &kmsg.ProduceResponse{ThrottleMillis: int32(wait.Milliseconds())}
	for _, asked := range request.Topics {
		topic := kmsg.ProduceResponseTopic{Topic: asked.Topic, TopicID: asked.TopicID}
		for _, partition := range asked.Partitions {
			rejected := kmsg.NewProduceResponseTopicPartition()
			rejected.Partition, rejected.BaseOffset = partition.Partition, -1
			rejected.ErrorCode, rejected.ErrorMessage = fail(fmt.Errorf(
				"nothing was written because the user has exceeded its producer_byte_rate; retry later: %w",
				kafka.ThrottlingQuotaExceeded))
			topic.Partitions = append(topic.Partitions, rejected)
		}
		response.Topics = append(response.Topics, topic)
	}
	return now(req, response)
}

// readResponse decodes a frame, which the response then aliases.
func readResponse(frame []byte, response kmsg.Response) error {
	header := 8 // length and correlation id
	if response.IsFlexible() && response.Key() != wire.KeyApiVersions {
		header++ // the header's empty list of tagged fields
	}
	if len(frame) < header {
		return fmt.Errorf("a response of %d bytes is too short", len(frame))
	}
	return response.ReadFrom(frame[header:])
}
