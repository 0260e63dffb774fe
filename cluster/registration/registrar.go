package registration

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/retry"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/controller"
	"github.com/firnlog/firn/metastore/image"
)

// Metadata is the part of the metastore that the Registrar needs.
type Metadata interface {
	Image() *image.Image
	Propose(ctx context.Context, cmd command.Command) (any, error)
	// LeaderHeard returns when this node last heard from a quorum leader other than itself. Granting a vote and stepping
	// down as the leader also update that time.
	LeaderHeard() time.Time
}

// RegistrarOptions configure a Registrar.
type RegistrarOptions struct {
	Logger         *slog.Logger
	NodeID         kafka.BrokerID
	Metadata       Metadata
	SessionTimeout time.Duration
	// ControllerOnly is true if the node has no broker role. If the node was a broker before, that broker is fenced when
	// its session expires.
	ControllerOnly bool
	// Clustered is true if the node's settings name other voters, even if they have not joined yet.
	Clustered bool
	// CarriedOut returns the index of the last command that the local broker has applied, or 0 until it is registered.
	// Other brokers report their index in heartbeats.
	CarriedOut func() uint64
	// InternalTopics holds the configuration of the coordinators' internal topics.
	InternalTopics []controller.InternalTopic
	// BalanceInterval is the interval between preferred leader elections; 0 disables them.
	BalanceInterval time.Duration
	// Minimum returns a topic's min.insync.replicas. If it is nil, the minimum is 1.
	Minimum func(*image.Image, image.TopicInfo) int32
	// Recalled names the topics whose records can be recovered from elsewhere. Their partitions get a leader even if
	// all logs are lost.
	Recalled []string
	// Unclean reports whether a topic allows unclean leader elections. If it is nil, none does.
	Unclean func(*image.Image, image.TopicInfo) bool
	// Defer may take over an unclean election, and reports whether it has. It must not block, and may be nil.
	Defer func(*image.Image, kafka.TopicIDPartition) bool
	// Probing enables the detection of failed brokers before their sessions expire. It may be nil; otherwise
	// Registrar.Probe must run too.
	Probing    *Probing
	Registerer prometheus.Registerer // nil registers nothing
}

// Registrar manages broker registrations and leader elections on the controller. It makes one decision at a time,
// each on an image that includes its earlier decisions.
type Registrar struct {
	options  RegistrarOptions
	begun    time.Time // session times are in milliseconds since this instant
	requests chan request
	wake     chan struct{} // capacity 1; signals a new quorum leader
	look     chan struct{} // capacity 1; signals partitions to re-examine
	recheck  chan struct{} // capacity 1; the brokers to probe may have changed
	metrics  failOverMetrics
	sessions *controller.Sessions
	term     uint64 // the controller term in which the sessions began
	// testimonies holds the log end offsets that brokers have reported for leaderless partitions. It is cleared when
	// sessions is recreated, and the brokers then report again.
	testimonies controller.LogEndReports
	statuses    controller.Statuses // the brokers' health reports; cleared when sessions is recreated
	balanced    time.Time           // time of the last preferred leader check
	detector    controller.Detector
	lost        []kafka.BrokerID // the brokers that the detector currently considers lost

	mu          sync.Mutex     // guards the fields below
	leader      kafka.BrokerID // the current quorum leader
	predecessor kafka.BrokerID // the previous quorum leader
	unsettled   unsettled
	offline     map[replica]offlineReport
	// arrived holds the arrival times of heartbeats not yet applied to the sessions. They are recorded outside Run, which
	// blocks while it commits, so that a slow metadata disk does not make all sessions expire.
	arrived  map[kafka.BrokerID]int64
	contacts controller.Contacts // the result of Probe's last check; replaced, never modified
}

// request is a broker's request, queued for Run.
type request struct {
	decide func(*image.Image) (command.Command, error)
	from   kafka.BrokerID
	done   chan outcome // buffered; receives the result
}

type outcome struct {
	result any
	err    error
}

// NewRegistrar returns a Registrar, which is idle until Run is called. Register Apply as a metadata watcher.
func NewRegistrar(options RegistrarOptions) *Registrar {
	return &Registrar{
		options: options, begun: time.Now(), requests: make(chan request), wake: make(chan struct{}, 1),
		look: make(chan struct{}, 1), recheck: make(chan struct{}, 1), metrics: newFailOverMetrics(options.Registerer),
		leader: kafka.NoBroker, predecessor: kafka.NoBroker, arrived: map[kafka.BrokerID]int64{},
		offline: map[replica]offlineReport{},
	}
}

func (r *Registrar) now() int64 { return time.Since(r.begun).Milliseconds() }

// Apply handles a metadata change. It tracks the quorum's leader, and queues the affected partitions for the controller
// to re-examine. For example, a new topic may have been assigned to a broker that has since failed.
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

// retryPause is the backoff after a failed commit, which avoids overloading a struggling quorum.
const retryPause = 100 * time.Millisecond

// Run serves brokers and fences those whose sessions have ended, while this node leads the quorum.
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

