package node

import (
	"context"
	"net/http"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/broker/storage"
	"github.com/firnlog/firn/internal/epochs"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
	"github.com/firnlog/firn/node/config"
)

// BenchmarkUndoTopic deletes a topic of 100 partitions with a million segments, and measures the time from the undo
// request until every partition has acknowledged a new record. That includes the wait for the last uploads. Only the
// newest segments exist as objects: nothing reads the others.
func BenchmarkUndoTopic(b *testing.B) {
	const partitions, leaves, leafSegments = 100, 157, 64
	must := func(err error) {
		b.Helper()
		if err != nil {
			b.Fatal(err)
		}
	}
	cfg, err := config.Load(config.Sources{DataDir: b.TempDir(), Set: []string{
		"listeners=PLAINTEXT://127.0.0.1:0", "firn.http.listener=127.0.0.1:0", "firn.tier.merge.bytes=0",
	}})
	must(err)
	n, err := Start(b.Context(), cfg, Dependencies{})
	must(err)
	defer func() { must(n.Stop(context.Background())) }()

	img, end := n.base.Meta.Image(), int64(leaves*leafSegments)
	topic := command.RestoredTopic{
		ID: kafka.NewUUID(), Name: "years", Origins: []kafka.UUID{img.ClusterID},
		Configs: map[string]string{"remote.storage.enable": "true", "retention.ms": "-1"},
	}
	for i := range int32(partitions) {
		p := command.RestoredPartition{
			Replicas: []kafka.BrokerID{cfg.NodeID}, Directories: n.base.ServingDirectories()[:1], Tiered: true, End: end,
			Version: 1, Segments: end, Bytes: end,
		}
		for base := int64(0); base < end; base += leafSegments {
			p.Items = append(p.Items, command.Reference{
				Level: command.LevelLeaf, BaseOffset: base, EndOffset: base + leafSegments, UploadID: kafka.NewUUID(),
				Segments: leafSegments, ObjectBytes: leafSegments, SealedBytes: 1,
			})
		}
		topic.Partitions = append(topic.Partitions, p)
		must(n.base.Logs.CreateAll([]storage.NewLog{{
			TopicPartition: kafka.TopicPartition{Topic: topic.Name, Partition: i}, TopicID: topic.ID,
			Config:   n.base.LogConfig(img, &image.Topic{Name: topic.Name, Configs: topic.Configs}),
			Restored: &storage.RestoredLog{Remote: storage.RemoteRange{EndOffset: end}, Epochs: epochs.History{{}}},
		}})[0].Err)
	}
	results, err := n.base.Meta.Propose(b.Context(), command.RestoreTopics{Topics: []command.RestoredTopic{topic}})
	must(err)
	must(results.([]command.TopicResult)[0].Err)

	write := func() {
		client, err := kgo.NewClient(kgo.SeedBrokers(n.Addr()), kgo.RecordPartitioner(kgo.ManualPartitioner()))
		must(err)
		defer client.Close()
		records := make([]*kgo.Record, partitions)
		for i := range records {
			records[i] = &kgo.Record{Topic: topic.Name, Partition: int32(i), Value: []byte("v")}
		}
		must(client.ProduceSync(b.Context(), records...).FirstErr())
		end++
		if records[0].Offset != end-1 {
			b.Fatalf("the record has offset %d, want %d", records[0].Offset, end-1)
		}
	}
	write()
	client, err := kgo.NewClient(kgo.SeedBrokers(n.Addr()))
	must(err)
	defer client.Close()
	for b.Loop() {
		b.StopTimer()
		_, err := kadm.NewClient(client).DeleteTopic(b.Context(), topic.Name)
		must(err)
		b.StartTimer()
		response, err := http.Post("http://"+n.HTTPAddr()+view.PathUndoTopic+"/years", "application/json", nil)
		must(err)
		must(response.Body.Close())
		if response.StatusCode != http.StatusOK {
			b.Fatal(response.Status)
		}
		write()
	}
}
