package copier

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/broker/fetcher"
	"github.com/firnlog/firn/cluster/link/source"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/retry"
)

const (
	// The fetch size limit varies between minFetchBytes and maxFetchBytes. It doubles after a response that is at least
	// half full and takes less than quickFetch, and halves after a slow or throttled one. This avoids timeouts on a slow
	// network. A batch above the limit arrives in a response of its own.
	minFetchBytes, maxFetchBytes = 256 << 10, 16 << 20
	quickFetch                   = 2 * time.Second
	// lastVersionByName is the last version of Fetch without topic ids.
	lastVersionByName = 12
	// maxThrottle caps the throttle time of a single response from the source.
	maxThrottle = 5 * time.Minute
)

// broker tracks the recent fetch responses of one broker of the source cluster.
type broker struct {
	id kafka.BrokerID

	mu sync.Mutex // guards the field below; no other lock is taken under it
	brokerState
}

type brokerState struct {
	contact time.Time // when the last fully processed response arrived, not counting throttled or failed ones
	// delivered is the time of the last response with records. withheld is the time of the last response that omitted
	// available records although they would have fit within the fetch size limit.
	delivered, withheld time.Time
	throttled           time.Duration
}

func (b *broker) state() brokerState {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.brokerState
}

func (b *broker) noteResponse(delivered, withheld bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if delivered {
		b.delivered = time.Now()
	}
	if withheld {
		b.withheld = time.Now()
	}
}

func (t *task) broker(id kafka.BrokerID) *broker {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.brokers[id] == nil {
		t.brokers[id] = &broker{id: id}
	}
	return t.brokers[id]
}

// sourceTopic identifies a topic at the source.
type sourceTopic struct {
	name string
	id   kafka.TopicID
}

// line is a fetcher's connection to a broker of the source. It turns follower fetches into consumer fetches, and
// applies the rate limit and the source's throttling.
type line struct {
	*source.Line
	task     *task
	broker   *broker
	byName   bool
	topics   map[sourceTopic]kafka.TopicID // maps the topics in responses to their local ids
	maxBytes int32
	sizes    *sizer
	// received is when the last response arrived that was neither throttled nor failed. throttle is the throttle time of
	// the last response.
	received time.Time
	throttle time.Duration
}

func (t *task) openLine(ctx context.Context, id kafka.BrokerID) (fetcher.Line, error) {
	l := &line{
		task: t, broker: t.broker(id), topics: map[sourceTopic]kafka.TopicID{}, maxBytes: minFetchBytes, sizes: newSizer(),
	}
	client, err := t.source()
	if err == nil {
		l.Line, err = client.Open(ctx, id)
	}
	if err != nil {
		return nil, l.failed(ctx, err)
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	l.byName = t.byName || l.Version(int16(kmsg.Fetch)) <= lastVersionByName
	return l, nil
}

// failed ends the streams of all partitions fetched from this source broker, and returns err with context. The
// partitions are then compared with the source again, because their leaders or topics may have changed.
func (l *line) failed(ctx context.Context, err error) error {
	if ctx.Err() != nil {
		return err
	}
	err = fmt.Errorf("fetch from broker %d of the source: %w", l.broker.id, err)
	for _, p := range l.task.all() {
		p.mu.Lock()
		s := p.stream
		p.mu.Unlock()
		if s != nil && s.broker == l.broker {
			p.fail(s, err)
		}
	}
	return err
}

// Send implements fetcher.Line.
func (l *line) Send(ctx, calm context.Context, request kmsg.Request, patience time.Duration) (kmsg.Response, error) {
	response, err := l.fetch(ctx, calm, request.(*kmsg.FetchRequest), patience)
	if err != nil {
		return nil, l.failed(ctx, err)
	}
	return response, nil
}

func (l *line) fetch(ctx, calm context.Context, request *kmsg.FetchRequest, patience time.Duration) (
	*kmsg.FetchResponse, error,
) {
	l.broker.mu.Lock()
	l.broker.contact, l.broker.throttled = later(l.broker.contact, l.received), l.throttle
	l.broker.mu.Unlock()
	if err := l.translate(request); err != nil {
		return nil, err
	}
	if l.throttle > 0 {
		if err := retry.Sleep(ctx, l.throttle); err != nil {
			return nil, err
		}
	}
	sent := time.Now()
	answer, err := l.Line.Send(ctx, calm, request, patience)
	if err != nil {
		return nil, err
	}
	response, size := answer.(*kmsg.FetchResponse), 0
	for i := range response.Topics {
		topic := &response.Topics[i]
		topic.TopicID = l.topics[l.key(sourceTopic{topic.Topic, topic.TopicID})]
		for j := range topic.Partitions {
			size += len(topic.Partitions[j].RecordBatches)
		}
	}
	l.broker.noteResponse(size > 0, l.sizes.observe(response, size, time.Now()))
	if took := time.Since(sent); took > 2*quickFetch {
		l.maxBytes = max(l.maxBytes/2, minFetchBytes)
	} else if took < quickFetch && size >= int(l.maxBytes)/2 {
		l.maxBytes = min(2*l.maxBytes, maxFetchBytes)
	}
	// Kafka returns no partitions in a throttled response, so such a response does not show that they are idle.
	l.throttle = min(time.Duration(response.ThrottleMillis)*time.Millisecond, maxThrottle)
	if l.throttle > 0 {
		l.maxBytes = max(l.maxBytes/2, minFetchBytes)
	} else if response.ErrorCode == 0 {
		l.received = time.Now()
	}
	if size > 0 {
		_, err = l.task.rate.Spend(ctx, int64(size))
	}
	return response, err
}

func (l *line) key(topic sourceTopic) sourceTopic {
	if l.byName {
		return sourceTopic{name: topic.name}
	}
	return sourceTopic{id: topic.id}
}

func (l *line) translate(request *kmsg.FetchRequest) error {
	request.ReplicaID, request.MaxBytes = int32(kafka.NoBroker), l.maxBytes
	if rate := l.task.perSecond.Load(); rate > 0 {
		request.MaxBytes = int32(min(int64(l.maxBytes), rate/4+1))
	}
	l.sizes.prepare(request)
	l.task.mu.Lock()
	defer l.task.mu.Unlock()
	if l.byName {
		request.Version = lastVersionByName
	} else if l.task.byName {
		return errors.New("reconnecting, because a topic has no id")
	}
	for i := range request.Topics {
		topic := &request.Topics[i]
		at := l.task.topics[topic.TopicID]
		if before, known := l.topics[l.key(at)]; known && before != topic.TopicID {
			// The fetch session still refers to the replaced local topic.
			return fmt.Errorf("reconnecting, because topic %q is copied again", at.name)
		}
		l.topics[l.key(at)] = topic.TopicID
		topic.Topic, topic.TopicID = at.name, at.id
	}
	for i := range request.ForgottenTopics {
		topic := &request.ForgottenTopics[i]
		at := l.task.topics[topic.TopicID]
		topic.Topic, topic.TopicID = at.name, at.id
	}
	return nil
}
