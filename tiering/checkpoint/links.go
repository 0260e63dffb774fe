package checkpoint

import (
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
)

// Links holds the cluster links, and the link states of live and deleted topics.
type Links struct {
	Links  []*image.Link
	Topics []LinkedTopic
}

// LinkedTopic is the link state of a topic.
type LinkedTopic struct {
	ID   kafka.TopicID
	Link *image.TopicLink
}

// ByTopic returns the states by topic id.
func (l Links) ByTopic() map[kafka.TopicID]*image.TopicLink {
	states := make(map[kafka.TopicID]*image.TopicLink, len(l.Topics))
	for _, topic := range l.Topics {
		states[topic.ID] = topic.Link
	}
	return states
}

func gatherLinks(img *image.Image) *shard {
	s := &shard{shardID: shardID{kind: shardOfLinks}, links: Links{Links: img.Links()}}
	add := func(topic image.TopicInfo) {
		if topic.Link != nil {
			s.links.Topics = append(s.links.Topics, LinkedTopic{topic.ID, topic.Link})
		}
	}
	for topic := range img.TopicInfos() {
		add(topic)
	}
	for deleted := range img.DeletedTopics() {
		add(deleted.Topic.TopicInfo())
	}
	return s
}

func (l Links) append(dst []byte) []byte {
	dst = command.AppendList(dst, l.Links, command.AppendLink)
	return command.AppendList(dst, l.Topics, func(dst []byte, topic LinkedTopic) []byte {
		return command.AppendTopicLink(append(dst, topic.ID[:]...), topic.Link)
	})
}

func readLinks(c *command.Cursor) Links {
	return Links{
		Links: list(c, 1, (*command.Cursor).Link),
		Topics: list(c, len(kafka.UUID{}), func(c *command.Cursor) LinkedTopic {
			return LinkedTopic{ID: c.UUID(), Link: c.TopicLink()}
		}),
	}
}
