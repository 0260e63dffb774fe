package replica

import (
	"math"
	"testing"

	"github.com/firnlog/firn/broker/record"
	"github.com/firnlog/firn/broker/storage"
	"github.com/firnlog/firn/internal/kafka"
)

// cleanedTo makes a broker whose log has 10 records and is cleaned up to an offset.
func cleanedTo(t *testing.T, broker kafka.BrokerID, offset int64) *Manager {
	t.Helper()
	m := onDisk(t, Options{BrokerID: broker})
	p := m.follow(t, replicated(0, broker))
	builder := record.NewBuilder(record.PlainProducer())
	for range 10 {
		builder.Append(1, []byte("key"), nil)
	}
	if _, err := p.Journal().Append(builder.Build(), NoGuard); err != nil {
		t.Fatal(err)
	}
	if err := p.log.SetCleaned(storage.LocalCopy, storage.Cleaned{Offset: offset}); err != nil {
		t.Fatal(err)
	}
	return m
}

// What deletes a key stays until all replicas are cleaned beyond it, also those that have not told in this epoch.
func TestTombstonesWaitForAllReplicas(t *testing.T) {
	managers := []*Manager{cleanedTo(t, 0, 7), cleanedTo(t, 1, 3), cleanedTo(t, 2, 5)}
	brokers := make([]*Partition, len(managers))
	lead := func(epoch kafka.LeaderEpoch, replicas ...kafka.BrokerID) {
		for _, id := range replicas {
			brokers[id] = managers[id].follow(t, replicated(epoch, replicas...))
		}
	}
	// tell has followers tell the leader, and the leader them.
	tell := func(epoch kafka.LeaderEpoch, leader kafka.BrokerID, followers ...kafka.BrokerID) {
		for _, id := range followers {
			brokers[leader].followerCleaned(id, epoch, brokers[id].Cleaned())
		}
		for _, id := range followers {
			brokers[id].OthersCleaned(epoch, brokers[leader].CleanedBesides(id))
		}
	}
	expect := func(when string, want ...int64) {
		t.Helper()
		for id, p := range brokers {
			if got := p.CleanedElsewhere(); got != want[id] {
				t.Errorf("%s, broker %d has the others cleaned up to %d, not %d", when, id, got, want[id])
			}
		}
	}
	lead(1, 0, 1, 2)
	expect("as long as nobody has told", 0, 0, 0)
	tell(1, 0, 1)
	expect("while one is away", 0, 0, 0)
	tell(1, 0, 1, 2)
	expect("once all have told", 3, 5, 3)
	lead(1, 0, 1, 2)
	expect("after a change of something else", 3, 5, 3)
	lead(2, 1, 0, 2)
	expect("with another leader", 0, 0, 0)
	tell(1, 1, 0, 2)
	expect("after an answer of the epoch before", 0, 0, 0)
	tell(2, 1, 0, 2)
	expect("once the new leader knows", 3, 5, 3)
	lead(2, 1, 0)
	tell(2, 1, 0)
	expect("without the third", 3, 7, 3)
}

// A coordinator that takes over must have seen what was deleted.
func TestTombstonesWaitForViews(t *testing.T) {
	seen := int64(7)
	p := onDisk(t, Options{BrokerID: 1, Seen: func(kafka.TopicPartition) int64 { return seen }}).
		follow(t, replicated(0, 1))
	if got := p.CleanedElsewhere(); got != 7 {
		t.Errorf("a view has seen 7, and not %d", got)
	}
	seen = math.MaxInt64
	if p.CleanedElsewhere() != math.MaxInt64 {
		t.Error("nothing has to wait where there is one replica and no view")
	}
}
