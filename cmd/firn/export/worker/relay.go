package worker

import (
	"context"
	"encoding/binary"
	"io"
	"net"
	"slices"
	"strconv"
	"sync"

	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/firnlog/firn/cluster/tables"
	"github.com/firnlog/firn/internal/duplex"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/wirestring"
)

// relayHost is the placeholder host name of every broker in the worker's Kafka client. The port carries the broker id,
// by which the node routes the request.
const relayHost = "broker"

// newClient returns a Kafka client that sends its requests over the connection to the node, instead of opening sockets.
// The node serves each request or forwards it to the right broker.
func newClient(ctx context.Context, node *duplex.Conn) (*kgo.Client, error) {
	return kgo.NewClient(
		kgo.SeedBrokers(relayHost), kgo.DisableClientMetrics(),
		kgo.MaxVersions(kversion.V3_9_0()), // supported by every node
		kgo.Dialer(func(_ context.Context, _, address string) (net.Conn, error) {
			_, port, _ := net.SplitHostPort(address)
			broker, err := strconv.ParseInt(port, 10, 32)
			if err != nil {
				return nil, err
			}
			client, server := net.Pipe()
			c := &relay{Conn: client, node: node, broker: uint32(broker)}
			c.ctx, c.cancel = context.WithCancelCause(ctx)
			c.running.Go(func() {
				c.cancel(c.serve(server))
				_ = server.Close()
			})
			return c, nil
		}))
}

// relay is an in-memory net.Conn that forwards a Kafka client's requests for one broker through the node.
type relay struct {
	net.Conn
	node    *duplex.Conn
	broker  uint32
	ctx     context.Context
	cancel  context.CancelCauseFunc
	running sync.WaitGroup
}

// Read implements net.Conn. Instead of io.EOF, it returns the error that ended the relay.
func (c *relay) Read(dst []byte) (int, error) {
	n, err := c.Conn.Read(dst)
	if err == io.EOF {
		err = context.Cause(c.ctx)
	}
	return n, err
}

// Close implements net.Conn.
func (c *relay) Close() error {
	defer c.running.Wait()
	c.cancel(net.ErrClosed)
	return c.Conn.Close()
}

func (c *relay) serve(server net.Conn) error {
	for {
		var size uint32
		if err := binary.Read(server, binary.BigEndian, &size); err != nil {
			return err
		}
		request := make([]byte, size)
		if _, err := io.ReadFull(server, request); err != nil {
			return err
		}
		response, err := c.exchange(request)
		if err == nil {
			_, err = server.Write(response)
		}
		if err != nil {
			return err
		}
	}
}

// exchange sends a request, given without its size prefix, and returns the response frame.
func (c *relay) exchange(request []byte) ([]byte, error) {
	header := kbin.Reader{Src: request}
	kind, version, correlationID := kmsg.RequestForKey(header.Int16()), header.Int16(), header.Uint32()
	header.NullableString() // the client id
	if kind == nil {
		return nil, kafka.InvalidRequest
	}
	kind.SetVersion(version)
	if kind.IsFlexible() {
		kmsg.SkipTags(&header)
	}
	response, err := c.node.Call(c.ctx, tables.KafkaCall,
		slices.Concat(binary.BigEndian.AppendUint32(nil, c.broker), request[:4], header.Src))
	if err != nil {
		return nil, err
	}
	binary.BigEndian.PutUint32(response[4:], correlationID)
	if metadata, is := kind.ResponseKind().(*kmsg.MetadataResponse); is {
		return withRelayHosts(response, metadata)
	}
	return response, nil
}

// withRelayHosts rewrites a Metadata response frame so that each broker's host is relayHost and its port is its id. The
// response must use a flexible version.
func withRelayHosts(frame []byte, metadata *kmsg.MetadataResponse) ([]byte, error) {
	const headerBytes = 9 // the size, the correlation id and an empty list of tagged fields
	if err := metadata.ReadFrom(frame[headerBytes:]); err != nil {
		return nil, err
	}
	for i := range metadata.Brokers {
		metadata.Brokers[i].Host, metadata.Brokers[i].Port = relayHost, metadata.Brokers[i].NodeID
	}
	frame = wirestring.AppendTruncated(slices.Clone(frame[:headerBytes]), metadata)
	binary.BigEndian.PutUint32(frame, uint32(len(frame)-4))
	return frame, nil
}
