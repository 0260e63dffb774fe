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

func TestTheShardOfErasuresKeepsItsEncoding(t *testing.T) {
	want := &shard{shardID: shardOfErasure(kafka.UUID{1}), erasures: []*image.Erasure{{
		ID: kafka.UUID{1}, TopicID: kafka.TopicID{2}, Topic: "t", Principal: "User:a", OrderedAt: 3, KeyList: "k",
		ByOffset: true, Entries: 4, Digest: "d", Origins: []kafka.UUID{{5}},
		Namesakes:  []image.Namesake{{ID: kafka.TopicID{6}, Origins: []kafka.UUID{{7}}}},
		Partitions: []image.ErasedPartition{{End: 800, Epoch: 9, Next: 10, Records: 11, Objects: 12}},
		Stage:      image.ErasureFinishing, StageIndex: 13, StageMs: 14,
		Nodes: []image.ErasureNode{{ID: 15, Broker: true, Confirmed: image.ErasureConfirming, ConfirmedAt: 16}},
		Table: "a.b", TableErased: true, TableRows: 17, Unreached: []string{"u"}, FinishedAt: 18,
	}}}
	version := versionAt(command.Level6)
	object := seal(segment.KindShard, version, want.append(nil, ours, version))
	path, text := filepath.Join("testdata", "erasures.golden"), hex.EncodeToString(object)+"\n"
	if *rewrite {
		must(t, os.WriteFile(path, []byte(text), 0o644))
	}
	stored, err := os.ReadFile(path)
	must(t, err)
	got, err := parseShard(object, ours, want.shardID)
	must(t, err)
	if diff := cmp.Diff(want.erasures, got.erasures); diff != "" || string(stored) != text {
		t.Errorf("the encoding has changed, or reads back differently (-want +got):\n%s", diff)
	}
}
