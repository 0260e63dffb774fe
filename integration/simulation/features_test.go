//go:build integration

package simulation

// features shape the cluster and its settings.
func features() []part {
	losses := []string{"losses"}
	return []part{
		{name: "losses", chance: 0.2, begin: func(*actor) {}}, // see strict_test.go
		{name: "default-timers", chance: 0.1, excludes: needShortTimers(), begin: defaultTimers},
		{name: "disasters", chance: 0.5, needs: losses, excludes: notWithDisasters(), begin: func(*actor) {}},
		{name: "cluster", chance: 1, begin: cluster},
		{name: "model", chance: 1, begin: followCluster},
		{name: "topics", chance: 1, begin: drawTopics},
		{name: "early-failover", chance: 0.75, begin: earlyFailOver},
		{name: "long-session", chance: 0.15, needs: []string{"early-failover"}, begin: func(*actor) {}}, // see cluster
		{name: "more-brokers", chance: 0.5, begin: moreBrokers},
		{name: "dedicated-controllers", chance: 0.25, begin: dedicatedControllers},
		{name: "one-voter", chance: 0.15, begin: oneVoter},
		{name: "group-flush", chance: 0.25, begin: groupFlush},
		{name: "no-flush", chance: 0.35, needs: losses, begin: noFlush},
		{name: "racks", chance: 0.4, begin: racks},
		{name: "follower-fetching", chance: 0.6, needs: []string{"racks"}, begin: followerFetching},
		{name: "small-fetches", chance: 0.3, begin: smallFetches},
		{name: "sticky-leaders", chance: 0.35, begin: stickyLeaders},
		{name: "snapshots", chance: 0.6, begin: frequentSnapshots},
		{name: "tiered-storage", chance: 0.8, begin: tieredStorage},
		{name: "versioned-bucket", chance: 0.4, needs: []string{"tiered-storage"}, begin: versionedBucket},
		{name: "distant-bucket", chance: 0.3, needs: []string{"tiered-storage"}, begin: distantBucket},
		{name: "manifest-parts", chance: 0.6, needs: []string{"tiered-storage"}, begin: manifestParts},
		{name: "few-shards", chance: 0.6, needs: []string{"tiered-storage"}, begin: fewShards},
		{name: "short-disks", chance: 0.25, needs: []string{"tiered-storage"}, begin: shortDisks},
		{name: "scrubs", chance: 0.4, begin: frequentScrubs},
		{name: "retention", chance: 0.5, begin: shortRetention},
		{name: "compaction", chance: 0.5, begin: compactedTopics},
		{name: "compacted-journals", chance: 0.6, needs: []string{"compaction"}, begin: compactedJournals},
		{name: "one-replica", chance: 0.25, lossChance: 0.4, begin: oneReplica},
		{name: "unclean-elections", chance: 0.5, needs: losses, begin: uncleanElections},
		{name: "rebalance", chance: 0.2, begin: automaticRebalance},
		{name: "files-disagree", chance: 0.2, begin: filesDisagree},
		{name: "two-directories", chance: 0.4, begin: twoDirectories},
		{name: "old-level", chance: 0.2, begin: oldLevel},
		{name: "packing", chance: 0.6, needs: []string{"tiered-storage"}, begin: packing},
		{name: "indexing", chance: 0.5, needs: []string{"tiered-storage"}, begin: indexing},
		{name: "backup", chance: 0.5, lossChance: 0.7, needs: []string{"tiered-storage"}, begin: continuousBackup},
		{name: "backed-up-replica", chance: 0.6, needs: []string{"losses", "backup"}, begin: backedUpReplica},
		{name: "unflushed-replica", chance: 0.5, needs: []string{"backed-up-replica"}, begin: unflushedReplica},
		{name: "distant-broker", chance: 0.5, needs: []string{"backup", "dedicated-controllers"}, begin: distantBroker},
	}
}
