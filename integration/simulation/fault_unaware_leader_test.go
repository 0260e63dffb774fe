//go:build integration

package simulation

import (
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/internal/kafka"
)

// unawareLeader cuts the leader of a share partition off from the controller, so that it is replaced without knowing.
// It steps aside soon after. Until then, one member fetches a backlog from it and another from its successor.
func unawareLeader(e *episode) {
	for _, q := range e.queues {
		img := e.newestImage()
		spec, found := img.PartitionByID(q.partition.id)
		if found && min(spec.Leader, img.Controller) >= 0 && spec.Leader != img.Controller && e.claim(q) {
			e.fetchFromBothLeaders(q, spec.Leader, img.Controller)
			time.Sleep(2 * e.session)
		}
	}
}

func (e *episode) fetchFromBothLeaders(q *queueLedger, former, controller kafka.BrokerID) {
	stale, fresh := q.newMember(e.actor), q.newMember(e.actor)
	defer stale.client.Close()
	defer fresh.client.Close()
	stale.subscribe()
	stale.poll(false)
	q.paused.Store(true)
	defer q.paused.Store(false)
	time.Sleep(time.Second)
	defer e.sever(e.nodeOf(former), e.nodeOf(controller))()
	if holdsWithin(3*e.session, func() error {
		spec, found := e.newestImage().PartitionByID(q.partition.id)
		if !found || spec.Leader == former || spec.Leader == kafka.NoBroker {
			return errors.New("the leader was not replaced")
		}
		fresh.client.routes[q.partition.history] = kmsg.MetadataResponseTopicPartition{Leader: int32(spec.Leader)}
		return nil
	}) != nil {
		return
	}
	fresh.poll(true)
	fresh.exchange(true, 0)
	stale.poll(true)
}
