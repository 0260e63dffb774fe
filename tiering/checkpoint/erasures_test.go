package checkpoint

import (
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/image"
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
	got := checkGoldenShard(t, "erasures.golden", want)
	if diff := cmp.Diff(want.erasures, got.erasures); diff != "" {
		t.Errorf("the shard reads back differently (-want +got):\n%s", diff)
	}
}
