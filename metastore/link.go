package metastore

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
	"github.com/firnlog/firn/metastore/state"
)

func (t *transition) applyLink(cmd command.Command) (any, error) {
	switch cmd := cmd.(type) {
	case command.ChangeLink:
		return nil, t.changeLink(cmd)
	case command.FollowLink:
		return t.followLink(cmd)
	default:
		t.raiseLeaderEpochs(cmd.(command.RaiseLeaderEpochs))
		return nil, nil
	}
}

func changedMeanwhile(kind, name string) error {
	return fmt.Errorf("%s %q has changed in the meantime: %w", kind, name, kafka.InvalidUpdateVersion)
}

func checkLinkEpochs(epochs ...kafka.LeaderEpoch) error {
	if len(epochs) > 0 && slices.Max(epochs) > command.MaxLinkEpoch {
		return fmt.Errorf("leader epoch %d is too high: %w", slices.Max(epochs), kafka.InvalidRequest)
	}
	return nil
}

func (t *transition) checkLinkChange(cmd command.ChangeLink) error {
	if cmd.Link != nil {
		if before, _ := t.image.Link(cmd.Link.Name); cmp.Or(before, &image.Link{}).Revision != cmd.Link.Revision {
			return changedMeanwhile("link", cmd.Link.Name)
		}
	}
	for _, change := range cmd.Topics {
		topic, found := t.image.TopicInfoByID(change.ID)
		switch {
		case !found || cmp.Or(topic.Link, &image.TopicLink{}).Revision != change.Revision:
			return changedMeanwhile("topic", cmp.Or(topic.Name, change.ID.String()))
		case kafka.IsInternalTopic(topic.Name):
			return fmt.Errorf("topic %q cannot be linked: %w", topic.Name, kafka.InvalidRequest)
		}
		if err := t.image.Check(topic, image.SetLink); err != nil {
			return err
		}
		if err := checkLinkEpochs(change.Epochs...); err != nil {
			return err
		}
	}
	return nil
}

func (t *transition) changeLink(cmd command.ChangeLink) error {
	if err := t.checkLinkChange(cmd); err != nil {
		return err
	}
	t.delta.LinksChanged = true
	if cmd.Link != nil && cmd.Delete {
		t.image = t.image.WithoutLink(cmd.Link.Name)
		t.batch.Delete(state.SpaceMetadata, linkKey(cmd.Link.Name))
	} else if cmd.Link != nil {
		t.setLink(*cmd.Link)
	}
	for _, change := range cmd.Topics {
		topic, _ := t.image.TopicByID(change.ID)
		next := topic.WithPartitions(func(partitions []*image.Partition) []*image.Partition {
			for i := range partitions {
				p := image.Change(partitions, i)
				p.Epoch = max(p.Epoch+1, epochAt(change.Epochs, i))
				p.PartitionEpoch++
			}
			return partitions
		})
		next.Link = nil
		if change.Link != nil {
			next.Link = new(*change.Link)
			next.Link.Revision = t.index
			next.Link.Erased = next.Link.Erased || topic.Link != nil && topic.Link.Erased ||
				slices.ContainsFunc(t.image.Erasures, func(e *image.Erasure) bool { return e.TopicID == topic.ID })
		}
		for i := range next.Partitions {
			t.setPartition(next, i)
		}
		t.setTopic(next)
		// Report a config change, because the link state decides whether retention applies.
		t.delta.ConfigsChanged = append(t.delta.ConfigsChanged, image.ConfigResource{Topic: true, Name: topic.Name})
	}
	return nil
}

func epochAt(epochs []kafka.LeaderEpoch, index int) kafka.LeaderEpoch {
	if index < len(epochs) {
		return max(epochs[index], 0)
	}
	return 0
}

func (t *transition) raiseLeaderEpochs(cmd command.RaiseLeaderEpochs) {
	for _, floor := range cmd.Partitions {
		tp := floor.Partition
		topic, _ := t.image.TopicInfoByID(tp.ID)
		before, found := t.image.PartitionByID(tp)
		if !found || !topic.Link.Is(image.LinkCopying) || before.Epoch >= floor.AtLeast ||
			floor.AtLeast > command.MaxLinkEpoch {
			continue
		}
		next := *before
		next.Epoch, next.PartitionEpoch = floor.AtLeast, before.PartitionEpoch+1
		t.storePartition(tp, &next)
		t.image = t.image.WithChanged(tp.ID, map[int32]*image.Partition{tp.Partition: &next})
	}
}

func linkKey(name string) []byte { return append([]byte{keyLink}, name...) }

func (t *transition) setLink(link image.Link) {
	link.Revision = t.index
	t.image, t.delta.LinksChanged = t.image.WithLink(&link), true
	t.batch.Set(state.SpaceMetadata, linkKey(link.Name), command.AppendLink([]byte{recordVersion}, &link))
}

func (l *loader) loadLinks() error {
	return l.metadata.Scan([]byte{keyLink}, func(_, value []byte) error {
		link, err := parseRecord("a link", value, (*command.Cursor).Link)
		if err == nil {
			l.image = l.image.WithLink(link)
		}
		return err
	})
}

// noteDeleted adds a linked topic's name to its link's Deleted list, or removes the name if deleted is false.
func (t *transition) noteDeleted(topic *image.Topic, deleted bool) {
	if topic.Link == nil {
		return
	}
	t.delta.LinksChanged = true
	link, found := t.image.Link(topic.Link.Name)
	if !found {
		return
	}
	next := *link
	switch at, listed := slices.BinarySearch(link.Deleted, topic.Name); {
	case listed == deleted:
		return
	case deleted:
		next.Deleted = slices.Concat(link.Deleted[:at], []string{topic.Name}, link.Deleted[at:])
	default:
		next.Deleted = slices.Concat(link.Deleted[:at], link.Deleted[at+1:])
	}
	t.setLink(next)
}

// noteErased sets Link.Erased on a topic, if it is linked. The flag stays set after the erasure is removed from
// Image.Erasures.
func (t *transition) noteErased(id kafka.TopicID) {
	if topic, found := t.image.TopicByID(id); found && topic.Link != nil {
		next := *topic
		next.Link = new(*topic.Link)
		next.Link.Erased, t.delta.LinksChanged = true, true
		t.setTopic(&next)
	}
}

// linkAfterUndo returns the link state that a deleted topic gets when an undo brings it back under name.
func (t *transition) linkAfterUndo(deleted *image.DeletedTopic, name string) *image.TopicLink {
	if deleted.Topic.Link == nil {
		return nil
	}
	next := *deleted.Topic.Link
	next.Revision = t.index
	link, found := t.image.Link(next.Name)
	found = found && link.SourceCluster == next.SourceCluster
	switch renamed := name != deleted.Topic.Name; {
	case next.State == image.LinkOpen && (renamed || !found):
		return nil
	case next.State == image.LinkOpen || next.State == image.LinkEnding:
	case renamed:
		next.State, next.Reason = image.LinkStopped, image.StopRenamed
	case slices.ContainsFunc(deleted.Uploads, func(u image.LastUpload) bool { return u.Aborted > 0 }):
		next.State, next.Reason = image.LinkStopped, image.StopDiverged // the source lacks the last upload's abort markers
	case next.State == image.LinkStopped:
	case !found:
		next.State, next.Reason = image.LinkStopped, image.StopLinkDeleted
	case link.Paused:
		next.State = image.LinkPaused
	}
	return &next
}
