package selfcheck

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/system/stall"
	"github.com/firnlog/firn/metastore/controller"
	"github.com/firnlog/firn/metastore/image"
)

// fetchTimeout returns the time without a fetch, or without its response, after which a peer is suspected to be
// unreachable. With default settings, its sum with pingTimeout and a heartbeat interval is below the session timeout.
func (m *Monitor) fetchTimeout() time.Duration {
	return max(m.options.SessionTimeout/3, 2*m.options.FetchWait)
}

func (m *Monitor) pingTimeout() time.Duration { return m.options.SessionTimeout / 4 }

// contacts is the check that detects when the broker is cut off from the controller and its followers. It also updates
// the partition leaders that Monitor.Routes reports to clients.
type contacts struct {
	*Monitor
	followers map[kafka.BrokerID]follower
	rejecting int  // the number of partitions that reject acks=all
	lost      bool // the last check found that the controller was lost
	// inSync caches inSyncReplicas for the image whose index is scanned.
	inSync  []kafka.BrokerID
	scanned uint64
}

type follower struct {
	fetches uint32
	// silent is the time since the follower's last fetch. It grows by one interval per check, not by the clock, so that
	// a suspended process does not blame its peers.
	silent time.Duration
}

func newContacts(m *Monitor) *contacts { return &contacts{Monitor: m} }

func (c *contacts) check(context.Context) {
	img := c.options.Metadata.Latest()
	followed := c.countFetches(img)
	heard := c.options.Metadata.LeaderHeard()
	if img.Controller == c.options.NodeID {
		heard = time.Now()
	}
	stopped := c.stoppedFollowers(img)
	var before, found findings
	c.note(func(f *findings) {
		before, f.stopped = *f, stopped
		if heard.After(f.heard) {
			f.heard = heard
		}
		lost, session := time.Since(f.heard), c.options.SessionTimeout
		f.lonely = !followed && lost >= session/2
		f.isolated = f.lonely && lost >= session && len(f.unreachable) > 0 && time.Since(f.reached) >= session/2
		found = *f
	})
	if found.isolated && !before.isolated {
		c.options.Logger.Error("broker is isolated: it can reach neither the controller nor any other broker")
	} else if before.isolated && !found.isolated {
		c.options.Logger.Info("broker is no longer isolated")
	}
	c.route(img, &found, c.isolate(time.Since(found.heard) >= c.options.SessionTimeout, found.isolated))
}

// countFetches updates how long each broker has gone without fetching from this one. It reports whether any has fetched
// within fetchTimeout.
func (c *contacts) countFetches(img *image.Image) (followed bool) {
	next := make(map[kafka.BrokerID]follower, len(img.Brokers))
	for _, broker := range img.Brokers {
		now := follower{fetches: c.options.Replicas.FetchesBy(broker.ID)}
		if before, known := c.followers[broker.ID]; known && before.fetches == now.fetches {
			now.silent = before.silent + stall.Interval
		}
		next[broker.ID] = now
		followed = followed || now.silent < c.fetchTimeout()
	}
	c.followers = next
	return followed
}

// silentAfter is how long a fetch or its response must be overdue before the peer is reported as silent.
const silentAfter = time.Second

// stoppedFollowers returns the in-sync followers whose next fetch is overdue, or nil unless ReportSilence is set. That
// includes followers that have never fetched, since this broker may have become their leader after they were lost.
func (c *contacts) stoppedFollowers(img *image.Image) (stopped []kafka.BrokerID) {
	if !c.options.ReportSilence {
		return nil
	}
	for _, broker := range img.Brokers {
		overdue := c.followers[broker.ID].silent >= c.options.FetchWait+silentAfter
		if overdue && broker.ID != c.options.NodeID && !broker.Fenced && slices.Contains(c.inSyncReplicas(img), broker.ID) {
			stopped = append(stopped, broker.ID)
		}
	}
	return stopped
}

// inSyncReplicas returns the brokers in the ISRs of the partitions that this broker leads. It scans each image once,
// because a broker that follows no partition here is overdue at every check.
func (c *contacts) inSyncReplicas(img *image.Image) []kafka.BrokerID {
	if c.scanned == img.Index {
		return c.inSync
	}
	c.scanned, c.inSync = img.Index, nil
	for topic := range img.Topics() {
		for _, p := range topic.Partitions {
			if p.Leader != c.options.NodeID {
				continue
			}
			for _, id := range p.ISR {
				if !slices.Contains(c.inSync, id) {
					c.inSync = append(c.inSync, id)
				}
			}
		}
	}
	return c.inSync
}

// silentPeers returns the leaders and followers to report as silent.
func (m *Monitor) silentPeers(found *findings) []kafka.BrokerID {
	if !m.options.ReportSilence {
		return nil
	}
	silent := slices.Concat(found.stopped, m.options.Overdue(silentAfter))
	slices.Sort(silent)
	return slices.Compact(silent)
}

// isolate makes partitions reject acks=all if all their in-sync followers have stopped fetching, and returns their
// presumed new leaders. Internal topics are exempt. If lostController is false, it lifts the rejection instead: a
// reachable controller removes either the followers or this broker from the ISR.
func (c *contacts) isolate(lostController, alone bool) map[kafka.TopicIDPartition]kafka.BrokerID {
	if !lostController && !c.lost {
		return nil
	}
	c.lost = lostController
	successors := c.options.Replicas.Isolate(func(id kafka.BrokerID) bool {
		return lostController && c.followers[id].silent >= c.fetchTimeout()
	}, alone)
	if len(successors) > c.rejecting {
		c.options.Logger.Warn("rejecting acks=all and sending producers to other brokers: lost the controller and the "+
			"in-sync followers", "partitions", len(successors))
	}
	c.rejecting = len(successors)
	return successors
}

// pingPeers pings the brokers that are suspected to be unreachable, and records which do not respond. A late fetch
// alone is not conclusive, so the ping uses a new connection.
func (m *Monitor) pingPeers(ctx context.Context) {
	img, lonely := m.options.Metadata.Latest(), m.findings().lonely
	overdue := m.options.Overdue(m.fetchTimeout())
	ctx, cancel := context.WithTimeout(ctx, m.pingTimeout())
	defer cancel()
	var pinging sync.WaitGroup
	failed := make([]bool, len(img.Brokers))
	for i, broker := range img.Brokers {
		inDoubt := lonely || broker.Sickness == image.Unreachable || slices.Contains(overdue, broker.ID)
		if !inDoubt || broker.Fenced || broker.ID == m.options.NodeID {
			continue
		}
		pinging.Go(func() {
			if failed[i] = m.options.Ping(ctx, broker.ID) != nil; !failed[i] {
				m.note(func(f *findings) { f.reached = time.Now() })
			}
		})
	}
	pinging.Wait()
	var unreachable []controller.Peer
	for i, broker := range img.Brokers {
		if failed[i] {
			unreachable = append(unreachable, controller.Peer{ID: broker.ID, Epoch: broker.Epoch})
		}
	}
	m.note(func(f *findings) { f.unreachable = unreachable })
}
