package survey

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/firnlog/firn/broker/quota"
	"github.com/firnlog/firn/broker/replica"
	"github.com/firnlog/firn/internal/kafka"
)

const (
	// Step is the time between two samples of the traffic.
	Step = 10 * time.Second
	// Span is how long traffic samples are kept.
	Span = time.Hour
)

// traffic holds a node's traffic measurements.
type traffic struct {
	published atomic.Pointer[measured]

	// The time and counter values of the previous sample. Only Broker.Run accesses them.
	at      time.Time
	total   replica.Counts
	byTopic map[kafka.TopicID]int64
	hourEnd time.Time // when the present hour of measured.store ends
}

// measured is an immutable snapshot of the traffic.
type measured struct {
	samples []Sample                  // the oldest first
	rates   map[kafka.TopicID]float64 // records per second in the last Step; uses covers the same period
	uses    []quota.Use
	store   storeHours
}

func (t *traffic) last() *measured {
	if m := t.published.Load(); m != nil {
		return m
	}
	return &measured{store: storeHours{{}}}
}

// Run samples the traffic until ctx ends. Samples are taken at wall-clock multiples of Step, so that the samples of
// different nodes line up and can be summed.
func (b *Broker) Run(ctx context.Context) error {
	b.traffic.at = time.Now()
	b.traffic.hourEnd = b.traffic.at.Add(time.Hour)
	for {
		select {
		// wait for the next multiple of Step, skipping one that is too close to give a meaningful rate
		case <-time.After(time.Until(time.Now().Add(Step / 10).Truncate(Step).Add(Step))):
			b.measure(time.Now())
		case <-ctx.Done():
			return nil
		}
	}
}

// measure publishes the sample for the Step that has just ended. It computes the rates of topics only if any records
// were produced.
func (b *Broker) measure(now time.Time) {
	t, total := &b.traffic, b.options.Replicas.Counts()
	seconds, before := now.Sub(t.at).Seconds(), t.last().samples
	next := &measured{samples: before[max(len(before)+1-int(Span/Step), 0):], uses: b.options.Quotas.Measure(seconds)}
	// Appending in place is safe: readers of the previous slice never read beyond its length.
	next.samples = append(next.samples, Sample{
		At: now.Round(Step).UnixMilli(), RecordsIn: float64(total.RecordsIn-t.total.RecordsIn) / seconds,
		BytesIn:  float64(total.BytesIn-t.total.BytesIn) / seconds,
		BytesOut: float64(total.BytesOut-t.total.BytesOut) / seconds,
	})
	if total.RecordsIn != t.total.RecordsIn {
		byTopic := b.options.Replicas.RecordsIn()
		next.rates = map[kafka.TopicID]float64{}
		for topic, count := range byTopic {
			if count > t.byTopic[topic] {
				next.rates[topic] = float64(count-t.byTopic[topic]) / seconds
			}
		}
		t.byTopic = byTopic
	}
	next.store = t.last().store
	if !now.Before(t.hourEnd) {
		next.store, t.hourEnd = next.store.with(b.storeUse()), t.hourEnd.Add(time.Hour)
	}
	t.at, t.total = now, total
	t.published.Store(next)
}
