package api

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/broker/auth/acl"
	"github.com/firnlog/firn/broker/auth/audit"
	"github.com/firnlog/firn/broker/wire"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/security/access"
	"github.com/firnlog/firn/internal/settings"
	"github.com/firnlog/firn/internal/tagged"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
)

// deleteTopics serves DeleteTopics v1–v6. Topics are identified by name, or from v6 also by id. It responds once this
// broker no longer serves the topics, without waiting for the deletion of remote segments.
func (h *Handlers) deleteTopics(req *wire.Request, request *kmsg.DeleteTopicsRequest) wire.Reply {
	c, who := h.caller(req), whoOf(req.Conn)
	request.Topics = deletedTopics(request)
	return h.mutating(req, func(ctx context.Context) kmsg.Response {
		ctx, cancel := within(ctx, request.TimeoutMillis)
		defer cancel()
		resp := kmsg.NewPtrDeleteTopicsResponse()
		img := h.options.Metadata.Image()
		request.Topics, resp.Topics = topicsToDelete(c, img, request.Topics)
		named := map[topicKey]int{}
		for i := range request.Topics {
			named[keyOf(img, &request.Topics[i])]++
		}
		for i := range request.Topics {
			key := keyOf(img, &request.Topics[i])
			if named[key] < 0 {
				continue // a duplicate that already has its result
			}
			result := h.deleteTopic(ctx, who, img, &request.Topics[i], named[key] > 1)
			if tagged.Asked(&request.UnknownTags) {
				h.addUndo(&result)
			}
			resp.Topics = append(resp.Topics, result)
			named[key] = -1
		}
		return resp
	})
}

// addUndo adds to a deleted topic's result how long the deletion can still be undone, for `firn topic delete` to
// display.
func (h *Handlers) addUndo(result *kmsg.DeleteTopicsResponseTopic) {
	switch deleted, found := h.options.Metadata.Image().Deleted(result.TopicID); {
	case !found:
	case deleted.Kept:
		tagged.AddUndo(result, tagged.Forever)
	default:
		tagged.AddUndo(result, deleted.LeftMs(h.options.Metadata.ElapsedMs()))
	}
}

// topicsToDelete returns the topics that the caller may delete, and error responses for the others. Delete on the
// cluster allows all topics. Otherwise, a caller without Describe on a topic learns neither whether its name exists,
// nor the name for its id.
func topicsToDelete(c caller, img *image.Image, topics []kmsg.DeleteTopicsRequestTopic) (
	allowed []kmsg.DeleteTopicsRequestTopic, denied []kmsg.DeleteTopicsResponseTopic,
) {
	if c.may(access.Delete, acl.Cluster()) {
		return topics, nil
	}
	for _, asked := range topics {
		result, name := kmsg.DeleteTopicsResponseTopic{Topic: asked.Topic, TopicID: asked.TopicID}, asked.Topic
		topic, absent := findTopic(img, &asked)
		if absent == nil {
			name = &topic.Name
		}
		var err error
		if name != nil {
			err = c.need(access.Describe, acl.Topic(*name))
		}
		if err == nil && absent == nil {
			result.Topic, err = name, c.need(access.Delete, acl.Topic(topic.Name))
		}
		if err == nil {
			allowed = append(allowed, asked)
			continue
		}
		result.ErrorCode, result.ErrorMessage = fail(err)
		denied = append(denied, result)
	}
	return allowed, denied
}

// deletedTopics returns the request's topics, converting the name list of versions before v6 to the v6 form.
func deletedTopics(request *kmsg.DeleteTopicsRequest) []kmsg.DeleteTopicsRequestTopic {
	if request.Version >= 6 {
		return request.Topics
	}
	topics := make([]kmsg.DeleteTopicsRequestTopic, len(request.TopicNames))
	for i := range topics {
		topics[i].Topic = &request.TopicNames[i]
	}
	return topics
}

// topicKey identifies a requested topic, to detect duplicates. It holds the id of an existing topic, and otherwise the
// name or id from the request.
type topicKey struct {
	id   kafka.TopicID
	name string
}

func keyOf(img *image.Image, asked *kmsg.DeleteTopicsRequestTopic) topicKey {
	if topic, err := findTopic(img, asked); err == nil {
		return topicKey{id: topic.ID}
	}
	if asked.Topic != nil {
		return topicKey{name: *asked.Topic}
	}
	return topicKey{id: asked.TopicID}
}

