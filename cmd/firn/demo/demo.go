package demo

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"sync"
	"time"
)

const (
	// topic is the name of the demo's topic.
	topic = "flights"
	// runTimeout is the timeout of the whole demo, many times what a slow machine needs.
	runTimeout = 3 * time.Minute
	// stopTimeout is the timeout for a node's clean shutdown.
	stopTimeout = 30 * time.Second
)

// Node is the part of firn.Node that the demo uses.
type Node interface {
	// Addr and HTTPAddr return the HOST:PORT of the Kafka listener and the HTTP listener.
	Addr() string
	HTTPAddr() string
	// Failed returns a channel that is closed if the node fails. Stop then returns the cause.
	Failed() <-chan struct{}
	// Stop shuts the node down cleanly.
	Stop(ctx context.Context) error
}

// Options configures Run.
type Options struct {
	// Start starts a node on free ports with its data in dir. The node must have continuous backup enabled and check
	// retention every RetentionCheckInterval.
	Start func(ctx context.Context, dir string) (Node, error)
	// Restore rebuilds a node's data in dir from the bucket, given the cluster id. dir is empty, except for the bucket if
	// that is stored there.
	Restore func(ctx context.Context, dir, cluster string) error
	// Store is the bucket's URL, or "" if the bucket is inside the data directory.
	Store string
	// Dir is the data directory, which is kept after the demo. It must be empty or not exist. If Dir is "", a temporary
	// directory is used.
	Dir string
	// Keep, if true, keeps the temporary directory after the demo.
	Keep bool
	// Out receives the demo's output. Terminal enables progress bars.
	Out      io.Writer
	Terminal bool
}

// RetentionCheckInterval is the demo broker's retention check interval. It is short to keep the demo quick.
const RetentionCheckInterval = 250 * time.Millisecond

// Summary holds the results of a demo. LocalBytes, RemoteBytes and PlainBytes measure whole segments, including batch
// headers.
type Summary struct {
	Events         int     `json:"events"`
	EventBytes     int64   `json:"event_bytes"` // the total size of keys and values
	Keys           int     `json:"keys"`
	LocalBytes     int64   `json:"local_bytes"`
	RemoteBytes    int64   `json:"remote_bytes"`
	PlainBytes     int64   `json:"plain_bytes"` // size of the remote batches before packing
	Objects        int64   `json:"objects"`
	RemoteEnd      int64   `json:"remote_end_offset"`
	LocalStart     int64   `json:"local_start_offset"`
	ProduceSeconds float64 `json:"produce_seconds"`
	TierSeconds    float64 `json:"tier_seconds"`
	ReplaySeconds  float64 `json:"replay_seconds"` // the duration of the slowest read of the whole topic
	ReplayRate     float64 `json:"replay_events_per_second"`
	Day            string  `json:"day"` // the day looked up by timestamp
	DayStart       int64   `json:"day_start_offset"`
	DayEnd         int64   `json:"day_end_offset"`
	RestoreSeconds float64 `json:"restore_seconds"`
	RestoredEnd    int64   `json:"restored_end_offset"`
	TableRows      int64   `json:"table_rows"`
	TableBytes     int64   `json:"table_bytes"`
	Table          string  `json:"table,omitempty"` // the path of the Iceberg table, if it was kept
	Same           bool    `json:"same"`            // true if every read returned exactly the produced records
	Seconds        float64 `json:"seconds"`
	Dir            string  `json:"dir,omitempty"` // the data directory, if it was kept
}

// show is the state of a running demo.
type show struct {
	options Options
	display *display
	dir     string
	events  []event
	cluster string // the original cluster id
	// written is when the last event was acknowledged, and lost when the broker's data was deleted.
	written, lost time.Time
	summary       Summary
}

