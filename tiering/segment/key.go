package segment

import (
	"encoding/hex"
	"fmt"
	"strconv"
	"strings"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/command"
)

const (
	offsetDigits = 20 // as in the names of Kafka's segment files
	epochDigits  = 10 // enough for any int32
	uuidDigits   = 32
	// Length of a key's last path element, without the extension.
	nameLength     = 2*offsetDigits + epochDigits + uuidDigits + len("---")
	endPosition    = offsetDigits + 1
	epochPosition  = endPosition + offsetDigits + 1
	uploadPosition = epochPosition + epochDigits + 1
)

// keyName returns the kind's name, which is both a path element and the extension of its keys.
func (k Kind) keyName() string {
	switch k {
	case KindLeaf:
		return "leaf"
	case KindNode:
		return "node"
	}
	return "seg"
}

// Key identifies a segment or sealed manifest object by its cluster, partition, offset range and upload.
type Key struct {
	Kind        Kind
	ClusterID   kafka.UUID
	Partition   kafka.TopicIDPartition
	BaseOffset  int64 // the range is [BaseOffset, EndOffset)
	EndOffset   int64
	LeaderEpoch kafka.LeaderEpoch
	UploadID    kafka.UUID
}

// KeyOf returns the object key of a manifest's segment entry. clusterID is the cluster that wrote the object.
func KeyOf(clusterID kafka.UUID, tp kafka.TopicIDPartition, entry command.SegmentEntry) Key {
	return KeyOfItem(clusterID, tp, entry)
}

// KeyOfItem returns the object key of a manifest item. clusterID is the cluster that wrote the object.
func KeyOfItem(clusterID kafka.UUID, tp kafka.TopicIDPartition, item command.Item) Key {
	s := item.Summary()
	return Key{Kind: KindSegment + Kind(s.Level), ClusterID: clusterID, Partition: tp, BaseOffset: s.BaseOffset,
		EndOffset: s.EndOffset, LeaderEpoch: s.LeaderEpoch, UploadID: s.UploadID}
}

// String returns the object key, without the store's own prefix.
func (k Key) String() string {
	return fmt.Sprintf("%s%020d-%020d-%010d-%s.%s", KindPrefix(k.ClusterID, k.Partition, k.Kind), k.BaseOffset,
		k.EndOffset, k.LeaderEpoch, k.UploadID.Hex(), k.Kind.keyName())
}

// TopicPrefix returns the key prefix of the segments and manifest objects that a cluster writes for a topic.
func TopicPrefix(clusterID kafka.UUID, topic kafka.TopicID) string {
	return clusterID.Hex() + "/" + topic.Hex() + "/"
}

// Prefix returns the key prefix of a partition's segment objects.
func Prefix(clusterID kafka.UUID, tp kafka.TopicIDPartition) string {
	return KindPrefix(clusterID, tp, KindSegment)
}

// KindPrefix returns the key prefix of a partition's objects of one kind.
func KindPrefix(clusterID kafka.UUID, tp kafka.TopicIDPartition, kind Kind) string {
	return TopicPrefix(clusterID, tp.ID) + strconv.Itoa(int(tp.Partition)) + "/" + kind.keyName() + "/"
}

// StartAfter returns the start-after key for listing the segments whose base offset is at least offset.
func StartAfter(clusterID kafka.UUID, tp kafka.TopicIDPartition, offset int64) string {
	return StartAfterIn(Prefix(clusterID, tp), offset)
}

// StartAfterIn is like StartAfter, but takes a prefix returned by KindPrefix.
func StartAfterIn(prefix string, offset int64) string { return fmt.Sprintf("%s%020d", prefix, offset) }

// ParseKey parses an object key. It accepts only the exact format of Key.String, so that no two strings denote the same
// object.
func ParseKey(text string) (Key, error) {
	key, ok := parseKey(text)
	if !ok || key.String() != text {
		return Key{}, fmt.Errorf("%q is not the key of a partition's object", text)
	}
	return key, nil
}

// parseKey parses a key's fields. It accepts some non-canonical forms, which ParseKey then rejects.
func parseKey(text string) (key Key, ok bool) {
	parts := strings.Split(text, "/")
	if len(parts) != 5 || len(parts[4]) < nameLength {
		return Key{}, false
	}
	name := parts[4]
	for kind := KindSegment; kind <= KindNode; kind++ {
		if parts[3] == kind.keyName() {
			key.Kind = kind
		}
	}
	ok = parseUUID(&key.ClusterID, parts[0]) && parseUUID(&key.Partition.ID, parts[1])
	partition, err := strconv.ParseInt(parts[2], 10, 32)
	base, baseErr := strconv.ParseInt(name[:offsetDigits], 10, 64)
	end, endErr := strconv.ParseInt(name[endPosition:][:offsetDigits], 10, 64)
	epoch, epochErr := strconv.ParseInt(name[epochPosition:][:epochDigits], 10, 32)
	ok = ok && parseUUID(&key.UploadID, name[uploadPosition:][:uuidDigits])
	for _, err := range []error{err, baseErr, endErr, epochErr} {
		ok = ok && err == nil
	}
	key.Partition.Partition, key.BaseOffset, key.EndOffset = int32(partition), base, end
	key.LeaderEpoch = kafka.LeaderEpoch(epoch)
	return key, ok && key.Kind != 0 && partition >= 0 && base >= 0 && end > base && epoch >= 0
}

func parseUUID(id *kafka.UUID, digits string) bool {
	if len(digits) != uuidDigits {
		return false
	}
	_, err := hex.Decode(id[:], []byte(digits))
	return err == nil
}
