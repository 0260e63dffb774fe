package peers

import (
	"context"
	"sync"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/limit"
	"github.com/firnlog/firn/internal/rpc"
)

// maxPooledLines bounds a pool's connections to one broker, and so its requests in flight there.
const maxPooledLines = 16

// Pool sends each concurrent request on a separate Line, so that a slow request does not delay the rest. It must not be
// used for responses with []byte fields, which would alias the Line's reused buffer.
type Pool struct {
	client *Client

	mu    sync.Mutex // guards the fields below; a leaf lock
	gates map[kafka.BrokerID]*limit.Gate
	idle  map[kafka.BrokerID][]*Line
}

// NewPool returns a pool without connections.
func NewPool(client *Client) *Pool {
	return &Pool{client: client, gates: map[kafka.BrokerID]*limit.Gate{}, idle: map[kafka.BrokerID][]*Line{}}
}

// Send is like Client.Send.
func (p *Pool) Send(ctx context.Context, broker kafka.BrokerID, request kmsg.Request) (kmsg.Response, error) {
	gate := p.gate(broker)
	if err := gate.Enter(ctx); err != nil {
		return nil, err
	}
	defer gate.Leave()
	line, err := p.line(ctx, broker)
	if err != nil {
		return nil, err
	}
	response, err := line.Send(ctx, context.Background(), request, rpc.MaxTimeout)
	p.mu.Lock()
	p.idle[broker] = append(p.idle[broker], line)
	var broken []*Line
	if err != nil { // also close the other idle connections, which are likely broken too
		broken, p.idle[broker] = p.idle[broker], nil
	}
	p.mu.Unlock()
	for _, line := range broken {
		line.Close()
	}
	return response, err
}

func (p *Pool) gate(broker kafka.BrokerID) *limit.Gate {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.gates[broker] == nil {
		p.gates[broker] = limit.NewGate(maxPooledLines)
	}
	return p.gates[broker]
}

func (p *Pool) line(ctx context.Context, broker kafka.BrokerID) (*Line, error) {
	for line := p.take(broker); line != nil; line = p.take(broker) {
		if registered, _ := p.client.target(broker); registered == line.target {
			return line, nil
		}
		line.Close()
	}
	return p.client.Open(ctx, broker)
}

func (p *Pool) take(broker kafka.BrokerID) *Line {
	p.mu.Lock()
	defer p.mu.Unlock()
	idle := p.idle[broker]
	if len(idle) == 0 {
		return nil
	}
	p.idle[broker] = idle[:len(idle)-1]
	return idle[len(idle)-1]
}

// Close closes the connections. It must not be called until all calls to Send have returned.
func (p *Pool) Close() {
	for _, lines := range p.idle {
		for _, line := range lines {
			line.Close()
		}
	}
}
