//go:build integration

package simulation

import (
	"fmt"
	"time"
)

// cluster has three nodes that are brokers and voters, and timeouts short enough for many failovers in one run.
func cluster(a *actor) {
	for range 3 {
		a.addNode(true, true)
	}
	if a.has("long-session") {
		a.session = longSession
	} else if !a.defaultTimers {
		a.session = oneOf(a.random, time.Second, time.Second, 2*time.Second)
	}
	a.set(
		"firn.early.failover.enable=false", // a feature of its own
		fmt.Sprint("broker.session.timeout.ms=", a.session.Milliseconds()),
		fmt.Sprint("broker.heartbeat.interval.ms=", a.session.Milliseconds()/4),
		fmt.Sprint("replica.lag.time.max.ms=", a.session.Milliseconds()*oneOf[int64](a.random, 1, 1, 3)),
		fmt.Sprint("firn.disk.timeout.ms=", a.session.Milliseconds()),
		"replica.fetch.backoff.ms=250", "leader.imbalance.check.interval.seconds=1", "log.segment.delete.delay.ms=500",
		"log.retention.check.interval.ms=1000", "remote.log.manager.task.interval.ms=1000",
		"group.initial.rebalance.delay.ms=0", "offsets.topic.num.partitions=2", "transaction.state.log.num.partitions=2",
	)
}

// moreBrokers adds brokers that do not vote.
func moreBrokers(a *actor) {
	for range 1 + a.random.IntN(2) {
		a.addNode(true, false)
	}
}
