package quota

import (
	"maps"
	"net/netip"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/firnlog/firn/internal/security/access"
	"github.com/firnlog/firn/metastore/image"
)

// Config holds a broker's quota settings.
type Config struct {
	// Clients is the window for byte, request time and connection quotas (quota.window.*). Mutations is the window
	// for controller mutations (controller.quota.window.*). Both default to 11 samples of 1 s.
	Clients, Mutations Window
	// LeaderRate and FollowerRate limit throttled replicas ({leader,follower}.replication.throttled.rate), and RemoteRate
	// limits remote reads (remote.log.manager.fetch.max.bytes.per.second). All are in bytes per second, and math.MaxInt64
	// means no limit.
	LeaderRate, FollowerRate, RemoteRate int64
	// Replication and Remote are the quota windows for replication and for remote reads (replication.quota.window.*,
	// remote.log.manager.fetch.quota.window.*).
	Replication, Remote Window
}

const (
	// maxMeters limits the memory used by meters to about 30 MB, since clients can choose arbitrary ids. At the limit, new
	// clients under the same default quota share one meter.
	maxMeters = 50_000
	// maxIDBytes is the length to which a client id is truncated in the key of its meter under a default quota. An id may
	// be 32 KiB long.
	maxIDBytes = 255
	// forgetAfter is how long a meter that nobody uses stays in the metrics, as in Kafka.
	forgetAfter = time.Hour
)

// Quotas tracks client quotas and their usage on one broker.
type Quotas struct {
	config Config
	active atomic.Bool   // at least one quota is configured
	epoch  atomic.Uint64 // incremented to invalidate the connections' cached lookups
	totals [access.ConnectionCreationRate + 1]total

	mu      sync.Mutex // guards the fields below; the lock of a meter is taken under it
	image   *image.Image
	meters  map[meterID]*meter
	sweptAt time.Time
}

// total counts the throttled requests or connections of one quota key over all entities, including those whose meters
// have expired.
type total struct{ throttles atomic.Int64 }

// New returns a Quotas that enforces no quota until Apply is called.
func New(config Config) *Quotas {
	return &Quotas{config: config, image: image.Empty(), meters: map[meterID]*meter{}}
}

// Apply applies a metadata change. It takes effect with the next request of each open connection.
func (q *Quotas) Apply(img *image.Image, delta image.Delta) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.image = img
	if !delta.Reset && !delta.QuotasChanged {
		return
	}
	if img.QuotaCount() == 0 {
		q.meters = map[meterID]*meter{}
	}
	q.epoch.Add(1)
	q.active.Store(img.QuotaCount() > 0)
}

// Active reports whether any client quota is configured. It returns false if q is nil.
func (q *Quotas) Active() bool { return q != nil && q.active.Load() }

// Connect charges a new connection to the quota of its address, and returns 0 if the connection is allowed. Otherwise
// it returns how long to hold the connection before closing it.
func (q *Quotas) Connect(address netip.Addr) time.Duration {
	if !q.Active() || !address.IsValid() {
		return 0
	}
	who, now := access.Entity{IP: access.Named(AddressText(address))}, time.Now()
	q.mu.Lock()
	m := q.meterOf(who, access.ConnectionCreationRate, []access.Entity{who, {IP: access.Default()}}, now)
	q.mu.Unlock()
	if m == nil {
		return 0
	}
	return m.throttle(m.admit(1, 1, now), now)
}

// AddressText returns the canonical form of an address, under which its quota is stored.
func AddressText(address netip.Addr) string { return address.Unmap().WithZone("").String() }

// candidates returns the entities whose quotas may apply to a client, in Kafka's order of precedence.
func candidates(who access.Entity) []access.Entity {
	user, client, each := who.User, who.ClientID, access.Default()
	return []access.Entity{
		{User: user, ClientID: client}, {User: user, ClientID: each}, {User: user},
		{User: each, ClientID: client}, {User: each, ClientID: each}, {User: each},
		{ClientID: client}, {ClientID: each},
	}
}

// meterOf returns the meter of client who under the first of entities that has a quota for key, creating the meter if
// needed. It returns nil if none has a quota. q.mu must be held.
func (q *Quotas) meterOf(who access.Entity, key access.QuotaKey, entities []access.Entity, now time.Time) *meter {
	for _, source := range entities {
		value := q.image.Quota(source, key)
		if value == 0 {
			continue
		}
		id := meterID{sharing(source, who), key}
		if q.meters[id] == nil {
			q.sweep(now)
			if len(q.meters) >= maxMeters {
				id.entity = source
			}
		}
		m := q.meters[id]
		if m == nil {
			m = &meter{total: &q.totals[key], reading: reading{bucket: bucket{burst: q.burst(key)}}}
			q.meters[id] = m
		}
		m.mu.Lock()
		m.setRate(rateOf(key, value), now)
		m.source, m.usedAt = source, now
		m.mu.Unlock()
		return m
	}
	return nil
}

// sharing returns source with each default name replaced by the client's own, because a default quota applies to each
// user, client id or address separately.
func sharing(source, who access.Entity) access.Entity {
	if id := who.ClientID.Text; len(id) > maxIDBytes {
		who.ClientID.Text = strings.Clone(id[:maxIDBytes])
	}
	for i, name := range source.Names() {
		if name.Kind == access.DefaultName {
			*name = *who.Names()[i]
		}
	}
	return source
}

// rateOf converts a quota value to tokens per second. For request_percentage, a token is one second.
func rateOf(key access.QuotaKey, value float64) float64 {
	if key == access.RequestPercentage {
		return value / 100
	}
	return value
}

func (q *Quotas) burst(key access.QuotaKey) float64 {
	if window := q.config.Mutations; key == access.ControllerMutationRate {
		// Kafka also uses a token bucket for this quota, with the whole window as its capacity.
		return float64(max(window.Samples, 1)) * window.sample()
	}
	return q.config.Clients.burst()
}

// sweep removes the meters that have been idle for forgetAfter, or for a second once maxMeters is reached. It keeps
// meters whose buckets are not full, because their clients would gain tokens from a new meter. q.mu must be held.
func (q *Quotas) sweep(now time.Time) {
	every, idle, before := time.Minute, forgetAfter, len(q.meters)
	if before >= maxMeters {
		every, idle = time.Second, time.Second
	}
	if now.Sub(q.sweptAt) < every {
		return
	}
	q.sweptAt = now
	maps.DeleteFunc(q.meters, func(_ meterID, m *meter) bool {
		r := m.read(now)
		return now.Sub(r.usedAt) >= idle && r.tokens >= r.rate*r.burst
	})
	if len(q.meters) < before {
		q.epoch.Add(1)
	}
}
