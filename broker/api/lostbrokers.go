package api

import (
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/broker/wire"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/image"
)

// stillListedFor is how long Metadata responses to librdkafka keep listing a broker that was fenced without a
// controlled shutdown. If one response both changes a partition's leader and omits the old leader, librdkafka forgets
// the new leader until its next refresh. It refreshes once a second while a leader is down.
const stillListedFor = 2 * time.Second

// isLibrdkafka reports whether a client's software name is that of librdkafka or of Confluent's bindings for it.
func isLibrdkafka(software string) bool {
	return software == "librdkafka" || strings.HasPrefix(software, "confluent-kafka-")
}

// lostBrokers remembers when brokers were fenced without a controlled shutdown. The zero value is ready to use.
type lostBrokers struct {
	mu sync.Mutex // guards the field below; no other lock is taken under it
	// fencedAt is when each broker was fenced. An unfenced broker has an entry with the zero time, because a request
	// may see its fencing before Apply does.
	fencedAt map[kafka.BrokerID]time.Time
}

// Apply records when brokers are fenced. It must be called for every metadata change.
func (h *Handlers) Apply(img *image.Image, delta image.Delta) {
	if !delta.Reset && len(delta.BrokersChanged) == 0 {
		return
	}
	h.lost.mu.Lock()
	defer h.lost.mu.Unlock()
	fencedAt := make(map[kafka.BrokerID]time.Time, len(img.Brokers))
	for _, broker := range img.Brokers {
		switch at, known := h.lost.fencedAt[broker.ID]; {
		case broker.Stopping:
		case !broker.Fenced:
			fencedAt[broker.ID] = time.Time{}
		case known && at.IsZero():
			fencedAt[broker.ID] = time.Now()
		case known:
			fencedAt[broker.ID] = at
		}
	}
	h.lost.fencedAt = fencedAt
}

func (l *lostBrokers) isRecent(id kafka.BrokerID) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	at, known := l.fencedAt[id]
	return known && (at.IsZero() || time.Since(at) < stillListedFor)
}

// listedBrokers returns the brokers to list in a Metadata response. These are the live brokers and, if librdkafka asks
// for specific topics, also recently fenced brokers (see stillListedFor).
func (h *Handlers) listedBrokers(img *image.Image, request *kmsg.MetadataRequest, conn *wire.Conn) []*image.Broker {
	alive := img.AliveBrokers()
	if len(alive) == len(img.Brokers) || len(request.Topics) == 0 || !conn.Librdkafka.Load() {
		return alive
	}
	return slices.DeleteFunc(slices.Clone(img.Brokers), func(broker *image.Broker) bool {
		return broker.Fenced && (!h.lost.isRecent(broker.ID) || !h.reachable(broker, conn))
	})
}
