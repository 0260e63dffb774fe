package copier

import (
	"context"
	"log/slog"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"

	"github.com/firnlog/firn/broker/replica"
	"github.com/firnlog/firn/cluster/link/source"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/retry"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
)

// Metadata is the subset of the metastore that a Copier uses.
type Metadata interface {
	Image() *image.Image
	Propose(ctx context.Context, cmd command.Command) (any, error)
}

// Options are the dependencies of a Copier. All are required.
type Options struct {
	Logger     *slog.Logger
	Registerer prometheus.Registerer
	Metadata   Metadata
	Replicas   *replica.Manager
	// Source returns the shared client of a link's source.
	Source func(*image.Link) *source.Client
}

// Copier copies the linked partitions that this broker leads.
type Copier struct {
	options          Options
	bytes, truncated *prometheus.CounterVec
	tasks            map[string]*task // by link; only Run uses it

	mu         sync.Mutex // guards the field below; no other lock is taken under it
	partitions map[*replica.Partition]*partition
}

// New returns a Copier, which is idle until Run is called.
func New(options Options) *Copier {
	factory := promauto.With(options.Registerer)
	counter := func(name, help string) *prometheus.CounterVec {
		return factory.NewCounterVec(prometheus.CounterOpts{Name: name, Help: help}, []string{"link"})
	}
	return &Copier{
		options: options, tasks: map[string]*task{}, partitions: map[*replica.Partition]*partition{},
		bytes: counter("firn_link_bytes_total", "Bytes of batches that this broker has copied from the source of a link."),
		truncated: counter("firn_link_truncated_records_total",
			"Copied offsets that this broker has removed because the source no longer has them."),
	}
}

// Run copies records until ctx ends. It runs one task for each link that has a partition for this broker to copy.
func (c *Copier) Run(ctx context.Context) error {
	var running sync.WaitGroup
	defer running.Wait()
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-c.options.Replicas.CopiesChanged():
		}
		for _, changed := range c.options.Replicas.TakeCopies() {
			c.update(changed)
		}
		for name, t := range c.tasks {
			if t.stop == nil {
				var taskCtx context.Context
				taskCtx, t.stop = context.WithCancel(ctx)
				running.Go(func() { t.run(taskCtx) })
			}
			retry.Wake(t.wake)
			if t.isEmpty() {
				t.stop()
				delete(c.tasks, name)
			}
		}
	}
}

// update closes the copy state of a partition's previous leader epoch, and creates a new one if this broker is to copy
// the partition in the current epoch.
func (c *Copier) update(changed *replica.Partition) {
	current, copying := changed.Copy()
	before := c.find(changed)
	if before != nil && copying && before.Epoch == current.Epoch {
		return
	}
	var next *partition
	if before != nil {
		before.close()
	}
	if copying {
		name := current.Link.Name
		if c.tasks[name] == nil {
			c.tasks[name] = newTask(c, name)
		}
		next = newPartition(c.tasks[name], current, before)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.partitions[changed] = next
	if next == nil {
		delete(c.partitions, changed)
	}
}

func (c *Copier) find(of *replica.Partition) *partition {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.partitions[of]
}

// leaderCount returns how many brokers lead the partitions that a link is copying, but at least 1. These brokers share
// the link's rate limit equally.
func leaderCount(img *image.Image, link string) int {
	leaders := map[kafka.BrokerID]bool{}
	for _, topic := range img.LinkTopics(link) {
		for i := int32(0); topic.Link.Is(image.LinkCopying) && topic.Has(i); i++ {
			if spec, found := img.PartitionByID(kafka.TopicIDPartition{ID: topic.ID, Partition: i}); found {
				leaders[spec.Leader] = true
			}
		}
	}
	delete(leaders, kafka.NoBroker)
	return max(len(leaders), 1)
}

func later(a, b time.Time) time.Time {
	if a.After(b) {
		return a
	}
	return b
}
