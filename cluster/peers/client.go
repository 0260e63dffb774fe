package peers

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strconv"
	"sync"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/network"
	"github.com/firnlog/firn/internal/retry"
	"github.com/firnlog/firn/metastore/image"
)

// Options configure a Client. All fields are required.
type Options struct {
	Network network.Network
	Image   func() *image.Image // returns the current metadata, for looking up broker addresses
	// Listener names the listener over which brokers reach each other.
	Listener string
	// ClientID is the client.id of the requests.
	ClientID string
	// MaxResponseBytes limits the response size on a Line that Client.Open returns. RPCs use their own limit.
	MaxResponseBytes int64
}

// Client sends requests to other brokers.
type Client struct {
	options   Options
	formatter *kmsg.RequestFormatter
	work      chan struct{} // wakes Run when a connection is appended to the start field

	mu          sync.Mutex // guards the fields below
	connections map[kafka.BrokerID]*connection
	start       []*connection // connections that Run has not started yet
	stopped     bool
}

// New returns a Client without connections.
func New(options Options) *Client {
	return &Client{
		options:     options,
		formatter:   kmsg.NewRequestFormatter(kmsg.FormatterClientID(options.ClientID)),
		work:        make(chan struct{}, 1),
		connections: map[kafka.BrokerID]*connection{},
	}
}

// Run opens the shared connections and reads from them until ctx ends. Client.Send depends on it, but a Line does not.
func (c *Client) Run(ctx context.Context) error {
	var running sync.WaitGroup
	defer running.Wait()
	for {
		for _, conn := range c.takeStart() {
			running.Go(func() { conn.run(ctx, c.dial) })
		}
		select {
		case <-c.work:
		case <-ctx.Done():
			c.stop()
			return nil
		}
	}
}

func (c *Client) takeStart() []*connection {
	c.mu.Lock()
	defer c.mu.Unlock()
	start := c.start
	c.start = nil
	return start
}

var errStopped = errors.New("the node is shutting down")

// stop fails the requests whose connections Run has not started yet, and makes all future requests fail.
func (c *Client) stop() {
	c.mu.Lock()
	c.stopped = true
	c.mu.Unlock()
	for _, conn := range c.takeStart() {
		conn.end(errStopped)
	}
}

// Send sends a request at its preset version, and waits for the response until ctx ends. After an error, the broker
// may or may not have executed the request.
func (c *Client) Send(ctx context.Context, broker kafka.BrokerID, request kmsg.Request) (kmsg.Response, error) {
	conn, err := c.connection(broker)
	if err == nil {
		var response kmsg.Response
		if response, err = conn.send(ctx, c.formatter, request); err == nil {
			return response, nil
		}
	}
	return nil, fmt.Errorf("%s to broker %d: %w", kmsg.NameForKey(request.Key()), broker, err)
}

// connection returns the shared connection to a broker. If there is none, or it must be replaced, it creates a new one
// for Run to dial.
func (c *Client) connection(broker kafka.BrokerID) (*connection, error) {
	to, err := c.target(broker)
	if err != nil {
		return nil, err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.stopped {
		return nil, errStopped
	}
	if conn, ok := c.connections[broker]; ok {
		if conn.target == to && !conn.isSpent() {
			return conn, nil
		}
		conn.end(fmt.Errorf("the broker has restarted at %s", to.address))
	}
	conn := newConnection(to)
	c.connections[broker] = conn
	c.start = append(c.start, conn)
	retry.Wake(c.work)
	return conn, nil
}

// target returns a broker's current incarnation and the address of its inter-broker listener.
func (c *Client) target(id kafka.BrokerID) (target, error) {
	broker, known := c.options.Image().Broker(id)
	if !known {
		return target{}, errors.New("it is not registered")
	}
	for _, endpoint := range broker.Listeners {
		if endpoint.Name != c.options.Listener {
			continue
		}
		if endpoint.Host == "" {
			return target{}, fmt.Errorf(
				"it does not advertise a host for its listener %s: add one to its advertised.listeners", endpoint.Name)
		}
		return target{id, broker.Incarnation, net.JoinHostPort(endpoint.Host, strconv.Itoa(int(endpoint.Port)))}, nil
	}
	return target{}, fmt.Errorf("it has no inter-broker listener %s (inter.broker.listener.name)",
		c.options.Listener)
}
