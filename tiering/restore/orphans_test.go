package restore_test

import (
	"slices"
	"strings"
	"testing"
	"testing/cryptotest"

	"github.com/google/go-cmp/cmp"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/image"
	"github.com/firnlog/firn/tiering/objectstore"
	"github.com/firnlog/firn/tiering/restore"
	"github.com/firnlog/firn/tiering/segment"
)

func TestOrphansAreTheFoldersOfTopicsThatNoCheckpointHas(t *testing.T) {
	cryptotest.SetGlobalRandom(t, 1)
	c := newCluster(t)
	var ids []kafka.TopicID
	for _, name := range []string{"a", "b", "c", "d"} {
		topic := c.topic(name, 1, true)
		ids = append(ids, topic.ID)
		first, _ := c.upload(topic, 0, 0, 10, nil)
		c.commit(topic, 0, first)
	}
	untiered := c.topic("untiered", 1, false)
	c.upload(untiered, 0, 0, 10, nil)
	ids = append(ids, untiered.ID, c.topic("empty", 1, true).ID)
	c.checkpoint()
	must(t, c.bucket.Put(t.Context(), old.Hex()+"/marker", strings.NewReader("x"), 1, objectstore.PutOptions{}))
	var want []string
	for _, known := range ids { // so that one follows each known folder
		topic := &image.Topic{ID: known, Name: "late"}
		topic.ID[15]++
		c.upload(topic, 0, 0, 10, nil)
		c.upload(topic, 1, 0, 10, nil)
		want = append(want, segment.TopicPrefix(old, topic.ID))
	}
	slices.Sort(want)
	for _, topics := range [][]string{nil, {"b"}} {
		got, err := c.plan(restore.Options{Topics: topics}).Orphans(t.Context(), c.bucket)
		must(t, err)
		if diff := cmp.Diff(want, got); diff != "" {
			t.Errorf("with the topics %v (-want +got):\n%s", topics, diff)
		}
	}
}
