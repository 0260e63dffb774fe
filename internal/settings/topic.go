package settings

import (
	"fmt"
	"math"
	"slices"
)

// TopicConfig holds the effective settings of one topic. Topic overrides take precedence over broker settings, which
// take precedence over the built-in defaults.
type TopicConfig struct {
	// CleanupCompact and CleanupDelete are true if cleanup.policy includes "compact" and "delete", respectively. If both
	// are false, all records are kept.
	CleanupCompact, CleanupDelete bool
	// CompressionType is the codec in which batches are stored, or "producer" to keep the producer's.
	CompressionType string
	// CompressionGzipLevel, CompressionLZ4Level and CompressionZstdLevel apply when the broker compresses a batch.
	CompressionGzipLevel, CompressionLZ4Level, CompressionZstdLevel int32
	// RetentionMs and RetentionBytes bound the whole log, local and remote; −1 is no limit.
	RetentionMs, RetentionBytes int64
	// LocalRetentionMs and LocalRetentionBytes limit local copies of uploaded segments. −1 is no limit, and −2 means
	// the total retention.
	LocalRetentionMs, LocalRetentionBytes int64
	// SegmentBytes is the size at which a segment is sealed.
	SegmentBytes int64
	// SegmentMs is the timestamp span at which a segment rolls. A random jitter of up to SegmentJitterMs is subtracted.
	SegmentMs, SegmentJitterMs int64
	// SegmentIndexBytes is the maximum size of a segment's offset index. IndexIntervalBytes is the number of log bytes
	// between two index entries.
	SegmentIndexBytes, IndexIntervalBytes int32
	// MaxMessageBytes is the maximum size of a batch as received.
	MaxMessageBytes int32
	// MaxDecompressedMessageBytes is the maximum decompressed size of one record in a compressed batch.
	MaxDecompressedMessageBytes int32
	// MinInsyncReplicas is the ISR size that acks=all requires. The caller must cap it at the number of replicas.
	MinInsyncReplicas int32
	// TimestampTypeLogAppend replaces the producer's timestamps with the broker's.
	TimestampTypeLogAppend bool
	// TimestampBeforeMaxMs and TimestampAfterMaxMs limit how far a producer's timestamp may be behind or ahead of the
	// broker's clock.
	TimestampBeforeMaxMs, TimestampAfterMaxMs int64
	// FlushMessages and FlushMs force a flush after that many records or milliseconds.
	FlushMessages, FlushMs int64
	// FileDeleteDelayMs is the delay between the deletion of a topic and the removal of its files. Unlike in Kafka, it
	// does not apply to individual segments.
	FileDeleteDelayMs int64
	// RemoteStorageEnable uploads sealed segments. RemoteCopyDisable stops uploads, but keeps serving remote segments.
	// RemoteLogDeleteOnDisable deletes the remote data when RemoteStorageEnable is turned off.
	RemoteStorageEnable, RemoteCopyDisable, RemoteLogDeleteOnDisable bool
	// RemoteDelete deletes the topic's objects when the topic is deleted.
	RemoteDelete bool
	// RemotePack compresses the chunks of uploaded segments. UndoMs is how long deleted records can be restored; see also
	// UndoOf.
	RemotePack  bool
	PackColumns bool // chunks are stored in columns
	UndoMs      int64
	// RemoteRollMs, if positive, lowers the broker's firn.tier.roll.ms for this topic.
	RemoteRollMs int64
	// Index lists the terms by which remote segments are indexed, separated by commas.
	Index string
	// DeadLetters lets share groups write dead letters to the topic.
	DeadLetters bool
	// Hold is true if the topic is under a legal hold, which blocks everything that would remove records.
	Hold bool
	// RegistryManaged is true if only the schema registry may write to the topic.
	RegistryManaged bool
	// RemoteCopyLagMs and RemoteCopyLagBytes delay the upload of a sealed segment. There is no delay if one of them is 0,
	// and −1 means the local retention.
	RemoteCopyLagMs, RemoteCopyLagBytes int64
	// UncleanLeaderElection allows a replica that may lack acknowledged records to become the leader.
	UncleanLeaderElection bool
	// Preallocate is Kafka's setting of that name; it has no effect here.
	Preallocate bool
	// DeleteRetentionMs is how long compaction keeps a tombstone.
	DeleteRetentionMs int64
	// MinCompactionLagMs is the minimum age at which a record may be compacted, and MaxCompactionLagMs the age at which
	// its compaction is due.
	MinCompactionLagMs, MaxCompactionLagMs int64
	// MinCleanableDirtyRatio is the fraction of a log that must be uncompacted for the log to be eligible for compaction.
	MinCleanableDirtyRatio float64
	// ThrottledLeaders and ThrottledFollowers are the replicas to which replication throttles apply.
	ThrottledLeaders, ThrottledFollowers ReplicaSet
}

