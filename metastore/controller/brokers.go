package controller

import (
	"fmt"
	"slices"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
)

// Registration is what a broker says of itself when it starts, and when its log directories change.
type Registration struct {
	ID          kafka.BrokerID
	Incarnation kafka.UUID // of the process
	Rack        *string
	Listeners   []command.Endpoint
	Directories []kafka.UUID
	Features    []command.FeatureRange
	// Boot and Flush are as in image.Broker.
	Boot  kafka.UUID
	Flush command.Flush
	// LeftIn is the epoch of the registration in which the broker has stopped in order, else −1, Truncated or Torn.
	LeftIn int64
	// UpToDate: the broker's image has all that is committed, as on the controller's own node. It may serve at once.
	UpToDate bool
}

// The values of LeftIn after an unclean shutdown from which recovery had to truncate a log. A controller that does not
// know one takes it for −1.
const (
	// Truncated reports that recovery removed more than an incomplete last batch.
	Truncated = -2
	// Torn reports that it removed only what looks like one. A corrupt length field looks the same.
	Torn = -3
)

func (r Registration) truncated() bool { return r.LeftIn == Truncated || r.LeftIn == Torn }

// Alone is the registration of a node that nobody has joined, in the form that every release reads.
func (r Registration) Alone() command.RegisterBroker {
	return command.RegisterBroker{
		ID: r.ID, Incarnation: r.Incarnation, Rack: r.Rack, Listeners: r.Listeners, Directories: r.Directories,
	}
}

// Admit decides about a registration. Of two processes with one id the later one is admitted if it holds the log
// directories of the earlier, which is gone then, as they are locked; else it waits until the earlier is silent.
func Admit(img *image.Image, sessions *Sessions, now int64, r Registration) (command.AdmitBroker, error) {
	admitted := command.AdmitBroker{
		ID: r.ID, Incarnation: r.Incarnation, Rack: r.Rack, Listeners: r.Listeners, Directories: r.Directories,
		Features: r.Features, Fenced: !r.UpToDate, Replaces: -1, Boot: r.Boot, Flush: r.Flush,
	}
	if err := CheckFeatures(img, r.ID, r.Features); err != nil {
		return command.AdmitBroker{}, err
	}
	before, known := img.Broker(r.ID)
	if known {
		admitted.Replaces = before.Epoch
		if before.Incarnation == r.Incarnation {
			admitted.Fenced = before.Fenced && !r.UpToDate
		} else if !before.Fenced && sessions.Alive(r.ID, now) && !sharesDirectory(before, r.Directories) {
			return command.AdmitBroker{}, fmt.Errorf("another process with node.id=%d is running: stop it, or give this one "+
				"another id: %w", r.ID, kafka.DuplicateBrokerRegistration)
		}
	}
	broker := &image.Broker{ID: r.ID, Directories: r.Directories, Fenced: admitted.Fenced}
	if known { // what it has acknowledged was safe by what it did then
		broker.Rack, broker.Flush = before.Rack, before.Flush
	}
	sessions.Hear(r.ID, now)
	shown := evidenceOf(before, &r)
	sessions.starting[r.ID] = admitted.Fenced && shown >= likely
	admitted.Changes = followBroker(img, sessions, broker, shown, r.truncated())
	if known && (rackOf(before) != rackOf(&image.Broker{Rack: r.Rack}) || before.Flush != image.Flush(r.Flush)) {
		admitted.Changes = announce(img, sessions, r.ID, admitted.Changes)
	}
	return admitted, nil
}

func sharesDirectory(before *image.Broker, directories []kafka.UUID) bool {
	return slices.ContainsFunc(directories, func(id kafka.UUID) bool { return slices.Contains(before.Directories, id) })
}

// CheckFeatures reports whether a node knows the levels that the cluster uses.
func CheckFeatures(img *image.Image, broker kafka.BrokerID, features []command.FeatureRange) error {
	for _, name := range img.Features() {
		level := img.FeatureLevel(name)
		at := slices.IndexFunc(features, func(f command.FeatureRange) bool { return f.Name == name })
		if at < 0 {
			return fmt.Errorf("the cluster uses level %d of %s, which node %d does not support: upgrade that node: %w",
				level, name, broker, kafka.UnsupportedVersion)
		}
		if known := features[at]; level < known.Min || level > known.Max {
			return fmt.Errorf("the cluster uses level %d of %s, but node %d supports %d to %d: run another release on that "+
				"node: %w",
				level, name, broker, known.Min, known.Max, kafka.UnsupportedVersion)
		}
	}
	return nil
}

// Phase is what a broker is about to do.
type Phase uint8

// The phases of a broker, in their order.
const (
	Serving Phase = iota
	// Stopping: others are to lead what they can.
	Stopping
	// Stopped: the broker has let go of its logs, and ends.
	Stopped
)

// Heartbeat is what a registered broker says regularly.
type Heartbeat struct {
	ID    kafka.BrokerID
	Epoch int64  // of its registration
	Index uint64 // of the last command that it has carried out
	Phase Phase
	// Incarnation is that of its registration.
	Incarnation kafka.UUID
}

// Beat decides on a heartbeat: it gives the command that the broker's state asks for, or nil.
func Beat(img *image.Image, sessions *Sessions, h Heartbeat) (command.Command, error) {
	broker, known := img.Broker(h.ID)
	switch {
	case !known:
		return nil, fmt.Errorf("broker %d: %w", h.ID, kafka.BrokerIDNotRegistered)
	case broker.Incarnation != h.Incarnation:
		return nil, fmt.Errorf("another process with node.id=%d has replaced this one: %w", h.ID,
			kafka.DuplicateBrokerRegistration)
	case broker.Epoch != h.Epoch:
		return nil, fmt.Errorf("broker %d has re-registered with epoch %d, after epoch %d: %w",
			h.ID, broker.Epoch, h.Epoch, kafka.StaleBrokerEpoch)
	}
	sessions.Hear(h.ID, sessions.now)
	sessions.Follows(h.ID, h.Index)
	before := command.BrokerState{Fenced: broker.Fenced, Stopping: broker.Stopping}
	// A stop is not taken back: an earlier heartbeat may arrive behind the one that announces it.
	next := command.BrokerState{Fenced: h.Phase == Stopped, Stopping: before.Stopping || h.Phase != Serving}
	if h.Phase != Stopped && (next.Stopping || h.Index < uint64(broker.Epoch)) {
		// A fenced broker is not elected if it is about to stop, or does not know yet of its own registration.
		next.Fenced = before.Fenced
	}
	if next == before {
		return nil, nil
	}
	return ChangeState(img, sessions, broker, next), nil
}

// ChangeState gives a broker another state, and its partitions what follows from that.
func ChangeState(
	img *image.Image, sessions *Sessions, broker *image.Broker, next command.BrokerState,
) command.ChangeBroker {
	delete(sessions.starting, broker.ID)
	changed := *broker
	changed.Fenced, changed.Stopping = next.Fenced, next.Stopping
	return command.ChangeBroker{
		ID: broker.ID, Epoch: broker.Epoch, State: next, Changes: followBroker(img, sessions, &changed, proven, false),
	}
}
