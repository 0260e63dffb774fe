package settings

// Prefix is the name prefix of firn's own settings, which do not exist in Kafka.
const Prefix = "firn."

// ownRows returns firn's own general settings. No name may consist of Prefix plus the name of a Kafka setting, because
// the two settings would map to the same environment variable.
func ownRows() []row {
	return []row{
		{"firn.data.dir", String, "./firn-data", ReadOnly, notEmpty, Acts,
			"The directory for all of the node's data that has no location of its own: log, metadata, bucket, cache."},
		{"firn.initial.version", Short, "-1", ReadOnly, atLeast(-1), Acts,
			"The feature level at which a new cluster starts: 12, so that nodes of release 0.8 can join it, or 13; -1 is " +
				"the highest level that all initial voters support. It has no effect on an existing cluster."},
		{"firn.object.store", String, "file://./firn-data/bucket", ReadOnly, notEmpty, Acts,
			"URL of the object store: s3://BUCKET/PREFIX?endpoint=URL&path_style=true&region=NAME, the same with minio://, " +
				"azure://CONTAINER/PREFIX?account=NAME, gs://BUCKET/PREFIX or file:///DIRECTORY. " +
				"All nodes of a cluster need the same store."},
		{"firn.bootstrap.user.file", String, "", ReadOnly, nil, Acts,
			"A file with one NAME:PASSWORD line for each SCRAM user to create if the cluster has no users at startup."},
		{"firn.remote.storage.default", Boolean, "false", ReadOnly, nil, Acts,
			"Whether topics get remote.storage.enable=true by default: new ones, and once those that preceded the object " +
				"store. True if firn.object.store is set. Never applies to internal topics."},
		{"firn.log.flush.policy", String, "auto", ReadOnly, oneOf("auto", "os", "group"), Acts,
			"When an acks=all append is durable: group waits for a shared flush, os leaves flushing to the operating system, " +
				"and auto is group unless the ISR spans racks."},
		{"firn.metrics.partitions.max", Int, "1000", ReadOnly, atLeast(0), Acts,
			"Number of partitions above which /metrics omits the per-partition series."},
		{"firn.log.scrub.interval.ms", Long, "604800000", ReadOnly, atLeast(0), Acts,
			"Time within which a broker checks each of its sealed segments for corruption. With 0, it does so only when " +
				"`firn broker scrub` requests it."},
		{"firn.log.dirs.reserve.bytes", Long, "268435456", ReadOnly, atLeast(0), Acts,
			"Free bytes in a log or metadata directory below which produce requests are rejected. An eighth of it, at most 32 " +
				"MiB, is held by the file ballast beside the metadata, which is deleted if that disk still fills up."},
		{"firn.disk.timeout.ms", Int, "5000", ReadOnly, atLeast(1000), Acts,
			"Milliseconds that one disk operation may take before a node of a cluster is unhealthy and gives up its " +
				"leaderships. At least 1000. Raise it if a healthy flush can take that long."},
		{"firn.early.failover.enable", Boolean, "true", ReadOnly, nil, Acts,
			"Whether a cluster replaces a dead or silent node as soon as it detects it, instead of after " +
				"broker.session.timeout.ms. Set it to the same value on every node."},
		{"firn.record.validation", String, "full", ReadOnly, oneOf("full", "header"), Acts,
			"full validates the records inside a compressed batch. header validates only its header and checksum."},
		{"firn.timestamp.lookup", String, "records", ReadOnly, oneOf("records", "kafka"), Acts,
			"What a lookup by timestamp (ListOffsets) can find. records skips transaction markers, which can be much newer " +
				"than the records around them. kafka counts markers as records, as Kafka does. Set it on every broker."},
		{"firn.socket.max.requests.in.flight", Int, "15", ReadOnly, between(1, 100000), Acts,
			"Maximum in-flight requests per connection. At the limit, the broker stops reading from the connection."},
		{"firn.socket.max.answer.bytes", Long, "134217728", ReadOnly, atLeast(1), Acts,
			"Maximum bytes of unsent responses per connection. At the limit, the broker stops reading from the connection. " +
				"The default is lower on a node with little memory."},
	}
}

