package attach

import (
	"context"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/retry"
	"github.com/firnlog/firn/internal/rpc"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/controller"
	"github.com/firnlog/firn/metastore/image"
)

// Metadata is the controller's view of the metadata. metastore.ControllerView implements it.
type Metadata interface {
	Image() *image.Image
	Propose(ctx context.Context, cmd command.Command) (any, error)
	Items(tp kafka.TopicIDPartition) (*image.TierState, []command.Item, error)
	SourceCommits(cluster kafka.UUID) ([]command.SourceCommits, error)
}

// Options configure a Service.
type Options struct {
	Logger   *slog.Logger
	NodeID   kafka.BrokerID
	Metadata Metadata
	// AwaitItems blocks until Metadata.Items can return the manifest of every partition in Metadata.Image.
	AwaitItems func(context.Context) error
	Stores     *Stores
	Interval   time.Duration    // the time between two polls of a source
	Now        func() time.Time // the wall clock
}

// Service keeps attached topics up to date with their source clusters while its node is the controller.
type Service struct {
	options Options
	wake    chan struct{}    // capacity 1; signals a change of attachments, brokers or controller
	brokers []kafka.BrokerID // the brokers over which Run last spread the partitions

	mu        sync.Mutex // guards followers
	followers map[kafka.UUID]*follower
}

// New returns a Service that serves rpc.Attachments on a server.
func New(options Options, server rpc.Server) *Service {
	s := &Service{options: options, wake: make(chan struct{}, 1), followers: map[kafka.UUID]*follower{}}
	method.Serve(server, s.serve)
	return s
}

// Apply handles a metadata change without blocking.
func (s *Service) Apply(img *image.Image, delta image.Delta) {
	placement := delta.ControllerChanged || len(delta.BrokersChanged)+len(delta.ConfigsChanged) > 0
	if delta.Reset || delta.AttachmentsChanged || placement && len(img.Attachments()) > 0 {
		retry.Wake(s.wake)
	}
}

// retryPause is the wait after a failure to change the metadata.
const retryPause = time.Second

// Run follows the sources until ctx ends.
func (s *Service) Run(ctx context.Context) error {
	var group sync.WaitGroup
	defer group.Wait()
	running := map[kafka.UUID]context.CancelFunc{}
	var term uint64 // the controller term in which the followers run
	for {
		img := s.options.Metadata.Image()
		controls := img.Controller == s.options.NodeID
		for cluster, cancel := range running {
			if _, attached := img.Attachment(cluster); !attached || !controls || img.ControllerTerm != term {
				cancel()
				delete(running, cluster)
				s.mu.Lock()
				delete(s.followers, cluster)
				s.mu.Unlock()
			}
		}
		term = img.ControllerTerm
		ctx := command.InTerm(ctx, term)
		for _, a := range img.Attachments() {
			if controls && running[a.Cluster] == nil {
				ctx, cancel := context.WithCancel(ctx)
				f := s.follower(a.Cluster)
				running[a.Cluster] = cancel
				group.Go(func() { defer cancel(); f.run(ctx) })
			}
		}
		if err := s.options.Stores.closeUnused(img.Attachments()); err != nil {
			s.options.Logger.Warn("failed to close the object store of a detached cluster", "err", err)
		}
		var again <-chan time.Time
		if len(running) > 0 && !s.spread(ctx, img) {
			again = time.After(retryPause)
		}
		select {
		case <-s.wake:
		case <-again:
		case <-ctx.Done():
			return nil
		}
	}
}

func (s *Service) follower(cluster kafka.UUID) *follower {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.followers[cluster] == nil {
		s.followers[cluster] = &follower{options: &s.options, cluster: cluster, turn: make(chan struct{}, 1)}
	}
	return s.followers[cluster]
}

// maxMoves is the maximum number of partition moves per command, which keeps the command at a few hundred KiB.
const maxMoves = 4096

// spread moves attached partitions to running brokers, and reports whether it succeeded. It rebalances only if the set
// of brokers has changed, so that it does not undo other reassignments.
func (s *Service) spread(ctx context.Context, img *image.Image) bool {
	brokers := controller.AttachedBrokers(img)
	for changes := range slices.Chunk(controller.SpreadAttached(img, !slices.Equal(brokers, s.brokers)), maxMoves) {
		result, err := s.options.Metadata.Propose(ctx, command.ChangePartitions{Changes: changes})
		if err != nil && ctx.Err() == nil {
			s.options.Logger.Log(ctx, kafka.RetryLevel(err), "failed to move attached partitions, retrying", "err", err)
		}
		if err != nil || len(result.(command.PartitionsChanged).Outdated) > 0 {
			return false
		}
	}
	s.brokers = brokers
	return true
}
