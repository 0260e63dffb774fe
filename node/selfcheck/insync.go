package selfcheck

import (
	"fmt"
	"slices"
	"sync"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/image"
)

// CatchUp tracks whether each of a broker's replicas has been in sync at some time since the broker started, which a
// readiness probe can require. It ignores partitions without a leader. Once the broker has caught up, the result never
// changes, so that follower lag cannot remove brokers from a load balancer.
type CatchUp struct {
	node       kafka.BrokerID
	registered func(*image.Image) bool

	mu      sync.Mutex // guards the fields below; no other lock is taken while it is held
	begun   bool
	done    bool
	waiting map[kafka.TopicIDPartition]bool // partitions with a leader whose replica has not been in sync yet
	synced  map[kafka.TopicIDPartition]bool
}

// NewCatchUp returns a CatchUp for the given broker. registered reports whether an image contains this process's
// registration. Earlier images are ignored, because their ISRs describe the broker's previous process.
func NewCatchUp(node kafka.BrokerID, registered func(*image.Image) bool) *CatchUp {
	return &CatchUp{node: node, registered: registered, synced: map[kafka.TopicIDPartition]bool{}}
}

// Apply records which replicas are in sync after a metadata change.
func (c *CatchUp) Apply(img *image.Image, delta image.Delta) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if _, alive := img.Alive(c.node); c.done || !alive || !c.registered(img) {
		c.begun = c.done // this change is skipped, so rescan all partitions later
		return
	}
	if !c.begun || delta.Reset || len(delta.TopicsCreated)+len(delta.TopicsDeleted) > 0 {
		c.begun, c.waiting = true, map[kafka.TopicIDPartition]bool{}
		for topic := range img.Topics() {
			for i := range topic.Partitions {
				c.look(img, kafka.TopicIDPartition{ID: topic.ID, Partition: int32(i)})
			}
		}
	}
	for _, id := range delta.PartitionsChanged {
		c.look(img, id)
	}
	if len(c.waiting) == 0 {
		c.done, c.synced = true, nil
	}
}

func (c *CatchUp) look(img *image.Image, id kafka.TopicIDPartition) {
	delete(c.waiting, id)
	switch p, found := img.PartitionByID(id); {
	case !found || c.synced[id] || p.Leader == kafka.NoBroker || !slices.Contains(p.Replicas, c.node):
	case slices.Contains(p.ISR, c.node):
		c.synced[id] = true
	default:
		c.waiting[id] = true
	}
}

// Err returns nil once the broker has caught up, and until then an error with the number of replicas that have not been
// in sync yet.
func (c *CatchUp) Err() error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.done {
		return nil
	}
	return fmt.Errorf("the broker is catching up: %d of its replicas have not been in sync since it started",
		len(c.waiting))
}