func findTopic(img *image.Image, asked *kmsg.DeleteTopicsRequestTopic) (*image.Topic, error) {
	if asked.Topic != nil {
		if topic, ok := img.Topic(*asked.Topic); ok {
			return topic, nil
		}
		return nil, noTopic(*asked.Topic)
	}
	if topic, ok := img.TopicByID(asked.TopicID); ok {
		return topic, nil
	}
	return nil, fmt.Errorf("no topic has the id %s: %w", kafka.TopicID(asked.TopicID), kafka.UnknownTopicID)
}

func noTopic(name string) error {
	return fmt.Errorf("topic %q does not exist: %w", name, kafka.UnknownTopicOrPartition)
}

func (h *Handlers) planDeletion(img *image.Image, topic *image.Topic) (cmd command.DeleteTopic, err error) {
	broker := h.options.Layers(img).Lookup
	cfg, err := settings.ResolveTopic(topic.Configs, broker)
	if err != nil {
		return cmd, fmt.Errorf("read the settings of topic %q, which decide whether its remote segments are deleted: %w",
			topic.Name, err)
	}
	cmd = command.DeleteTopic{ID: topic.ID, ElapsedMs: h.options.Metadata.ElapsedMs(), Keep: !cfg.RemoteDelete}
	undo, kept := settings.UndoOfDeletion(topic.Name, topic.Configs, broker, topic.HasRemoteSegments())
	if kept || topic.HiddenDueMs() > cmd.ElapsedMs {
		cmd.DeletedAt, cmd.MinWaitMs, cmd.MaxWaitMs = time.Now().UnixMilli(), undo.MinMs, undo.MaxMs
	}
	return cmd, nil
}

func (h *Handlers) dropTopic(ctx context.Context, who audit.Who, img *image.Image, topic *image.Topic) error {
	cmd, err := h.planDeletion(img, topic)
	if err != nil {
		return err
	}
	if cmd.Fence, err = undoFence(ctx, topic); err != nil {
		return err
	}
	if err := mutate(ctx, len(topic.Partitions)); err != nil {
		return err
	}
	_, err = h.options.Metadata.Propose(ctx, cmd)
	err = commitError(err)
	h.auditChange(who, err, "topic deleted", "topic", topic.Name, "id", topic.ID.String())
	return err
}

func (h *Handlers) deleteTopic(ctx context.Context, who audit.Who, img *image.Image,
	asked *kmsg.DeleteTopicsRequestTopic, repeated bool,
) kmsg.DeleteTopicsResponseTopic {
	result := kmsg.NewDeleteTopicsResponseTopic()
	result.Topic, result.TopicID = asked.Topic, asked.TopicID
	topic, err := findTopic(img, asked)
	switch {
	case !agreed(h, "delete.topic.enable", h.options.DeleteTopicEnable):
		err = fmt.Errorf("topic deletion is disabled (delete.topic.enable=false): %w", kafka.TopicDeletionDisabled)
	case asked.Topic != nil && !kafka.TopicID(asked.TopicID).IsZero():
		err = fmt.Errorf("specify either a topic name or a topic id, not both: %w", kafka.InvalidRequest)
	case asked.Topic == nil && kafka.TopicID(asked.TopicID).IsZero():
		err = fmt.Errorf("specify a topic name or a topic id: %w", kafka.InvalidRequest)
	case repeated:
		err = fmt.Errorf("a topic appears more than once in the request: %w", kafka.InvalidRequest)
	}
	if err == nil {
		result.Topic, result.TopicID = &topic.Name, topic.ID
		err = checkNotInternal(topic.Name, "deleted")
	}
	// The state machine also checks for a legal hold, but only after the request was charged to the mutation quota.
	if err == nil {
		err = img.CheckOnly(image.Held, topic.TopicInfo(), image.DeleteTopic)
	}
	if err == nil {
		err = h.dropTopic(ctx, who, img, topic)
	}
	if asked.Topic != nil && errors.Is(err, kafka.UnknownTopicID) { // a concurrent request deleted the topic
		err = noTopic(*asked.Topic)
	}
	result.ErrorCode, result.ErrorMessage = fail(err)
	return result
}
