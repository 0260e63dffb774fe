package checkpoint

import (
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/command"
)

func TestTheShardOfAttachmentsKeepsItsEncoding(t *testing.T) {
	want := &shard{shardID: shardID{kind: shardOfAttachments}, attachments: []Attachment{{
		Attach: command.Attach{Cluster: kafka.UUID{1}, URL: "s3://source/firn", Topics: "orders.*", Prefix: "eu."},
		Attached: []command.AttachedTopic{{
			ID: kafka.TopicID{2}, Name: "eu.orders", Configs: map[string]string{"retention.ms": "-1"},
			Origins: []kafka.UUID{{1}, {3}}, Partitions: 4, LeaderEpoch: 5,
		}},
	}}}
	got := checkGoldenShard(t, "attachments.golden", want)
	if diff := cmp.Diff(want.attachments, got.attachments, cmpopts.EquateEmpty()); diff != "" {
		t.Errorf("the shard reads back differently (-want +got):\n%s", diff)
	}
}
