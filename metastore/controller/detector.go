package controller

import (
	"slices"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/image"
)

// The timing of the failure detector, which finds lost brokers before their sessions expire. It may be wrong; see
// FailOver for how its findings are used. All times are in milliseconds.

const (
	// deadAfter is how long a port must refuse connections before its broker counts as dead. A live node responds to a
	// raft heartbeat within this time.
	deadAfter = 200
	// minSilence is the shortest silence after which a broker can count as lost, whatever the session timeout.
	minSilence = 2000
	// recently is the maximum time since a broker's last message for it to count as reachable. It spans a few raft
	// heartbeats.
	recently = 500
	// lateCheck is the gap between two checks at or above which the controller assumes that its own process was paused.
	lateCheck = 1000
	// alarmMemory is how long after the last false alarm an AlarmBackoff resets.
	alarmMemory = 10 * 60 * 1000
	// maxDoublings limits how many times false alarms double the detector's timeouts. At this limit they exceed the
	// defaults of the regular timeouts, so early detection is effectively off.
	maxDoublings = 6
)

// AlarmBackoff lengthens a failure detector's timeouts after repeated false alarms. The zero value is ready to use.
type AlarmBackoff struct {
	alarms int
	last   int64
}

// FalseAlarm records that a node that was considered lost has returned before its regular timeout.
func (p *AlarmBackoff) FalseAlarm(now int64) {
	if now >= p.last+alarmMemory {
		p.alarms = 0
	}
	p.alarms, p.last = p.alarms+1, now
}

// Factor returns the multiplier for the detector's timeouts. It doubles with each false alarm after the first, at most
// maxDoublings times, and returns to 1 after alarmMemory without a false alarm.
func (p *AlarmBackoff) Factor(now int64) int64 {
	if p.alarms == 0 || now >= p.last+alarmMemory {
		return 1
	}
	return 1 << min(p.alarms-1, maxDoublings)
}

// Sighting is the result of one liveness check of a broker.
type Sighting struct {
	At    int64
	Heard int64 // when its node last sent anything to the controller
	// Connected is set if the broker's node has a connection open to the controller. Refused is set if its port refuses
	// new connections.
	Connected, Refused bool
}

// Contact summarizes the liveness checks of a broker. The embedded Sighting is the latest check.
type Contact struct {
	Sighting
	// SilentSince is the time of the check since which nothing has been heard from the node. RefusedSince is the time of
	// the check since which it has also refused connections.
	SilentSince, RefusedSince int64
	// Unconnected is the time of the last check that found no connection. The node may have restarted then.
	Unconnected int64
	// Deposed is set if the broker's node was the previous controller, was replaced in a quick election, and has not been
	// heard from since. A late check also clears it; see Next.
	Deposed bool
}

// FirstContact returns the Contact for a broker's first check. predecessor is true if the broker's node was the
// previous controller.
func FirstContact(first Sighting, predecessor bool) Contact {
	// Deposed applies only after a quick election. After a slow one, the voters were probably cut off from each other too,
	// and the previous controller may return soon.
	deposed := predecessor && first.At < first.Heard+2*minSilence
	return Contact{SilentSince: first.At, RefusedSince: first.At, Deposed: deposed}.with(first)
}

// Next returns c updated with another check. If the check is late, because the controller was suspended or starved of
// CPU, the silence is measured again from this check.
func (c Contact) Next(check Sighting) Contact {
	if check.Heard != c.Heard || check.At >= c.At+lateCheck {
		c.SilentSince, c.RefusedSince, c.Deposed = check.At, check.At, false
	} else if !c.gone() {
		c.RefusedSince = check.At
	}
	return c.with(check)
}

func (c Contact) with(check Sighting) Contact {
	if !check.Connected {
		c.Unconnected = check.At
	}
	c.Sighting = check
	return c
}

func (s Sighting) gone() bool { return s.Refused && !s.Connected }

// Contacts holds a Contact for each unfenced broker, except the controller's own.
type Contacts map[kafka.BrokerID]Contact

// Doubtful reports whether any broker may be lost.
func (c Contacts) Doubtful() bool {
	for _, contact := range c {
		if contact.gone() || contact.At >= contact.Heard+recently {
			return true
		}
	}
	return false
}

// Cause is the reason why a broker is considered lost. It is used as a metric label.
type Cause string

// The values of Cause.
const (
	// Dead means that the broker's connections have closed, and its port refuses new ones.
	Dead Cause = "dead"
	// Silent means that the controller no longer hears from the broker, and that other nodes confirm this: the brokers
	// that replicate with it, or the voters that replaced it as the controller.
	Silent Cause = "silent"
)

// Loss describes a broker that the detector considers lost.
type Loss struct {
	Peer
	Cause Cause
	Heard int64
}

