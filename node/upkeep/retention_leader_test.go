package upkeep

import (
	"errors"
	"log/slog"
	"testing"

	"github.com/firnlog/firn/broker/record"
	"github.com/firnlog/firn/broker/replica"
	"github.com/firnlog/firn/broker/storage"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/settings"
	"github.com/firnlog/firn/internal/vfs"
	"github.com/firnlog/firn/metastore/image"
)

// Retention may wait for the bucket between reading the state and moving the log start offset.
func TestALeaderThatIsReplacedDuringRetentionKeepsItsLogStart(t *testing.T) {
	logger := slog.New(slog.DiscardHandler)
	logs, err := storage.NewManager(storage.ManagerOptions{
		FS: vfs.NewMem(), Dirs: []storage.Directory{{Path: "log"}}, Store: noStore{}, Policy: storage.FlushOS,
		Logger: logger,
	})
	if err != nil {
		t.Fatal(err)
	}
	defer func() {
		if err := logs.Close(); err != nil {
			t.Error(err)
		}
	}()
	var img *image.Image
	partitions := Partitions{Image: func() *image.Image { return img }, Replicas: replica.NewManager(replica.Options{
		BrokerID: 1, Logs: logs, Logger: logger,
		Layers: func(*image.Image) settings.BrokerLayers { return settings.BrokerLayers{} },
	})}
	lead := func(epoch kafka.LeaderEpoch, replicas ...kafka.BrokerID) {
		img = image.Empty().WithTopic(&image.Topic{ID: kafka.TopicID{1}, Name: "t", Partitions: []*image.Partition{
			{Leader: replicas[0], Epoch: epoch, Replicas: replicas, ISR: replicas[:1], MinISR: 1},
		}})
		partitions.Replicas.Apply(img, image.Delta{Reset: true})
	}
	lead(0, 1)
	tp := kafka.TopicPartition{Topic: "t"}
	partition, err := partitions.Replicas.Partition(tp)
	if err != nil {
		t.Fatal(err)
	}
	builder := record.NewBuilder(record.PlainProducer())
	builder.Append(1, nil, []byte("value"))
	if _, err := partition.Journal().Append(builder.Build(), replica.NoGuard); err != nil {
		t.Fatal(err)
	}

	retained := partitions.Retained(tp)
	if state, err := retained.State(t.Context()); err != nil || state.Follower || state.HighWatermark != 1 {
		t.Fatalf("the leader's state is %+v: %v", state, err)
	}
	lead(1, 2, 1)
	if err := retained.MoveLogStart(t.Context(), 1); !errors.Is(err, kafka.NotLeaderOrFollower) {
		t.Errorf("moving the log start offset has returned %v", err)
	}
	if state, err := retained.State(t.Context()); err != nil || state.LogStart != 0 {
		t.Errorf("the follower's state is %+v: %v", state, err)
	}
}
