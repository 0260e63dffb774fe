package routes

import (
	"cmp"
	"context"
	"net/http"
	"slices"
	"strings"

	"github.com/firnlog/firn/admin/call"
	"github.com/firnlog/firn/admin/hidden"
	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/broker/auth/acl"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/security/access"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
)

// Undo serves view.PathUndo.
//
// Its routes list deleted topics and hidden records, bring them back, or drop them. They change only the metadata, not
// the bucket or a log.
type Undo struct {
	Metadata hidden.Metadata
	Records  *hidden.Records
	// SavedOffsets returns the groups' committed offsets that were saved when the topic was deleted.
	SavedOffsets func(topic kafka.TopicID) ([]command.SavedGroup, error)
	// Ceilings returns, for each partition of a deleted topic, the lowest offset that a new record may get after the undo.
	// It returns nil if no partition can have lost records. See command.UndoDeletion.Ceilings.
	Ceilings func(context.Context, *image.Image, *image.DeletedTopic, []command.SavedGroup) []int64
	// Place assigns the replicas of new partitions.
	Place func(img *image.Image, first, partitions int32, replicationFactor int16) ([]command.NewPartition, error)
}

// Routes returns the undo routes.
func (a *Undo) Routes() []call.Route {
	return []call.Route{
		{
			Pattern: "GET " + view.PathUndo, Handler: call.JSON(a.list),
			Needs:       "lists the topics with Describe",
			Description: "Returns [Undo]: the deleted topics and hidden records that can be brought back.",
		},
		{
			Pattern: "POST " + view.PathUndoTopic + "/{topic}", Permission: call.AlterCluster, Handler: call.JSON(a.undoTopic),
			Description: "Brings back a deleted topic. Takes [UndoTopic] and returns [UndoneTopic].",
		},
		{
			Pattern: "POST " + view.PathUndoRecords + "/{topic}", Permission: call.AlterCluster,
			Handler: call.JSON(a.undoRecords),
			Description: "Brings back the hidden records of a topic. Takes [UndoRecords] and returns [UndoneRecords]. " +
				"Changing settings needs AlterConfigs on the topic.",
		},
		{
			Pattern: "POST " + view.PathUndoDrop + "/{topic}", Permission: call.AlterCluster, Handler: call.JSON(a.drop),
			Description: "Gives up a deleted topic, or the hidden records of a topic. Takes [UndoDrop] and returns [Dropped].",
		},
	}
}

func (a *Undo) list(r *http.Request, c *call.Caller) (view.Undo, error) {
	img, elapsedMs := a.Metadata.Image(), a.Metadata.ElapsedMs()
	list := view.Undo{Topics: []view.DeletedTopic{}, Change: c.Change(access.Alter, acl.Cluster())}
	for _, deleted := range deletedTopics(img, c.SeesTopic) {
		if deleted.DueMs() <= elapsedMs {
			continue
		}
		shown, err := a.describe(c, img, deleted)
		if err != nil {
			return list, err
		}
		list.Topics = append(list.Topics, shown)
	}
	ranges := slices.DeleteFunc(hidden.List(img, elapsedMs), func(one hidden.Range) bool {
		return !c.SeesTopic(one.Topic)
	})
	list.Records = a.describeRanges(r.Context(), ranges)
	return list, nil
}

// deletedTopics returns the deleted topics whose names match, excluding attached topics. They are sorted by name, and
// then newest deletion first.
func deletedTopics(img *image.Image, matches func(name string) bool) []*image.DeletedTopic {
	topics := slices.DeleteFunc(slices.Collect(img.DeletedTopics()), func(deleted *image.DeletedTopic) bool {
		return deleted.Topic.Attached() || !matches(deleted.Topic.Name)
	})
	slices.SortFunc(topics, func(a, b *image.DeletedTopic) int {
		return cmp.Or(cmp.Compare(a.Topic.Name, b.Topic.Name), cmp.Compare(b.Index, a.Index))
	})
	return topics
}

// begin decodes the optional request body into asked, and returns up-to-date metadata.
func (a *Undo) begin(r *http.Request, asked any) (*image.Image, error) {
	if r.ContentLength != 0 {
		if err := call.Read(r, asked); err != nil {
			return nil, err
		}
	}
	if err := a.Metadata.CatchUp(r.Context()); err != nil {
		return nil, err
	}
	return a.Metadata.Image(), nil
}

// choose returns the topic with the given id among topics that share a name. id may be empty if there is only one.
func choose(name, id string, topics []*image.Topic) (*image.Topic, error) {
	ids := make([]string, len(topics))
	for i, topic := range topics {
		if ids[i] = topic.ID.String(); ids[i] == id || id == "" && len(topics) == 1 {
			return topic, nil
		}
	}
	switch {
	case len(topics) == 0:
		return nil, call.Reject(http.StatusNotFound, "nothing of topic %q is kept for undo: only tiered topics are, and "+
			"only for a limited time; see `firn undo list`", name)
	case id != "":
		return nil, call.Reject(http.StatusNotFound, "no topic %q with id %s is kept for undo: use one of %s", name, id,
			strings.Join(ids, ", "))
	}
	return nil, call.Reject(http.StatusConflict, "%d topics are named %q: choose one with --id, from %s; see `firn undo "+
		"list`", len(topics), name, strings.Join(ids, ", "))
}

// deletedNamed returns the deleted topics with the given name, newest deletion first.
func deletedNamed(img *image.Image, name string) (topics []*image.Topic) {
	for _, deleted := range deletedTopics(img, func(other string) bool { return other == name }) {
		topics = append(topics, deleted.Topic)
	}
	return topics
}

func (a *Undo) drop(r *http.Request, c *call.Caller) (view.Dropped, error) {
	var asked view.UndoDrop
	dropped, name := view.Dropped{Topics: []view.DeletedTopic{}, Records: []view.HiddenRecords{}}, r.PathValue("topic")
	img, err := a.begin(r, &asked)
	if err != nil {
		return dropped, err
	}
	topics := deletedNamed(img, name)
	if topic, found := img.Topic(name); found && len(hidden.Droppable(topic, a.Metadata.ElapsedMs())) > 0 {
		topics = append(topics, topic)
	}
	topic, err := choose(name, asked.TopicID, topics)
	if err != nil {
		return dropped, err
	}
	if deleted, found := img.Deleted(topic.ID); found {
		dropped.Topics, err = a.dropTopic(r.Context(), c, img, deleted)
		return dropped, err
	}
	dropped.Records, err = a.dropRecords(r.Context(), c, topic)
	return dropped, err
}

func (a *Undo) dropTopic(ctx context.Context, c *call.Caller, img *image.Image, deleted *image.DeletedTopic) (
	[]view.DeletedTopic, error,
) {
	shown, err := a.describe(c, img, deleted)
	if err != nil {
		return nil, err
	}
	_, err = a.Metadata.Propose(ctx, command.DropDeleted{ID: deleted.Topic.ID, ElapsedMs: a.Metadata.ElapsedMs()})
	if err != nil {
		return nil, err
	}
	c.Audit("deleted topic dropped", "topic", shown.Topic, "id", shown.TopicID)
	shown.LeftMs = 0
	return []view.DeletedTopic{shown}, nil
}
