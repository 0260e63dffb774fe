package records

import (
	"fmt"

	"github.com/twmb/franz-go/pkg/kbin"

	"github.com/firnlog/firn/internal/kafka"
)

// valueVersion is the version of all record values defined in this package. They use the flexible encoding, and unknown
// tagged fields are ignored.
const valueVersion int16 = 0

// TopicPartitions lists the partitions of one topic in a stored assignment.
type TopicPartitions struct {
	TopicID    kafka.TopicID
	Partitions []int32
	// Epochs holds, for each partition, the epoch in which the member got it (tag 0). It is set only in current
	// assignments written by Kafka 4.4 or firn.
	Epochs []int32
}

// ConsumerMetadataValue is the value of a ConsumerMetadata record, which holds a consumer group's epoch.
type ConsumerMetadataValue struct {
	Epoch        int32
	MetadataHash int64 // hash of the subscribed topics' metadata (tag 0); 0 if it is unknown
}

// ConsumerMemberValue is the value of a ConsumerMember record, which holds a member's identity and subscription.
type ConsumerMemberValue struct {
	InstanceID         *string
	RackID             *string
	ClientID           string
	ClientHost         string
	Topics             []string
	Regex              *string
	RebalanceTimeoutMs int32
	ServerAssignor     *string
	Classic            *ClassicMember // set if the member uses the classic protocol (tag 0)
}

// ClassicMember holds the additional fields stored for a classic protocol member of a KIP-848 group.
type ClassicMember struct {
	SessionTimeoutMs int32
	Protocols        []ClassicProtocol
}

// ClassicProtocol is an assignor that a classic member supports, with the member's metadata for that assignor.
type ClassicProtocol struct {
	Name     string
	Metadata []byte
}

// ConsumerTargetValue is the value of a ConsumerTarget record, which holds the epoch of the target assignment.
type ConsumerTargetValue struct {
	Epoch       int32
	TimestampMs int64 // when the target assignment was computed or the group became empty (tag 0); 0 if unknown
}

// ConsumerTargetMemberValue is the value of a ConsumerTargetMember record, which holds a member's target assignment.
type ConsumerTargetMemberValue struct{ Assigned []TopicPartitions }

// ConsumerCurrentMemberValue is the value of a ConsumerCurrentMember record, which holds a member's epoch and current
// assignment.
type ConsumerCurrentMemberValue struct {
	Epoch             int32
	PreviousEpoch     int32
	State             int8 // as Kafka numbers them: 0 stable, 1 unrevoked partitions, 2 unreleased partitions
	Assigned          []TopicPartitions
	PendingRevocation []TopicPartitions
}

// ConsumerRegularExpressionValue is the value of a ConsumerRegularExpression record, which holds the topics that the
// expression matched.
type ConsumerRegularExpressionValue struct {
	Topics      []string
	Version     int64 // in Kafka, the metadata version that the expression was matched against; firn writes 0
	TimestampMs int64
}

// Append appends the encoded value.
func (v *ConsumerMetadataValue) Append(dst []byte) []byte {
	dst = kbin.AppendInt32(appendVersion(dst), v.Epoch)
	return appendTaggedInt64(dst, v.MetadataHash)
}

// Parse reads the value.
func (v *ConsumerMetadataValue) Parse(encoded []byte) error {
	return parse(encoded, func(b *kbin.Reader) {
		*v = ConsumerMetadataValue{Epoch: b.Int32()}
		tags(b, func(tag *kbin.Reader) { v.MetadataHash = tag.Int64() })
	})
}

// Append appends the encoded value.
func (v *ConsumerMemberValue) Append(dst []byte) []byte {
	dst = appendNullableString(appendVersion(dst), v.InstanceID)
	dst = appendNullableString(dst, v.RackID)
	dst = appendString(dst, v.ClientID)
	dst = appendString(dst, v.ClientHost)
	dst = appendStrings(dst, v.Topics)
	dst = appendNullableString(dst, v.Regex)
	dst = kbin.AppendInt32(dst, v.RebalanceTimeoutMs)
	dst = appendNullableString(dst, v.ServerAssignor)
	if v.Classic == nil {
		return appendTags(dst, nil)
	}
	const present = 1 // a nullable struct is encoded as a presence byte followed by its fields
	return appendTags(dst, v.Classic.append([]byte{present}))
}

