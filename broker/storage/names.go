package storage

import (
	"fmt"
	"path"
	"strconv"
	"strings"

	"github.com/firnlog/firn/internal/kafka"
)

// File names and suffixes in log directories and partition directories. Most are the same as in Kafka.
const (
	logSuffix         = ".log"
	offsetIndexSuffix = ".index"
	timeIndexSuffix   = ".timeindex"
	txnIndexSuffix    = ".txnindex"
	snapshotSuffix    = ".snapshot"
	deletedFileSuffix = ".deleted"
	cleanedSuffix     = ".cleaned" // appended to the file names of a segment rewrite that is not yet committed
	deletedDirSuffix  = "-delete"
	strayDirSuffix    = "-stray"
	futureDirSuffix   = "-future"
	damagedDirSuffix  = "-damaged" // not used by Kafka
	lostDirSuffix     = "-lost" + damagedDirSuffix

	epochFileName      = "leader-epoch-checkpoint"
	metadataFileName   = "partition.metadata"
	metaPropertiesName = "meta.properties"
	cleanMarkerName    = ".kafka_cleanshutdown"
	lockFileName       = ".lock"

	truncatedMarkerName = ".firn_truncated"
	tornMarkerName      = ".firn_torn"
	firstEpochName      = ".firn_first_epoch"
	journalPrefix       = ".firn_journal_"    // followed by 0 or 1
	generationPrefix    = ".firn_generation_" // followed by the id in hexadecimal

	offsetDigits   = 20
	maxDirNameSize = 255 // the limit of most file systems
)

// rewrittenSuffixes lists the files that a rewrite writes, the log file first. segmentSuffixes lists all files of a
// segment.
var (
	rewrittenSuffixes = []string{logSuffix, offsetIndexSuffix, timeIndexSuffix, txnIndexSuffix}
	segmentSuffixes   = append(rewrittenSuffixes[:len(rewrittenSuffixes):len(rewrittenSuffixes)], snapshotSuffix)
)

// segmentPath returns the path of the segment file with a base offset and suffix.
func segmentPath(dir string, baseOffset int64, suffix string) string {
	return path.Join(dir, fmt.Sprintf("%0*d%s", offsetDigits, baseOffset, suffix))
}

// parseSegmentName parses the base offset from the name of a segment file with the given suffix.
func parseSegmentName(name, suffix string) (baseOffset int64, ok bool) {
	digits, found := strings.CutSuffix(name, suffix)
	if !found || len(digits) != offsetDigits {
		return 0, false
	}
	baseOffset, err := strconv.ParseInt(digits, 10, 64)
	return baseOffset, err == nil && baseOffset >= 0
}

// parsePartitionDirName parses a directory name of the form topic-partition.
func parsePartitionDirName(name string) (kafka.TopicPartition, bool) {
	dash := strings.LastIndexByte(name, '-')
	if dash <= 0 {
		return kafka.TopicPartition{}, false
	}
	partition, err := strconv.ParseInt(name[dash+1:], 10, 32)
	if err != nil || partition < 0 || name[dash+1:] != strconv.FormatInt(partition, 10) {
		return kafka.TopicPartition{}, false
	}
	return kafka.TopicPartition{Topic: name[:dash], Partition: int32(partition)}, true
}

// parseAnyDirName is like parsePartitionDirName, but also accepts a result of asideName.
func parseAnyDirName(name string) (kafka.TopicPartition, bool) {
	if tp, plain := parsePartitionDirName(name); plain {
		return tp, true
	}
	return parsePartitionDirName(name[:max(strings.LastIndexByte(name, '.'), 0)])
}

// asideName returns the name for a partition directory that is not in service: topic-partition.uuid-suffix. As in
// Kafka, the topic is shortened if the name would be too long.
func asideName(tp kafka.TopicPartition, unique kafka.UUID, suffix string) string {
	rest := fmt.Sprintf("-%d.%s%s", tp.Partition, unique.Hex(), suffix)
	return tp.Topic[:min(len(tp.Topic), maxDirNameSize-len(rest))] + rest
}