// Evidence is the controller's information about the brokers' liveness. It is the input of Detector.Detect and
// FailOver.
type Evidence struct {
	Image    *image.Image
	Sessions *Sessions
	Statuses Statuses
	Contacts Contacts
}

// inContact reports whether a broker's node is connected to the controller and was heard from recently. It is always
// true for the controller's own broker.
func (e *Evidence) inContact(id kafka.BrokerID) bool {
	c, known := e.Contacts[id]
	return id == e.Sessions.self || known && c.Connected && c.At < c.Heard+recently
}

// cutOff reports whether the controller is in contact with fewer than half of the unfenced brokers. If so, the
// controller itself is probably isolated.
func (e *Evidence) cutOff() bool {
	balance := 0
	for _, broker := range e.Image.Brokers {
		switch {
		case broker.Fenced:
		case e.inContact(broker.ID):
			balance++
		default:
			balance--
		}
	}
	return balance < 0
}

// contact returns a broker's Contact. It returns false if there is none, or if it is stale because the broker has
// renewed its session since the last check.
func (e *Evidence) contact(id kafka.BrokerID) (Contact, bool) {
	c, known := e.Contacts[id]
	return c, known && e.Sessions.heard[id] < c.At
}

// cause returns why a broker is considered lost, or "" if it is not. factor multiplies the timeouts.
func (e *Evidence) cause(id kafka.BrokerID, factor int64) Cause {
	c, current := e.contact(id)
	silence := factor * max(minSilence, e.Sessions.timeout/4)
	switch {
	case !current:
	case c.gone() && c.At >= c.RefusedSince+factor*deadAfter:
		return Dead
	case c.Deposed && c.At >= c.Heard+silence && c.At >= c.SilentSince+silence/2:
		return Silent // a majority of the voters found it silent when they elected a new controller
	case c.At >= c.SilentSince+silence && e.agreed(id):
		return Silent
	}
	return ""
}

// agreed reports whether all healthy, reachable brokers that replicate to or from broker id report it as silent. At
// least one of them must be on a node other than the controller's.
func (e *Evidence) agreed(id kafka.BrokerID) (agreed bool) {
	partners := map[kafka.BrokerID]bool{}
	for _, p := range among(e.Image, nil) {
		if p.Leader == id {
			for _, follower := range p.ISR {
				partners[follower] = true
			}
		} else if slices.Contains(p.ISR, id) {
			partners[p.Leader] = true
		}
	}
	for _, broker := range e.Image.Brokers {
		if !partners[broker.ID] || broker.ID == id || !isHealthy(broker) || !e.inContact(broker.ID) {
			continue
		}
		status := e.Statuses[broker.ID]
		if e.Sessions.now >= status.at+statusLifetime || !slices.Contains(status.silent, id) {
			return false
		}
		agreed = agreed || broker.ID != e.Sessions.self
	}
	return agreed
}

// Detector finds lost brokers before their sessions expire, and backs off after false alarms. The zero value is ready
// to use.
type Detector struct {
	Backoff AlarmBackoff
	losses  map[kafka.BrokerID]Loss
}

// Detect returns all brokers that are currently considered lost, and a Loss for each that this call has newly detected.
func (d *Detector) Detect(e *Evidence) (lost []kafka.BrokerID, found []Loss) {
	if !e.Contacts.Doubtful() || e.cutOff() {
		return nil, nil
	}
	for _, broker := range e.Image.Brokers {
		c, current := e.contact(broker.ID)
		if broker.Fenced || !current {
			continue
		}
		loss := Loss{Peer: Peer{broker.ID, broker.Epoch}, Heard: c.Heard}
		// A broker stays lost until it is heard from, because other brokers stop reporting it once it has left their ISRs.
		if before, known := d.losses[broker.ID]; !known || before.Peer != loss.Peer || before.Heard != loss.Heard {
			if loss.Cause = e.cause(broker.ID, d.Backoff.Factor(c.At)); loss.Cause == "" {
				continue
			}
			if d.losses == nil {
				d.losses = map[kafka.BrokerID]Loss{}
			}
			d.losses[broker.ID], found = loss, append(found, loss)
		}
		lost = append(lost, broker.ID)
	}
	return lost, found
}

// Beat clears a broker's loss when its heartbeat arrives. It reports whether the loss was a false alarm: the broker is
// back with the same broker epoch before its session expired.
func (d *Detector) Beat(sessions *Sessions, h Heartbeat) (falseAlarm bool) {
	loss, known := d.losses[h.ID]
	delete(d.losses, h.ID)
	if falseAlarm = known && loss.Epoch == h.Epoch && sessions.now < loss.Heard+sessions.timeout; falseAlarm {
		d.Backoff.FalseAlarm(sessions.now)
	}
	return falseAlarm
}