// Parse reads the value.
func (v *ConsumerMemberValue) Parse(encoded []byte) error {
	return parse(encoded, func(b *kbin.Reader) {
		*v = ConsumerMemberValue{
			InstanceID: b.CompactNullableString(), RackID: b.CompactNullableString(),
			ClientID: b.CompactString(), ClientHost: b.CompactString(),
			Topics: parseStrings(b), Regex: b.CompactNullableString(),
			RebalanceTimeoutMs: b.Int32(), ServerAssignor: b.CompactNullableString(),
		}
		tags(b, func(tag *kbin.Reader) {
			if tag.Uvarint() != 0 {
				v.Classic = parseClassicMember(tag)
			}
		})
	})
}

func (m *ClassicMember) append(dst []byte) []byte {
	dst = kbin.AppendInt32(dst, m.SessionTimeoutMs)
	dst = kbin.AppendCompactArrayLen(dst, len(m.Protocols))
	for _, protocol := range m.Protocols {
		dst = appendString(dst, protocol.Name)
		dst = appendTags(kbin.AppendCompactBytes(dst, protocol.Metadata), nil)
	}
	return appendTags(dst, nil)
}

func parseClassicMember(b *kbin.Reader) *ClassicMember {
	m := &ClassicMember{SessionTimeoutMs: b.Int32()}
	for range b.CompactArrayLen() {
		protocol := ClassicProtocol{Name: b.CompactString(), Metadata: b.CompactBytes()}
		tags(b, nil)
		m.Protocols = append(m.Protocols, protocol)
	}
	tags(b, nil)
	return m
}

// Append appends the encoded value.
func (v *ConsumerTargetValue) Append(dst []byte) []byte {
	dst = kbin.AppendInt32(appendVersion(dst), v.Epoch)
	return appendTaggedInt64(dst, v.TimestampMs)
}

// Parse reads the value.
func (v *ConsumerTargetValue) Parse(encoded []byte) error {
	return parse(encoded, func(b *kbin.Reader) {
		*v = ConsumerTargetValue{Epoch: b.Int32()}
		tags(b, func(tag *kbin.Reader) { v.TimestampMs = tag.Int64() })
	})
}

// Append appends the encoded value.
func (v *ConsumerTargetMemberValue) Append(dst []byte) []byte {
	return appendTags(appendPartitions(appendVersion(dst), v.Assigned), nil)
}

// Parse reads the value.
func (v *ConsumerTargetMemberValue) Parse(encoded []byte) error {
	return parse(encoded, func(b *kbin.Reader) {
		*v = ConsumerTargetMemberValue{Assigned: parsePartitions(b)}
		tags(b, nil)
	})
}

// Append appends the encoded value.
func (v *ConsumerCurrentMemberValue) Append(dst []byte) []byte {
	dst = kbin.AppendInt32(appendVersion(dst), v.Epoch)
	dst = kbin.AppendInt32(dst, v.PreviousEpoch)
	dst = kbin.AppendInt8(dst, v.State)
	dst = appendPartitions(dst, v.Assigned)
	return appendTags(appendPartitions(dst, v.PendingRevocation), nil)
}

// Parse reads the value.
func (v *ConsumerCurrentMemberValue) Parse(encoded []byte) error {
	return parse(encoded, func(b *kbin.Reader) {
		*v = ConsumerCurrentMemberValue{
			Epoch: b.Int32(), PreviousEpoch: b.Int32(), State: b.Int8(),
			Assigned: parsePartitions(b), PendingRevocation: parsePartitions(b),
		}
		tags(b, nil)
	})
}

// Append appends the encoded value.
func (v *ConsumerRegularExpressionValue) Append(dst []byte) []byte {
	dst = kbin.AppendInt64(appendStrings(appendVersion(dst), v.Topics), v.Version)
	return appendTags(kbin.AppendInt64(dst, v.TimestampMs), nil)
}

