package quota

import (
	"fmt"
	"math"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/firnlog/firn/internal/security/access"
	"github.com/firnlog/firn/metastore/image"
)

const megabyte = 1_000_000

var eachClient = access.Entity{ClientID: access.Default()}

func withQuotas(t *testing.T, body func(t *testing.T, q *Quotas)) {
	synctest.Test(t, func(t *testing.T) { body(t, New(Config{Clients: Window{11, 1}, Mutations: Window{11, 1}})) })
}

func (q *Quotas) set(entity access.Entity, key access.QuotaKey, value float64) {
	q.Apply(q.image.WithQuota(access.Quota{Entity: entity, Key: key, Value: value}), image.Delta{QuotasChanged: true})
}

func (q *Quotas) of(user, id string) *Client { return q.Client(new(atomic.Value), "User:"+user, id) }

func expectWait(t *testing.T, got, want time.Duration) {
	t.Helper()
	if got != want {
		t.Errorf("the wait is %v, want %v", got, want)
	}
}

func TestTenSecondsOfAQuotaMayBeTakenAtOnce(t *testing.T) {
	withQuotas(t, func(t *testing.T, q *Quotas) {
		q.set(eachClient, access.ProducerByteRate, megabyte)
		c := q.of("alice", "app")
		expectWait(t, c.Produced(10*megabyte, time.Now()), 0)
		time.Sleep(time.Minute)
		expectWait(t, c.Produced(15*megabyte, time.Now()), 5*time.Second)
		q.set(eachClient, access.ProducerByteRate, 5*megabyte) // the debt stays
		expectWait(t, q.of("alice", "app").Produced(0, time.Now()), time.Second)
		q.set(eachClient, access.ProducerByteRate, 1)
		expectWait(t, q.of("alice", "app").Produced(megabyte, time.Now()), maxDebtSeconds*time.Second)
	})
}

func TestWhichQuotaHoldsAndWhoSharesIt(t *testing.T) {
	withQuotas(t, func(t *testing.T, q *Quotas) {
		const key = access.ProducerByteRate
		alice, app, each := access.Named("alice"), access.Named("app"), access.Default()
		order := []access.Entity{
			{User: alice, ClientID: app}, {User: alice, ClientID: each}, {User: alice}, {User: each, ClientID: app},
			{User: each, ClientID: each}, {User: each}, {ClientID: app}, {ClientID: each},
		}
		for i, entity := range order {
			q.set(entity, key, float64(i+1))
		}
		var connection atomic.Value
		for i, entity := range order {
			m := q.Client(&connection, "User:alice", "app").meters[key]
			if m.rate != float64(i+1) {
				t.Errorf("quota %v holds in the place of that of %s", m.rate, entity)
			}
			ids, users := q.of("alice", "other").meters[key] == m, q.of("bob", "app").meters[key] == m
			if ids != (entity.ClientID.Kind == access.NoName) || users != (entity.User.Kind == access.NoName) {
				t.Errorf("%s is shared with other ids: %t, with other users: %t", entity, ids, users)
			}
			q.set(entity, key, 0)
		}
		if q.Active() || q.Client(&connection, "User:alice", "app") != nil {
			t.Error("a quota is left")
		}
	})
}

func TestRequestTimeCostsOneSecondAtMost(t *testing.T) {
	withQuotas(t, func(t *testing.T, q *Quotas) {
		q.set(eachClient, access.RequestPercentage, 1)
		c := q.of("alice", "app")
		expectWait(t, c.Handled(100*time.Millisecond, time.Now()), 0)
		expectWait(t, c.Handled(2*time.Millisecond, time.Now()), 200*time.Millisecond)
		expectWait(t, c.Handled(time.Minute, time.Now()), time.Second)
		time.Sleep(10 * time.Second)
		expectWait(t, c.Handled(0, time.Now()), 0)
		for value, want := range map[float64]time.Duration{math.MaxFloat64: 0, math.SmallestNonzeroFloat64: time.Second} {
			q.set(eachClient, access.RequestPercentage, value)
			expectWait(t, q.of("alice", fmt.Sprint(value)).Handled(time.Second, time.Now()), want)
		}
	})
}

