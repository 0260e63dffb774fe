//go:build integration

package simulation

// workloads are the clients. They tell the ledgers what they write and read, and check what only they know.
func workloads() []part {
	return []part{
		{name: "writers", chance: 1, begin: writers},
		{name: "acks-1", chance: 0.6, begin: leaderOnlyWriters},
		{name: "one-shot-writer", chance: 0.5, begin: oneShotWriter},
		{name: "transactions", chance: 0.5, begin: transactions},
		{name: "transactional-offsets", chance: 0.6, needs: []string{"transactions"}, begin: transactionalOffsets},
		{name: "chained-jobs", chance: 0.6, needs: []string{"backup"}, begin: chainedJobs},
		{name: "tail-reader", chance: 0.8, begin: tailReader},
		{name: "committed-reader", chance: 0.9, needs: []string{"transactions"}, begin: committedReader},
		{name: "follower-reader", chance: 1, needs: []string{"follower-fetching"}, begin: followerReader},
		{name: "history-reader", chance: 0.7, begin: historyReader},
		{name: "stored-offsets", chance: 0.4, begin: storedOffsets},
		{name: "ends", chance: 0.4, begin: watchEnds},
		{name: "time-lookups", chance: 0.4, begin: timeLookups},
		{name: "offset-commits", chance: 0.4, begin: offsetCommits},
		{name: "classic-group", chance: 0.25, begin: classicGroup},
		{name: "consumer-group", chance: 0.25, begin: consumerGroup},
		{name: "share-group", chance: 0.35, begin: shareGroup},
		{name: "streams-group", chance: 0.2, begin: streamsGroup},
		{name: "alter-topics", chance: 0.6, begin: alterTopics},
		{name: "delete-records", chance: 0.25, begin: deleteRecords},
		{name: "open-keys", chance: 0.6, needs: []string{"compaction", "transactions"}, begin: openKeys},
		{name: "undo-records", chance: 0.5, needs: []string{"tiered-storage"}, begin: undoRecords},
		{name: "read-replica", chance: 0.2, needs: []string{"tiered-storage"}, begin: readReplica},
		{name: "tables", chance: 0.2, begin: tables},
		{name: "plain-export", chance: 0.2, begin: plainExport},
		{name: "import", chance: 0.2, overlay: true, begin: imports},
		{name: "replay", chance: 0.4, needs: []string{"import"}, begin: func(*actor) {}}, // imports looks for it
		{name: "legal-hold", chance: 0.25, begin: legalHold},
		{name: "add-partitions", chance: 0.2, begin: addPartitions},
		{name: "idle-partitions", chance: 0.4, begin: idlePartitions},
		{name: "temporary-topics", chance: 0.2, begin: temporaryTopics},
		{name: "recreated-topic", chance: 0.2, begin: recreatedTopic},
		{name: "undo-topics", chance: 0.35, lossChance: 0.5, needs: []string{"tiered-storage"}, begin: undoTopics},
		{name: "erasure", chance: 0.3, needs: []string{"tiered-storage"}, begin: eraseRecords},
		{name: "access-rules", chance: 0.25, begin: accessRules},
		{name: "schemas", chance: 0.2, begin: schemaRegistry},
		{name: "link", chance: 0.25, lossChance: 0.45, begin: clusterLink},
		{name: "link-keep", chance: 0.2, needs: []string{"link", "tiered-storage"}, begin: func(*actor) {}}, // see migration
		{name: "link-loss", chance: 0.4, needs: []string{"losses", "link"}, begin: func(*actor) {}},
		{name: "link-now", chance: 0.8, needs: []string{"losses", "link"}, begin: func(*actor) {}},
		{name: "link-standby", chance: 0.2, needs: []string{"link"}, begin: func(*actor) {}},
	}
}
