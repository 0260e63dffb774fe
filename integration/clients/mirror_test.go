//go:build integration

package clients

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/integration/process"
)

// TestMirrorMakerMovesTopicsToFirn runs MirrorMaker 2 with the file that docs/guides/migrate.md shows. The copies have
// the records of the originals and their settings, and groups are never past what they have read.
//
//suite:release
func TestMirrorMakerMovesTopicsToFirn(t *testing.T) {
	t.Parallel()
	from, to := serveKafka(t), process.Serve(t, process.Options{Set: groupSettings()})
	const topic, partitions, records, group, position = "events", 3, 600, "readers", 150
	from.CreateTopic(topic, partitions, "retention.ms=-1")
	client := from.Client(kgo.RecordPartitioner(kgo.ManualPartitioner()))
	for i := range records {
		client.Produce(t.Context(), &kgo.Record{
			Topic: topic, Partition: int32(i % partitions), Key: fmt.Append(nil, "key ", i), Value: fmt.Append(nil, "value ", i),
			Headers: []kgo.RecordHeader{{Key: "number", Value: fmt.Append(nil, i)}},
		}, func(_ *kgo.Record, err error) {
			if err != nil {
				t.Error(err)
			}
		})
	}
	if err := client.Flush(t.Context()); err != nil {
		t.Fatal(err)
	}
	want := readTopic(t, from, topic, records)
	positions := kadm.Offsets{}
	for partition := range int32(partitions) {
		positions.AddOffset(topic, partition, position, -1)
	}
	if err := kadm.NewClient(client).CommitAllOffsets(t.Context(), group, positions); err != nil {
		t.Fatal(err)
	}

	mirrorMaker(t, mirrorConfig(t, from, to)).Start(t, func(context.Context, []byte) {})
	admin := kadm.NewClient(to.Client())
	process.Eventually(t, "the topic is created", func(ctx context.Context) bool {
		topics, err := admin.ListTopics(ctx, topic)
		return err == nil && topics.Has(topic)
	})
	if diff := cmp.Diff(want, readTopic(t, to, topic, records)); diff != "" {
		t.Errorf("the copy differs (-original +copy):\n%s", diff)
	}
	process.Eventually(t, "the group has offsets in the copy", func(ctx context.Context) bool {
		committed, err := admin.FetchOffsets(ctx, group)
		return err == nil && len(committed.Offsets()[topic]) == partitions
	})
	committed, err := admin.FetchOffsets(t.Context(), group)
	if err != nil {
		t.Fatal(err)
	}
	for partition, offset := range committed.Offsets()[topic] {
		if offset.At < 0 || offset.At > position {
			t.Errorf("the group is at %d in partition %d", offset.At, partition)
		}
	}
	configs, err := admin.DescribeTopicConfigs(t.Context(), topic)
	if err != nil {
		t.Fatal(err)
	}
	for _, config := range configs[0].Configs {
		if config.Key == "retention.ms" && config.MaybeValue() != "-1" {
			t.Errorf("retention.ms of the copy is %s", config.MaybeValue())
		}
	}
}

// mirrorMaker is the command line of MirrorMaker 2.
func mirrorMaker(t *testing.T, config string) process.Command {
	t.Helper()
	return java(t, "512m", "org.apache.kafka.connect.mirror.MirrorMaker", config)
}

// mirrorConfig writes the file of the page, for two clusters, with intervals that suit a test. edits are pairs of
// a text in the file and its replacement.
func mirrorConfig(t *testing.T, from, to *process.Node, edits ...string) string {
	t.Helper()
	page, err := os.ReadFile("../../docs/guides/migrate.md")
	if err != nil {
		t.Fatal(err)
	}
	shown := regexp.MustCompile("(?s)```\n(clusters = .*?)```").FindSubmatch(page)
	if shown == nil {
		t.Fatal("docs/guides/migrate.md shows no file for MirrorMaker")
	}
	edits = append(edits, "OLD:9092", from.Kafka, "NEW:9092", to.Kafka)
	text := strings.NewReplacer(edits...).Replace(string(shown[1])) + `
refresh.topics.interval.seconds = 1
sync.topic.configs.interval.seconds = 1
refresh.groups.interval.seconds = 1
emit.checkpoints.interval.seconds = 1
sync.group.offsets.interval.seconds = 1
offset.flush.interval.ms = 500
plugin.discovery = service_load
`
	name := filepath.Join(t.TempDir(), "mm2.properties")
	if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return name
}

// readTopic reads so many records; each is a line under its partition and offset.
func readTopic(t *testing.T, node *process.Node, topic string, count int) map[string]string {
	t.Helper()
	client := node.Client(kgo.ConsumeTopics(topic), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()))
	read := map[string]string{}
	process.Eventually(t, "all records are read", func(ctx context.Context) bool {
		client.PollFetches(ctx).EachRecord(func(r *kgo.Record) {
			read[fmt.Sprintf("%d %d", r.Partition, r.Offset)] = fmt.Sprintf("%d %s %s %s", r.Timestamp.UnixMilli(), r.Key, r.Value,
				r.Headers)
		})
		return len(read) >= count
	})
	return read
}
