package simulation

// faults happen to nodes, disks, the network, clocks and the bucket, or are an operator's work.
func faults() []part {
	return []part{
		{name: "stop", chance: 0.25, strike: cleanStop},
		{name: "kill", chance: 0.3, strike: kill},
		{name: "power-loss", chance: 0.3, strike: powerLoss},
		{name: "lost-node", chance: 0.3, early: true, strike: lostNode},
		{name: "timed-loss", chance: 0.3, needs: []string{"early-failover"}, early: true, strike: timedLoss},
		{name: "remount", chance: 0.25, strike: remount},
		{name: "interrupted-stop", chance: 0.1, strike: interruptedStop},
		{name: "slow-start", chance: 0.25, strike: slowStart},
		{name: "pause", chance: 0.25, overlay: true, strike: pauseProcess},
		{name: "all-crash", chance: 0.35, strike: allCrash},
		{name: "replica-pair", chance: 0.3, strike: replicaPair},
		{name: "seesaw", chance: 0.25, early: true, strike: seesaw},

		{name: "slow-disk", chance: 0.15, strike: slowDisk},
		{name: "hung-disk", chance: 0.2, strike: hungDisk},
		{name: "frozen-disk", chance: 0.1, overlay: true, strike: frozenDisk},
		{name: "full-disk", chance: 0.15, strike: fullDisk},
		{name: "log-disk-errors", chance: 0.12, strike: logDiskErrors},
		{name: "metadata-disk-errors", chance: 0.08, overlay: true, strike: metadataDiskErrors},
		{name: "lost-disk", chance: 0.12, strike: lostDiskFault},
		{name: "lost-log-directory", chance: 0.2, needs: []string{"two-directories"}, strike: lostLogDirectory},
		{name: "corrupt-log", chance: 0.1, strike: corruptLog},
		{name: "removed-directory", chance: 0.08, strike: removedDirectory},

		{name: "isolation", chance: 0.35, strike: isolation},
		{name: "cut-line", chance: 0.3, strike: cutLine},
		{name: "cut-off-leader", chance: 0.2, strike: cutOffLeader},
		{name: "missed-changes", chance: 0.25, early: true, strike: missedChanges},
		{name: "firewall", chance: 0.12, strike: firewall},
		{name: "false-alarm", chance: 0.3, needs: []string{"early-failover"}, strike: falseAlarm},
		{name: "packet-loss", chance: 0.15, strike: packetLoss},
		{name: "swapped-addresses", chance: 0.1, strike: swappedAddresses},

		{name: "bucket-outage", chance: 0.35, strike: bucketOutage},
		{name: "long-bucket-outage", chance: 0.05, strike: longBucketOutage},
		{name: "lost-bucket", chance: 0.2, strike: lostBucket},
		{name: "lost-uploader", chance: 0.6, needs: []string{"undo-topics"}, strike: lostUploader},
		{name: "clock-step", chance: 0.2, strike: clockStep},
		{name: "short-rest", chance: 0.15, strike: shortRest},
		{name: "quiet-stretch", chance: 0.05, strike: quietStretch},

		{name: "reassignments", chance: 0.5, begin: reassignments},
		{name: "directory-moves", chance: 0.6, needs: []string{"two-directories"}, begin: directoryMoves},
		{name: "preferred-election", chance: 0.2, strike: preferredElection},
		{name: "unclean-election", chance: 0.1, strike: uncleanElection},
		{name: "unregistration", chance: 0.1, strike: unregistration},
		{name: "rolling-upgrade", chance: 0.7, needs: []string{"old-level"}, strike: rollingUpgrade},
		{name: "new-broker", chance: 0.1, strike: newBroker},
		{name: "voter-change", chance: 0.12, strike: voterChange},
		{name: "quorum-recovery", chance: 0.06, strike: quorumRecovery},
		{name: "bulk-reads", chance: 0.25, begin: bulkReads},
		{name: "pack-objects", chance: 0.6, needs: []string{"packing"}, begin: packObjects},
	}
}
