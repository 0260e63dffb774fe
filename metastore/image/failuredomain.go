package image

import (
	"github.com/firnlog/firn/internal/feature"
	"github.com/firnlog/firn/internal/kafka"
)

// InOneFailureDomain reports whether brokers may lose power together: they are one broker, or no two of them name
// different racks. Old Raft entries replay under the rule of their level: below feature.Journal, a broker without a
// rack counts as a rack of its own.
func (i *Image) InOneFailureDomain(ids []kafka.BrokerID) bool {
	var rack *string
	several, apart := false, false
	for _, id := range ids {
		several = several || id != ids[0]
		switch broker, known := i.Broker(id); {
		case !known:
			apart = true
		case broker.Rack == nil:
			apart = apart || !i.Supports(feature.Journal)
		case rack != nil && *rack != *broker.Rack:
			return false
		default:
			rack = broker.Rack
		}
	}
	return !several || !apart
}
