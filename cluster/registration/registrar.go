package registration

import (
	"context"
	"fmt"
	"log/slog"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/retry"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/controller"
	"github.com/firnlog/firn/metastore/image"
)

// Metadata is what the controller's side needs of the metastore.
type Metadata interface {
	Image() *image.Image
	Propose(ctx context.Context, cmd command.Command) (any, error)
	// LeaderHeard is when this node has last heard from another one that led the quorum.
	LeaderHeard() time.Time
}

// RegistrarOptions say what a Registrar works with.
type RegistrarOptions struct {
	Logger         *slog.Logger
	NodeID         kafka.BrokerID
	Metadata       Metadata
	SessionTimeout time.Duration
	// ControllerOnly says that the node is no broker. It may have been one, whose registration ends like that of any
	// broker that is silent.
	ControllerOnly bool
	// Clustered says that the node's settings name other voters, which may not have joined yet.
	Clustered bool
	// CarriedOut is the index of the last command that the node's own broker has carried out, which other brokers say in
	// their heartbeats.
	CarriedOut func() uint64
	// InternalTopics are what the settings say of the coordinators' topics.
	InternalTopics []controller.InternalTopic
	// BalanceInterval is the time between two looks at leaders that are not the preferred ones; 0: they stay.
	BalanceInterval time.Duration
	// Minimum tells how many replicas of a topic's partitions must be in sync, as its settings say; nil: one.
	Minimum func(*image.Image, image.TopicInfo) int32
	// Recalled are topics whose records are known from elsewhere: their partitions are led again if all logs are lost.
	Recalled []string
	// Unclean reports whether partitions of a topic may be led although acknowledged records are lost by that; nil: none.
	Unclean func(*image.Image, image.TopicInfo) bool
	// Probing turns early failover on, together with Probe; nil: every broker has its full session.
	Probing    *Probing
	Registerer prometheus.Registerer // nil: metrics go nowhere
}

// Registrar is the controller's side. It decides about one thing at a time, each on an image that has what it decided
// before.
type Registrar struct {
	options  RegistrarOptions
	begun    time.Time // where its clock begins
	requests chan request
	wake     chan struct{} // has room for one: the leader of the quorum is another one
	look     chan struct{} // has room for one: something is unsettled
	recheck  chan struct{} // has room for one: the brokers to probe may have changed
	metrics  failOverMetrics
	sessions *controller.Sessions
	term     uint64 // in which the sessions began
	// testimonies are forgotten with the sessions: witnesses say again what they have.
	testimonies controller.Testimonies
	statuses    controller.Statuses // likewise
	balanced    time.Time           // the last look at the balance of leaders
	detector    controller.Detector
	lost        []kafka.BrokerID // as the detector last found

	mu          sync.Mutex     // guards the fields below
	leader      kafka.BrokerID // of the quorum
	predecessor kafka.BrokerID // who led before
	unsettled   unsettled
	offline     map[replica]offlineReport
	// arrived is when heartbeats have come that the sessions may not know of. A decision waits for the metadata disks,
	// and a slow disk must not look like the silence of all brokers.
	arrived  map[kafka.BrokerID]int64
	contacts controller.Contacts // of the last check; replaced, never changed
}

// request is a question of a broker.
type request struct {
	decide func(*image.Image) (command.Command, error)
	from   kafka.BrokerID
	done   chan outcome // has room for the answer
}

type outcome struct {
	result any
	err    error
}

// NewRegistrar makes a registrar that does nothing before Run. Its Apply must watch the metadata.
func NewRegistrar(options RegistrarOptions) *Registrar {
	return &Registrar{
		options: options, begun: time.Now(), requests: make(chan request), wake: make(chan struct{}, 1),
		look: make(chan struct{}, 1), recheck: make(chan struct{}, 1), metrics: newFailOverMetrics(options.Registerer),
		leader: kafka.NoBroker, predecessor: kafka.NoBroker, arrived: map[kafka.BrokerID]int64{},
		offline: map[replica]offlineReport{},
	}
}

