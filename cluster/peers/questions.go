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
	// maxAsked bounds the questions of one kind that a broker has not answered, each of which has a connection.
	maxAsked = 16
	// maxKept is how many lines to a broker wait for the next question, and keepFor how long: a console that is open
	// asks every few seconds, and should not pay for a handshake and a login each time.
	maxKept = 4
	keepFor = time.Minute
	// trustFor is how long a kept line is taken to work, for a question that cannot be asked again.
	trustFor = time.Second
	// answerFraming is far more than a response needs around an answer.
	answerFraming = 1 << 10
)

// Questions asks brokers, and answers them. A question has a line to itself, so a slow one holds up nothing else.
type Questions struct {
	client  *Client
	self    kafka.BrokerID
	running context.Context // until Stop
	stop    context.CancelFunc

	mu     sync.Mutex // guards the fields below
	duties map[byte]rpc.Handler
	places map[lane]*limit.Gate
	kept   map[kafka.BrokerID][]*keptLine
}

var _ rpc.Brokers = (*Questions)(nil)

// lane is the questions that wait for each other.
type lane struct {
	broker kafka.BrokerID
	kind   byte
}

// keptLine is a line between two questions.
type keptLine struct {
	*Line
	since  time.Time
	expiry *time.Timer
}

// NewQuestions makes the questions of a node. It opens no connection before the first one.
func NewQuestions(client *Client, self kafka.BrokerID) *Questions {
	q := &Questions{
		client: client, self: self,
		duties: map[byte]rpc.Handler{}, places: map[lane]*limit.Gate{}, kept: map[kafka.BrokerID][]*keptLine{},
	}
	q.running, q.stop = context.WithCancel(context.Background())
	return q
}

// Stop ends the questions and duties that are under way, and those that come.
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

// Answer implements api.Questions.
func (q *Questions) Answer(ctx context.Context, listener string, question wire.Question) ([]byte, error) {
	if own := q.client.options.Listener; listener != own {
		return nil, fmt.Errorf("it accepts RPCs only on its listener %s: give all nodes the same "+
			"inter.broker.listener.name: %w", own, kafka.InvalidRequest)
	}
	ctx, cancel := q.within(ctx, question.Patience)
	defer cancel()
	return q.answer(ctx, question)
}

func (q *Questions) answer(ctx context.Context, question wire.Question) ([]byte, error) {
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

// within is a context that ends after some time, or with the node.
func (q *Questions) within(ctx context.Context, patience time.Duration) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithTimeout(ctx, min(patience, rpc.MaxTimeout))
	spare := context.AfterFunc(q.running, cancel)
	return ctx, func() { spare(); cancel() }
}

func patienceOf(ctx context.Context) time.Duration {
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
	ctx, cancel := q.within(ctx, patienceOf(ctx))
	defer cancel()
	asked := wire.Question{Kind: kind, From: q.self, Bytes: question}
	if broker == q.self {
		return q.answer(ctx, asked)
	}
	places := q.placesOf(lane{broker, kind})
	if err := places.Enter(ctx); err != nil {
		return nil, fmt.Errorf("broker %d has not responded to %d earlier requests: %w", broker, maxAsked, err)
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
		q.places[of] = limit.NewGate(maxAsked)
	}
	return q.places[of]
}

// exchange asks on a line that was kept. The broker may have closed that one since, so a new one is tried as well,
// unless the question may go out only once.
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
			line.maxAnswerBytes = rpc.MaxResponseBytes + answerFraming
		}
		question.Patience = patienceOf(ctx)
		response, err := line.Send(ctx, context.Background(), question.Request(), rpc.MaxTimeout+time.Second)
		if err == nil {
			answer, err := wire.AnswerIn(response.(*kmsg.DescribeTransactionsResponse))
			answer = bytes.Clone(answer)
			q.keep(broker, line)
			return answer, err
		}
		line.Close()
		if fresh || once || ctx.Err() != nil {
			return nil, fmt.Errorf("broker %d is not responding: %w", broker, errors.Unwrap(err)) // not the request's name
		}
	}
}

// take returns a line that was kept, or nil. For a question that goes out once it must have worked a moment ago.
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

// keep has a line wait for the next question. It gives up the memory of a large answer.
func (q *Questions) keep(broker kafka.BrokerID, line *Line) {
	if line.in.Cap() > keptAnswerBytes || cap(line.out) > keptAnswerBytes {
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
