package settings

import "slices"

// Topic lists every setting of a topic, sorted by name.
func Topic() []Setting { return slices.Clone(topicIndex.rows) }

// LookupTopic finds a topic setting by its exact name.
func LookupTopic(name string) (Setting, bool) { return topicIndex.lookup(name) }

// topicIndex holds the topic settings. It is immutable.
var topicIndex = newIndex(topicSettings())

func topicSettings() []Setting {
	var settings []Setting
	for _, r := range slices.Concat(topicRows(), topicOwnRows(), topicExportRows(), locationRows()) {
		s := r.setting()
		s.ReadOnly = false
		s.Synonyms = brokerSynonyms(s.Name)
		if s.Own() {
			s.KafkaDefault = nil
		}
		s.Internal = s.Own() || s.Name == internalSegmentBytes
		settings = append(settings, s)
	}
	return settings
}

// internalSegmentBytes is a setting for tests that overrides segment.bytes and is exempt from its minimum.
const internalSegmentBytes = "internal.segment.bytes"

// remoteDelete is the topic setting that controls whether deleting a topic also deletes its objects from the bucket.
const remoteDelete = Prefix + "remote.delete"

// brokerSynonyms returns the broker settings that a topic setting inherits from, in order of precedence.
func brokerSynonyms(topicSetting string) []string {
	switch topicSetting {
	case "cleanup.policy", "index.interval.bytes", "message.timestamp.after.max.ms", "message.timestamp.before.max.ms",
		"message.timestamp.type", "preallocate", "retention.bytes", "segment.bytes", "local.retention.bytes",
		"local.retention.ms", "remote.copy.lag.bytes", "remote.copy.lag.ms":
		return []string{"log." + topicSetting}
	case "compression.gzip.level", "compression.lz4.level", "compression.type", "compression.zstd.level",
		"max.decompressed.message.bytes", "min.insync.replicas", "unclean.leader.election.enable":
		return []string{topicSetting}
	case "delete.retention.ms", "max.compaction.lag.ms", "min.compaction.lag.ms":
		return []string{"log.cleaner." + topicSetting}
	case UndoMs:
		return []string{DefaultUndoMs}
	case "file.delete.delay.ms":
		return []string{"log.segment.delete.delay.ms"}
	case "flush.messages":
		return []string{"log.flush.interval.messages"}
	case "flush.ms":
		return []string{"log.flush.interval.ms", "log.flush.scheduler.interval.ms"}
	case "max.message.bytes":
		return []string{"message.max.bytes"}
	case "min.cleanable.dirty.ratio":
		return []string{"log.cleaner.min.cleanable.ratio"}
	case "retention.ms":
		return []string{"log.retention.ms", "log.retention.minutes", "log.retention.hours"}
	case "segment.index.bytes":
		return []string{"log.index.size.max.bytes"}
	case "segment.jitter.ms":
		return []string{"log.roll.jitter.ms", "log.roll.jitter.hours"}
	case "segment.ms":
		return []string{"log.roll.ms", "log.roll.hours"}
	}
	return nil
}

func topicRows() []row {
	return slices.Concat(topicRetentionRows(), topicSegmentRows(), topicMessageRows(), topicOtherRows())
}

