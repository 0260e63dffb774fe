package api

import (
	"errors"
	"time"

	"github.com/firnlog/firn/broker/wire"
	"github.com/firnlog/firn/internal/kafka"
)

// Limits for misdirected requests, in which all partitions are led by other brokers. A client that connects while DNS
// is out of date can mistake this broker for another one. Its metadata is correct, so a refresh changes nothing, and it
// retries on the same connection forever. Closing the connection makes the client resolve the name again.

const (
	// A connection is closed after at least misdirectedRequests consecutive misdirected requests that span at least
	// misdirectedFor. After a normal leader change, a client stops sending them much sooner.
	misdirectedFor      = 3 * time.Second
	misdirectedRequests = 3
	// misdirectedGap is the pause between misdirected requests that resets their count. It exceeds the longest default
	// backoff of clients.
	misdirectedGap = 5 * time.Second
)

var errMisdirected = errors.New("the client keeps sending requests for partitions that other brokers lead")

// noteDirection extends or resets the connection's streak of misdirected requests. A Produce or Fetch request is
// misdirected if other brokers lead all its partitions.
func noteDirection(conn *wire.Conn, misdirected bool) {
	before := conn.Misdirected.Load()
	if !misdirected {
		if before != nil {
			conn.Misdirected.Store(nil)
		}
		return
	}
	now := time.Now()
	streak := wire.Streak{First: now, Last: now, Count: 1}
	if before != nil && now.Sub(before.Last) <= misdirectedGap {
		streak.First, streak.Count = before.First, before.Count+1
	}
	conn.Misdirected.Store(&streak)
}

// closeIfMisdirected returns errMisdirected if the connection has sent misdirected requests for so long that it should
// be closed after the current response. Otherwise it returns nil.
func closeIfMisdirected(conn *wire.Conn) error {
	if s := conn.Misdirected.Load(); s != nil && s.Count >= misdirectedRequests && s.Last.Sub(s.First) >= misdirectedFor {
		return errMisdirected
	}
	return nil
}

// ledElsewhere reports whether a partition was rejected because another broker leads it. It returns false if this
// broker has rejected writes on conn because it was an isolated leader. Such a connection must stay open, because the
// Metadata responses on it redirect the producer.
func (h *Handlers) ledElsewhere(conn *wire.Conn, code kafka.Errno, name string, id kafka.TopicID, index int32) bool {
	if code != kafka.NotLeaderOrFollower || conn.Rejected.Load() {
		return false
	}
	p := h.namedPartition(conn, name, id, index)
	return p != nil && p.Leader != kafka.NoBroker && p.Leader != h.options.BrokerID
}

// misdirected reports whether all partitions of the request were rejected because other brokers lead them (see
// ledElsewhere).
func (c *produceCall) misdirected() bool {
	if !c.failed {
		return false
	}
	for i := range c.response.Topics {
		topic := &c.response.Topics[i]
		for j := range topic.Partitions {
			if p := &topic.Partitions[j]; !c.handlers.ledElsewhere(c.conn, p.ErrorCode, topic.Name, topic.ID, p.Partition) {
				return false
			}
		}
	}
	return true
}

// misdirected reports whether all partitions of a consumer's fetch were rejected because other brokers lead them (see
// ledElsewhere).
func (c *fetchCall) misdirected() bool {
	if c.replicates || len(c.results) == 0 {
		return false
	}
	for i := range c.results {
		if c.results[i].Err == nil {
			return false
		}
		wanted, _ := c.wantedAt(i)
		if !c.handlers.ledElsewhere(c.conn, kafka.CodeOf(c.results[i].Err), wanted.topic, wanted.id, wanted.partition) {
			return false
		}
	}
	return true
}
