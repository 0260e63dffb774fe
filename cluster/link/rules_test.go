package link

import (
	"errors"
	"testing"

	"github.com/cockroachdb/datadriven"

	"github.com/firnlog/firn/cluster/link/source"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/settings"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
	"github.com/firnlog/firn/metastore/image/imagetest"
)

// fixedCluster has one image, and allows every deletion.
type fixedCluster struct {
	Metadata
	Topics
	image *image.Image
}

func (c fixedCluster) Image() *image.Image { return c.image }

func (fixedCluster) Deletion(*image.Image, *image.Topic) (command.DeleteTopic, error) {
	return command.DeleteTopic{}, nil
}

// The source's topic has no partitions, which ends an adoption or a resumption just after the topic's state is checked.
func TestLinksKeepTheirResultsInEveryTopicState(t *testing.T) {
	tp, from := kafka.TopicPartition{Topic: "t"}, source.Topic{Name: "t", ID: kafka.TopicID{3}}
	found := logs{tp: &Report{End: 1}}
	onLinked := func(try func(*resumption, image.TopicInfo) error) func(*image.Image) error {
		return func(img *image.Image) error {
			topic, _ := img.TopicInfo("t")
			if topic.Link == nil {
				return errors.New("not a topic of the link")
			}
			topic.Link.SourceID, topic.Link.Cuts = from.ID, make([]image.LinkCut, 1)
			options := Options{
				Metadata: fixedCluster{image: img}, Topics: fixedCluster{},
				Settings: func(*image.Image) settings.BrokerLookup { return settings.NoBroker },
			}
			return try(&resumption{change: Change{Discard: true}, pass: pass{
				task: &task{Options: &options}, img: img, link: img.Links()[0],
				metadata: &source.Metadata{Topics: []source.Topic{from}},
			}}, topic)
		}
	}
	operations := imagetest.Operations{
		"adopt": func(img *image.Image) error {
			topic, exists := img.TopicInfo("t")
			if !exists {
				return kafka.UnknownTopicOrPartition
			}
			_, err := (&pass{img: img}).examine(t.Context(), topic, &from)
			return err
		},
		"copy again": onLinked((*resumption).checkReplacement),
		"resume":     onLinked(func(r *resumption, topic image.TopicInfo) error { return r.checkContinues(t.Context(), topic) }),
		"discard": onLinked(func(r *resumption, topic image.TopicInfo) error {
			return r.checkDiscard([]image.TopicInfo{topic}, found)
		}),
		"promote after a deletion at the source": onLinked(func(r *resumption, topic image.TopicInfo) error {
			starts := offsets{tp: {Value: source.Offset{Offset: 1}}}
			if blockers, _ := found.undeleted(r.img, []image.TopicInfo{topic}, starts); len(blockers) > 0 {
				return errors.New(blockers[0])
			}
			return nil
		}),
	}
	datadriven.RunTest(t, "testdata/rules", func(*testing.T, *datadriven.TestData) string { return operations.Report() })
}
