package registration

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync/atomic"
	"time"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/retry"
	"github.com/firnlog/firn/metastore"
	"github.com/firnlog/firn/metastore/controller"
	"github.com/firnlog/firn/metastore/image"
)

// Controller sends a broker's requests to the Registrar of the node that leads the quorum. When a call succeeds, this
// node's metadata image includes the call's changes.
type Controller interface {
	Register(ctx context.Context, registration controller.Registration) (epoch int64, err error)
	Beat(ctx context.Context, heartbeat controller.Heartbeat) error
	// Testify reports a broker's log end offsets for leaderless partitions.
	Testify(ctx context.Context, broker kafka.BrokerID, epoch int64, ends []controller.LogEnd) error
}

// MemberOptions configure a Member.
type MemberOptions struct {
	Logger *slog.Logger
	NodeID kafka.BrokerID
	// Incarnation is a random id, generated at each process start.
	Incarnation kafka.UUID
	Image       func() *image.Image
	// Latest returns the newest image, which is ahead of Image while the broker waits for a disk. It defaults to
	// Image.
	Latest func() *image.Image
	// AppliedIndex returns the index of the last command that all components of this node have applied. If it is nil,
	// Image's index is used.
	AppliedIndex func() uint64
	Controller   Controller
	// MayBeLed reports whether a majority of the voters respond, so that the quorum can have a leader. If not, a stopping
	// broker gives up notifying the controller.
	MayBeLed func(ctx context.Context) bool
	// Registration returns the broker's current registration, which changes if a log directory fails.
	Registration      func() (controller.Registration, error)
	HeartbeatInterval time.Duration
	// Registered, if set, is called with the broker epoch of each registration.
	Registered func(epoch int64)
	// LogEnd returns the leader epoch of a partition's last record, and its log end offset. found is false if the log is
	// unavailable. If LogEnd is nil, the broker reports no log end offsets.
	LogEnd func(kafka.TopicPartition) (epoch kafka.LeaderEpoch, offset int64, found bool)
}

// Member registers a broker with the controller, and sends its heartbeats.
type Member struct {
	options MemberOptions
	epoch   atomic.Int64  // the current broker epoch
	phase   atomic.Int32  // a controller.Phase
	again   chan struct{} // capacity 1; signals that the broker must register again
	wake    chan struct{} // capacity 1; signals a relevant metadata change
	// witness is true if the controller may need this broker's log end offsets for leaderless partitions.
	witness atomic.Bool
	// applied is the index of the last image passed to Apply. A heartbeat that Apply triggers needs it, because
	// options.AppliedIndex may not have advanced yet.
	applied atomic.Uint64
}

// NewMember returns an unregistered Member. Register Apply as a metadata watcher, after the partitions' watcher.
func NewMember(options MemberOptions) *Member {
	if options.Latest == nil {
		options.Latest = options.Image
	}
	return &Member{options: options, again: make(chan struct{}, 1), wake: make(chan struct{}, 1)}
}

// Epoch returns the broker epoch. The broker's proposals are valid only while it is registered with that epoch.
func (m *Member) Epoch() int64 { return m.epoch.Load() }

// RegisteredIn reports whether img contains the registration of this process. An image without it still describes the
// broker's previous process, whose logs may have lost records in the restart.
func (m *Member) RegisteredIn(img *image.Image) bool {
	broker, known := img.Broker(m.options.NodeID)
	return known && broker.Incarnation == m.options.Incarnation
}

// CarriedOut returns the index of the last command that the broker has applied, or 0 until it is registered.
func (m *Member) CarriedOut() uint64 {
	img := m.options.Latest()
	switch {
	case !m.RegisteredIn(img):
		return 0
	case m.options.AppliedIndex == nil:
		return m.options.Image().Index
	}
	return max(m.options.AppliedIndex(), m.applied.Load())
}

// Changed makes the broker register again with its current state.
func (m *Member) Changed() { retry.Wake(m.again) }

// Apply wakes Run for the metadata changes that concern this broker.
func (m *Member) Apply(img *image.Image, delta image.Delta) {
	m.applied.Store(img.Index)
	if becomesWitness(img, &delta, m.options.NodeID) {
		m.witness.Store(true)
		retry.Wake(m.wake)
	}
	if delta.Reset || delta.ControllerChanged || delta.FeaturesChanged || len(delta.BrokersChanged) > 0 ||
		delta.VotersChanged || awaited(img, &delta, m.options.NodeID) {
		retry.Wake(m.wake)
	}
}

// FollowController triggers a heartbeat when the controller changes. It is separate from Apply, because a new
// controller needs heartbeats even while calls to Apply are delayed.
func (m *Member) FollowController(_ *image.Image, delta image.Delta) {
	if delta.ControllerChanged {
		retry.Wake(m.wake)
	}
}

// awaited reports whether a reassignment may be waiting for the broker to confirm that it has applied a change.
func awaited(img *image.Image, delta *image.Delta, broker kafka.BrokerID) bool {
	return slices.ContainsFunc(delta.PartitionsChanged, func(tp kafka.TopicIDPartition) bool {
		p, found := img.PartitionByID(tp)
		return found && p.Moving() && p.Unheard != 0 && slices.Contains(p.ISR, broker)
	})
}

// Join registers the broker and returns once it may serve. It tries again while the quorum has no leader, and while
// another process with the same id may still be alive.
func (m *Member) Join(ctx context.Context) error {
	said, registered := "", false
	for {
		var err error
		if !registered {
			err = m.register(ctx)
			registered = err == nil
		}
		if err == nil {
			err = m.beat(ctx)
		}
		if registered && errors.Is(err, kafka.StaleBrokerEpoch) {
			registered = false // the registration is outdated, so register again
		} else if err == nil || !isTransient(err) {
			return err
		}
		if text := err.Error(); text != said {
			m.options.Logger.Info("broker is not registered yet", "reason", text)
			said = text
		}
		if retry.Sleep(ctx, retryPause) != nil {
			return fmt.Errorf("register the broker: %w", errors.Join(ctx.Err(), err))
		}
	}
}

