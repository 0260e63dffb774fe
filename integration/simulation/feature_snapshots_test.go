//go:build integration

package simulation

import (
	"time"

	"github.com/firnlog/firn"
	"github.com/firnlog/firn/internal/thresholds"
	"github.com/firnlog/firn/metastore/raftlog"
)

// frequentSnapshots truncates the metadata log so often that a node that was away for seconds needs a snapshot.
func frequentSnapshots(a *actor) {
	snapshots := thresholds.Snapshots{
		After:    oneOf[uint64](a.random, 20, 100) * raftlog.EntryWeight,
		Trailing: oneOf[uint64](a.random, 2, 30) * raftlog.EntryWeight,
		Interval: oneOf(a.random, time.Second, 4*time.Second),
	}
	a.equip = append(a.equip, func(_ *node, d *firn.Dependencies) { d.Thresholds.Snapshots = snapshots })
}
