package link

import (
	"context"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/firnlog/firn/cluster/link/source"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/retry"
	"github.com/firnlog/firn/internal/rpc"
	"github.com/firnlog/firn/internal/settings"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
)

// Metadata is the controller's view of the metadata. metastore.ControllerView implements it.
type Metadata interface {
	Image() *image.Image
	Propose(ctx context.Context, cmd command.Command) (any, error)
}

// Topics plans and validates topic changes under the same rules as client requests. api.LinkedTopics implements it.
type Topics interface {
	New(img *image.Image, name string, configs map[string]string, partitions int32, replicas int) (
		command.NewTopic, *image.Image, error)
	Check(img *image.Image, before, after map[string]string) error
	Deletion(img *image.Image, topic *image.Topic) (command.DeleteTopic, error)
}

// Options configure a Service.
type Options struct {
	Logger   *slog.Logger
	NodeID   kafka.BrokerID
	Metadata Metadata
	Brokers  rpc.Brokers
	Topics   Topics
	Settings func(*image.Image) settings.BrokerLookup
	Interval time.Duration    // the pause between two polls of a source; links with many partitions wait a multiple of it
	Now      func() time.Time // the wall clock

	Sources *source.Clients
	Connect func(source.Link) *source.Client // creates a client for a link that does not exist yet
	// Reports describes partitions that this broker leads.
	Reports func(context.Context, ReportRequest) []Report
	// SyncGroups copies the groups' committed offsets for topics, and returns once they are as new as the source's were
	// when it was called. If topics is empty, it does not contact the source, and only stores the effect of earlier
	// promotions on the groups' offsets.
	SyncGroups func(ctx context.Context, link string, topics []string) error
	// SyncPassed stores each group's newest offsets whose output, the records that the group had produced by then, has
	// been copied too. If topics is empty, it does not contact the source.
	SyncPassed func(ctx context.Context, link string, topics []string) error
	Groups     func(ctx context.Context, link string) ([]Group, error)
	CopyAccess func(context.Context, *image.Link) error // copies ACLs and quotas
	// ReserveSchemaIDs keeps the schema registry from reusing the ids of schemas that a forced promotion may have lost.
	ReserveSchemaIDs func(ctx context.Context, link string) error
	// UsedTopics filters topics to those in which some group's offset was set in this cluster rather than copied.
	UsedTopics func(ctx context.Context, link string, topics []string) ([]string, error)
}

// Service manages the links while its node is the controller.
type Service struct {
	options Options
	wake    chan struct{} // wakes Run after a metadata change; capacity 1

	mu    sync.Mutex // guards tasks
	tasks map[string]*task
}

// New returns a Service that serves rpc.Links on the controller, and rpc.LinkReports.
func New(options Options, controller rpc.Server) *Service {
	s := &Service{options: options, wake: make(chan struct{}, 1), tasks: map[string]*task{}}
	method.Serve(controller, s.serve)
	reportsMethod.Serve(options.Brokers, s.serveReports)
	return s
}

// Apply wakes Run if a metadata change affects the links or the controller. It does not block.
func (s *Service) Apply(_ *image.Image, delta image.Delta) {
	if delta.Reset || delta.LinksChanged || delta.ControllerChanged {
		retry.Wake(s.wake)
	}
}

// Run runs a task for each link while this node is the controller. It returns when ctx ends.
func (s *Service) Run(ctx context.Context) error {
	var group sync.WaitGroup
	defer group.Wait()
	running := map[*task]context.CancelFunc{}
	for {
		wanted := s.wantedTasks()
		for t, cancel := range running {
			if !slices.Contains(wanted, t) {
				cancel()
				delete(running, t)
			}
		}
		for _, t := range wanted {
			retry.Wake(t.changed)
			if running[t] == nil {
				ctx, cancel := context.WithCancel(command.InTerm(ctx, t.term))
				running[t] = cancel
				group.Go(func() { defer cancel(); t.runPolls(ctx) })
				group.Go(func() { t.runRepairs(ctx) })
			}
		}
		s.options.Sources.Keep(func(name string) bool {
			_, exists := s.options.Metadata.Image().Link(name)
			return exists
		})
		select {
		case <-s.wake:
		case <-ctx.Done():
			return nil
		}
	}
}

// wantedTasks returns the tasks that should be running, and removes all other tasks from s.tasks. There are none unless
// this node is the controller. A deleted link keeps its task while it has topics that are not promoted.
func (s *Service) wantedTasks() (wanted []*task) {
	s.mu.Lock()
	defer s.mu.Unlock()
	names := map[string]bool{}
	if img := s.options.Metadata.Image(); img.Controller == s.options.NodeID {
		for _, link := range img.Links() {
			names[link.Name] = true
		}
		for topic := range img.TopicInfos() {
			if topic.Linked() {
				names[topic.Link.Name] = true
			}
		}
	}
	maps.DeleteFunc(s.tasks, func(name string, _ *task) bool { return !names[name] })
	for _, name := range slices.Sorted(maps.Keys(names)) {
		wanted = append(wanted, s.taskLocked(name))
	}
	return wanted
}

func (s *Service) task(name string) *task {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.taskLocked(name)
}

func (s *Service) taskLocked(name string) *task {
	if term := s.options.Metadata.Image().ControllerTerm; s.tasks[name] == nil || s.tasks[name].term != term {
		s.tasks[name] = newTask(&s.options, name)
		s.tasks[name].term = term
	}
	return s.tasks[name]
}

func (s *Service) serve(ctx context.Context, request call) (result response, err error) {
	img := s.options.Metadata.Image()
	switch request.Action {
	case actionCreate:
		return s.create(ctx, request.Link)
	case actionStatus:
		for _, link := range img.Links() {
			result.Links = append(result.Links, s.task(link.Name).status(ctx, link))
		}
		return result, nil
	}
	change := request.Change
	if _, found := img.Link(change.Link); !found {
		if len(img.LinkTopics(change.Link)) == 0 {
			return result, noLink(change.Link)
		}
		if request.Action != actionPromote || !change.Now {
			return result, fmt.Errorf("link %q was deleted: create it again to continue its topics, or open them with "+
				"`firn link promote %[1]s --now`: %w", change.Link, kafka.ResourceNotFound)
		}
	}
	switch t := s.task(change.Link); request.Action {
	case actionPromote:
		result.Promotion, result.Blockers, err = t.promote(ctx, change)
	case actionPause:
		result.Topics, err = t.pause(ctx, change)
	case actionResume:
		result.Topics, err = t.resume(ctx, change)
	case actionDelete:
		result.Topics, err = t.delete(ctx)
	default:
		err = fmt.Errorf("the controller does not support the action %q: %w", request.Action, kafka.UnsupportedVersion)
	}
	return result, err
}

func noLink(name string) error {
	return fmt.Errorf("link %q does not exist: `firn link status` lists the links: %w", name, kafka.ResourceNotFound)
}
