package records

import (
	"fmt"

	"github.com/twmb/franz-go/pkg/kbin"

	"github.com/firnlog/firn/internal/kafka"
)

// Kind is the record type: the int16 at the start of a key.
type Kind int16

// The record types of offsets, classic groups and consumer groups. See share.go and streams.go for the others.
const (
	LegacyOffsetCommit        Kind = 0 // the same key as OffsetCommit, written before Kafka 0.8.2
	OffsetCommit              Kind = 1 // a committed offset
	GroupMetadata             Kind = 2 // a group of the classic protocol with its members
	ConsumerMetadata          Kind = 3 // the epoch of a KIP-848 group
	ConsumerPartitions        Kind = 4 // the group's topic metadata; Kafka 4.1 and later write only tombstones
	ConsumerMember            Kind = 5 // a member's subscription
	ConsumerTarget            Kind = 6 // the epoch of the target assignment
	ConsumerTargetMember      Kind = 7 // the target assignment of a member
	ConsumerCurrentMember     Kind = 8 // a member's current assignment and epoch
	ConsumerRegularExpression Kind = 16
)

// Key is the key of a record. Which fields it has depends on the kind.
type Key struct {
	Kind      Kind
	Group     string
	Topic     string        // set for OffsetCommit
	TopicID   kafka.TopicID // set for ShareState
	Partition int32         // set for OffsetCommit and ShareState
	Member    string        // set for the per-member kinds
	Regex     string        // set for ConsumerRegularExpression
}

// Append appends the encoded key. Its strings must not exceed wirestring.MaxBytes, which holds for those of a request
// and for the group ids that coordinator.Runtime.Find accepts.
func (k Key) Append(dst []byte) []byte {
	dst = kbin.AppendString(kbin.AppendInt16(dst, int16(k.Kind)), k.Group)
	switch k.Kind {
	case LegacyOffsetCommit, OffsetCommit:
		dst = kbin.AppendInt32(kbin.AppendString(dst, k.Topic), k.Partition)
	case ConsumerMember, ConsumerTargetMember, ConsumerCurrentMember:
		dst = kbin.AppendString(dst, k.Member)
	case StreamsMember, StreamsTargetMember, StreamsCurrentMember:
		dst = kbin.AppendString(dst, k.Member)
	case ConsumerRegularExpression:
		dst = kbin.AppendString(dst, k.Regex)
	case ShareMember, ShareTargetMember, ShareCurrentMember:
		dst = kbin.AppendString(dst, k.Member)
	case ShareState:
		dst = kbin.AppendInt32(kbin.AppendUuid(dst, k.TopicID), k.Partition)
	}
	return dst
}

// Encode returns the encoded key.
func (k Key) Encode() []byte { return k.Append(nil) }

// ParseKey decodes a key. For an unknown kind, it sets only Kind and returns no error.
func ParseKey(encoded []byte) (Key, error) {
	b := kbin.Reader{Src: encoded}
	key := Key{Kind: Kind(b.Int16())}
	if !key.Kind.known() {
		return key, damaged("key", &b)
	}
	key.Group = b.String()
	switch key.Kind {
	case LegacyOffsetCommit, OffsetCommit:
		key.Topic, key.Partition = b.String(), b.Int32()
	case ConsumerMember, ConsumerTargetMember, ConsumerCurrentMember:
		key.Member = b.String()
	case StreamsMember, StreamsTargetMember, StreamsCurrentMember:
		key.Member = b.String()
	case ConsumerRegularExpression:
		key.Regex = b.String()
	case ShareMember, ShareTargetMember, ShareCurrentMember:
		key.Member = b.String()
	case ShareState:
		key.TopicID, key.Partition = b.Uuid(), b.Int32()
	}
	return key, damaged("key", &b)
}

func (k Kind) known() bool {
	return k >= LegacyOffsetCommit && k <= ConsumerCurrentMember || k == ConsumerRegularExpression ||
		k.ofStreams() || k.ofShareGroup()
}

// Prefix returns the key prefix shared by all records of a kind.
func Prefix(kind Kind) []byte { return kbin.AppendInt16(nil, int16(kind)) }

// GroupPrefix returns the key prefix shared by one group's records of a kind.
func GroupPrefix(kind Kind, group string) []byte { return kbin.AppendString(Prefix(kind), group) }

// TopicPrefix returns the key prefix shared by one group's committed offsets in a topic.
func TopicPrefix(group, topic string) []byte {
	return kbin.AppendString(GroupPrefix(OffsetCommit, group), topic)
}

// damaged returns an error if the reader has run out of input.
func damaged(what string, b *kbin.Reader) error {
	if !b.Ok() {
		return fmt.Errorf("a %s in __consumer_offsets is truncated", what)
	}
	return nil
}