// Parse reads the value.
func (v *ConsumerRegularExpressionValue) Parse(encoded []byte) error {
	return parse(encoded, func(b *kbin.Reader) {
		*v = ConsumerRegularExpressionValue{Topics: parseStrings(b), Version: b.Int64(), TimestampMs: b.Int64()}
		tags(b, nil)
	})
}

func appendVersion(dst []byte) []byte { return kbin.AppendInt16(dst, valueVersion) }

// parse checks a value's version, calls fields to read the rest, and returns an error if the value is truncated.
func parse(encoded []byte, fields func(b *kbin.Reader)) error {
	b := kbin.Reader{Src: encoded}
	if version := b.Int16(); version != valueVersion {
		return fmt.Errorf("a value in __consumer_offsets has version %d and was written by a newer release", version)
	}
	fields(&b)
	return damaged("value", &b)
}

// appendTags appends a tagged fields section with tag0 as the content of tag 0, or an empty section if tag0 is empty.
func appendTags(dst, tag0 []byte) []byte {
	if len(tag0) == 0 {
		return append(dst, 0)
	}
	dst = kbin.AppendUvarint(append(dst, 1, 0), uint32(len(tag0)))
	return append(dst, tag0...)
}

func appendTaggedInt64(dst []byte, value int64) []byte {
	if value == 0 {
		return appendTags(dst, nil)
	}
	return appendTags(dst, kbin.AppendInt64(nil, value))
}

// tags reads the tagged fields. It passes tag 0 to tag0, unless that is nil, and skips the other tags.
func tags(b *kbin.Reader, tag0 func(tag *kbin.Reader)) {
	for count := b.Uvarint(); count > 0 && b.Ok(); count-- {
		tag := b.Uvarint()
		content := kbin.Reader{Src: b.Span(int(b.Uvarint()))}
		if tag == 0 && tag0 != nil {
			tag0(&content)
		}
	}
}

// appendString appends a compact string of any length. kbin would omit a long one, and so corrupt the record.
func appendString(dst []byte, text string) []byte {
	return append(kbin.AppendUvarint(dst, uint32(len(text))+1), text...)
}

func appendNullableString(dst []byte, text *string) []byte {
	if text == nil {
		return kbin.AppendUvarint(dst, 0)
	}
	return appendString(dst, *text)
}

func appendStrings(dst []byte, list []string) []byte {
	dst = kbin.AppendCompactArrayLen(dst, len(list))
	for _, one := range list {
		dst = appendString(dst, one)
	}
	return dst
}

func parseStrings(b *kbin.Reader) []string {
	var list []string
	for range b.CompactArrayLen() {
		list = append(list, b.CompactString())
	}
	return list
}

func appendPartitions(dst []byte, list []TopicPartitions) []byte {
	dst = kbin.AppendCompactArrayLen(dst, len(list))
	for _, one := range list {
		dst = appendInts(kbin.AppendUuid(dst, one.TopicID), one.Partitions)
		var epochs []byte
		if len(one.Epochs) > 0 {
			epochs = appendInts(nil, one.Epochs)
		}
		dst = appendTags(dst, epochs)
	}
	return dst
}

func parsePartitions(b *kbin.Reader) []TopicPartitions {
	var list []TopicPartitions
	for range b.CompactArrayLen() {
		one := TopicPartitions{TopicID: b.Uuid(), Partitions: parseInts(b)}
		tags(b, func(tag *kbin.Reader) { one.Epochs = parseInts(tag) })
		list = append(list, one)
	}
	return list
}

func appendInts(dst []byte, list []int32) []byte {
	dst = kbin.AppendCompactArrayLen(dst, len(list))
	for _, one := range list {
		dst = kbin.AppendInt32(dst, one)
	}
	return dst
}

func parseInts(b *kbin.Reader) []int32 {
	var list []int32
	for range b.CompactArrayLen() {
		list = append(list, b.Int32())
	}
	return list
}
