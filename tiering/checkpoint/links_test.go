package checkpoint

import (
	"encoding/hex"
	"os"
	"path/filepath"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
	"github.com/firnlog/firn/tiering/segment"
)

func TestTheShardOfLinksKeepsItsEncoding(t *testing.T) {
	want := &shard{shardID: shardID{kind: shardOfLinks}, links: Links{
		Links:  []*image.Link{{Name: "old", SourceCluster: "c", Bootstrap: []string{"h:1"}}},
		Topics: []LinkedTopic{{kafka.TopicID{2}, &image.TopicLink{Name: "old", State: image.LinkCopying}}},
	}}
	version := versionAt(command.Level8)
	object := seal(segment.KindShard, version, want.append(nil, ours, version))
	path, text := filepath.Join("testdata", "links.golden"), hex.EncodeToString(object)+"\n"
	if *rewrite {
		must(t, os.WriteFile(path, []byte(text), 0o644))
	}
	stored, err := os.ReadFile(path)
	must(t, err)
	got, err := parseShard(object, ours, want.shardID)
	must(t, err)
	if diff := cmp.Diff(want.links, got.links); diff != "" || string(stored) != text {
		t.Errorf("the encoding has changed, or reads back differently (-want +got):\n%s", diff)
	}
}
