package rebalance

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/firnlog/firn/cluster/balance"
	"github.com/firnlog/firn/cluster/balance/throttle"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/image"
)

// state describes what the rebalancer is doing or waiting for. It is a metric label.
type state string

const (
	off             state = "off"
	idle            state = "idle" // the last check found nothing to move
	replacing       state = "replacing"
	evening         state = "evening"
	settling        state = "settling"
	brokerAway      state = "broker_away"
	severalAway     state = "several_away"
	offline         state = "offline"
	underReplicated state = "under_replicated"
	otherMoves      state = "other_moves"
	noSizes         state = "no_sizes"
	stuck           state = "stuck"
)

// status is a rebalancer state with a human-readable reason.
type status struct {
	state state
	why   string
}

func because(s state, format string, args ...any) status {
	return status{s, fmt.Sprintf(format, args...)}
}

// watch holds the rebalancer's observations since it became active.
type watch struct {
	brokers  map[kafka.BrokerID]sighting
	cordoned []kafka.BrokerID
	calm     time.Time // the start of the quiet period: when a broker change or a problem was last observed
	// urgent is true if a broker with replicas is down, and the replicas may be reassigned now.
	urgent bool
}

// sighting is a broker's state, and when it was first observed.
type sighting struct {
	epoch            int64
	fenced, stopping bool
	since            time.Time
}

// observe records the brokers that have joined, left, restarted or been cordoned. A new watch treats all brokers as
// just joined.
func (w *watch) observe(img *image.Image, now time.Time) {
	seen := make(map[kafka.BrokerID]sighting, len(img.Brokers))
	for _, b := range img.Brokers {
		before, known := w.brokers[b.ID]
		is := sighting{epoch: b.Epoch, fenced: b.Fenced, stopping: b.Stopping, since: before.since}
		if !known || is != before {
			is.since = now
		}
		seen[b.ID] = is
	}
	cordoned := img.Cordoned()
	if !maps.Equal(seen, w.brokers) || !slices.Equal(cordoned, w.cordoned) {
		w.calm = now
	}
	w.brokers, w.cordoned = seen, cordoned
}

// givenUp reports whether to stop waiting for a broker that is down: it is unregistered, is being drained, or has
// been down for ReplaceAfter.
func (w *watch) givenUp(id kafka.BrokerID, cfg Config, now time.Time) bool {
	b, known := w.brokers[id]
	return !known || b.fenced && (slices.Contains(w.cordoned, id) || now.Sub(b.since) >= cfg.ReplaceAfter)
}

// findObstacle returns why no move may start now, or nil.
func (w *watch) findObstacle(img *image.Image, cfg Config, note throttle.Note, now time.Time) *status {
	found := examine(img, note)
	w.urgent = false
	lost := slices.DeleteFunc(slices.Clone(found.absent), func(id kafka.BrokerID) bool {
		_, registered := w.brokers[id]
		// A broker that an operator has unregistered or cordoned does not count as lost.
		return !registered || slices.Contains(w.cordoned, id)
	})
	trouble := found.trouble
	if len(lost) > 1 {
		trouble = new(because(severalAway, "brokers %v are down at the same time, which may be a network failure: start "+
			"them, or replace them with firn broker drain", lost))
	}
	if trouble != nil {
		w.calm = now
		return trouble
	}
	if len(lost) == 1 && !w.givenUp(lost[0], cfg, now) {
		return new(because(brokerAway, "broker %d is down, and has firn.rebalance.replace.after.ms to return", lost[0]))
	}
	quiet := cfg.Quiet
	if len(found.absent) > 0 {
		// The failure itself restarted the quiet period, which must not delay the replacement.
		quiet = min(quiet, cfg.ReplaceAfter)
	}
	if now.Sub(w.calm) < quiet {
		return new(because(settling, "the cluster has not been stable for firn.rebalance.quiet.ms"))
	}
	w.urgent = len(found.absent) > 0
	return nil
}

// inTheWay reports whether an active move should be cancelled. That is the case if a target broker stays down (see
// givenUp), so that the move might never end, or if the move only balances load and would delay the replacement of
// missing replicas.
func (w *watch) inTheWay(move balance.Move, cfg Config, now time.Time) bool {
	gone := func(id kafka.BrokerID) bool { return w.givenUp(id, cfg, now) }
	leaving := func(id kafka.BrokerID) bool { return gone(id) || slices.Contains(w.cordoned, id) }
	return slices.ContainsFunc(move.To, gone) || cfg.On && w.urgent && !slices.ContainsFunc(move.From, leaving)
}