// The first consumer always asks first, and none of them waits as it is told.
func TestConsumersThatShareAQuotaTakeTurns(t *testing.T) {
	withQuotas(t, func(t *testing.T, q *Quotas) {
		q.set(eachClient, access.ConsumerByteRate, megabyte/10)
		clients, batches := []*Client{q.of("a", "app"), q.of("a", "app"), q.of("a", "app")}, make([]int, 3)
		for range 900 {
			for i, c := range clients {
				if _, wait := c.MayFetch(time.Now()); wait == 0 {
					c.Fetched(megabyte, time.Now())
					batches[i]++
				}
			}
			time.Sleep(time.Second)
		}
		if slices.Min(batches) < 30 || slices.Max(batches) > 32 {
			t.Errorf("of 90 batches they get %v", batches)
		}
	})
}

func TestMadeUpIDsAreBoundedAndForgotten(t *testing.T) {
	withQuotas(t, func(t *testing.T, q *Quotas) {
		q.set(eachClient, access.ProducerByteRate, 100)
		registry := prometheus.NewPedanticRegistry()
		registry.MustRegister(NewCollector(q, &Traffic{}))
		shown := func() map[string]float64 {
			families, err := registry.Gather()
			if err != nil {
				t.Fatal(err)
			}
			waits := map[string]float64{}
			for _, family := range families {
				for _, series := range family.Metric {
					if family.GetName() == "firn_quota_entity_throttle_seconds_total" {
						waits[series.Label[0].GetValue()] = series.Counter.GetValue()
					}
				}
			}
			return waits
		}
		for _, id := range []string{"greedy", "\xff", "\xfe", strings.Repeat("x", 30_000)} {
			q.of("alice", id).Produced(1300, time.Now())
		}
		for n := range maxMeters + 100 {
			q.of("alice", fmt.Sprint(n)).Produced(100, time.Now())
		}
		waits := shown()
		if len(q.meters) > maxMeters+1 || len(waits) > maxShown || waits["greedy"] != 3 || waits["<others>"] == 0 ||
			waits[strings.Repeat("x", maxIDBytes)] != 3 {
			t.Errorf("%d meters show %v", len(q.meters), waits)
		}
		time.Sleep(forgetAfter)
		if waits := shown(); len(waits)+len(q.meters) > 0 {
			t.Errorf("%d meters are left", len(q.meters))
		}
	})
}

func TestChargesDoNotAllocate(t *testing.T) {
	q := New(Config{})
	for key := access.ProducerByteRate; key <= access.RequestPercentage; key++ {
		q.set(eachClient, key, 1)
	}
	var connection atomic.Value
	if allocations := testing.AllocsPerRun(100, func() {
		c, now := q.Client(&connection, "User:alice", "app"), time.Now()
		c.Produced(1, now)
		c.MayFetch(now)
		c.Fetched(1, now)
		c.Handled(1, now)
	}); allocations != 0 {
		t.Errorf("%v allocations", allocations)
	}
}

func TestAConsumerKeepsItsTurnWhenOtherQuotasChange(t *testing.T) {
	withQuotas(t, func(t *testing.T, q *Quotas) {
		q.set(eachClient, access.ConsumerByteRate, megabyte)
		var connection atomic.Value
		wait := func() time.Duration {
			_, wait := q.Client(&connection, "User:a", "app").MayFetch(time.Now())
			return wait
		}
		q.of("quick", "app").Fetched(12*megabyte, time.Now())
		expectWait(t, wait(), 2*time.Second)
		time.Sleep(2 * time.Second)
		q.of("quick", "app").Fetched(2*megabyte, time.Now())
		q.set(access.Entity{User: access.Named("other")}, access.ProducerByteRate, 1)
		expectWait(t, wait(), 0)
	})
}
