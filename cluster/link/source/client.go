package source

import (
	"context"
	"errors"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/internal/kafka"
)

// AnyBroker is a broker id that directs a request to any reachable broker of the source.
const AnyBroker kafka.BrokerID = -1

const (
	// requestTimeout is how long a request may go without receiving a byte of its response. Line.Send takes its own
	// timeout instead.
	requestTimeout = 15 * time.Second
	// maxIdle limits the idle connections kept per broker. A connection older than maxAge is not reused.
	maxIdle = 4
	maxAge  = 5 * time.Minute
)

// Client sends requests to the source of one link. It is safe for concurrent use, and no request waits for another.
type Client struct {
	options   Options
	link      Link
	formatter *kmsg.RequestFormatter
	next      atomic.Int32 // the index of the address that openAny tries first

	mu        sync.Mutex
	clusterID string
	brokers   map[kafka.BrokerID]string // the brokers' addresses; the map is replaced, never modified
	bootstrap []string                  // the bootstrap servers through which the brokers were found
	idle      []*Line
	closed    bool
}

// ClientID returns the client.id of a link, for which the source can set a quota.
func ClientID(link string) string { return "firn-link-" + link }

// New returns a client, which connects at its first request.
func New(options Options, link Link) *Client {
	return &Client{
		options: options, link: link, clusterID: link.ClusterID,
		formatter: kmsg.NewRequestFormatter(kmsg.FormatterClientID(ClientID(link.Name))),
	}
}

// Close closes the idle connections. Connections in use are closed when their requests end.
func (c *Client) Close() {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, line := range c.idle {
		line.Close()
	}
	c.idle, c.closed = nil, true
}

// User returns the link's SASL user name or, without SASL, the subject of its client certificate. It returns "" if
// there is no such name, or if the link's properties file cannot be loaded.
func (c *Client) User() string {
	switch cfg, err := c.options.load(c.link); {
	case err != nil:
	case cfg.Login != nil:
		return cfg.Login.User
	case cfg.TLS != nil && cfg.TLS.GetClientCertificate != nil:
		if own, err := cfg.TLS.GetClientCertificate(nil); err == nil && own != nil && own.Leaf != nil {
			return own.Leaf.Subject.String()
		}
	}
	return ""
}

// Request sends a request, lowering its version if the broker does not support it. The request may be sent twice,
// because a failure on a reused connection is retried.
func (c *Client) Request(ctx context.Context, broker kafka.BrokerID, request kmsg.Request) (kmsg.Response, error) {
	return callAt[kmsg.Response](ctx, c, broker, request, request.GetVersion())
}

func callAt[R kmsg.Response](ctx context.Context, c *Client, broker kafka.BrokerID, request kmsg.Request,
	version int16,
) (response R, err error) {
	err = c.use(ctx, broker, func(line *Line) (err error) {
		response, err = call[R](ctx, line, request, version)
		return err
	})
	return response, err
}

// use calls do with a connection to broker, reusing an idle one if possible. If a reused connection turns out to be
// broken, use calls do again with a new connection.
func (c *Client) use(ctx context.Context, broker kafka.BrokerID, do func(*Line) error) (err error) {
	if err := ctx.Err(); err != nil {
		return err
	}
	for line := c.takeIdle(broker); ; line = nil {
		fresh := line == nil
		if fresh {
			if line, err = c.Open(ctx, broker); err != nil {
				return err
			}
		}
		if err = do(line); err == nil || errors.Is(err, ErrUnsupported) {
			c.release(line)
			return err
		}
		line.Close()
		c.dropIdle(func(other *Line) bool { return other.address == line.address })
		if fresh || ctx.Err() != nil || broker != AnyBroker && errors.Is(err, os.ErrDeadlineExceeded) {
			return err
		}
	}
}

func (c *Client) takeIdle(broker kafka.BrokerID) *Line {
	c.dropIdle(func(line *Line) bool { return time.Since(line.opened) > maxAge || line.expiring() })
	c.mu.Lock()
	defer c.mu.Unlock()
	for i, line := range slices.Backward(c.idle) {
		if line.broker == broker {
			c.idle = slices.Delete(c.idle, i, i+1)
			return line
		}
	}
	return nil
}

func (c *Client) dropIdle(drop func(*Line) bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.idle = slices.DeleteFunc(c.idle, func(line *Line) bool {
		dropped := drop(line)
		if dropped {
			line.Close()
		}
		return dropped
	})
}

func (c *Client) release(line *Line) {
	c.mu.Lock()
	defer c.mu.Unlock()
	count := 0
	for _, other := range c.idle {
		if other.broker == line.broker {
			count++
		}
	}
	if c.closed || count >= maxIdle {
		line.Close()
		return
	}
	c.idle = append(c.idle, line)
}