// EffectiveLocalRetentionMs returns LocalRetentionMs, or RetentionMs if LocalRetentionMs is -2.
func (t TopicConfig) EffectiveLocalRetentionMs() int64 {
	if t.LocalRetentionMs == asTotal {
		return t.RetentionMs
	}
	return t.LocalRetentionMs
}

// EffectiveLocalRetentionBytes returns LocalRetentionBytes, or RetentionBytes if LocalRetentionBytes is -2.
func (t TopicConfig) EffectiveLocalRetentionBytes() int64 {
	if t.LocalRetentionBytes == asTotal {
		return t.RetentionBytes
	}
	return t.LocalRetentionBytes
}

const (
	noLimit = -1 // unlimited retention
	asTotal = -2 // local retention equals the total retention
)

// BrokerLookup returns a broker setting's value and whether it was set explicitly.
type BrokerLookup func(name string) (value string, explicit bool)

// NoBroker is a BrokerLookup that reports every setting as unset, so that the built-in defaults apply.
func NoBroker(string) (string, bool) { return "", false }

// ResolveTopic computes a topic's settings from its overrides and the broker's settings. It fails only for a value that
// cannot be parsed, so that an accepted topic always loads. CheckTopicChange does the validation.
//
// Local retention is capped at the total retention, and the lag of uploads at the local retention. Otherwise a broker's
// default for one of them would not fit a topic with a shorter retention.
func ResolveTopic(overrides map[string]string, broker func(name string) (value string, explicit bool)) (
	TopicConfig, error,
) {
	t, err := resolveUncapped(overrides, broker)
	if exceeds(t.LocalRetentionMs, t.RetentionMs) {
		t.LocalRetentionMs = asTotal
	}
	if exceeds(t.LocalRetentionBytes, t.RetentionBytes) {
		t.LocalRetentionBytes = asTotal
	}
	if local := t.EffectiveLocalRetentionMs(); local != noLimit {
		t.RemoteCopyLagMs = min(t.RemoteCopyLagMs, local)
	}
	if local := t.EffectiveLocalRetentionBytes(); local != noLimit {
		t.RemoteCopyLagBytes = min(t.RemoteCopyLagBytes, local)
	}
	return t, err
}

// exceeds reports whether a local retention is longer than the total one.
func exceeds(local, total int64) bool { return total != noLimit && (local == noLimit || local > total) }

func resolveUncapped(overrides map[string]string, broker BrokerLookup) (TopicConfig, error) {
	r := topicReader{overrides: overrides, broker: broker}
	policy := r.list("cleanup.policy")
	t := TopicConfig{
		CleanupCompact:              slices.Contains(policy, "compact"),
		CleanupDelete:               slices.Contains(policy, "delete"),
		CompressionType:             r.text("compression.type"),
		CompressionGzipLevel:        r.int("compression.gzip.level"),
		CompressionLZ4Level:         r.int("compression.lz4.level"),
		CompressionZstdLevel:        r.int("compression.zstd.level"),
		RetentionMs:                 unlimited(r.long("retention.ms")),
		RetentionBytes:              unlimited(r.long("retention.bytes")),
		LocalRetentionMs:            r.long("local.retention.ms"),
		LocalRetentionBytes:         r.long("local.retention.bytes"),
		SegmentBytes:                r.long("segment.bytes"),
		SegmentMs:                   r.long("segment.ms"),
		SegmentJitterMs:             r.long("segment.jitter.ms"),
		SegmentIndexBytes:           r.int("segment.index.bytes"),
		IndexIntervalBytes:          r.int("index.interval.bytes"),
		MaxMessageBytes:             r.int("max.message.bytes"),
		MaxDecompressedMessageBytes: r.int("max.decompressed.message.bytes"),
		MinInsyncReplicas:           r.int("min.insync.replicas"),
		TimestampTypeLogAppend:      r.text("message.timestamp.type") == "LogAppendTime",
		TimestampBeforeMaxMs:        r.long("message.timestamp.before.max.ms"),
		TimestampAfterMaxMs:         r.long("message.timestamp.after.max.ms"),
		FlushMessages:               r.long("flush.messages"),
		FlushMs:                     r.long("flush.ms"),
		FileDeleteDelayMs:           r.long("file.delete.delay.ms"),
		RemoteStorageEnable:         r.boolean("remote.storage.enable"),
		RemoteCopyDisable:           r.boolean("remote.log.copy.disable"),
		RemoteLogDeleteOnDisable:    r.boolean("remote.log.delete.on.disable"),
		RemoteDelete:                r.boolean(remoteDelete),
		RemoteRollMs:                r.long(RemoteRollMs),
		Index:                       r.text(Index),
		UndoMs:                      r.long(UndoMs),
		DeadLetters:                 r.boolean(DeadLetters),
		Hold:                        r.boolean(Hold),
		RegistryManaged:             r.boolean(RegistryManaged),
		RemoteCopyLagMs:             r.long("remote.copy.lag.ms"),
		RemoteCopyLagBytes:          r.long("remote.copy.lag.bytes"),
		UncleanLeaderElection:       r.boolean("unclean.leader.election.enable"),
		Preallocate:                 r.boolean("preallocate"),
		DeleteRetentionMs:           r.long("delete.retention.ms"),
		MinCompactionLagMs:          r.long("min.compaction.lag.ms"),
		MaxCompactionLagMs:          r.long("max.compaction.lag.ms"),
		MinCleanableDirtyRatio:      r.double("min.cleanable.dirty.ratio"),
		ThrottledLeaders:            replicaSet(r.list("leader.replication.throttled.replicas")),
		ThrottledFollowers:          replicaSet(r.list("follower.replication.throttled.replicas")),
	}
	if value, ok := overrides[internalSegmentBytes]; ok && value != "" {
		t.SegmentBytes = r.long(internalSegmentBytes)
	}
	t.RemotePack, t.PackColumns = r.packing(&t)
	// Jitter is subtracted from SegmentMs, so cap it to keep the roll interval from becoming negative.
	t.SegmentJitterMs = min(t.SegmentJitterMs, t.SegmentMs)
	return t, r.err
}

