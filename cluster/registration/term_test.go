package registration

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
)

// pausing stops a registrar between its decision to fence a broker and the proposal.
type pausing struct {
	Metadata
	decided chan<- struct{}
	resume  <-chan struct{}
}

func (p pausing) Propose(ctx context.Context, cmd command.Command) (any, error) {
	if change, ok := cmd.(command.ChangeBroker); ok && change.State.Fenced {
		select {
		case p.decided <- struct{}{}:
			<-p.resume
		default:
		}
	}
	return p.Metadata.Propose(ctx, cmd)
}

func TestRegistrarFencesNobodyAfterItsTerm(t *testing.T) {
	inCluster(t, 3, func(t *testing.T, c *cluster) {
		decided, resume := make(chan struct{}), make(chan struct{})
		c.metadata = func(n *node) Metadata { return pausing{n.store, decided, resume} }
		c.startEach(1, 2, 3)
		c.brokers(1, "1, 2, 3")
		time.Sleep(sessionTimeout)
		former := c.controller().id
		healthy, third := former%3+1, (former+1)%3+1
		c.nodes[third].store.Watch(func(img *image.Image, _ image.Delta) {
			if broker, _ := img.Broker(healthy); broker.Fenced {
				t.Errorf("broker %d is fenced at index %d", healthy, img.Index)
			}
		})
		host := func(id kafka.BrokerID) string { return fmt.Sprint("n", id) }
		c.memory.Partition(host(former), host(healthy))
		<-decided
		c.memory.Partition(host(former), host(third))
		time.Sleep(2 * sessionTimeout)
		c.memory.Heal(host(former), host(healthy))
		c.memory.Heal(host(former), host(third))
		time.Sleep(2 * sessionTimeout)
		close(resume)
		time.Sleep(2 * sessionTimeout)
		c.brokers(third, "1, 2, 3")
	})
}
