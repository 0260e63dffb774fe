package routes

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"slices"
	"time"

	"github.com/firnlog/firn/admin/call"
	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/retry"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
)

const (
	// uploadsTimeout is how long an undo waits for a deleted topic's last records to be uploaded. It covers a broker's
	// session timeout, and stays below the timeout of the command line.
	uploadsTimeout = 12 * time.Second
	uploadsPoll    = 20 * time.Millisecond
	// placedAtOnce is the largest number of partitions passed to one call of Undo.Place. Larger topics are placed in
	// chunks.
	placedAtOnce = 10_000
)

// describe returns the view of a deleted topic: the offsets and groups that an undo would restore now.
func (a *Undo) describe(c *call.Caller, img *image.Image, deleted *image.DeletedTopic) (view.DeletedTopic, error) {
	topic := deleted.Topic
	shown := view.DeletedTopic{
		Topic: topic.Name, TopicID: topic.ID.String(), DeletedAt: deleted.DeletedAt, LeftMs: -1,
		NameTaken: img.CheckNewTopicName(topic.Name) != nil, Groups: []string{}, Moved: []view.MovedOffset{},
	}
	if !deleted.Kept {
		shown.LeftMs = deleted.LeftMs(a.Metadata.ElapsedMs())
	}
	for i, p := range topic.Partitions {
		upload := deleted.Uploads[i]
		partition := view.DeletedPartition{
			Partition: int32(i), Start: min(p.Tier.VisibleStart(), p.Tier.End), End: p.Tier.End, State: view.UndoComplete,
			Brokers: []int32{}, Aborted: upload.Aborted,
		}
		switch {
		case !upload.Done:
			partition.State = view.UndoUploading
			for _, broker := range p.ISR {
				partition.Brokers = append(partition.Brokers, int32(broker))
			}
		case upload.Unsure:
			partition.State = view.UndoUnsure
		}
		shown.Partitions, shown.Bytes = append(shown.Partitions, partition), shown.Bytes+p.Tier.Bytes
	}
	groups, err := a.SavedOffsets(topic.ID)
	for _, group := range groups {
		if !c.SeesGroup(group.Name) {
			continue
		}
		shown.Groups = append(shown.Groups, group.Name)
		for _, offset := range group.Offsets {
			if end, past := topic.PastRemoteEnd(group.Name, offset.Partition, offset.Offset); past {
				shown.Moved = append(shown.Moved,
					view.MovedOffset{Group: group.Name, Partition: offset.Partition, Committed: offset.Offset, Restored: end})
			}
		}
	}
	return shown, err
}

func (a *Undo) undoTopic(r *http.Request, c *call.Caller) (undone view.UndoneTopic, err error) {
	var asked view.UndoTopic
	ctx, name := r.Context(), r.PathValue("topic")
	img, err := a.begin(r, &asked)
	if err != nil {
		return undone, err
	}
	named := deletedNamed(img, name)
	if _, exists := img.Topic(name); exists && len(named) == 0 {
		return undone, call.Reject(http.StatusNotFound, "topic %q exists, and no deleted topic of that name is kept: "+
			"`firn undo records` brings back removed records; see `firn undo list`", name)
	}
	topic, err := choose(name, asked.TopicID, named)
	if err != nil {
		return undone, err
	}
	undone.Topic = cmp.Or(asked.As, name)
	if err := checkName(img, undone.Topic); err != nil {
		return undone, err
	}
	img, deleted, err := a.awaitUploads(ctx, topic)
	if err != nil {
		return undone, err
	}
	if undone.Deleted, err = a.describe(c, img, deleted); err != nil {
		return undone, err
	}
	if deleted.Pending() && !asked.AcceptLoss {
		return undone, stillUploading(&undone.Deleted)
	}
	partitions, err := a.place(img, deleted.Topic)
	if err != nil {
		return undone, err
	}
	groups, err := a.SavedOffsets(topic.ID)
	if err != nil {
		return undone, err
	}
	ceilings := a.Ceilings(ctx, img, deleted, groups)
	_, err = a.Metadata.Propose(ctx, command.UndoDeletion{
		ID: topic.ID, Name: undone.Topic, Partitions: partitions, ElapsedMs: a.Metadata.ElapsedMs(),
		AcceptLoss: deleted.Pending(), Ceilings: ceilings,
	})
	if err != nil {
		return undone, fmt.Errorf("bring back topic %s: %w", name, err)
	}
	c.Audit("topic brought back", "topic", name, "id", topic.ID.String(), "as", undone.Topic,
		"incomplete", deleted.Pending())
	return undone, nil
}

// place assigns replicas for a deleted topic that is brought back. It lowers the replication factor to the number of
// brokers that are not cordoned. The controller adds the remaining replicas when there are enough brokers.
func (a *Undo) place(img *image.Image, topic *image.Topic) (placed []command.NewPartition, err error) {
	brokers := len(slices.DeleteFunc(slices.Clone(img.Brokers), img.AllCordoned))
	replicas := int16(max(min(topic.WantedReplicas(), brokers), 1))
	for part := range slices.Chunk(topic.Partitions, placedAtOnce) {
		next, err := a.Place(img, int32(len(placed)), int32(len(part)), replicas)
		if err != nil {
			return nil, err
		}
		placed = append(placed, next...)
	}
	return placed, nil
}

func checkName(img *image.Image, name string) error {
	if kafka.IsInternalTopic(name) {
		return call.Reject(http.StatusBadRequest, "%s is the name of an internal topic: choose another with --as", name)
	}
	if _, taken := img.Topic(name); taken {
		return call.Reject(http.StatusConflict, "another topic is named %q: bring the deleted one back under another name "+
			"with --as, or delete the other topic first", name)
	}
	return img.CheckNewTopicName(name)
}

// awaitUploads returns a deleted topic once its last uploads are done, or after uploadsTimeout.
func (a *Undo) awaitUploads(ctx context.Context, topic *image.Topic) (*image.Image, *image.DeletedTopic, error) {
	for deadline := time.Now().Add(uploadsTimeout); ; {
		img := a.Metadata.Image()
		deleted, found := img.Deleted(topic.ID)
		switch {
		case !found:
			return nil, nil, call.Reject(http.StatusNotFound, "topic %q was brought back or dropped in the meantime", topic.Name)
		case !deleted.Pending() || time.Now().After(deadline):
			return img, deleted, nil
		}
		if err := retry.Sleep(ctx, uploadsPoll); err != nil {
			return nil, nil, err
		}
	}
}

func stillUploading(topic *view.DeletedTopic) error {
	pending := slices.DeleteFunc(slices.Clone(topic.Partitions), func(p view.DeletedPartition) bool {
		return p.State != view.UndoUploading
	})
	return call.Reject(http.StatusConflict, "the bucket still lacks the last records of %d of the %d partitions of topic "+
		"%q, such as those of partition %d from offset %d on, which brokers %v have: check that one of them runs and "+
		"reaches the bucket, and try again; --accept-loss brings the topic back without those records",
		len(pending), len(topic.Partitions), topic.Topic, pending[0].Partition, pending[0].End, pending[0].Brokers)
}
