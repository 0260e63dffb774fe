package checkpoint

import (
	"encoding/hex"
	"os"
	"path/filepath"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/tiering/segment"
)

func TestTheShardOfAttachmentsKeepsItsEncoding(t *testing.T) {
	want := &shard{shardID: shardID{kind: shardOfAttachments}, attachments: []Attachment{{
		Attach: command.Attach{Cluster: kafka.UUID{1}, URL: "s3://source/firn", Topics: "orders.*", Prefix: "eu."},
		Attached: []command.AttachedTopic{{
			ID: kafka.TopicID{2}, Name: "eu.orders", Configs: map[string]string{"retention.ms": "-1"},
			Origins: []kafka.UUID{{1}, {3}}, Partitions: 4, LeaderEpoch: 5,
		}},
	}}}
	version := versionAt(command.Level6)
	object := seal(segment.KindShard, version, want.append(nil, ours, version))
	path, text := filepath.Join("testdata", "attachments.golden"), hex.EncodeToString(object)+"\n"
	if *rewrite {
		must(t, os.WriteFile(path, []byte(text), 0o644))
	}
	stored, err := os.ReadFile(path)
	must(t, err)
	got, err := parseShard(object, ours, want.shardID)
	must(t, err)
	if diff := cmp.Diff(want.attachments, got.attachments, cmpopts.EquateEmpty()); diff != "" || string(stored) != text {
		t.Errorf("the encoding has changed, or reads back differently (-want +got):\n%s", diff)
	}
}
