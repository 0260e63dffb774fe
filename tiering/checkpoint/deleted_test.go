package checkpoint

import (
	"encoding/hex"
	"path/filepath"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/testing/golden"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
	"github.com/firnlog/firn/tiering/segment"
)

func TestTheShardOfDeletedTopicsKeepsItsEncoding(t *testing.T) {
	want := &shard{shardID: shardID{shardOfDeleted, 3}, deleted: []DeletedTopic{{
		Topic: Topic{ID: kafka.TopicID{1}}, DeletedAt: 1_700_000_000_000, WaitMs: 900_000,
		Uploads: []image.LastUpload{{Done: true, Aborted: 2}, {Unsure: true}},
		Groups:  []command.SavedGroup{{Name: "g", Offsets: []command.SavedOffset{{Partition: 1, Offset: 2, Metadata: "m"}}}},
	}}}
	got := checkGoldenShard(t, "deleted.golden", want)
	if diff := cmp.Diff(want.deleted, got.deleted); diff != "" {
		t.Errorf("the shard reads back differently (-want +got):\n%s", diff)
	}
	if err := new(Checkpoint).join([]*shard{got}); err == nil {
		t.Error("a checkpoint is read that lacks the deleted topic itself")
	}
}

// checkGoldenShard compares a shard's encoding with its golden file, and returns the decoded shard. The files have
// version 5, since which the layout of these shards has not changed.
func checkGoldenShard(t *testing.T, name string, want *shard) *shard {
	t.Helper()
	object := seal(segment.KindShard, versionOfLevel3, want.append(nil, ours))
	golden.Check(t, filepath.Join("testdata", name), hex.EncodeToString(object)+"\n")
	got, err := parseShard(object, ours, want.shardID)
	must(t, err)
	return got
}