func isTransient(err error) bool {
	return errors.Is(err, kafka.NotController) || errors.Is(err, kafka.RequestTimedOut) ||
		errors.Is(err, kafka.DuplicateBrokerRegistration) || errors.Is(err, kafka.InvalidUpdateVersion) ||
		errors.Is(err, context.DeadlineExceeded)
}

func (m *Member) register(ctx context.Context) error {
	registration, err := m.options.Registration()
	if err != nil {
		return err
	}
	registration.ID, registration.Incarnation = m.options.NodeID, m.options.Incarnation
	epoch, err := m.options.Controller.Register(ctx, registration)
	if err != nil {
		return fmt.Errorf("register the broker: %w", err)
	}
	m.registered(epoch)
	return nil
}

func (m *Member) registered(epoch int64) {
	m.epoch.Store(epoch)
	if m.options.Registered != nil {
		m.options.Registered(epoch)
	}
}

func (m *Member) beat(ctx context.Context) error {
	img, phase := m.options.Latest(), controller.Phase(m.phase.Load())
	if broker, known := img.Broker(m.options.NodeID); phase == controller.Serving && img.Controller == m.options.NodeID &&
		known && !broker.Fenced {
		return nil // the controller need not tell itself that it is alive
	}
	ctx, cancel := context.WithTimeout(ctx, m.options.HeartbeatInterval)
	defer cancel()
	return m.options.Controller.Beat(ctx, controller.Heartbeat{
		ID: m.options.NodeID, Epoch: m.Epoch(), Index: m.CarriedOut(), Phase: phase, Incarnation: m.options.Incarnation,
	})
}

// Run sends heartbeats to the controller, and registers again when necessary, until ctx ends. It returns an error if
// another process has registered with this broker's id.
func (m *Member) Run(ctx context.Context) error {
	outdated := false // the registration must be renewed
	failed := false   // the last heartbeat failed; one failure is normal when the controller changes
	for {
		var next <-chan time.Time
		if img := m.options.Latest(); img.Controller != m.options.NodeID || m.witness.Load() || outdated {
			next = time.After(m.options.HeartbeatInterval)
		}
		var err error
		select {
		case <-next:
		case <-m.wake:
		case <-m.again:
			outdated = true
		case <-ctx.Done():
			return nil
		}
		if outdated {
			err = m.register(ctx)
			outdated = err != nil
		}
		if err == nil {
			err = m.stay(ctx)
		}
		switch {
		case ctx.Err() != nil:
			return nil
		case err == nil, errors.Is(err, metastore.ErrBehind):
		case errors.Is(err, errReplaced):
			return err
		case errors.Is(err, kafka.DuplicateBrokerRegistration):
			return fmt.Errorf("%w (%w)", errReplaced, err)
		default:
			if failed && controller.Phase(m.phase.Load()) == controller.Serving {
				m.options.Logger.Warn("heartbeats to the controller keep failing", "err", err)
			}
		}
		failed = err != nil
	}
}

var errReplaced = errors.New("another process with the same node.id and a copy of its directories has replaced this " +
	"broker: only one of them can run")

// stay sends a heartbeat and any log end offsets, or registers the broker again if necessary.
func (m *Member) stay(ctx context.Context) error {
	img := m.options.Image()
	broker, known := img.Broker(m.options.NodeID)
	switch {
	case known && broker.Incarnation != m.options.Incarnation && broker.Epoch > m.Epoch():
		return errReplaced
	case known && broker.Epoch > m.Epoch():
		m.registered(broker.Epoch) // a registration succeeded, but its response was lost
	case !known, !img.Alone() && len(broker.Features) == 0:
		// The broker was unregistered, or it registered while it was a single node.
		return m.register(ctx)
	}
	if err := m.beat(ctx); err != nil {
		return err
	}
	return m.testify(ctx)
}

// Leave starts a controlled shutdown, so that leadership moves to other brokers. Call Left once the logs are closed. In
// a cluster with one broker Leave does nothing, and the broker resumes its leaderships after a restart.
func (m *Member) Leave(ctx context.Context) error { return m.leave(ctx, controller.Stopping) }

// Left ends the broker's session, so that clients need not wait until it times out.
func (m *Member) Left(ctx context.Context) error { return m.leave(ctx, controller.Stopped) }

func (m *Member) leave(ctx context.Context, phase controller.Phase) error {
	if len(m.options.Image().Brokers) < 2 {
		return nil
	}
	m.phase.Store(int32(phase))
	for {
		try, cancel := context.WithTimeout(ctx, shutdownAttemptTimeout)
		err := m.beat(try)
		cancel()
		switch {
		case err == nil:
			return nil
		case !isTransient(err), ctx.Err() != nil:
			return fmt.Errorf("notify the controller of the shutdown: %w", err)
		case !m.options.MayBeLed(ctx):
			m.options.Logger.Info("shutting down without notifying the controller, which is unreachable", "err", err)
			return nil
		}
		select {
		case <-time.After(shutdownRetryPause):
		case <-ctx.Done():
		}
	}
}

// shutdownRetryPause is how long a stopping broker waits before it asks the controller again whether its leaderships
// have moved.
const shutdownRetryPause = 20 * time.Millisecond

// shutdownAttemptTimeout is how long a stopping broker waits for the controller's response before it checks whether the
// quorum can still elect a controller. Without that check, the last brokers in a full cluster shutdown would wait in
// vain.
const shutdownAttemptTimeout = 200 * time.Millisecond
