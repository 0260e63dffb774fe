//go:build integration

package simulation

import (
	"time"

	continuous "github.com/firnlog/firn/tiering/backup"
)

// continuousBackup enables the backup.
func continuousBackup(a *actor) {
	a.backupInterval = oneOf(a.random, time.Second, time.Second, 2*time.Second, 5*time.Second)
	if a.defaultTimers || a.has("distant-broker") { // a long pause is followed by a long rest
		a.backupInterval = 5 * time.Second
	}
	a.settings = append(a.settings, setting("firn.backup.interval.ms", a.backupInterval.Milliseconds()))
}

// distantBroker delays the line between one broker and the nodes that are only controllers. That broker takes its
// sample long after the others, while replication and clients are as fast as ever.
func distantBroker(a *actor) {
	a.on(configuring, func(a *actor) {
		far, delay := oneOf(a.random, a.brokers()...), between(a.random, 5*time.Millisecond, 15*time.Millisecond)
		for _, n := range a.voters() {
			if !n.broker {
				a.network.Delay(n.host(), far.host(), delay)
			}
		}
	})
}

// backupFolder returns the backup of the running cluster.
func (s *simulation) backupFolder() continuous.Location {
	return continuous.Location{Bucket: s.bucket, Cluster: s.newestImage().ClusterID}
}

// newestPoint returns nil if a backup has no restore point. No fault damages a backup.
func (a *actor) newestPoint(folder continuous.Location) *continuous.Point {
	choice, err := folder.Choose(a.ended)
	a.must("find the newest restore point", err)
	if choice.Passed > 0 || len(choice.Damaged) > 0 {
		a.failf("the newest restore point lacks objects, or is corrupt: %+v", choice)
	}
	return choice.Point
}

// awaitPause sleeps until a moment before the next pause of the backup, if that is expected within a limit. What a
// client does next then races with the samples.
func (a *actor) awaitPause(limit time.Duration) {
	if choice, err := a.backupFolder().Choose(a.ended); err == nil && choice.Point != nil {
		lead := upTo(a.random, oneOf(a.random, 2*time.Millisecond, 5*time.Millisecond, 20*time.Millisecond))
		next := time.UnixMilli(choice.Point.At).Add(a.backupInterval - lead + time.Millisecond)
		if wait := time.Until(next); wait < limit {
			time.Sleep(wait)
		}
	}
}
