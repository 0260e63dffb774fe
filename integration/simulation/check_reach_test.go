//go:build integration

package simulation

import (
	"log/slog"
	"slices"
	"strings"
	"testing"

	"github.com/firnlog/firn"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/image"
	product "github.com/firnlog/firn/node"
)

// rarePath is something that a batch of seeds must reach. Otherwise the checks say nothing about it.
type rarePath struct {
	name string
	// logs is the beginning of the message by which a node reports it.
	logs string
	// changes recognizes it in a change of a partition. With neither, a part counts it with reach.
	changes func(from, to placed) bool
}

func rarePaths() []rarePath {
	return []rarePath{
		{name: "a follower truncated its log", logs: "truncated follower log to match the leader"},
		{name: "a follower's log started again", logs: "truncating follower log fully to restart it at a new offset"},
		{name: "recovery truncated a log", logs: "truncated log during recovery from an unclean shutdown"},
		{name: "the longest log was elected", logs: "elected the replica with the longest log"},
		{name: "a corrupt log was re-replicated", logs: "discarding corrupt log"},
		{name: "a log moved to another directory", logs: "moved log to another directory"},
		{name: "a sick broker handed over", logs: "broker is unhealthy"},
		{name: "a broker noticed that it was cut off", logs: "rejecting acks=all and sending producers to other brokers"},
		{name: "a broker was lost before its session expired", logs: "lost a broker"},
		{name: "a lost broker was fenced early", logs: "fenced broker that is lost"},
		{name: falseAlarmNoticed, logs: "lost broker returned within its session"},
		{name: earlyElection, logs: "starting an early election"},
		{name: "a voter was suspended", logs: "suspended this node's participation in the metadata quorum"},
		{name: "a leader discarded its log for the bucket's", logs: "discarding local log"},
		{name: backupTaken, logs: "log was shorter than the continuous backup"},
		{name: "a backup was set aside", logs: "set aside records of the backup"},
		{name: "tiered storage was disabled", logs: "tiered storage was disabled"},
		{name: "records were downloaded to disable tiered storage", logs: "downloaded the records that were only in"},
		{name: "a replica was re-replicated to disable tiered storage", logs: "re-replicating a log that lacks records"},
		{name: "a part of a manifest was sealed", logs: "sealed manifest object"},
		{name: "the number of checkpoint shards changed", logs: "changing the number of checkpoint shards"},
		{name: "small objects were merged", logs: "merged small remote segments"},
		{name: "a lost checkpoint was replaced", logs: "the latest checkpoint is missing"},
		{name: wrongStoreRejected},
		{name: oldSnapshotStopped},
		{name: cloneStopped},
		{name: replicaServed},
		{name: replicaCrashed},
		{name: streamsTaskMoved},
		{name: linkPromotedInStorm},
		{name: linkWaitedForLag},
		{name: linkMissedRecords},
		{name: linkJobRepeated},
		{name: linkCopiedAgain},
		{name: erasedInStorm},
		{name: erasedByField},
		{name: erasedAfterBackup},
		{name: "a merge failed", logs: "failed to merge small remote segments"},
		{name: "a compaction was overtaken", logs: "abandoned compaction because the log changed"},
		{name: "a deleted topic left the bucket", logs: "deleted all objects of a deleted topic"},
		{name: "the rest of a deleted topic was uploaded", logs: "uploaded segment of a deleted topic"},
		{name: "a last upload failed", logs: "failed to upload the last records of a deleted topic"},
		{name: "a deleted topic became due", logs: "deleted topic can no longer be brought back"},
		{name: "a transaction timed out", logs: "aborting timed-out transaction"},
		{name: "a leader ended an orphaned transaction", logs: "partition leader is completing a hanging transaction"},
		{name: "a coordinator rebuilt its view", logs: "rebuilding coordinator state from the log"},

		{name: "an eligible replica was elected", changes: func(from, to placed) bool {
			return slices.Contains(from.Eligible, to.Leader)
		}},
		{name: "a replica was elected uncleanly", changes: func(from, to placed) bool {
			return to.Leader != kafka.NoBroker && !from.CountsOn(to.Leader) && !slices.Contains(from.Witnesses, to.Leader)
		}},
		{name: "a reassignment changed its leader halfway", changes: func(from, to placed) bool {
			return from.Moving() && to.Moving() && from.Leader != to.Leader
		}},
		{name: "a new leader continued the uploads", changes: func(from, to placed) bool {
			return from.Tier != nil && from.Tier.Segments > 0 && to.Tier.End > from.Tier.End &&
				to.Tier.LeaderEpoch > from.Tier.LeaderEpoch
		}},
		{name: "remote segments were deleted", changes: func(from, to placed) bool {
			return from.Tier != nil && to.Tier.Start > from.Tier.Start && to.Tier.Segments < from.Tier.Segments
		}},
		{name: "the leader changed while hidden records were not uploaded", changes: func(from, to placed) bool {
			return from.Leader != to.Leader && to.Tier != nil && to.Tier.Undo.Hides() && to.Tier.VisibleStart() > to.Tier.End
		}},

		{name: snapshotInstalled},
		{name: openCompactedLocally},
		{name: openCompactedRemote},
		{name: openInStartSegment},
		{name: deadReplacedInTime},
		{name: silentReplacedInTime},
		{name: allowedLoss},
		{name: lossMeasured},
		{name: offsetReused},
		{name: rejoinedISR},
		{name: uploadRetried},
		{name: uploadOutlasted},
		{name: damageVerified},
		{name: damageFetched},
		{name: segmentRepaired},
		{name: indexRepaired},
		{name: objectRepaired},
		{name: objectPutBack},
		{name: partlyRepaired},
		{name: shardRepaired},
		{name: repairedFromObject},
		{name: repairedFromReplica},
		{name: retentionKeptCopy},
		{name: segmentsEvicted},
		{name: noCopyReported},
		{name: collectedWithoutCheckpoint},
		{name: controllerWoken},
		{name: healthWhileStalled},
		{name: progressBesideOutcast},
		{name: progressWithoutBucket},
		{name: leaksSearched},
		{name: indexesSearched},
		{name: restoreFoundSegments},
		{name: restoreRewound},
		{name: restoreExact},
		{name: restoreInexact},
		{name: restoreCommitted},
		{name: conversionInterrupted},
		{name: copyRestored},
		{name: copyWentBack},
		{name: copyRefused},
		{name: copyDamaged},
		{name: jobsRestored},
		{name: jobsOutlivedDisaster},
		{name: backupSearched},
		{name: deadLetterFound},
		{name: tableWaited},
		{name: tableRolledBack},
		{name: tableErased},
		{name: plainExportContinued},
		{name: importContinued},
		{name: replayContinued},
		{name: recordsUndone},
		{name: undoUnderRetention},
		{name: recordsDropped},
		{name: hiddenObjectsRead},
		{name: hiddenExpired},
		{name: heldPastDue},
		{name: heldReadTwice},
		{name: topicUndone},
		{name: undoneWithoutLeader},
		{name: undoneIncomplete},
		{name: undoneWithAborted},
		{name: packedByOperator},
		{name: packedByChecker},
		{name: packedInColumns},
		{name: "a pinned topic was read from the bucket"},
		{name: "a broker joined"},
		{name: "the quorum was recovered"},
		{name: recoveredFromCheckpoint},
		{name: clusterRestored},
		{name: restoredAgain},
		{name: restoreInterrupted},
		{name: lossReported},
		{name: readRepeated},
		{name: oldClusterStopped},
		{name: "a reassignment was cancelled"},
		{name: "the feature level was raised"},
		{name: "a voter was added"},
		{name: "a node exited after a disk error"},
	}
}

