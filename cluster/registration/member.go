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

// Controller reaches the registrar of the node that leads the quorum. When a call returns, this node's image has what
// it has changed.
type Controller interface {
	Register(ctx context.Context, registration controller.Registration) (epoch int64, err error)
	Beat(ctx context.Context, heartbeat controller.Heartbeat) error
	// Testify says what a broker has of partitions that nobody leads.
	Testify(ctx context.Context, broker kafka.BrokerID, epoch int64, ends []controller.LogEnd) error
}

// MemberOptions say what a Member works with.
type MemberOptions struct {
	Logger *slog.Logger
	NodeID kafka.BrokerID
	// Incarnation is drawn at each start of the process.
	Incarnation kafka.UUID
	Image       func() *image.Image
	// Latest is ahead of Image while the broker waits for a disk; nil: it never is.
	Latest func() *image.Image
	// Told is the index of the last command that all parts of this node have carried out; nil: that of Image.
	Told       func() uint64
	Controller Controller
	// MayBeLed reports whether somebody leads the quorum, or soon will.
	MayBeLed func(ctx context.Context) bool
	// Registration describes the broker as it is; its log directories may fail.
	Registration      func() (controller.Registration, error)
	HeartbeatInterval time.Duration
	// Registered, if it is set, is told the epoch of each registration.
	Registered func(epoch int64)
	// LogEnd gives the leader epoch of the last record of a partition and the offset behind it; nil: there are no logs.
	LogEnd func(kafka.TopicPartition) (epoch kafka.LeaderEpoch, offset int64, found bool)
}

// Member is the broker's side.
type Member struct {
	options MemberOptions
	epoch   atomic.Int64  // of the registration that holds
	phase   atomic.Int32  // a controller.Phase
	again   chan struct{} // has room for one: the broker describes itself differently
	wake    chan struct{} // has room for one: the metadata says something else of the broker, or who leads
	// witness says that the controller may have to know what this broker has of partitions that nobody leads.
	witness atomic.Bool
	// applied is the index of what Apply has seen last: Told learns it too late for the heartbeat that Apply calls for.
	applied atomic.Uint64
}

// NewMember makes a member that is not registered. Its Apply must watch the metadata, behind the partitions.
func NewMember(options MemberOptions) *Member {
	if options.Latest == nil {
		options.Latest = options.Image
	}
	return &Member{options: options, again: make(chan struct{}, 1), wake: make(chan struct{}, 1)}
}

// Epoch is the broker's epoch: what it proposes counts only as long as the cluster knows it by that.
func (m *Member) Epoch() int64 { return m.epoch.Load() }

// RegisteredIn reports whether an image has the registration of this process. An earlier one says what the process
// before had, of which this one may have lost something.
func (m *Member) RegisteredIn(img *image.Image) bool {
	broker, known := img.Broker(m.options.NodeID)
	return known && broker.Incarnation == m.options.Incarnation
}

// CarriedOut is the index of the last command that the broker has carried out; 0 until it is registered.
func (m *Member) CarriedOut() uint64 {
	img := m.options.Latest()
	switch {
	case !m.RegisteredIn(img):
		return 0
	case m.options.Told == nil:
		return m.options.Image().Index
	}
	return max(m.options.Told(), m.applied.Load())
}

// Changed has the broker registered again, as it is by then.
func (m *Member) Changed() { retry.Wake(m.again) }

// Apply follows what the metadata says of the broker.
func (m *Member) Apply(img *image.Image, delta image.Delta) {
	m.applied.Store(img.Index)
	if calls(img, &delta, m.options.NodeID) {
		m.witness.Store(true)
		retry.Wake(m.wake)
	}
	if delta.Reset || delta.ControllerChanged || delta.FeaturesChanged || len(delta.BrokersChanged) > 0 ||
		delta.VotersChanged || awaited(img, &delta, m.options.NodeID) {
		retry.Wake(m.wake)
	}
}

// FollowController watches the latest metadata: a new controller needs heartbeats even while Apply is held up.
func (m *Member) FollowController(_ *image.Image, delta image.Delta) {
	if delta.ControllerChanged {
		retry.Wake(m.wake)
	}
}

// awaited reports whether the end of a move may wait until a broker is heard to follow a change.
func awaited(img *image.Image, delta *image.Delta, broker kafka.BrokerID) bool {
	return slices.ContainsFunc(delta.PartitionsChanged, func(tp kafka.TopicIDPartition) bool {
		p, found := img.PartitionByID(tp)
		return found && p.Moving() && p.Unheard != 0 && slices.Contains(p.ISR, broker)
	})
}

// Join registers the broker and returns once it may serve. It tries again while nobody leads the quorum, and while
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
			registered = false // by another controller, or replaced
		} else if err == nil || !passes(err) {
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

// passes reports whether it makes sense to try again.
func passes(err error) bool {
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

// Run reports to the controller until ctx ends. It fails when another process has taken the broker's place.
func (m *Member) Run(ctx context.Context) error {
	outdated := false // the registration
	failed := false   // the last heartbeat; a single one fails whenever the controller changes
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

// stay keeps the broker registered as it is, and serving.
func (m *Member) stay(ctx context.Context) error {
	img := m.options.Image()
	broker, known := img.Broker(m.options.NodeID)
	switch {
	case known && broker.Incarnation != m.options.Incarnation && broker.Epoch > m.Epoch():
		return errReplaced
	case known && broker.Epoch > m.Epoch():
		m.registered(broker.Epoch) // of a registration whose answer was lost
	case !known, !img.Alone() && len(broker.Features) == 0:
		// It was taken out, or had been registered when the node was alone.
		return m.register(ctx)
	}
	if err := m.beat(ctx); err != nil {
		return err
	}
	return m.testify(ctx)
}

// Leave tells the controller that the broker is about to stop, so that others lead what they can; Left that it has let
// go of its logs. A broker that is the only one just stops: nobody else could lead, and it goes on where it was.
func (m *Member) Leave(ctx context.Context) error { return m.leave(ctx, controller.Stopping) }

// Left ends the broker's session, so that clients need not wait until it times out.
func (m *Member) Left(ctx context.Context) error { return m.leave(ctx, controller.Stopped) }

func (m *Member) leave(ctx context.Context, phase controller.Phase) error {
	if img := m.options.Image(); len(img.Brokers) < 2 || img.FeatureLevel(Feature) == 0 {
		return nil
	}
	m.phase.Store(int32(phase))
	for {
		try, cancel := context.WithTimeout(ctx, farewellTry)
		err := m.beat(try)
		cancel()
		switch {
		case err == nil:
			return nil
		case !passes(err), ctx.Err() != nil:
			return fmt.Errorf("notify the controller of the shutdown: %w", err)
		case !m.options.MayBeLed(ctx):
			m.options.Logger.Info("shutting down without notifying the controller, which is unreachable", "err", err)
			return nil
		}
		select {
		case <-time.After(farewellPause):
		case <-ctx.Done():
		}
	}
}

// farewellPause is the pause before the controller is asked again whether the others have taken over.
const farewellPause = 20 * time.Millisecond

// farewellTry is how long a controller is waited for before this broker looks whether there can be one: when a whole
// cluster stops, the last ones would wait in vain.
const farewellTry = 200 * time.Millisecond
