package peers

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/broker/wire"
	"github.com/firnlog/firn/internal/invariant"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/limit"
	"github.com/firnlog/firn/internal/rpc"
)

const (
	// maxInFlightRPCs bounds the in-flight RPCs of one kind to a broker. Each uses its own connection.
	maxInFlightRPCs = 16
	// maxKept limits the idle RPC connections per broker, and keepFor how long they stay open. They spare the web console,
	// which polls every few seconds, a handshake and a login for each poll.
	maxKept = 4
	keepFor = time.Minute
	// trustFor is the longest that a connection may have been idle and still be used for an RPC that cannot be retried.
	trustFor = time.Second
	// responseFraming is a generous allowance for the Kafka framing around an RPC response.
	responseFraming = 1 << 10
)

// Questions sends and serves RPCs between brokers. Concurrent RPCs use separate connections, so that a slow RPC does
// not delay the rest.
type Questions struct {
	client  *Client
	self    kafka.BrokerID
	running context.Context // cancelled by Stop
	stop    context.CancelFunc

	mu     sync.Mutex // guards the fields below
	duties map[byte]rpc.Handler
	places map[lane]*limit.Gate
	kept   map[kafka.BrokerID][]*keptLine
}

var _ rpc.Brokers = (*Questions)(nil)

// lane identifies the RPCs that share one concurrency limit.
type lane struct {
	broker kafka.BrokerID
	kind   byte
}

// keptLine is an idle connection.
type keptLine struct {
	*Line
	since  time.Time
	expiry *time.Timer
}

// NewQuestions returns a node's RPC endpoint. It connects on first use.
func NewQuestions(client *Client, self kafka.BrokerID) *Questions {
	q := &Questions{
		client: client, self: self,
		duties: map[byte]rpc.Handler{}, places: map[lane]*limit.Gate{}, kept: map[kafka.BrokerID][]*keptLine{},
	}
	q.running, q.stop = context.WithCancel(context.Background())
	return q
}

// Stop cancels all running and future calls and handlers, and closes the idle connections.
func (q *Questions) Stop() {
	q.stop()
	q.mu.Lock()
	defer q.mu.Unlock()
	for _, lines := range q.kept {
		for _, line := range lines {
			line.expiry.Stop()
			line.Close()
		}
	}
	clear(q.kept)
}

// Serve implements rpc.Brokers.
func (q *Questions) Serve(kind byte, handler rpc.Handler) {
	q.mu.Lock()
	defer q.mu.Unlock()
	invariant.Check(q.duties[kind] == nil, "RPC %q has two handlers", kind)
	q.duties[kind] = handler
}

// Respond implements api.Questions.
func (q *Questions) Respond(ctx context.Context, listener string, question wire.Question) ([]byte, error) {
	if own := q.client.options.Listener; listener != own {
		return nil, fmt.Errorf("it accepts RPCs only on its listener %s: give all nodes the same "+
			"inter.broker.listener.name: %w", own, kafka.InvalidRequest)
	}
	ctx, cancel := q.within(ctx, question.Timeout)
	defer cancel()
	return q.runHandler(ctx, question)
}

func (q *Questions) runHandler(ctx context.Context, question wire.Question) ([]byte, error) {
	q.mu.Lock()
	duty := q.duties[question.Kind]
	q.mu.Unlock()
	if duty == nil {
		return nil, rpc.ErrUnsupported
	}
	answer, err := duty(ctx, question.From, question.Bytes)
	if err == nil && len(answer) > rpc.MaxResponseBytes {
		return nil, rpc.ErrTooLarge
	}
	return answer, err
}

// within returns a context that ends after a timeout, or at Stop.
func (q *Questions) within(ctx context.Context, patience time.Duration) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithTimeout(ctx, min(patience, rpc.MaxTimeout))
	spare := context.AfterFunc(q.running, cancel)
	return ctx, func() { spare(); cancel() }
}

func timeoutOf(ctx context.Context) time.Duration {
	if deadline, has := ctx.Deadline(); has {
		return max(time.Until(deadline), 0)
	}
	return rpc.DefaultTimeout
}

// Call implements rpc.Brokers.
func (q *Questions) Call(ctx context.Context, broker kafka.BrokerID, kind byte, question []byte) ([]byte, error) {
	return q.ask(ctx, broker, kind, question, false)
}

// CallOnce implements rpc.Brokers.
func (q *Questions) CallOnce(ctx context.Context, broker kafka.BrokerID, kind byte, question []byte) ([]byte, error) {
	return q.ask(ctx, broker, kind, question, true)
}