// ownTierRows are firn's own tiered storage settings.
func ownTierRows() []row {
	return []row{
		{"firn.tier.upload.deadline.ms", Long, "300000", ReadOnly, atLeast(1000), Acts,
			"Milliseconds for which the upload of a segment may make no progress before it is retried. Must be less than " +
				"firn.tier.reservation.ms."},
		{"firn.tier.reservation.ms", Long, "900000", ReadOnly, atLeast(2000), Acts,
			"Milliseconds for which an upload's object key is reserved. An upload in progress renews it. An object " +
				"uploaded under an expired key is deleted."},
		// The default is an hour, so that a disk failure cannot lose days of records from a low-traffic topic. The resulting
		// 24 objects per partition per day are cheap.
		{"firn.tier.roll.ms", Long, "3600000", ClusterWide, rollMs, Acts,
			"Maximum milliseconds before a record of a tiered topic has its segment rolled and uploaded, however small it is. " +
				"This bounds what a lost disk can cost. At least 1000; -1 rolls only by segment.bytes and segment.ms. It does " +
				"not apply to topics with a remote.copy.lag, or while the bucket is unreachable."},
		// A merge holds one object of up to a quarter of this size in memory.
		{"firn.tier.merge.bytes", Long, "67108864", ClusterWide, between(0, 256<<20), Acts,
			"Target size in bytes for merging small adjacent remote segments, at most 256 MiB. Segments of at least a quarter " +
				"of it are not merged. 0 disables merging."},
		{RefuseOccupied, Boolean, "true", ReadOnly, nil, Acts,
			"Whether a node with empty directories refuses to create a cluster if firn.object.store has records of another " +
				"cluster that nobody has restored. It waits for an unreachable store. With false, it starts and health warns."},
		{OtherClusters, List, "", ClusterWide, nil, Acts,
			"Ids of clusters whose records are in firn.object.store on purpose. A new cluster neither warns of them nor " +
				"refuses to start."},
		{"firn.tier.gc.grace.ms", Long, "900000", ReadOnly, atLeast(0), Acts,
			"Milliseconds that an object is kept after its last reference is removed, for readers that still use it."},
		{"firn.tier.scrub.interval.ms", Long, "604800000", ReadOnly, atLeast(0), Acts,
			"Milliseconds between two automatic verifications of the bucket against the manifests; 0 verifies only on request."},
		{"firn.tier.scrub.depth", String, "listing", ReadOnly, oneOf("listing", "tails", "data"), Acts,
			"Depth of automatic verification: listing finds missing and unknown objects, tails reads the end of each object, " +
				"and data reads everything."},
		{"firn.tier.verify.max.bytes.per.second", Long, "52428800", ReadOnly, atLeast(0), Acts,
			"Maximum bytes per second that verification reads; 0 is no limit."},
		{"firn.tier.index.max.bytes.per.second", Long, "52428800", ReadOnly, atLeast(0), Acts,
			"Maximum bytes per second that a broker downloads to index remote segments (firn.index); 0 is no limit."},
		{"firn.tier.checkpoint.interval.ms", Long, "60000", ReadOnly, atLeast(1000), Acts,
			"Milliseconds between two cluster checkpoints in the object store. One is written only if something has changed."},
		{"firn.tier.fetch.memory.bytes", Long, "134217728", ReadOnly, atLeast(8 << 20), Acts,
			"Bytes of memory for remote reads, both cached and in progress. " +
				"The default follows the node's memory, up to 8 GiB."},
		{"firn.tier.eviction.enable", Boolean, "true", ReadOnly, nil, Acts,
			"Whether a broker deletes its oldest uploaded segments, whatever local.retention.* says, to keep about a quarter " +
				"of each log disk free."},
		{"firn.tier.cache.bytes", Long, "-1", ReadOnly, atLeast(-1), Acts,
			"Size in bytes of the local disk cache for repeated remote reads; 0 disables it and frees its space. -1 is 10 " +
				"GiB, or no cache if the object store is a directory."},
		{"firn.tier.read.ahead.bytes", Long, "33554432", ReadOnly, atLeast(0), Acts,
			"Maximum bytes that are read ahead from the object store for one consumer of a partition. It applies " +
				"only if it is set."},
		{BackupIntervalMs, Long, "0", ClusterWide, backupIntervalMs, Acts,
			"Milliseconds between two restore points of the continuous backup, from 1000 to 30000. 0 disables the backup " +
				"and deletes its objects. The default is 5000 with firn.object.store. A restore then normally loses at " +
				"most ten seconds."},
		{DefaultUndoMs, Long, "259200000", ClusterWide, between(0, longestUndoMs), Acts,
			"Default of the topic setting firn.undo.ms."},
	}
}
