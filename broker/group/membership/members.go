package membership

import (
	"fmt"
	"strings"

	"github.com/firnlog/firn/broker/group/machine"
	"github.com/firnlog/firn/internal/kafka"
)

// Epochs with a special meaning.
const (
	JoinEpoch        int32 = 0
	LeaveEpoch       int32 = -1
	StaticLeaveEpoch int32 = -2 // a static member leaves temporarily; also stored in records
	FirstEpoch       int32 = 2  // the epoch of a group's first member; Kafka assigns nothing in epoch 1
)

// CommitEpochVersion is the first version of OffsetCommit that carries a member epoch.
const CommitEpochVersion = 9

// Identity holds the fields of a heartbeat that identify its sender.
type Identity struct {
	Group, Member    string
	Instance, Rack   *string
	Epoch            int32
	BrokerChoosesIDs bool // a member may join without an id
}

// Invalid returns an INVALID_REQUEST error.
func Invalid(what string) error { return fmt.Errorf("%s: %w", what, kafka.InvalidRequest) }

// Check returns INVALID_REQUEST if the identity is malformed. The check does not depend on the group's state.
func (i Identity) Check() error {
	isEmpty := func(text *string) bool { return text != nil && strings.TrimSpace(*text) == "" }
	switch {
	case isEmpty(&i.Group):
		return Invalid("GroupId can't be empty")
	case isEmpty(i.Instance):
		return Invalid("InstanceId can't be empty")
	case isEmpty(i.Rack):
		return Invalid("RackId can't be empty")
	case i.Epoch < StaticLeaveEpoch:
		return Invalid(fmt.Sprintf("MemberEpoch is %d", i.Epoch))
	case isEmpty(&i.Member) && (i.Epoch != JoinEpoch || !i.BrokerChoosesIDs):
		return Invalid("MemberId can't be empty")
	case i.Epoch == StaticLeaveEpoch && i.Instance == nil:
		return Invalid("InstanceId can't be null")
	}
	return nil
}

// Find returns a member of a group, or UNKNOWN_MEMBER_ID.
func Find[M any](group string, members map[string]M, id string) (M, error) {
	m, ok := members[id]
	if !ok {
		return m, fmt.Errorf("member %q is not in group %q: %w", id, group, kafka.UnknownMemberID)
	}
	return m, nil
}

// CheckRoom rejects a new member of a group that is full.
func CheckRoom[M any](group string, members map[string]M, id string, maxSize int) error {
	if _, known := members[id]; known || len(members) < maxSize {
		return nil
	}
	return fmt.Errorf("group %q has reached its maximum of %d members: %w", group, maxSize, kafka.GroupMaxSizeReached)
}

// Static maps the instance ids of a group's static members to their member ids.
type Static map[string]string

// Add maps an instance id to a member id. It does nothing for a dynamic member, whose instance id is empty.
func (s Static) Add(instance, member string) {
	if instance != "" {
		s[instance] = member
	}
}

// Remove unregisters a member, unless another one has taken over its instance id.
func (s Static) Remove(instance, member string) {
	if s[instance] == member {
		delete(s, instance)
	}
}

// CheckOwner rejects a member that does not hold the instance id that it claims.
func (s Static) CheckOwner(group, member, instance string) error {
	switch owner, ok := s[instance]; {
	case !ok:
		return fmt.Errorf("instance id %q is not in group %q: %w", instance, group, kafka.UnknownMemberID)
	case owner != member:
		return fmt.Errorf("instance id %q now belongs to member %q: %w", instance, owner, kafka.FencedInstanceID)
	}
	return nil
}

// CheckReleased returns UNRELEASED_INSTANCE_ID unless the instance id's current owner has left the group temporarily.
// ownerEpoch is that owner's member epoch.
func (s Static) CheckReleased(instance string, ownerEpoch int32) error {
	if ownerEpoch == StaticLeaveEpoch {
		return nil
	}
	return fmt.Errorf("instance id %q is still in use by member %q: %w", instance, s[instance],
		kafka.UnreleasedInstanceID)
}

// CheckEpoch returns FENCED_MEMBER_EPOCH unless claimed, the epoch in a heartbeat, is valid. It accepts the current
// epoch, and JoinEpoch, with which a member rejoins owning nothing. It also accepts the previous epoch if
// ownsOnlyAssigned returns true, because the response with the current epoch may have been lost.
func CheckEpoch(member string, claimed, current, previous int32, ownsOnlyAssigned func() bool) error {
	if claimed == JoinEpoch || claimed == current || claimed == previous && claimed < current && ownsOnlyAssigned() {
		return nil
	}
	return fmt.Errorf("member %q is in epoch %d, not %d; it must abandon all its partitions and rejoin: %w",
		member, current, claimed, kafka.FencedMemberEpoch)
}

// CommitsFromOutside reports whether a commit is allowed without group membership. It must have no generation, and
// either the group is empty, or the commit is transactional and names no member.
func CommitsFromOutside(by machine.Committer, members int) bool {
	return by.Generation < 0 && (members == 0 || by.Transactional && by.MemberID == "" && by.InstanceID == nil)
}

// Count increments counts[key] by the given amount, which may be negative, and deletes the entry if it becomes 0.
func Count[K comparable](counts map[K]int, key K, by int) {
	if counts[key] += by; counts[key] == 0 {
		delete(counts, key)
	}
}
