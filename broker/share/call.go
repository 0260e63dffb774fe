package share

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/firnlog/firn/broker/replica"
	"github.com/firnlog/firn/broker/share/window"
	"github.com/firnlog/firn/internal/breakage"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/settings"
)

// Request is a ShareFetch or ShareAcknowledge request.
type Request struct {
	Member     Member
	Epoch      int32
	Partitions []PartitionRequest
	Forgotten  []kafka.TopicIDPartition
	Renews     bool   // true if the acknowledgements may include the RENEW type
	Fetch      *Fetch // nil for ShareAcknowledge
	Quota      Quota  // charged for the dead letters that the member causes; may be nil
	// Find returns a partition if the client may read it. It is called again before records are acquired.
	Find func(kafka.TopicIDPartition) (*replica.Partition, error)
}

// PartitionRequest is one partition of a Request, with its acknowledgements.
type PartitionRequest struct {
	ID   kafka.TopicIDPartition
	Acks []window.Acknowledgement
}

// Result is the response for one partition.
type Result struct {
	ID          kafka.TopicIDPartition
	Err, AckErr error
	Acquired    []window.Range
	Records     replica.FetchResult // the acquired batches, which the caller must release
}

// Call is a request in progress. The caller ends it with either Results or Cancel.
type Call struct {
	manager *Manager
	request Request
	rules   settings.Delivery
	session *session
	items   []item
	ctx     context.Context // ends when no more records may be acquired
	cancel  context.CancelFunc
	done    chan struct{}

	mu        sync.Mutex // guards the field below and the closing of done; no other lock is taken under it
	cancelled bool
}

// Start applies a request's acknowledgements and starts its fetch. connection is the context of the client's
// connection; a share session ends when the connection of its latest fetch closes. An error applies to the whole
// request, and means that nothing was changed.
func (m *Manager) Start(connection context.Context, request Request) (*Call, error) {
	c := &Call{manager: m, request: request, rules: m.options.Settings(request.Member.Group), done: make(chan struct{})}
	if err := c.enter(connection); err != nil {
		return nil, err
	}
	for i := range c.items {
		it := &c.items[i]
		var p *replica.Partition
		if p, it.Err = request.Find(it.ID); it.Err == nil {
			it.queue, it.Err = p.Queue()
		}
	}
	m.mu.Lock()
	left := m.attach(c.session, c.items)
	m.mu.Unlock()
	for i := range c.items {
		c.items[i].AckErr = c.acknowledge(&c.items[i])
	}
	if c.fetches() {
		c.requestProofs(c.items)
	}
	m.prune(c.session, left)
	if request.Epoch == FinalEpoch {
		m.end(c.session, nil)
	}
	m.saver.flush(request.Member.Group)
	if !m.spawn(c.run) {
		c.run() // the manager is closed, so run does not block
	}
	return c, nil
}

func (c *Call) enter(connection context.Context) (err error) {
	m := c.manager
	m.mu.Lock()
	defer m.mu.Unlock()
	if c.session, err = m.admit(&c.request); err != nil {
		return err
	}
	c.items = c.session.items(&c.request)
	c.ctx, c.cancel = context.WithCancel(connection) //nolint:gosec,nolintlint // run cancels it
	if c.request.Fetch != nil {
		m.watch(connection, c.session)
		c.session.stopFetch()
		c.session.stopFetch = c.cancel
	}
	if m.draining {
		c.cancel()
	}
	return nil
}

func (c *Call) acknowledge(it *item) (err error) {
	if len(it.acks) == 0 {
		return nil
	}
	highest := window.Reject
	if c.request.Renews {
		highest = window.Renew
	}
	switch err = window.Validate(it.acks, highest); {
	case it.Err != nil:
		return it.Err
	case err != nil:
		return err
	case it.reopened:
		return kafka.NotLeaderOrFollower
	}
	it.partition.billRejections(c.session.owner, it.acks, c.request.Quota)
	it.stores, err = it.partition.acknowledge(c.session.owner, it.acks, &c.rules)
	return err
}

func (c *Call) run() {
	defer c.cancel()
	began := time.Now()
	if c.awaitStored() && c.fetches() {
		c.fetch(began)
	}
	c.mu.Lock()
	close(c.done)
	cancelled := c.cancelled
	c.mu.Unlock()
	if cancelled {
		c.release()
	}
}

var errNotStored = fmt.Errorf("the group's coordinator has not stored the acknowledgements in time; "+
	"they may still take effect: %w", kafka.RequestTimedOut)

// awaitStored waits until the coordinator has stored the acknowledgements or they have failed, and sets each item's
// AckErr. It returns false after a timeout.
func (c *Call) awaitStored() bool {
	var waiting []*item
	var keys []*replica.Partition
	for i := range c.items {
		if it := &c.items[i]; it.stores > 0 && !breakage.ShareEarlyResponse {
			waiting, keys = append(waiting, it), append(keys, it.queue.Partition)
		}
	}
	if len(waiting) == 0 {
		return true
	}
	options := &c.manager.options
	options.Replicas.AwaitCondition(c.manager.ctx, options.WriteTimeout, keys, func() bool {
		waiting = slices.DeleteFunc(waiting, func(it *item) (saved bool) {
			saved, it.AckErr = it.partition.outcome(it.stores)
			return saved || it.AckErr != nil
		})
		return len(waiting) == 0
	})
	for _, it := range waiting {
		it.AckErr = errNotStored
	}
	return len(waiting) == 0
}

// Done is closed when the results are ready.
func (c *Call) Done() <-chan struct{} { return c.done }

// LockDuration returns the duration of the acquisition locks on the records that the call acquires.
func (c *Call) LockDuration() time.Duration { return c.rules.LockDuration }

// Results returns the results of the partitions that the request lists and either fetches or acknowledges, and of any
// other fetched partitions that have records or an error. Call it after Done is closed.
func (c *Call) Results() []Result {
	results := slices.Grow([]Result(nil), len(c.request.Partitions))
	for i := range c.items {
		if it := &c.items[i]; it.named || it.Err != nil || len(it.Acquired) > 0 {
			results = append(results, it.Result)
		}
	}
	return results
}

// Cancel abandons the response. Acquired records stay locked until their session ends or their locks expire.
func (c *Call) Cancel() {
	c.cancel()
	c.mu.Lock()
	select {
	case <-c.done:
		defer c.release()
	default:
		c.cancelled = true
	}
	c.mu.Unlock()
}

func (c *Call) release() {
	for i := range c.items {
		c.items[i].Records.Release()
	}
}
