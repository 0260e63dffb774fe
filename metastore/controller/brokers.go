package controller

import (
	"fmt"
	"slices"

	"github.com/firnlog/firn/internal/feature"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
)

// Registration is the request that a broker sends at startup, and when its log directories change.
type Registration struct {
	ID          kafka.BrokerID
	Incarnation kafka.UUID // a random id, new for each process start
	Rack        *string
	Listeners   []command.Endpoint
	Directories []kafka.UUID
	Features    []command.FeatureRange
	// Boot and Flush are as in image.Broker.
	Boot  kafka.UUID
	Flush command.Flush
	// LeftIn is the broker epoch in which the broker last shut down cleanly. Without a clean shutdown, it is −1, Truncated
	// or Torn.
	LeftIn int64
	// UpToDate is set for the broker on the controller's own node, which has all committed metadata. That broker starts
	// unfenced.
	UpToDate bool
}

// The values of Registration.LeftIn if log recovery had to truncate a log after an unclean shutdown. An older
// controller treats an unknown value as −1.
const (
	// Truncated reports that recovery removed more than an incomplete last batch.
	Truncated = -2
	// Torn reports that recovery removed only what looks like an incomplete last batch. A corrupt length field looks the
	// same.
	Torn = -3
)

func (r Registration) truncated() bool { return r.LeftIn == Truncated || r.LeftIn == Torn }

// Alone converts r to the command with which a standalone node registers.
func (r Registration) Alone() command.RegisterBroker {
	return command.RegisterBroker{
		ID: r.ID, Incarnation: r.Incarnation, Rack: r.Rack, Listeners: r.Listeners, Directories: r.Directories,
	}
}

// Admit validates a broker's registration, and returns the command that records it. If another process is registered
// with the same id, is unfenced and has a live session, the new process is rejected, unless the two share a log
// directory. Directories are locked, so that proves that the old process has exited.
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
	if known { // its earlier acknowledgements were made under the previous rack and flush policy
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

// CheckFeatures returns an error unless a node supports the cluster's feature levels.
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

// Phase is a broker's lifecycle phase.
type Phase uint8

// The phases of a broker, in the order in which it passes through them.
const (
	Serving Phase = iota
	// Stopping requests a controlled shutdown: leaderships move to other brokers where possible.
	Stopping
	// Stopped means that the broker has closed its logs and is exiting.
	Stopped
)

// Heartbeat is a registered broker's periodic report to the controller.
type Heartbeat struct {
	ID    kafka.BrokerID
	Epoch int64  // the broker epoch
	Index uint64 // the index of the last command that the broker has applied
	Phase Phase
	// Incarnation is the id with which the broker's process registered.
	Incarnation kafka.UUID
}

// Beat handles a heartbeat. It returns the command that updates the broker's state, or nil.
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
	case slices.ContainsFunc(broker.Features, func(f image.FeatureRange) bool {
		return f.Name == feature.Name && f.Max < img.FeatureLevel(f.Name)
	}):
		// The upgrade at startup has raised the level while this broker was unreachable. Of all responses to a heartbeat,
		// only this error code makes it stop.
		return nil, fmt.Errorf("broker %d does not support level %d of %s: start it with a newer release: %w",
			h.ID, img.FeatureLevel(feature.Name), feature.Name, kafka.DuplicateBrokerRegistration)
	}
	sessions.Hear(h.ID, sessions.now)
	sessions.Follows(h.ID, h.Index)
	before := command.BrokerState{Fenced: broker.Fenced, Stopping: broker.Stopping}
	// Stopping is never cleared, because heartbeats may arrive out of order.
	next := command.BrokerState{Fenced: h.Phase == Stopped, Stopping: before.Stopping || h.Phase != Serving}
	if h.Phase != Stopped && (next.Stopping || h.Index < uint64(broker.Epoch)) {
		// A broker stays fenced if it is stopping, or has not applied its own registration yet.
		next.Fenced = before.Fenced
	}
	if next == before {
		return nil, nil
	}
	return ChangeState(img, sessions, broker, next), nil
}

// ChangeState returns the command that sets a broker's state, with the resulting partition changes.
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
