package kafka

import (
	"bytes"
	"cmp"
	"crypto/rand"
	"encoding/base64"
	"encoding/hex"
	"fmt"
	"strconv"
)

// BrokerID identifies a broker of the cluster (node.id). −1 means none.
type BrokerID int32

// NoBroker means no broker, for example as the leader of an offline partition.
const NoBroker BrokerID = -1

// BrokerNumbers returns broker ids as Kafka's messages and the JSON API have them. The result is never nil.
func BrokerNumbers(ids []BrokerID) []int32 {
	numbers := make([]int32, len(ids))
	for i, id := range ids {
		numbers[i] = int32(id)
	}
	return numbers
}

// LeaderEpoch is a partition's leader epoch (KIP-101), which increases with each change of leader. −1 means unknown.
type LeaderEpoch int32

// NoLeaderEpoch stands for an unknown or absent leader epoch.
const NoLeaderEpoch LeaderEpoch = -1

// UUID is a 128-bit Kafka identifier, such as a cluster id or directory id. Its text form is URL-safe base64 without
// padding.
type UUID [16]byte

// TopicID uniquely identifies a topic (KIP-516). A topic that is recreated under the same name gets a new id.
type TopicID = UUID

// LostDirectory returns the id that Kafka reserves for the log directory of a replica whose log is lost (KIP-858). No
// broker has that directory.
func LostDirectory() UUID { return UUID{15: 1} }

// NewUUID returns a random id. Its text never starts with a dash, which Kafka's tools would parse as an option.
func NewUUID() UUID {
	for {
		var id UUID
		_, _ = rand.Read(id[:]) // never fails: crypto/rand ends the process instead
		if id.String()[0] != '-' {
			return id
		}
	}
}

// ParseUUID parses an id in Kafka's 22-character base64 form.
func ParseUUID(text string) (UUID, error) {
	var id UUID
	raw, err := base64.RawURLEncoding.DecodeString(text)
	if err != nil || len(raw) != len(id) {
		return id, fmt.Errorf("%q is not a Kafka id: expected 22 characters of URL-safe base64", text)
	}
	copy(id[:], raw)
	return id, nil
}

// String returns the id in Kafka's 22-character base64 form.
func (id UUID) String() string { return base64.RawURLEncoding.EncodeToString(id[:]) }

// Hex returns the id as 32 hexadecimal digits. Object keys use this form, because they must not depend on letter case.
func (id UUID) Hex() string { return hex.EncodeToString(id[:]) }

// IsZero reports whether the id is unset. In a request, a zero topic id means that the topic is identified by name.
func (id UUID) IsZero() bool { return id == UUID{} }

// TopicPartition names a partition by its topic's name.
type TopicPartition struct {
	Topic     string
	Partition int32
}

// String returns topic-partition, which is also the name of the partition's directory.
func (tp TopicPartition) String() string {
	return tp.Topic + "-" + strconv.Itoa(int(tp.Partition))
}

// Compare orders partitions by topic name and number.
func (tp TopicPartition) Compare(other TopicPartition) int {
	return cmp.Or(cmp.Compare(tp.Topic, other.Topic), cmp.Compare(tp.Partition, other.Partition))
}

// ByTopic groups the numbers of partitions by their topic.
func ByTopic(partitions []TopicPartition) map[string][]int32 {
	numbers := map[string][]int32{}
	for _, tp := range partitions {
		numbers[tp.Topic] = append(numbers[tp.Topic], tp.Partition)
	}
	return numbers
}

// TopicIDPartition identifies a partition by topic id, so that it cannot refer to a recreated topic of the same name.
type TopicIDPartition struct {
	ID        TopicID
	Partition int32
}

// String formats the partition as id:partition.
func (tp TopicIDPartition) String() string {
	return tp.ID.String() + ":" + strconv.Itoa(int(tp.Partition))
}

// Compare orders partitions by topic id and number.
func (tp TopicIDPartition) Compare(other TopicIDPartition) int {
	return cmp.Or(bytes.Compare(tp.ID[:], other.ID[:]), cmp.Compare(tp.Partition, other.Partition))
}