// Run runs the whole demo. It returns an error if a step fails, or if a record read back differs from the one produced.
func Run(ctx context.Context, options Options) (summary *Summary, err error) {
	ctx, stop := context.WithTimeoutCause(ctx, runTimeout, fmt.Errorf("the demo took longer than %v", runTimeout))
	defer stop()
	s := &show{options: options, display: &display{out: options.Out, terminal: options.Terminal}}
	cleanUp, err := s.makeDir()
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, cleanUp()) }()
	began := time.Now()
	if err := s.withNode(ctx, s.firstLife); err != nil {
		return nil, err
	}
	s.display.say("Stopped the broker; starting it again on the same data.")
	if err := s.withNode(ctx, s.secondLife); err != nil {
		return nil, err
	}
	if err := s.loseAndRestore(ctx); err != nil {
		return nil, err
	}
	if err := s.withNode(ctx, s.thirdLife); err != nil {
		return nil, err
	}
	s.summary.Same = true
	s.summary.Seconds = time.Since(began).Seconds()
	return &s.summary, nil
}

// makeDir chooses the data directory and returns a cleanup function.
func (s *show) makeDir() (cleanUp func() error, err error) {
	keep := func() error { return nil }
	if s.options.Dir == "" {
		if s.dir, err = os.MkdirTemp("", "firn-demo-"); err != nil {
			return nil, fmt.Errorf("create a temporary directory: %w", err)
		}
		if s.options.Keep {
			s.summary.Dir = s.dir
			return keep, nil
		}
		return func() error { return os.RemoveAll(s.dir) }, nil
	}
	s.dir, s.summary.Dir = s.options.Dir, s.options.Dir
	entries, err := os.ReadDir(s.dir)
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		return nil, fmt.Errorf("read --dir: %w", err)
	}
	if len(entries) > 0 {
		return nil, fmt.Errorf("--dir %s is not empty: the demo needs its own directory", s.dir)
	}
	return keep, nil
}

// withNode starts a node, calls act, and stops the node. If the node fails, act's context is cancelled.
func (s *show) withNode(ctx context.Context, act func(context.Context, Node) error) error {
	node, err := s.options.Start(ctx, s.dir)
	if err != nil {
		return fmt.Errorf("start a broker in %s: %w", s.dir, err)
	}
	ctx, cancel := context.WithCancelCause(ctx)
	var watching sync.WaitGroup
	watching.Go(func() {
		select {
		case <-node.Failed():
			cancel(errBrokerFailed)
		case <-ctx.Done():
		}
	})
	err = act(ctx, node)
	if err != nil && ctx.Err() != nil {
		err = context.Cause(ctx) // act failed because it was cancelled, so report the cause
	}
	cancel(nil)
	watching.Wait()
	stopCtx, done := context.WithTimeout(context.WithoutCancel(ctx), stopTimeout)
	defer done()
	stopErr := node.Stop(stopCtx)
	switch {
	case stopErr == nil:
		return err
	case errors.Is(err, errBrokerFailed):
		return fmt.Errorf("%w: %w", err, stopErr)
	}
	return errors.Join(err, fmt.Errorf("stop the broker: %w", stopErr))
}

var errBrokerFailed = errors.New("the broker failed")

// firstLife produces the events, waits for their upload and reads them back.
func (s *show) firstLife(ctx context.Context, node Node) (err error) {
	if s.events, err = loadEvents(); err != nil {
		return err
	}
	s.summary.Events, s.summary.EventBytes, s.summary.Keys = len(s.events), bytesOf(s.events), distinctKeys(s.events)
	if s.options.Store == "" {
		s.display.say("Started a broker on %s, with its data and its bucket in %s.", node.Addr(), s.dir)
	} else {
		s.display.say("Started a broker on %s, with its data in %s and its bucket at %s.",
			node.Addr(), s.dir, s.options.Store)
	}
	if err := s.createTopic(ctx, node); err != nil {
		return err
	}
	if err := s.fillAndSink(ctx, node); err != nil {
		return err
	}
	if err := s.replay(ctx, node, s.summary.RemoteEnd); err != nil {
		return err
	}
	return s.lookUpDay(ctx, node)
}

// secondLife reads everything again after a broker restart.
func (s *show) secondLife(ctx context.Context, node Node) (err error) {
	if s.cluster, err = clusterOf(ctx, node); err != nil {
		return err
	}
	return s.replay(ctx, node, s.summary.RemoteEnd)
}

func distinctKeys(events []event) int {
	keys := make(map[string]struct{})
	for _, e := range events {
		if e.key != nil {
			keys[string(e.key)] = struct{}{}
		}
	}
	return len(keys)
}