func (r *Registrar) now() int64 { return time.Since(r.begun).Milliseconds() }

// Apply follows who leads the quorum, and what others than the registrar have made of partitions: a topic may have been
// placed on a broker that has fallen silent since.
func (r *Registrar) Apply(img *image.Image, delta image.Delta) {
	if img.Controller == r.options.NodeID && !img.Alone() {
		if more := unsettledBy(img, &delta); !more.none() {
			r.unsettle(more)
			retry.Wake(r.look)
		}
	}
	if len(delta.BrokersChanged) > 0 {
		retry.Wake(r.recheck)
	}
	if !delta.Reset && !delta.ControllerChanged {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	retry.Wake(r.recheck)
	if img.Controller == r.leader {
		return
	}
	if r.leader != kafka.NoBroker {
		r.predecessor = r.leader
	}
	r.leader = img.Controller
	retry.Wake(r.wake)
}

// retryPause is the pause after a decision that was not committed, so that a quorum in trouble is not pressed.
const retryPause = 100 * time.Millisecond

// Run answers brokers and fences those whose sessions have ended, while this node leads the quorum.
func (r *Registrar) Run(ctx context.Context) error {
	for {
		var expiry <-chan time.Time
		if wait, some := r.attend(ctx); some {
			expiry = time.After(wait)
		}
		select {
		case <-expiry:
		case <-r.wake:
			r.sessions = nil
		case <-r.look:
		case asked := <-r.requests:
			result, err := r.decide(ctx, asked)
			asked.done <- outcome{result: result, err: err}
		case <-ctx.Done():
			return nil
		}
	}
}

// attend does what the controller owes. It tells how long nothing more is due, if anything will be.
func (r *Registrar) attend(ctx context.Context) (time.Duration, bool) {
	img := r.options.Metadata.Image()
	if img.Controller != r.options.NodeID {
		r.sessions = nil
		return 0, false
	}
	if img.ControllerTerm != r.term {
		r.sessions, r.term = nil, img.ControllerTerm
	}
	due := r.owed(img)
	for _, cmd := range due {
		if _, err := r.options.Metadata.Propose(command.InTerm(ctx, r.term), cmd); err != nil {
			r.options.Logger.Log(ctx, kafka.RetryLevel(err), "failed to commit a decision of the controller, retrying",
				"command", cmd.Type().String(), "err", err)
			return retryPause, true
		}
	}
	if len(due) > 0 {
		return 0, true // the new image may ask for more
	}
	if !r.options.ControllerOnly && r.sessions.Awaits(r.options.NodeID) {
		return retryPause, true // its own broker sends no heartbeats
	}
	expiry, some := r.sessions.NextExpiry(img)
	wait := time.Duration(max(0, expiry-r.now())) * time.Millisecond
	if some && r.options.BalanceInterval > 0 {
		wait = min(wait, max(0, time.Until(r.balanced.Add(r.options.BalanceInterval))))
	}
	return wait, some
}

// balance gives leadership back to preferred replicas, from time to time.
func (r *Registrar) balance(img *image.Image) []command.Command {
	if r.options.BalanceInterval == 0 || time.Since(r.balanced) < r.options.BalanceInterval {
		return nil
	}
	r.balanced = time.Now()
	changes := controller.Balance(controller.WithLost(img, r.lost), r.sessions)
	if len(changes) == 0 {
		return nil
	}
	r.options.Logger.Info("moving leadership back to preferred replicas", "partitions", len(changes))
	return []command.Command{command.ChangePartitions{Changes: changes}}
}

// owed gives the commands that the image asks for. A controller that has just been elected looks at every partition.
func (r *Registrar) owed(img *image.Image) []command.Command {
	if len(img.Voters) > 0 && img.FeatureLevel(Feature) == 0 {
		// The node is not alone any more. It goes no further than it must, so that older nodes can join.
		return []command.Command{command.SetFeatureLevel{Name: Feature, Level: command.Level1}}
	}
	if due := controller.RecallReplicas(img, r.options.InternalTopics); len(due) > 0 {
		r.unsettle(everything()) // no delta says that a topic wants more replicas
		return due
	}
	if r.sessions == nil {
		r.testimonies, r.balanced = controller.Testimonies{}, time.Now()
		r.statuses, r.lost = controller.Statuses{}, nil
		r.unsettle(everything()) // the one before may have left something undone
		r.mu.Lock()
		predecessor := r.predecessor
		r.mu.Unlock()
		heard := r.options.Metadata.LeaderHeard().Sub(r.begun).Milliseconds()
		r.sessions = controller.NewSessions(
			img, r.own(img), r.options.SessionTimeout.Milliseconds(), r.now(), predecessor, heard)
	}
	if img.Alone() {
		return nil
	}
	r.updateSessions()
	if expired := r.sessions.Expired(img, r.now()); len(expired) > 0 {
		broker, _ := img.Broker(expired[0]) // what follows from the next one is decided with this one gone
		r.options.Logger.Warn("fenced broker that is not sending heartbeats; it leads no partitions until it returns",
			"broker", broker.ID)
		return []command.Command{controller.ChangeState(img, r.sessions, broker, command.BrokerState{Fenced: true})}
	}
	if cmd := r.failOver(img); cmd != nil {
		return []command.Command{cmd}
	}
	if cmd := r.statuses.Reachability(img, r.sessions, r.now()); cmd != nil {
		r.logSickness(cmd)
		return []command.Command{cmd}
	}
	if due := r.settle(); len(due) > 0 {
		return due
	}
	return r.balance(img)
}

// own is the broker that needs no session because it runs in this process, or kafka.NoBroker. Until it has opened its
// logs and registered, the registration of its previous process expires like any other, unless nobody could take over.
func (r *Registrar) own(img *image.Image) kafka.BrokerID {
	if r.options.ControllerOnly || len(img.Brokers) > 1 && r.options.CarriedOut() == 0 {
		return kafka.NoBroker
	}
	return r.options.NodeID
}

// updateSessions tells the sessions what has happened while the registrar was busy.
func (r *Registrar) updateSessions() {
	r.sessions.SetOwn(r.own(r.options.Metadata.Image()))
	r.sessions.Follows(r.options.NodeID, r.options.CarriedOut())
	r.mu.Lock()
	defer r.mu.Unlock()
	for id, at := range r.arrived {
		r.sessions.Hear(id, at)
	}
	clear(r.arrived)
	r.sessions.SetTime(r.now())
	if r.sessions.Responded() {
		r.unsettled.brokers = true
	}
	for _, tp := range r.sessions.Answered() {
		r.unsettled.name(tp)
	}
}

// settle looks at the partitions that may not be as they ought to. What is decided is looked at again once it is
// committed: something may have come in between.
func (r *Registrar) settle() []command.Command {
	open := r.takeUnsettled()
	if open.none() {
		return nil
	}
	img := r.options.Metadata.Image()
	var named, only []kafka.TopicIDPartition // none are all
	if !open.settings {
		named = open.named()
	}
	if !open.brokers {
		only = named
	}
	changes := controller.Follow(img, r.sessions, only...)
	if len(changes) == 0 && (open.settings || len(named) > 0) { // brokers make no difference to minimums
		changes = controller.Minimums(img, func(topic image.TopicInfo) int32 {
			if r.options.Minimum == nil {
				return 1
			}
			return r.options.Minimum(img, topic)
		}, named...)
	}
	if len(changes) == 0 {
		if changes = controller.Replace(img, only...); len(changes) > 0 {
			r.options.Logger.Info("re-replicating replicas whose log directory is lost", "partitions", len(changes))
		}
	}
	if len(changes) == 0 {
		changes = controller.Confirm(img, r.sessions, only...)
	}
	if len(changes) == 0 {
		changes = controller.Reassign(img, r.sessions, only...)
	}
	offline := r.offlineLogs(img)
	for _, topic := range r.options.Recalled {
		if len(changes) == 0 {
			changes = offline.FollowLost(img, topic)
		}
	}
	if len(changes) == 0 && r.options.Unclean != nil {
		allowed := func(topic image.TopicInfo) bool { return r.options.Unclean(img, topic) }
		changes = offline.FollowUnclean(img, r.sessions, allowed, only...)
		if len(changes) > 0 {
			r.options.Logger.Warn("elected leaders for partitions whose records are lost, as unclean.leader.election.enable "+
				"allows",
				"partitions", len(changes))
		}
	}
	if len(changes) == 0 {
		return nil
	}
	r.unsettle(open)
	return []command.Command{command.ChangePartitions{Changes: changes}}
}

// decide answers a broker on the present image and commits what follows.
func (r *Registrar) decide(ctx context.Context, asked request) (any, error) {
	img := r.options.Metadata.Image()
	if img.Controller != r.options.NodeID || img.ControllerTerm != r.term || r.sessions == nil {
		return nil, fmt.Errorf("node %d is not the leader of the metadata quorum: %w", r.options.NodeID, kafka.NotController)
	}
	r.updateSessions()
	cmd, err := asked.decide(img)
	if err != nil {
		return nil, err
	}
	r.sessions.Hear(asked.from, r.now())
	if cmd == nil {
		return nil, nil
	}
	return r.options.Metadata.Propose(command.InTerm(ctx, r.term), cmd)
}

func (r *Registrar) ask(ctx context.Context, from kafka.BrokerID, decide func(*image.Image) (command.Command, error),
) (any, error) {
	asked := request{decide: decide, from: from, done: make(chan outcome, 1)}
	select {
	case r.requests <- asked:
	case <-ctx.Done():
		return nil, fmt.Errorf("the controller is busy: %w (%w)", kafka.RequestTimedOut, ctx.Err())
	}
	select {
	case answer := <-asked.done:
		return answer.result, answer.err
	case <-ctx.Done():
		return nil, fmt.Errorf("the controller is busy: %w (%w)", kafka.RequestTimedOut, ctx.Err())
	}
}

// Register admits a broker, and gives the epoch of its registration.
func (r *Registrar) Register(ctx context.Context, registration controller.Registration) (int64, error) {
	registration.UpToDate = registration.ID == r.options.NodeID
	result, err := r.ask(ctx, registration.ID, func(img *image.Image) (command.Command, error) {
		single := img.Alone() && registration.UpToDate && !r.options.Clustered
		if single || img.FeatureLevel(Feature) == 0 {
			return registration.Alone(), nil
		}
		cmd, err := controller.Admit(img, r.sessions, r.now(), registration)
		if err != nil {
			return nil, err
		}
		return cmd, nil
	})
	if err != nil {
		return 0, err
	}
	return result.(command.BrokerRegistration).Epoch, nil
}

// Beat takes in a heartbeat. When it returns, the broker's state is what the heartbeat asks for. A broker that is about
// to stop hears REQUEST_TIMED_OUT until the others have taken over from it.
func (r *Registrar) Beat(ctx context.Context, heartbeat controller.Heartbeat) error {
	if broker, known := r.options.Metadata.Image().Broker(heartbeat.ID); known && broker.Epoch == heartbeat.Epoch {
		r.mu.Lock()
		r.arrived[heartbeat.ID] = r.now()
		r.mu.Unlock()
	}
	_, err := r.ask(ctx, heartbeat.ID, func(img *image.Image) (command.Command, error) {
		r.noteReturn(heartbeat)
		return controller.Beat(img, r.sessions, heartbeat)
	})
	if err != nil || heartbeat.Phase != controller.Stopping {
		return err
	}
	_, err = r.ask(ctx, heartbeat.ID, func(img *image.Image) (command.Command, error) {
		return nil, r.sessions.LetGo(img, heartbeat.ID)
	})
	return err
}