func topicRetentionRows() []row {
	return []row{
		{"cleanup.policy", List, "delete", ClusterWide, listOf("compact", "delete"), Acts,
			"delete removes segments past retention. compact keeps the latest record of each key, and rejects records without " +
				"a key. Empty keeps everything."},
		{"retention.ms", Long, "604800000", ClusterWide, atLeast(-1), Acts,
			"Milliseconds after which a record may be deleted, by its timestamp; -1 keeps it forever."},
		{"retention.bytes", Long, "-1", ClusterWide, nil, Acts,
			"Maximum bytes of a partition, local and remote together, before its oldest segments are deleted; -1 is no limit."},
		{"local.retention.ms", Long, "-2", ClusterWide, atLeast(-2), Acts,
			"Milliseconds after which the local copy of an uploaded segment may be deleted; -2 uses retention.ms, and -1 " +
				"keeps it. A disk that is short of space evicts it earlier (firn.tier.eviction.enable)."},
		{"local.retention.bytes", Long, "-2", ClusterWide, atLeast(-2), Acts,
			"Bytes of a partition that stay on the local disk after they are uploaded; -2 uses retention.bytes, and -1 is no " +
				"limit."},
		{"file.delete.delay.ms", Long, "60000", ClusterWide, atLeast(0), Acts,
			"Milliseconds between the deletion of a topic and the removal of its files. Files of individual segments are " +
				"removed immediately, since readers hold them open."},
		{"delete.retention.ms", Long, "86400000", ClusterWide, atLeast(0), Acts,
			"Milliseconds that compaction keeps a tombstone."},
		{"min.cleanable.dirty.ratio", Double, "0.5", ClusterWide, fraction(1), Acts,
			"Minimum dirty ratio at which a log is compacted."},
		{"min.compaction.lag.ms", Long, "0", ClusterWide, atLeast(0), Acts,
			"Minimum milliseconds before a record may be compacted."},
		{"max.compaction.lag.ms", Long, "9223372036854775807", ClusterWide, atLeast(1), Acts,
			"Maximum milliseconds before a record is compacted."},
		{"remote.storage.enable", Boolean, "false", ClusterWide, nil, Acts,
			"Whether the topic uses tiered storage: sealed segments are uploaded to the object store and read from there."},
		{"remote.log.copy.disable", Boolean, "false", ClusterWide, nil, Acts,
			"Whether uploads are stopped. Existing remote segments are still served."},
		{"remote.log.delete.on.disable", Boolean, "false", ClusterWide, nil, Acts,
			"Whether remote.storage.enable may be disabled, which deletes the records beyond local.retention.*, and the " +
				"remote segments once every replica has the others."},
		{"remote.copy.lag.ms", Long, "0", ClusterWide, atLeast(-1), Acts,
			"Milliseconds after its latest record before a sealed segment may be uploaded; -1 uses local.retention.ms."},
		{"remote.copy.lag.bytes", Long, "-1", ClusterWide, atLeast(-1), Acts,
			"Bytes of newer data before a sealed segment may be uploaded; -1 uses local.retention.bytes."},
		{remoteDelete, Boolean, "true", ClusterWide, nil, Acts,
			"Whether deleting the topic deletes its objects from the object store."},
	}
}

func topicOwnRows() []row {
	return []row{
		{UndoMs, Long, "259200000", ClusterWide, between(0, longestUndoMs), Acts,
			"Maximum milliseconds for which a deleted tiered topic, or its removed records, can be brought back; 0 disables " +
				"undo, which is the default for topics named *-repartition. With 0, retention also does not wait for the topic's " +
				"table."},
		{Hold, Boolean, "false", ClusterWide, nil, Acts,
			"Whether the topic is under a legal hold, which stops everything that would remove its records."},
		{RegistryManaged, Boolean, "false", ClusterWide, nil, Acts,
			"Set on _schemas by a write through the schema registry. While it is true, clients cannot write to the topic " +
				"or delete it. Setting it to false requires Alter on the cluster."},
		{RegistryLastID, Long, "0", ClusterWide, atLeast(0), Acts,
			"The highest id that the schema registry has assigned. Only the registry sets it."},
		{RegistryCheckpointedID, Long, "0", ClusterWide, atLeast(0), Acts,
			"A value of firn.registry.last.id that is known to be in the bucket. Only the registry sets it."},
		{RemoteRollMs, Long, "-1", ClusterWide, rollMs, Acts,
			"Lowers firn.tier.roll.ms for this topic, so that its records reach the bucket and read replicas sooner. At " +
				"least 1000; -1 uses the broker's value."},
		{RemotePack, String, "true", ClusterWide, oneOfAnyCase("true", "false", PackZstd, PackColumns), Acts,
			"How uploads compress segments: `zstd`; `columns`, which is smaller and slower; or `false`. `true` chooses " +
				"columns if the topic keeps records for 90 days or more, and otherwise zstd."},
		{Index, List, "", ClusterWide, indexTerms, Acts,
			"What remote segments are indexed by, so that a search for an exact value skips most of them: `key`, " +
				"`header:NAME` and `value:FIELD`. Adding an entry downloads the existing segments once."},
	}
}

