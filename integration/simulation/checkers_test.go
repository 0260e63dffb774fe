//go:build integration

package simulation

// checkers judge the cluster, whatever the workloads are. The expensive ones are drawn.
func checkers() []part {
	observer := []string{"observer"}
	return []part{
		{name: "observer", chance: 1, begin: observe},
		{name: "rare-paths", chance: 1, needs: observer, begin: countRarePaths},

		{name: "one-leader-per-epoch", chance: 1, needs: observer, begin: oneLeaderPerEpoch},
		{name: "committed-everywhere", chance: 1, needs: observer, begin: committedEverywhere},
		{name: "offsets-in-order", chance: 1, needs: observer, begin: offsetsInOrder},
		{name: "joins-by-fetching", chance: 1, needs: observer, begin: joinsByFetching},
		{name: "same-commands", chance: 1, begin: sameCommands},
		{name: "same-lineage", chance: 1, begin: sameLineage},
		{name: "own-words", chance: 1, begin: ownWords},
		{name: "bounded-retries", chance: 1, begin: boundedRetries},
		{name: "progress", chance: 1, begin: progress},

		{name: "replicas-agree", chance: 1, needs: observer, begin: replicasAgree},
		{name: "ledgers", chance: 1, begin: ledgers},
		{name: "metadata-agrees", chance: 1, begin: metadataAgrees},
		{name: "points-catch-up", chance: 1, needs: []string{"backup"}, begin: pointsCatchUp},
		{name: "bucket-in-order", chance: 1, begin: bucketInOrder},
		{name: "truthful-health", chance: 1, needs: observer, begin: truthfulHealth},

		{name: "hidden-records", chance: 1, needs: []string{"observer", "tiered-storage"}, begin: hiddenRecords},
		{name: "every-replica-leads", chance: 0.5, needs: observer, begin: everyReplicaLeads},
		{name: "no-leaked-objects", chance: 0.4, needs: []string{"tiered-storage"}, begin: noLeakedObjects},
		{name: "packed-objects", chance: 0.7, needs: []string{"observer", "packing"}, begin: packedObjects},
		{name: "restore-at-the-end", chance: 0.25, needs: []string{"tiered-storage"}, begin: restoreAtTheEnd},
		{name: "restore-at-any-time", chance: 0.25, needs: []string{"tiered-storage"}, begin: restoreAtAnyTime},
		{name: "bounded-backup", chance: 0.4, needs: []string{"backup"}, begin: boundedBackup},
		{name: "erased-records", chance: 1, needs: []string{"observer", "erasure"}, begin: erasedRecords},
		{name: "erasures-restored", chance: 0.5, needs: []string{"erasure"}, begin: erasuresRestored},
		{name: "schemas-agree", chance: 1, needs: []string{"schemas"}, begin: schemasAgree},
		{name: "schemas-restored", chance: 0.7, needs: []string{"schemas"}, begin: schemasRestored},
		{name: "slow-uploads", chance: 1, needs: []string{"slow-link"}, begin: slowUploadsFinish},
		{name: "damaged-objects", chance: 0.3, needs: []string{"observer", "tiered-storage"}, begin: damagedObjects},
		{name: "partial-repair", chance: 0.3, needs: []string{"observer", "tiered-storage"}, begin: partialRepair},
		{name: "bounded-resources", chance: 0.25, begin: boundedResources},
		// After the bounds, because its stopped nodes stay in the heap.
		{name: "restore-points", chance: 0.7, needs: []string{"backup"}, begin: restorePoints},
		{name: "lagging-copies", chance: 0.3, needs: []string{"tiered-storage"}, begin: laggingCopies},
		{name: "intact-copies", chance: 0.6, needs: []string{"observer", "scrubs"}, begin: intactCopies},
	}
}
