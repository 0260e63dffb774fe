package schemas

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"github.com/firnlog/firn/broker/registry"
	"github.com/firnlog/firn/broker/replica"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/limit"
	"github.com/firnlog/firn/internal/memory"
	"github.com/firnlog/firn/internal/retry"
	"github.com/firnlog/firn/internal/rpc"
	"github.com/firnlog/firn/internal/settings"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
)

const (
	// requestTimeout limits a registry request, including retries. It is longer than a leader failover, and shorter than
	// the 30 seconds after which most clients give up.
	requestTimeout = 15 * time.Second
	// followInterval is how often Run polls the leader of _schemas for new records, and how often a forwarded change
	// checks for a new leader.
	followInterval = time.Second
)

// Metadata is the metastore.
type Metadata interface {
	Image() *image.Image
	CatchUp(ctx context.Context) error
	Propose(ctx context.Context, cmd command.Command) (any, error)
}

// Options are the dependencies of a Service.
type Options struct {
	Logger   *slog.Logger
	NodeID   kafka.BrokerID
	Metadata Metadata
	Brokers  rpc.Brokers
	Replicas *replica.Manager
	Layers   func(*image.Image) settings.BrokerLayers
	Now      func() time.Time
	Memory   *memory.Budget
	// ReplicationFactor is the node's offsets.topic.replication.factor, which is also used for _schemas.
	ReplicationFactor int16
	// Checkpointed waits until a metadata checkpoint in the bucket contains the topic's current settings.
	Checkpointed func(context.Context, kafka.TopicID) error
	// SourceEnd returns the last stable offset of _schemas at the source of a link.
	SourceEnd func(context.Context, *image.Link) (int64, error)
}

// Service is the schema registry of one node. Read and Write report failures as *registry.Error.
type Service struct {
	options  Options
	source   kafka.UUID  // the id of the attached cluster whose schemas are served; zero for this cluster's own
	changing sync.Map    // holds a lock (a channel) for each subject being changed; acquired before Service.writing
	writing  *limit.Gate // serializes changes; acquired before Service.reading
	loaded   atomic.Pointer[position]
	failure  atomic.Pointer[error] // the error of Run's latest poll, or nil if it succeeded
	rounds   atomic.Uint64         // the number of reads that catchUp has started

	reading   *limit.Gate // guards the fields below
	position  position
	succeeded uint64 // the value of rounds for the last read that reached the end of the log

	mu       sync.Mutex // guards the field below; a leaf lock
	attached map[kafka.UUID]*Service
}

// New returns a Service, and registers its RPC handlers.
func New(options Options) *Service {
	s := &Service{options: options, writing: limit.NewGate(1), reading: limit.NewGate(1)}
	s.attached = map[kafka.UUID]*Service{}
	readRPC.Serve(options.Brokers, s.serveRead)
	changeRPC.Serve(options.Brokers, s.serveChange)
	return s
}

// Run keeps the cached state current until ctx ends, so that schemas can still be looked up by id when _schemas has no
// leader. The Service also works without Run.
func (s *Service) Run(ctx context.Context) error {
	for {
		if _, err := s.served().current(ctx); err == nil {
			s.failure.Store(nil)
		} else if ctx.Err() == nil && s.failure.Swap(&err) == nil {
			s.options.Logger.Warn("failed to read the topic of the schema registry", "err", err)
		}
		if retry.Sleep(ctx, followInterval) != nil {
			return nil
		}
	}
}

// Status returns statistics about the loaded schemas, and the error of Run's latest poll.
func (s *Service) Status() (stats registry.Stats, err error) {
	if state := s.served().Cached(); state != nil {
		stats = state.Stats()
	}
	if failure := s.failure.Load(); failure != nil {
		err = *failure
	}
	return stats, err
}

// Exists reports whether this registry's schemas topic exists.
func (s *Service) Exists() bool { return s.topic() != nil }

func (s *Service) topic() *image.Topic {
	if topic, found := s.options.Metadata.Image().SchemasTopic(s.source); found {
		return topic
	}
	return nil
}

// Cached returns the registry state without asking the leader, so it may lack the latest changes. It returns nil if no
// state is loaded, or if the topic that it was loaded from does not exist.
func (s *Service) Cached() *registry.State {
	loaded := s.loaded.Load()
	if loaded == nil {
		return nil
	}
	if _, exists := s.options.Metadata.Image().TopicInfoByID(loaded.topic); !exists {
		return nil
	}
	return loaded.state
}

// Read calls query, possibly twice, with a state that has caught up with the leader. Clients treat "not found" as
// final, so that error is returned only once the controller has confirmed who the leader is.
func (s *Service) Read(ctx context.Context, query func(*registry.State) error) error {
	if s.Exists() {
		state, err := s.current(ctx)
		if err != nil {
			return err
		}
		err = query(state)
		if e, ok := errors.AsType[*registry.Error](err); !ok || e.Status() != http.StatusNotFound {
			return err
		}
	}
	if err := retryRequest(ctx, s.confirm); err != nil {
		return err
	}
	state, err := s.current(ctx)
	if err != nil {
		return err
	}
	return query(state)
}

// confirm catches up with the controller's metadata, so that this node knows the current leader of _schemas.
func (s *Service) confirm(ctx context.Context) error {
	if err := s.options.Metadata.CatchUp(ctx); err != nil {
		return fmt.Errorf("failed to reach the controller: %w", err)
	}
	return nil
}

func (s *Service) current(ctx context.Context) (*registry.State, error) {
	var at position
	err := retryRequest(ctx, func(ctx context.Context) (err error) {
		at, err = s.catchUp(ctx)
		return err
	})
	return at.state, err
}

// retryRequest repeats an attempt until it succeeds, returns a *registry.Error, or runs out of time.
func retryRequest(ctx context.Context, attempt func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	var cause error
	return retry.Do(ctx, retry.Policy{
		Backoff:   retry.Backoff{Min: 10 * time.Millisecond, Max: 500 * time.Millisecond},
		Retriable: func(err error) bool { return !errors.As(err, new(*registry.Error)) },
		Interrupted: func(context.Context) error {
			return registry.Errorf(registry.StoreError, "The schema registry is unavailable: %v", cause)
		},
	}, func() error {
		err := attempt(ctx)
		if cause == nil || ctx.Err() == nil { // once ctx has ended, keep the earlier error, which is more informative
			cause = err
		}
		return err
	})
}
