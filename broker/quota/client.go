package quota

import (
	"math"
	"strings"
	"sync/atomic"
	"time"

	"github.com/firnlog/firn/internal/security/access"
)

// Client holds the quotas that apply to one connection, and computes its throttle times.
type Client struct {
	principal, id string
	epoch         uint64
	window        Window
	meters        [access.ControllerMutationRate + 1]*meter // indexed by access.QuotaKey; nil where no quota applies
	limited       bool                                      // at least one quota applies

	// turn is the time at which a throttled connection may fetch again, in nanoseconds after c.since, or 0 if it is not
	// throttled. At that time it may fetch even if other connections have exceeded the quota again, so that the fastest
	// client does not get all of a shared quota.
	turn  atomic.Int64
	since time.Time
}

// Client returns the quotas that apply to a connection, or nil if there are none. memo is the connection's cache for
// the lookup.
func (q *Quotas) Client(memo *atomic.Value, principal, clientID string) *Client {
	if !q.Active() {
		return nil
	}
	c, _ := memo.Load().(*Client)
	if c == nil || c.epoch != q.epoch.Load() || c.id != clientID || c.principal != principal {
		before := c
		c = q.lookUp(principal, clientID)
		c.keepTurn(before)
		memo.Store(c)
	}
	if !c.limited {
		return nil
	}
	return c
}

func (q *Quotas) lookUp(principal, clientID string) *Client {
	_, user, _ := strings.Cut(principal, ":")
	who := access.Entity{User: access.Named(user), ClientID: access.Named(clientID)}
	entities := candidates(who)
	q.mu.Lock()
	defer q.mu.Unlock()
	c := &Client{principal: principal, id: clientID, epoch: q.epoch.Load(), window: q.config.Clients, since: time.Now()}
	for key := access.ProducerByteRate; key <= access.ControllerMutationRate; key++ {
		c.meters[key] = q.meterOf(who, key, entities, c.since)
		c.limited = c.limited || c.meters[key] != nil
	}
	return c
}

// keepTurn copies the end of the fetch throttle from before, the connection's previous Client, if the client id and the
// fetch meter are unchanged. The throttle must survive a new lookup of the quotas, which may happen every second.
func (c *Client) keepTurn(before *Client) {
	const key = access.ConsumerByteRate
	if before != nil && before.id == c.id && before.meters[key] == c.meters[key] {
		c.since = before.since
		c.turn.Store(before.turn.Load())
	}
}

// Produced charges the bytes of a Produce request, and returns the throttle time.
func (c *Client) Produced(bytes int, now time.Time) time.Duration {
	return c.charge(access.ProducerByteRate, bytes, now)
}

// AdmitProduce charges the bytes of a Produce request and returns 0. If the quota is already exceeded, it charges
// nothing and returns the throttle time, and the caller should reject the request.
func (c *Client) AdmitProduce(bytes int, now time.Time) time.Duration {
	m := c.meters[access.ProducerByteRate]
	if m == nil {
		return 0
	}
	return m.throttle(atMost(m.admit(float64(bytes), 0, now), c.window.sample()), now)
}

// Mutated charges created or deleted partitions, and returns the throttle time. It is for request versions that can
// only be throttled, not rejected.
func (c *Client) Mutated(partitions int, now time.Time) time.Duration {
	return c.charge(access.ControllerMutationRate, partitions, now)
}

func (c *Client) charge(key access.QuotaKey, amount int, now time.Time) time.Duration {
	m := c.meters[key]
	if m == nil {
		return 0
	}
	return m.throttle(m.charge(float64(amount), maxDebtSeconds, now), now)
}

// Mutate charges partitions that are about to be created or deleted and returns 0, even if they overdraw the quota. If
// the quota is already exceeded, it charges nothing and returns the throttle time, and the caller should reject the
// request.
func (c *Client) Mutate(partitions int, now time.Time) time.Duration {
	m := c.meters[access.ControllerMutationRate]
	if m == nil {
		return 0
	}
	return m.throttle(m.admit(float64(partitions), 0, now), now)
}

// Handled charges the time spent handling a request, and returns the throttle time. The result is capped at one sample
// of the quota window, because a briefly slow broker is not the client's fault.
func (c *Client) Handled(took time.Duration, now time.Time) time.Duration {
	m := c.meters[access.RequestPercentage]
	if m == nil {
		return 0
	}
	return m.throttle(atMost(m.charge(took.Seconds(), c.window.burst(), now), c.window.sample()), now)
}

// MayFetch returns how many bytes a fetch may read or, if the quota is exceeded, the throttle time. Call it before
// reading.
func (c *Client) MayFetch(now time.Time) (maxBytes int, wait time.Duration) {
	m := c.meters[access.ConsumerByteRate]
	if m == nil {
		return math.MaxInt32, 0
	}
	r := m.read(now)
	if wait = r.until(0, now); wait > 0 {
		elapsed := now.Sub(c.since)
		c.turn.CompareAndSwap(0, int64(elapsed+wait))
		wait = min(wait, time.Duration(c.turn.Load())-elapsed)
	}
	if wait > 0 {
		return 0, m.throttle(atMost(wait, maxFetchWaitSeconds), now)
	}
	return int(min(max(r.tokens, r.rate), math.MaxInt32)), 0
}

// Fetched charges the record bytes of a Fetch response, and returns the throttle time.
func (c *Client) Fetched(bytes int, now time.Time) time.Duration {
	m := c.meters[access.ConsumerByteRate]
	if m == nil || bytes == 0 {
		return 0
	}
	wait := m.charge(float64(bytes), maxDebtSeconds, now)
	if wait == 0 {
		c.turn.Store(0)
		return 0
	}
	c.turn.Store(int64(now.Sub(c.since) + wait))
	return m.throttle(atMost(wait, maxFetchWaitSeconds), now)
}

// maxFetchWaitSeconds caps a fetch's throttle time below the request timeout of clients that ignore throttling. A
// fetch that comes too early gets no records and the remaining throttle time.
const maxFetchWaitSeconds = 5

func atMost(wait time.Duration, seconds float64) time.Duration {
	return min(wait, time.Duration(seconds)*time.Second)
}
