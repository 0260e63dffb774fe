package checkpoint

import (
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/image"
)

func TestTheShardOfLinksKeepsItsEncoding(t *testing.T) {
	want := &shard{shardID: shardID{kind: shardOfLinks}, links: Links{
		Links:  []*image.Link{{Name: "old", SourceCluster: "c", Bootstrap: []string{"h:1"}}},
		Topics: []LinkedTopic{{kafka.TopicID{2}, &image.TopicLink{Name: "old", State: image.LinkCopying}}},
	}}
	got := checkGoldenShard(t, "links.golden", want)
	if diff := cmp.Diff(want.links, got.links); diff != "" {
		t.Errorf("the shard reads back differently (-want +got):\n%s", diff)
	}
}
