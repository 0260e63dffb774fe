package command

import (
	"encoding/binary"
	"math"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/image"
)

// A link command with a stale revision fails with INVALID_UPDATE_VERSION,
// and changes nothing.

// MaxLinkEpoch is the highest leader epoch that a link sets. It leaves room for later elections.
const MaxLinkEpoch = math.MaxInt32 / 2

// ChangeLink atomically changes a link and the link states of its topics. It has no result beyond the error.
type ChangeLink struct {
	// Link replaces the link with the same name, whose revision must match. Revision 0 creates a link. If Link is nil,
	// only topics change.
	Link   *image.Link
	Delete bool // remove Link instead of storing it
	Topics []LinkChange
}

// LinkChange replaces the TopicLink of a topic, and starts a new leader epoch in each partition.
type LinkChange struct {
	ID       kafka.TopicID
	Revision uint64           // the expected revision of the current TopicLink; 0 if there is none
	Link     *image.TopicLink // the topic's new link state; nil unlinks the topic
	// Epochs are lower bounds for the new leader epochs, indexed by partition. Partitions beyond the end of the list have
	// no bound.
	Epochs []kafka.LeaderEpoch
}

// FollowLink creates and updates a link's topics to match the source cluster. Each topic succeeds or fails
// independently. The result is a []TopicResult in the order of Topics.
type FollowLink struct {
	Name     string
	Revision uint64
	At       int64 // Unix milliseconds
	Topics   []FollowedTopic
}

// FollowedTopic creates a topic if Existing is 0. Otherwise it updates a topic that has Existing partitions: it adds
// NewTopic.Partitions, and ignores NewTopic.Configs and NewTopic.ReplicationFactor.
type FollowedTopic struct {
	NewTopic
	Existing int32
	SourceID kafka.TopicID
	Copied   map[string]string   // the topic settings copied from the source
	Epochs   []kafka.LeaderEpoch // the leader epochs of the new partitions
	// Replaces is the deletion of an earlier copy of the topic, applied atomically with the creation of the new copy. It
	// is ignored if its ID is zero.
	Replaces DeleteTopic
}

// RaiseLeaderEpochs raises the leader epochs of partitions that a link is copying, without changing their leaders or
// ISRs. An entry is skipped if the partition is not being copied, if its epoch is already high enough, or if AtLeast
// exceeds MaxLinkEpoch. It has no result.
type RaiseLeaderEpochs struct {
	Partitions []EpochFloor
}

// EpochFloor is a lower bound for a partition's leader epoch.
type EpochFloor struct {
	Partition kafka.TopicIDPartition
	AtLeast   kafka.LeaderEpoch
}

// Type is TypeChangeLink.
func (ChangeLink) Type() Type { return TypeChangeLink }

// Type is TypeFollowLink.
func (FollowLink) Type() Type { return TypeFollowLink }

// Type is TypeRaiseLeaderEpochs.
func (RaiseLeaderEpochs) Type() Type { return TypeRaiseLeaderEpochs }

func (c ChangeLink) appendBody(dst []byte) []byte {
	dst = AppendBool(dst, c.Link != nil)
	if c.Link != nil {
		dst = AppendLink(dst, c.Link)
	}
	return AppendList(AppendBool(dst, c.Delete), c.Topics, func(dst []byte, t LinkChange) []byte {
		dst = binary.AppendUvarint(append(dst, t.ID[:]...), t.Revision)
		return appendEpochs(AppendTopicLink(dst, t.Link), t.Epochs)
	})
}

func (c FollowLink) appendBody(dst []byte) []byte {
	dst = binary.AppendVarint(binary.AppendUvarint(AppendString(dst, c.Name), c.Revision), c.At)
	return AppendList(dst, c.Topics, func(dst []byte, t FollowedTopic) []byte {
		dst = AppendConfigs(AppendString(append(dst, t.ID[:]...), t.Name), t.Configs)
		dst = binary.AppendVarint(appendNewPartitions(dst, t.Partitions), int64(t.ReplicationFactor))
		dst = append(binary.AppendVarint(dst, int64(t.Existing)), t.SourceID[:]...)
		dst = appendEpochs(AppendConfigs(dst, t.Copied), t.Epochs)
		old := t.Replaces
		dst = AppendBool(binary.AppendVarint(append(dst, old.ID[:]...), old.ElapsedMs), old.Keep)
		return binary.AppendVarint(binary.AppendVarint(binary.AppendVarint(dst, old.DeletedAt), old.MinWaitMs), old.MaxWaitMs)
	})
}

func (c RaiseLeaderEpochs) appendBody(dst []byte) []byte {
	return AppendList(dst, c.Partitions, func(dst []byte, f EpochFloor) []byte {
		return binary.AppendVarint(AppendPartition(dst, f.Partition), int64(f.AtLeast))
	})
}

func appendEpochs(dst []byte, epochs []kafka.LeaderEpoch) []byte {
	return AppendList(dst, epochs, func(dst []byte, epoch kafka.LeaderEpoch) []byte {
		return binary.AppendVarint(dst, int64(epoch))
	})
}