func (q *Questions) ask(
	ctx context.Context, broker kafka.BrokerID, kind byte, question []byte, once bool,
) ([]byte, error) {
	if len(question) > rpc.MaxRequestBytes {
		return nil, fmt.Errorf("the request: %w", rpc.ErrTooLarge)
	}
	ctx, cancel := q.within(ctx, timeoutOf(ctx))
	defer cancel()
	asked := wire.Question{Kind: kind, From: q.self, Bytes: question}
	if broker == q.self {
		return q.runHandler(ctx, asked)
	}
	places := q.placesOf(lane{broker, kind})
	if err := places.Enter(ctx); err != nil {
		return nil, fmt.Errorf("broker %d has not responded to %d earlier requests: %w", broker, maxInFlightRPCs, err)
	}
	defer places.Leave()
	return q.exchange(ctx, broker, asked, once)
}

// CallAll implements rpc.Brokers.
func (q *Questions) CallAll(ctx context.Context, kind byte, question []byte) []rpc.Result[[]byte] {
	questions := map[kafka.BrokerID][]byte{q.self: question}
	for _, broker := range q.client.options.Image().Brokers {
		questions[broker.ID] = question
	}
	return q.CallEach(ctx, kind, questions)
}

// CallEach implements rpc.Brokers.
func (q *Questions) CallEach(ctx context.Context, kind byte, questions map[kafka.BrokerID][]byte,
) []rpc.Result[[]byte] {
	img, answers := q.client.options.Image(), make([]rpc.Result[[]byte], len(questions))
	var asking sync.WaitGroup
	for i, id := range slices.Sorted(maps.Keys(questions)) {
		answer := &answers[i]
		answer.Broker = id
		if broker, known := img.Broker(id); known && broker.Fenced && id != q.self {
			answer.Err = fmt.Errorf("broker %d: %w", id, rpc.ErrFenced)
			continue
		}
		asking.Go(func() { answer.Response, answer.Err = q.Call(ctx, id, kind, questions[id]) })
	}
	asking.Wait()
	return answers
}

func (q *Questions) placesOf(of lane) *limit.Gate {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.places[of] == nil {
		q.places[of] = limit.NewGate(maxInFlightRPCs)
	}
	return q.places[of]
}

// exchange sends an RPC, on an idle connection if there is one. The broker may have closed that connection, so a
// failure is retried on a new one, unless once is set.
func (q *Questions) exchange(
	ctx context.Context, broker kafka.BrokerID, question wire.Question, once bool,
) ([]byte, error) {
	to, err := q.client.target(broker)
	if err != nil {
		return nil, fmt.Errorf("broker %d: %w", broker, err)
	}
	for line := q.take(to, once); ; line = nil {
		fresh := line == nil
		if fresh {
			if line, err = q.client.Open(ctx, broker); err != nil {
				return nil, err
			}
			line.maxResponseBytes = rpc.MaxResponseBytes + responseFraming
		}
		question.Timeout = timeoutOf(ctx)
		response, err := line.Send(ctx, context.Background(), question.Request(), rpc.MaxTimeout+time.Second)
		if err == nil {
			answer, err := wire.QuestionResult(response.(*kmsg.DescribeTransactionsResponse))
			answer = bytes.Clone(answer)
			q.keep(broker, line)
			return answer, err
		}
		line.Close()
		if fresh || once || ctx.Err() != nil {
			return nil, fmt.Errorf("broker %d is not responding: %w", broker, errors.Unwrap(err)) // omit the API name
		}
	}
}

// take removes a connection to the target from the idle pool, or returns nil if there is none. once is true for an RPC
// that cannot be retried, which needs a connection that was used within trustFor.
func (q *Questions) take(to target, once bool) *Line {
	broker := to.broker
	q.mu.Lock()
	defer q.mu.Unlock()
	for len(q.kept[broker]) > 0 {
		last := len(q.kept[broker]) - 1
		line := q.kept[broker][last]
		q.kept[broker] = slices.Delete(q.kept[broker], last, last+1)
		if line.expiry.Stop() && line.target == to && (!once || time.Since(line.since) < trustFor) {
			return line.Line
		}
		line.Close()
	}
	return nil
}

// keep returns a connection to the idle pool, and frees its buffers if they are large. If the pool is full or Stop has
// been called, it closes the connection instead.
func (q *Questions) keep(broker kafka.BrokerID, line *Line) {
	if line.in.Cap() > keptResponseBytes || cap(line.out) > keptResponseBytes {
		line.in, line.out = bytes.Buffer{}, nil
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.running.Err() != nil || len(q.kept[broker]) == maxKept {
		line.Close()
		return
	}
	q.kept[broker] = append(q.kept[broker], &keptLine{line, time.Now(), time.AfterFunc(keepFor, line.Close)})
}
