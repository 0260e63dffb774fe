package records

import "github.com/twmb/franz-go/pkg/kbin"

// The kinds of records of share groups (KIP-932).
const (
	ShareMember        Kind = 10
	ShareMetadata      Kind = 11
	ShareTarget        Kind = 12 // its value is a ConsumerTargetValue
	ShareTargetMember  Kind = 13 // its value is a ConsumerTargetMemberValue
	ShareCurrentMember Kind = 14
	// ShareState is firn's own kind. Its value is a sharestate.State.
	ShareState Kind = 10000
)

func (k Kind) ofShareGroup() bool {
	return k >= ShareMember && k <= ShareCurrentMember || k == ShareState
}

// ShareMetadataValue is the value of a ShareMetadata record, which holds a share group's epoch.
type ShareMetadataValue struct {
	Epoch        int32
	MetadataHash int64 // hash of the subscribed topics' metadata
}

// ShareMemberValue is the value of a ShareMember record, which holds a member's identity and subscription.
type ShareMemberValue struct {
	RackID     *string
	ClientID   string
	ClientHost string
	Topics     []string
}

// ShareCurrentMemberValue is the value of a ShareCurrentMember record, which holds a member's epoch and current
// assignment.
type ShareCurrentMemberValue struct {
	Epoch         int32
	PreviousEpoch int32
	State         int8 // always 0, stable
	Assigned      []TopicPartitions
}

// Append appends the encoded value.
func (v *ShareMetadataValue) Append(dst []byte) []byte {
	return appendTags(kbin.AppendInt64(kbin.AppendInt32(appendVersion(dst), v.Epoch), v.MetadataHash), nil)
}

// Parse reads the value.
func (v *ShareMetadataValue) Parse(encoded []byte) error {
	return parse(encoded, func(b *kbin.Reader) {
		*v = ShareMetadataValue{Epoch: b.Int32(), MetadataHash: b.Int64()}
		tags(b, nil)
	})
}

// Append appends the encoded value.
func (v *ShareMemberValue) Append(dst []byte) []byte {
	dst = appendNullableString(appendVersion(dst), v.RackID)
	dst = appendString(appendString(dst, v.ClientID), v.ClientHost)
	return appendTags(appendStrings(dst, v.Topics), nil)
}

// Parse reads the value.
func (v *ShareMemberValue) Parse(encoded []byte) error {
	return parse(encoded, func(b *kbin.Reader) {
		*v = ShareMemberValue{
			RackID: b.CompactNullableString(), ClientID: b.CompactString(), ClientHost: b.CompactString(),
			Topics: parseStrings(b),
		}
		tags(b, nil)
	})
}

// Append appends the encoded value.
func (v *ShareCurrentMemberValue) Append(dst []byte) []byte {
	dst = kbin.AppendInt32(kbin.AppendInt32(appendVersion(dst), v.Epoch), v.PreviousEpoch)
	return appendTags(appendPartitions(kbin.AppendInt8(dst, v.State), v.Assigned), nil)
}

// Parse reads the value.
func (v *ShareCurrentMemberValue) Parse(encoded []byte) error {
	return parse(encoded, func(b *kbin.Reader) {
		*v = ShareCurrentMemberValue{
			Epoch: b.Int32(), PreviousEpoch: b.Int32(), State: b.Int8(), Assigned: parsePartitions(b),
		}
		tags(b, nil)
	})
}
