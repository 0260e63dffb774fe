package restore_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/firnlog/firn/metastore/image"
	"github.com/firnlog/firn/tiering/objectstore"
	"github.com/firnlog/firn/tiering/restore"
	"github.com/firnlog/firn/tiering/segment"
)

func TestOrphansAreTheFoldersOfTopicsThatNoCheckpointHas(t *testing.T) {
	c := newCluster(t)
	for _, name := range []string{"a", "b", "c", "d"} {
		topic := c.topic(name, 1, true)
		first, _ := c.upload(topic, 0, 0, 10, nil)
		c.commit(topic, 0, first)
	}
	c.topic("empty", 1, true)
	c.upload(c.topic("untiered", 1, false), 0, 0, 10, nil)
	c.checkpoint()
	must(t, c.bucket.Put(t.Context(), old.Hex()+"/marker", strings.NewReader("x"), 1, objectstore.PutOptions{}))
	var want []string
	for range 12 {
		topic := &image.Topic{ID: newID(), Name: "late"}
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
