package selfcheck

import (
	"fmt"
	"slices"
	"sync"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/image"
)

// CatchUp tracks whether every replica of a broker that has a leader has been in sync since the broker started. Once
// that is so it stays so: a cluster whose followers lag must not drop out of its load balancer.
type CatchUp struct {
	node       kafka.BrokerID
	registered func(*image.Image) bool

	mu      sync.Mutex // guards the fields below; a leaf
	begun   bool
	done    bool
	waiting map[kafka.TopicIDPartition]bool // have a leader and have not been in sync
	synced  map[kafka.TopicIDPartition]bool
}

// NewCatchUp tracks a broker. registered reports whether an image has the registration of this process: the ISRs before
// it are about the previous one.
func NewCatchUp(node kafka.BrokerID, registered func(*image.Image) bool) *CatchUp {
	return &CatchUp{node: node, registered: registered, synced: map[kafka.TopicIDPartition]bool{}}
}

// Apply watches the metadata.
func (c *CatchUp) Apply(img *image.Image, delta image.Delta) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if _, alive := img.Alive(c.node); c.done || !alive || !c.registered(img) {
		c.begun = c.done // changes are missed meanwhile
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

// Err returns what the broker still waits for, or nil.
func (c *CatchUp) Err() error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.done {
		return nil
	}
	return fmt.Errorf("the broker is catching up: %d of its replicas have not been in sync since it started",
		len(c.waiting))
}
