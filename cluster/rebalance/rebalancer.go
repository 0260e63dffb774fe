package rebalance

import (
	"context"
	"log/slog"
	"slices"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/firnlog/firn/cluster/balance"
	"github.com/firnlog/firn/cluster/balance/throttle"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/retry"
	"github.com/firnlog/firn/internal/rpc"
	"github.com/firnlog/firn/internal/settings"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
)

// Metadata is the subset of the metastore that a Rebalancer uses.
type Metadata interface {
	Image() *image.Image
	Propose(ctx context.Context, cmd command.Command) (any, error)
}

// Options configure a Rebalancer.
type Options struct {
	Logger     *slog.Logger
	Registerer prometheus.Registerer
	NodeID     kafka.BrokerID
	Metadata   Metadata
	Brokers    rpc.Brokers
	Config     func() Config // returns the current dynamic settings
}

// Rebalancer moves partitions while its node is the controller.
type Rebalancer struct {
	options Options
	metrics metrics
	wake    chan struct{} // wakes Run; has capacity 1

	// The fields below are accessed only by Run's goroutine.
	watch   watch
	waiting []balance.Move // the moves of the last plan that have not been seen to start
	planned status         // the outcome of the last plan
	due     time.Time      // time of the next plan
	told    status
	// left is the text of a throttle.Note that a CLI command may have abandoned. Since leftSince, it has been unchanged
	// and none of its moves has been in progress.
	left      string
	leftSince time.Time
}

// New returns a Rebalancer, which is idle until Run is called. Register Apply as a metadata watcher, after the
// watcher that updates Options.Config.
func New(options Options) *Rebalancer {
	return &Rebalancer{
		options: options, metrics: newMetrics(options.Registerer), wake: make(chan struct{}, 1), planned: inherited(),
	}
}

// inherited returns a Rebalancer's status before its first plan. It is published if reassignments that were started
// earlier, typically by a previous controller, delay that plan.
func inherited() status {
	return because(settling, "the reassignments of a previous controller are still in progress")
}

// Apply wakes Run when the controller, the brokers or their settings change.
func (r *Rebalancer) Apply(_ *image.Image, delta image.Delta) {
	ofBroker := func(changed image.ConfigResource) bool { return !changed.Topic }
	if delta.Reset || delta.ControllerChanged || len(delta.BrokersChanged) > 0 ||
		slices.ContainsFunc(delta.ConfigsChanged, ofBroker) {
		retry.Wake(r.wake)
	}
}

const (
	// busyInterval is the time between checks of the cluster during moves, which finish quickly for tiered partitions.
	// watchInterval applies otherwise, and is longer because each check scans all partitions.
	busyInterval  = 500 * time.Millisecond
	watchInterval = 5 * time.Second
	// stepTimeout bounds how long one step waits for the quorum.
	stepTimeout = 30 * time.Second
)

// Run rebalances while this node is the controller, until ctx ends.
func (r *Rebalancer) Run(ctx context.Context) error {
	var term uint64
	for {
		var next <-chan time.Time
		img, cfg := r.options.Metadata.Image(), r.options.Config()
		if img.ControllerTerm != term {
			term = img.ControllerTerm
			r.resetState()
		}
		cfg.On = cfg.On && len(img.Brokers) > 1
		if img.Controller == r.options.NodeID && (cfg.On || img.BrokerConfig("")[settings.ReassignNote] != "") {
			next = time.After(r.step(command.InTerm(ctx, term), img, cfg))
		} else {
			r.resetState()
		}
		select {
		case <-next:
		case <-r.wake:
		case <-ctx.Done():
			return nil
		}
	}
}

// resetState resets all state, which becomes stale while the rebalancer is inactive.
func (r *Rebalancer) resetState() {
	r.watch, r.waiting, r.due, r.left = watch{}, nil, time.Time{}, ""
	r.planned, r.told = inherited(), status{}
	r.metrics.state.Reset()
	r.metrics.left.Set(0)
}

// step checks the cluster once, and returns the time until the next check.
func (r *Rebalancer) step(ctx context.Context, img *image.Image, cfg Config) time.Duration {
	limited, cancel := context.WithTimeout(ctx, stepTimeout)
	defer cancel()
	now, note := time.Now(), throttle.Read(img.BrokerConfig(""))
	r.watch.observe(img, now)
	active := underWay(img, note)
	obstacle := new(because(off, "firn.rebalance is false"))
	if cfg.On {
		obstacle = r.watch.findObstacle(img, cfg, note, now)
	}
	if obstacle != nil {
		r.waiting, r.due = nil, time.Time{}
	}
	var err error
	if note.Owner == "" || note.Owner == throttle.Controller {
		r.left, err = "", r.advance(limited, img, cfg, active)
	} else {
		err = r.cleanUpOrphan(limited, img, len(active))
		active = nil
	}
	if err != nil && ctx.Err() == nil {
		r.options.Logger.Warn("firn.rebalance failed to change the metadata, retrying", "err", err)
	}
	busy := len(active)+len(r.waiting) > 0
	if obstacle == nil && !busy && !now.Before(r.due) {
		r.plan(limited, img, cfg) // the moves start in the next step, with a fresh image
	}
	if obstacle != nil {
		r.publishStatus(*obstacle)
	} else {
		r.publishStatus(r.planned)
	}
	r.metrics.left.Set(float64(len(active) + len(r.waiting)))
	if err == nil && (busy || len(r.waiting) > 0) {
		return busyInterval
	}
	return min(watchInterval, cfg.Quiet)
}

// plan fetches the partition sizes, stores the planned moves in r.waiting, and schedules the next plan. If there are
// moves, the next plan is due as soon as they finish, to check the result. Further moves for the same reason wait for
// cfg.Quiet.
func (r *Rebalancer) plan(ctx context.Context, img *image.Image, cfg Config) {
	partitions, err := measure(ctx, r.options.Brokers, img)
	if err != nil {
		r.planned = because(noSizes, "%v", err)
		return
	}
	before := r.planned.state
	r.waiting, r.planned = plan(balance.Cluster{Brokers: r.watch.roles(img), Partitions: partitions})
	if len(r.waiting) > 0 && r.planned.state == before && !r.due.IsZero() {
		r.waiting, r.planned = nil, because(settling, "the last plan left work to do after firn.rebalance.quiet.ms")
	}
	r.due = time.Now()
	if len(r.waiting) == 0 {
		r.due = r.due.Add(cfg.Quiet)
		return
	}
	r.options.Logger.Info("firn.rebalance is reassigning partitions", "why", r.planned.why, "partitions", len(r.waiting),
		"bytes", balance.Bytes(r.waiting...), "throttle", cfg.BytesPerSecond)
}

// publishStatus publishes a status in the metrics and the log if its state has changed.
func (r *Rebalancer) publishStatus(now status) {
	if now.state == r.told.state {
		return
	}
	r.told = now
	r.metrics.state.Reset()
	switch now.state {
	case off:
		return
	case replacing, evening: // plan has already logged the details
	case idle:
		r.options.Logger.Info("firn.rebalance has nothing to do", "why", now.why)
	case stuck, severalAway:
		r.options.Logger.Warn("firn.rebalance needs an operator", "why", now.why)
	default:
		r.options.Logger.Info("firn.rebalance is waiting", "why", now.why)
	}
	r.metrics.state.WithLabelValues(string(now.state)).Set(1)
}