func readLinkBody(kind Type, c *Cursor) Command {
	switch kind {
	case TypeRaiseLeaderEpochs:
		return RaiseLeaderEpochs{Partitions: readList(c, idBytes, func(c *Cursor) EpochFloor {
			return EpochFloor{Partition: c.Partition(), AtLeast: c.LeaderEpoch()}
		})}
	case TypeFollowLink:
		return FollowLink{Name: c.String(), Revision: c.Uvarint(), At: c.Int64(), Topics: readList(c, idBytes, readFollowed)}
	}
	var cmd ChangeLink
	if c.Bool() {
		cmd.Link = c.Link()
	}
	cmd.Delete = c.Bool()
	cmd.Topics = readList(c, idBytes, func(c *Cursor) LinkChange {
		return LinkChange{
			ID: c.UUID(), Revision: c.Uvarint(), Link: c.TopicLink(), Epochs: readList(c, 1, (*Cursor).LeaderEpoch),
		}
	})
	return cmd
}

func readFollowed(c *Cursor) FollowedTopic {
	return FollowedTopic{
		NewTopic: NewTopic{
			ID: c.UUID(), Name: c.String(), Configs: c.Configs(), Partitions: readNewPartitions(c),
			ReplicationFactor: c.Int16(),
		},
		Existing: c.Int32(), SourceID: c.UUID(), Copied: c.Configs(), Epochs: readList(c, 1, (*Cursor).LeaderEpoch),
		Replaces: readDeleteTopic(c, version3).(DeleteTopic),
	}
}

// AppendLink appends a link.
func AppendLink(dst []byte, l *image.Link) []byte {
	dst = AppendList(AppendString(AppendString(dst, l.Name), l.SourceCluster), l.Bootstrap, AppendString)
	dst = AppendString(AppendString(AppendString(dst, l.Topics), l.Exclude), l.Groups)
	for _, flag := range []bool{l.ACLs, l.Quotas, l.Keep, l.Chain, l.Paused, l.Promoted} {
		dst = AppendBool(dst, flag)
	}
	dst = binary.AppendVarint(binary.AppendVarint(dst, l.Rate), l.CreatedAt)
	return binary.AppendUvarint(AppendList(dst, l.Deleted, AppendString), l.Revision)
}

// Link reads what AppendLink has written.
func (c *Cursor) Link() *image.Link {
	return &image.Link{
		Name: c.String(), SourceCluster: c.String(), Bootstrap: readList(c, 1, (*Cursor).String),
		Topics: c.String(), Exclude: c.String(), Groups: c.String(),
		ACLs: c.Bool(), Quotas: c.Bool(), Keep: c.Bool(), Chain: c.Bool(), Paused: c.Bool(), Promoted: c.Bool(),
		Rate: c.Int64(), CreatedAt: c.Int64(), Deleted: readList(c, 1, (*Cursor).String), Revision: c.Uvarint(),
	}
}

// AppendTopicLink appends a topic's link state. l may be nil.
func AppendTopicLink(dst []byte, l *image.TopicLink) []byte {
	dst = AppendBool(dst, l != nil)
	if l == nil {
		return dst
	}
	dst = append(AppendString(AppendString(dst, l.Name), l.SourceCluster), l.SourceID[:]...)
	for _, flag := range []bool{l.Keep, l.Erased, l.CopiedAgain, l.Forced, l.Continued} {
		dst = AppendBool(dst, flag)
	}
	dst = AppendConfigs(AppendString(append(dst, byte(l.State), byte(l.Before)), l.Reason), l.Configs)
	dst = binary.AppendVarint(binary.AppendVarint(dst, l.LinkedAt), l.PromotedAt)
	dst = AppendList(dst, l.Cuts, func(dst []byte, cut image.LinkCut) []byte {
		dst = binary.AppendVarint(binary.AppendVarint(dst, cut.Offset), int64(cut.Epoch))
		return AppendList(binary.AppendVarint(dst, cut.SourceEnd), cut.Commit, binary.AppendVarint)
	})
	return binary.AppendUvarint(dst, l.Revision)
}

// TopicLink reads what AppendTopicLink has written.
func (c *Cursor) TopicLink() *image.TopicLink {
	if !c.Bool() {
		return nil
	}
	l := &image.TopicLink{
		Name: c.String(), SourceCluster: c.String(), SourceID: c.UUID(),
		Keep: c.Bool(), Erased: c.Bool(), CopiedAgain: c.Bool(), Forced: c.Bool(), Continued: c.Bool(),
		State: image.LinkState(c.Uint8()), Before: image.LinkState(c.Uint8()), Reason: c.String(), Configs: c.Configs(),
		LinkedAt: c.Int64(), PromotedAt: c.Int64(),
		Cuts: readList(c, 4, func(c *Cursor) image.LinkCut {
			return image.LinkCut{
				Offset: c.Int64(), Epoch: c.LeaderEpoch(), SourceEnd: c.Int64(), Commit: readList(c, 1, (*Cursor).Int64),
			}
		}),
		Revision: c.Uvarint(),
	}
	if l.State == image.LinkNone || l.State > image.LinkOpen || l.Before > image.LinkOpen {
		c.Fail("invalid state of a linked topic")
	}
	return l
}
