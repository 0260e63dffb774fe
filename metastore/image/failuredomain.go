package image

import (
	"github.com/firnlog/firn/internal/feature"
	"github.com/firnlog/firn/internal/kafka"
)

// InOneFailureDomain reports whether brokers may lose power together: they are one broker, or are all in one rack. From
// feature level 12, brokers without a rack count as one rack.
func (i *Image) InOneFailureDomain(ids []kafka.BrokerID) bool {
	for _, id := range ids {
		if id != ids[0] && !i.shareRack(ids[0], id) {
			return false
		}
	}
	return true
}

func (i *Image) shareRack(one, other kafka.BrokerID) bool {
	a, knowsA := i.Broker(one)
	b, knowsB := i.Broker(other)
	switch {
	case !knowsA || !knowsB:
		return false
	case a.Rack == nil && b.Rack == nil:
		return i.Supports(feature.Journal)
	}
	return a.Rack != nil && b.Rack != nil && *a.Rack == *b.Rack
}