// findings summarize the health of an image's partitions.
type findings struct {
	absent []kafka.BrokerID // brokers that have replicas but are not serving, sorted
	// trouble describes a condition that blocks reassignments and is not explained by the absent brokers, or is nil.
	trouble *status
}

func examine(img *image.Image, note throttle.Note) (found findings) {
	absent := map[kafka.BrokerID]bool{}
	serves := func(id kafka.BrokerID) bool {
		_, alive := img.Alive(id)
		return alive
	}
	for topic := range img.Topics() {
		for i, p := range topic.Partitions {
			for _, id := range p.Replicas {
				if !serves(id) {
					absent[id] = true
				}
			}
			if found.trouble == nil {
				found.trouble = troubleOf(kafka.TopicPartition{Topic: topic.Name, Partition: int32(i)}, p, note, serves)
			}
		}
	}
	found.absent = slices.Sorted(maps.Keys(absent))
	if note.Owner != "" && note.Owner != throttle.Controller {
		found.trouble = new(because(otherMoves, "a command is reassigning partitions"))
	}
	if at := slices.IndexFunc(img.Brokers, func(b *image.Broker) bool { return b.Stopping && !b.Fenced }); at >= 0 {
		found.trouble = new(because(settling, "broker %d is shutting down", img.Brokers[at].ID))
	}
	return found
}

func troubleOf(id kafka.TopicPartition, p *image.Partition, note throttle.Note, serves func(kafka.BrokerID) bool,
) *status {
	if p.Moving() && (note.Owner != throttle.Controller || !note.Has(id)) {
		return new(because(otherMoves, "another client is reassigning %s", id))
	}
	if p.Leader == kafka.NoBroker {
		if slices.ContainsFunc(p.Replicas, func(b kafka.BrokerID) bool { return !serves(b) }) {
			// The leader is missing because a broker is down, which must not block moving that broker's other partitions.
			return nil
		}
		return new(because(offline, "%s has no leader", id))
	}
	for _, b := range p.Replicas {
		if serves(b) && !slices.Contains(p.ISR, b) && !slices.Contains(p.Adding, b) {
			return new(because(underReplicated, "the replica of %s on broker %d is not in sync", id, b))
		}
	}
	return nil
}

// roles returns the brokers as input for package balance, marking those to drain and those closed to new replicas. It
// treats every fenced broker as leaving, so call it only after findObstacle has returned nil.
func (w *watch) roles(img *image.Image) (brokers []balance.Broker) {
	for _, b := range img.Brokers {
		one := balance.Broker{ID: b.ID}
		if b.Rack != nil {
			one.Rack = *b.Rack
		}
		if b.Fenced || slices.Contains(w.cordoned, b.ID) {
			one.Role = balance.Leaving
		} else if img.AllCordoned(b) {
			one.Role = balance.Closed
		}
		brokers = append(brokers, one)
	}
	return brokers
}

// slackBytes is the size imbalance between brokers that is tolerated without an automatic move.
const slackBytes = 64 << 20

// plan returns the next moves. It drains brokers first, and does not balance load while a broker cannot be drained.
// Balancing starts only once the imbalance exceeds twice the target tolerance, so that it runs rarely.
func plan(cluster balance.Cluster) ([]balance.Move, status) {
	goal := balance.Goal{Tolerance: balance.DefaultTolerance, SlackBytes: slackBytes}
	switch needed := balance.Make(cluster, goal); {
	case len(needed.Moves) > 0:
		return needed.Moves, because(replacing, "a broker has stayed down, or is being drained")
	case len(needed.Stuck) > 0 && needed.Stuck[0].Offline:
		return nil, because(stuck, "%s exists only on a broker that is down", needed.Stuck[0].Partition)
	case len(needed.Stuck) > 0:
		first := needed.Stuck[0]
		return nil, because(stuck, "%s needs %d brokers, but only %d remain: add a broker", first.Partition, first.Wanted,
			first.Possible)
	}
	goal.Even = true
	lenient := goal
	lenient.Tolerance, lenient.SlackBytes = 2*goal.Tolerance, 2*goal.SlackBytes
	if len(balance.Make(cluster, lenient).Moves) == 0 {
		return nil, because(idle, "the load is balanced")
	}
	return balance.Make(cluster, goal).Moves, because(evening, "the load is unbalanced")
}