// attend commits the controller's pending decisions. It returns the time until it must be called again, or false if
// nothing is scheduled.
func (r *Registrar) attend(ctx context.Context) (time.Duration, bool) {
	img := r.options.Metadata.Image()
	if img.Controller != r.options.NodeID {
		r.sessions = nil
		return 0, false
	}
	if img.ControllerTerm != r.term {
		r.sessions, r.term = nil, img.ControllerTerm
	}
	due := r.pendingCommands(img)
	for _, cmd := range due {
		if _, err := r.options.Metadata.Propose(command.InTerm(ctx, r.term), cmd); err != nil {
			r.options.Logger.Log(ctx, kafka.RetryLevel(err), "failed to commit a decision of the controller, retrying",
				"command", cmd.Type().String(), "err", err)
			return retryPause, true
		}
	}
	if len(due) > 0 {
		return 0, true // run again at once, because the new image may require more commands
	}
	if !r.options.ControllerOnly && r.sessions.Awaits(r.options.NodeID) {
		return retryPause, true // poll, because the local broker sends no heartbeats
	}
	expiry, some := r.sessions.NextExpiry(img)
	wait := time.Duration(max(0, expiry-r.now())) * time.Millisecond
	if some && r.options.BalanceInterval > 0 {
		wait = min(wait, max(0, time.Until(r.balanced.Add(r.options.BalanceInterval))))
	}
	return wait, some
}

// balance returns the command, if any, that moves leadership back to preferred replicas. It checks at most once per
// BalanceInterval.
func (r *Registrar) balance(img *image.Image) []command.Command {
	if r.options.BalanceInterval == 0 || time.Since(r.balanced) < r.options.BalanceInterval {
		return nil
	}
	r.balanced = time.Now()
	changes := controller.Balance(controller.WithLost(img, r.lost), r.sessions, r.statuses.Corrupt(r.now()))
	if len(changes) == 0 {
		return nil
	}
	r.options.Logger.Info("moving leadership back to preferred replicas", "partitions", len(changes))
	return []command.Command{command.ChangePartitions{Changes: changes}}
}

// pendingCommands returns the next commands that the controller must commit for img, such as fencing a broker or
// electing leaders. On a newly elected controller, it first starts the broker sessions and queues every partition for
// examination.
func (r *Registrar) pendingCommands(img *image.Image) []command.Command {
	if due := controller.RecallReplicas(img, r.options.InternalTopics); len(due) > 0 {
		r.unsettle(everything()) // a metadata delta does not show that a topic needs more replicas
		return due
	}
	if r.sessions == nil {
		r.testimonies, r.balanced = controller.LogEndReports{}, time.Now()
		r.statuses, r.lost = controller.Statuses{}, nil
		r.unsettle(everything()) // the previous controller may have left work undone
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
		broker, _ := img.Broker(expired[0]) // one at a time, so that the next decision sees this broker fenced
		r.options.Logger.Warn("fenced broker that is not sending heartbeats; it leads no partitions until it returns",
			"broker", broker.ID)
		return []command.Command{controller.ChangeState(img, r.sessions, broker, command.BrokerState{Fenced: true})}
	}
	if cmd := r.failOver(img); cmd != nil {
		return []command.Command{cmd}
	}
	if cmd := r.statuses.Reachability(img, r.sessions, r.now()); cmd != nil {
		r.logHealthChange(cmd)
		return []command.Command{cmd}
	}
	if due := r.settle(); len(due) > 0 {
		return due
	}
	return r.balance(img)
}

// own returns the broker that needs no session because it runs in this process, or kafka.NoBroker. If there are other
// brokers, it returns NoBroker until the local broker has opened its logs and registered, so that the registration of
// its previous process expires as usual.
func (r *Registrar) own(img *image.Image) kafka.BrokerID {
	if r.options.ControllerOnly || len(img.Brokers) > 1 && r.options.CarriedOut() == 0 {
		return kafka.NoBroker
	}
	return r.options.NodeID
}

// updateSessions brings r.sessions up to date with the clock, the local broker's progress and newly arrived heartbeats.
// It queues the partitions that may be affected for re-examination.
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
	for _, tp := range r.sessions.Unblocked() {
		r.unsettled.name(tp)
	}
}

// settle examines the partitions queued in r.unsettled, and returns the next command that they need, such as an
// election. If there is one, the partitions stay queued for another check after the commit, because a concurrent change
// may intervene.
func (r *Registrar) settle() []command.Command {
	open := r.takeUnsettled()
	if open.none() {
		return nil
	}
	img := r.options.Metadata.Image()
	var named, only []kafka.TopicIDPartition // the partitions to examine; an empty list means all
	if !open.settings {
		named = open.named()
	}
	if !open.brokers {
		only = named
	}
	changes := controller.Follow(img, r.sessions, only...)
	if len(changes) == 0 && (open.settings || len(named) > 0) { // broker changes do not affect the minimum ISR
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
		changes = slices.DeleteFunc(offline.FollowUnclean(img, r.sessions, allowed, only...),
			func(change command.PartitionChange) bool {
				return r.options.Defer != nil && r.options.Defer(img, change.Partition)
			})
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

// decide evaluates a broker's request against the current image, and commits the resulting command.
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

// Register admits a broker, and returns its broker epoch.
func (r *Registrar) Register(ctx context.Context, registration controller.Registration) (int64, error) {
	registration.UpToDate = registration.ID == r.options.NodeID
	result, err := r.ask(ctx, registration.ID, func(img *image.Image) (command.Command, error) {
		if img.Alone() && registration.UpToDate && !r.options.Clustered {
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

// Beat handles a heartbeat, and returns once the broker has the requested state. A stopping broker gets
// REQUEST_TIMED_OUT until other brokers have taken over its partitions.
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