// ResolveReadable is like ResolveTopic, but returns a usable config even with an error, for a topic that must still be
// served. That config ignores the overrides that cannot be parsed, and has unlimited retention, since an ignored
// override may have extended the retention.
func ResolveReadable(overrides map[string]string, broker BrokerLookup) (TopicConfig, error) {
	t, err := ResolveTopic(overrides, broker)
	if err == nil {
		return t, nil
	}
	readable := map[string]string{}
	for name, value := range overrides {
		if _, err := ResolveTopic(map[string]string{name: value}, NoBroker); err == nil {
			readable[name] = value
		}
	}
	t, _ = ResolveTopic(readable, broker)
	t.RetentionMs, t.RetentionBytes, t.LocalRetentionMs, t.LocalRetentionBytes = noLimit, noLimit, noLimit, noLimit
	return t, err
}

// unlimited maps every negative retention value to -1 (no limit), as Kafka does.
func unlimited(n int64) int64 { return max(n, noLimit) }

// topicReader reads topic settings one after the other and keeps the first error.
type topicReader struct {
	overrides map[string]string
	broker    BrokerLookup
	err       error
}

func (r *topicReader) text(name string) string {
	return topicValue(name, r.overrides, r.broker)
}

func (r *topicReader) list(name string) []string { return ParseList(r.text(name)) }

func (r *topicReader) long(name string) int64 {
	n, err := ParseLong(r.text(name))
	r.keep(name, err)
	return n
}

func (r *topicReader) int(name string) int32 {
	n, err := ParseInt(r.text(name))
	r.keep(name, err)
	return n
}

func (r *topicReader) boolean(name string) bool {
	b, err := ParseBool(r.text(name))
	r.keep(name, err)
	return b
}

func (r *topicReader) double(name string) float64 {
	n, err := ParseDouble(r.text(name))
	r.keep(name, err)
	return n
}

func (r *topicReader) keep(name string, err error) {
	if err != nil && r.err == nil {
		r.err = fmt.Errorf("topic setting %s: %w", name, err)
	}
}

// topicValue returns a topic setting's value in its own unit: the override, else the first explicit broker synonym,
// else the default.
func topicValue(name string, overrides map[string]string, broker BrokerLookup) string {
	if value, ok := overrides[name]; ok {
		return value
	}
	setting, _ := topicIndex.lookup(name)
	for _, synonym := range setting.Synonyms {
		if value, explicit := broker(synonym); explicit {
			return convert(value, unitMs(synonym))
		}
	}
	return setting.Default
}

// unitMs returns the factor that converts a broker setting in minutes or hours to milliseconds, or 1 for any other
// setting.
func unitMs(brokerSetting string) int64 {
	switch brokerSetting {
	case "log.retention.minutes":
		return 60_000
	case "log.retention.hours", "log.roll.hours", "log.roll.jitter.hours":
		return 3_600_000
	}
	return 1
}

// convert multiplies the number in value by factor, saturating at math.MaxInt64. A negative number becomes -1 (no
// limit). If factor is 1 or value is not a number, value is returned unchanged.
func convert(value string, factor int64) string {
	if factor == 1 {
		return value
	}
	n, err := ParseLong(value)
	if err != nil {
		return value
	}
	if n < 0 {
		return fmt.Sprint(noLimit)
	}
	if n > math.MaxInt64/factor {
		return fmt.Sprint(int64(math.MaxInt64))
	}
	return fmt.Sprint(n * factor)
}
