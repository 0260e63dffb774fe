//go:build integration

package simulation

import (
	"context"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// lostMarker commits a transaction while one of two replicas is down, and then elects that one uncleanly. It has the
// transaction's record without its marker, and no coordinator will write that again.
func lostMarker(e *episode) {
	var p *partition
	var leader, follower *node
	if !e.soon(func() bool {
		p, leader, follower = e.sharedPair()
		return p != nil && e.claim(leader, follower)
	}) {
		return
	}
	client := e.producer(kgo.TransactionalID(e.path), kgo.TransactionTimeout(20*e.session))
	defer client.Close()
	txn := &transaction{model: &e.model, id: e.path, name: e.path, begun: time.Now(), partitions: []*partition{p}}
	if err := e.openTransaction(client, txn); err != nil {
		e.tracef("failed to open a transaction: %v", err)
		return
	}
	e.endWithoutLoss(follower)
	ctx, cancel := request()
	defer cancel()
	e.tracef("committed %s: %v", txn.name, txn.commit(ctx, e.actor, client))
	time.Sleep(3 * e.session) // the coordinator writes the marker once the follower has left the ISR
	e.endWithoutLoss(leader)
	follower.start()
	if e.soon(func() bool { return follower.serving() != nil }) {
		time.Sleep(2 * e.session)
		e.electUnclean(func(other placement) bool { return other.name == p.name })
	}
	e.pause()
	leader.start()
}

// sharedPair returns a shared partition with two replicas in its ISR that accepts writes with one of them, or nil.
func (e *episode) sharedPair() (p *partition, leader, follower *node) {
	shared := e.sharedPartitions()
	for _, placed := range e.placements() {
		at := slices.IndexFunc(shared, func(p *partition) bool { return p.name == placed.name })
		if at >= 0 && len(placed.Replicas) == 2 && len(placed.ISR) == 2 && placed.Minimum() == 1 &&
			slices.Contains(placed.ISR, placed.Leader) {
			return shared[at], e.nodeOf(placed.Leader), e.followersOf(placed)[0]
		}
	}
	return nil, nil, nil
}

// openTransaction writes one record of a transaction to its first partition.
func (e *episode) openTransaction(client *kgo.Client, txn *transaction) error {
	ctx, cancel := request()
	defer cancel()
	defer context.AfterFunc(ctx, client.Close)() // the client waits without limit for a record that it has sent
	if err := client.BeginTransaction(); err != nil {
		return err
	}
	record, _ := txn.partitions[0].newRecord(e.actor, origin{once: true, transaction: txn})
	if err := client.ProduceSync(ctx, record).FirstErr(); err != nil {
		return err
	}
	txn.partitions[0].note(e.actor, record, "acknowledged")
	return nil
}