func topicSegmentRows() []row {
	return []row{
		{"segment.bytes", Int, "1073741824", ClusterWide, atLeast(1 << 20), Acts,
			"Size in bytes at which a segment is rolled."},
		{internalSegmentBytes, Int, null, ClusterWide, atLeast(1), Acts,
			"Replaces segment.bytes, without its lower limit. For tests."},
		{"segment.ms", Long, "604800000", ClusterWide, atLeast(1), Acts,
			"Milliseconds of record time that a segment may span before it is rolled."},
		{"segment.jitter.ms", Long, "0", ClusterWide, atLeast(0), Acts,
			"Maximum random jitter subtracted from segment.ms, so that many partitions do not roll at once."},
		{"segment.index.bytes", Int, "10485760", ClusterWide, atLeast(4), Acts,
			"Size at which the offset index is full and its segment is rolled."},
		{"index.interval.bytes", Int, "4096", ClusterWide, atLeast(0), Acts,
			"Bytes of log between two index entries."},
		{"flush.messages", Long, "9223372036854775807", ClusterWide, atLeast(1), Acts,
			"Number of records after which a log is flushed to disk."},
		{"flush.ms", Long, "9223372036854775807", ClusterWide, atLeast(0), Acts,
			"Milliseconds after which a log is flushed to disk."},
		{"preallocate", Boolean, "false", ClusterWide, nil, NoEffect, ""},
	}
}

func topicMessageRows() []row {
	return []row{
		{"compression.type", String, "producer", ClusterWide,
			oneOf("uncompressed", "zstd", "lz4", "snappy", "gzip", "producer"), Acts,
			"The codec in which batches are stored; producer keeps the producer's codec."},
		{"compression.gzip.level", Int, "-1", ClusterWide, gzipLevel, Acts,
			"Level when the broker compresses with gzip, 1 to 9; -1 is the codec's default."},
		{"compression.lz4.level", Int, "9", ClusterWide, between(1, 17), Acts,
			"Level when the broker compresses with lz4: 9 is the fast algorithm, and all others use the high-compression one, " +
				"which tries up to 2^(level-1) earlier positions for each match."},
		{"compression.zstd.level", Int, "3", ClusterWide, between(-131072, 22), Acts,
			"Level when the broker compresses with zstd, in four steps: up to 2 (including negative levels), 3 to 5 (and 0, " +
				"zstd's default), 6 to 9, and 10 to 22."},
		{"max.message.bytes", Int, "1048588", ClusterWide, atLeast(0), Acts,
			"Maximum size of a record batch, after the producer's compression."},
		{"max.decompressed.message.bytes", Int, "2147483639", ClusterWide, between(1, 2147483639), Acts,
			"Maximum decompressed size of a record in a compressed batch. A larger one is rejected with INVALID_RECORD before " +
				"it is decompressed. Stored records stay readable, also by timestamp."},
		{"message.timestamp.type", String, "CreateTime", ClusterWide, oneOf("CreateTime", "LogAppendTime"), Acts,
			"Whether a record's timestamp is the producer's or the broker's."},
		{"message.timestamp.before.max.ms", Long, "9223372036854775807", ClusterWide, atLeast(0), Acts,
			"Maximum milliseconds by which a CreateTime timestamp may be behind the broker's clock."},
		{"message.timestamp.after.max.ms", Long, "3600000", ClusterWide, atLeast(0), Acts,
			"Maximum milliseconds by which a CreateTime timestamp may be ahead of the broker's clock."},
	}
}

func topicOtherRows() []row {
	return []row{
		{"min.insync.replicas", Int, "1", ClusterWide, atLeast(1), Acts,
			"Minimum in-sync replicas for a produce request with acks=all, capped at the number of replicas. The default is " +
				"2 with three or more replicas."},
		{"unclean.leader.election.enable", Boolean, "false", ClusterWide, nil, Acts,
			"Whether a replica that lacks acknowledged records may become the leader."},
		{"leader.replication.throttled.replicas", List, "", ClusterWide, throttledReplicas, Acts,
			"Replicas (partition:broker, or *) whose traffic the leader throttles."},
		{"follower.replication.throttled.replicas", List, "", ClusterWide, throttledReplicas, Acts,
			"Replicas (partition:broker, or *) whose traffic the follower throttles."},
		{"errors.deadletterqueue.group.enable", Boolean, "false", ClusterWide, nil, Acts,
			"Whether share groups may write dead letters to the topic."},
	}
}