const (
	snapshotInstalled     = "a running node installed a snapshot of the metadata"
	falseAlarmNoticed     = "the controller noticed a false alarm"
	earlyElection         = "a voter started an early election"
	deadReplacedInTime    = "a dead broker was replaced in time"
	silentReplacedInTime  = "a silent broker was replaced in time"
	allowedLoss           = "committed records were lost as the settings allow"
	lossMeasured          = "a new leader showed what a permitted loss had taken"
	offsetReused          = "an offset was given to another record"
	rejoinedISR           = "a follower returned to the ISR of the same leader"
	uploadRetried         = "an upload was repeated under a new id"
	healthWhileStalled    = "health was asked while clients could not write"
	progressBesideOutcast = "clients made progress beside a permanently faulty node"
	progressWithoutBucket = "clients made progress during a permanent fault of the bucket"
	leaksSearched         = "garbage collection left no object behind"
	restoreFoundSegments  = "a restore found segments that no checkpoint lists"
	restoreRewound        = "a restore rewound a group"
)

// countRarePaths puts the count of each rare path into the result of the run.
func countRarePaths(a *actor) {
	countOpenCompactions(a)
	paths := rarePaths()
	a.onLog = append(a.onLog, func(_ *node, record slog.Record) {
		for _, path := range paths {
			if path.logs != "" && strings.HasPrefix(record.Message, path.logs) {
				a.reach(path.name, 1)
			}
		}
	})
	newest := remember[change](a)
	a.eachChange(func(a *actor, c change) {
		before := newest.of(c.placed)
		if c.index <= before.index {
			return
		}
		for _, path := range paths {
			if path.changes != nil && before.Partition != nil && path.changes(before.placed, c.placed) {
				a.reach(path.name, 1)
			}
		}
		*before = c
	})
	a.onStart = append(a.onStart, func(_ *node, started *firn.Node) {
		first := true
		product.Inspect(started).Watch(func(_ *image.Image, delta image.Delta) {
			if delta.Reset && !first {
				a.reach(snapshotInstalled, 1)
			}
			first = false
		})
	})
}

// A path without a row would be missing from the results of the seeds that do not reach it, so no batch could miss it.
func TestARarePathNeedsARow(t *testing.T) {
	s := newSimulation(plan{}, newTrace(nil, nil))
	s.reach(rejoinedISR, 2)
	if reached := s.result(nil).Reached; len(reached) != len(rarePaths()) || reached[rejoinedISR] != 2 {
		t.Errorf("the result has %v, want each of the %d rare paths", reached, len(rarePaths()))
	}
	defer func() {
		if recover() == nil {
			t.Error("a path without a row is accepted")
		}
	}()
	s.reach("unknown", 1)
}
