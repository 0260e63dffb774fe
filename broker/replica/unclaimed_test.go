package replica

import (
	"errors"
	"log/slog"
	"testing"

	"github.com/firnlog/firn/broker/record"
	"github.com/firnlog/firn/broker/storage"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/settings"
	"github.com/firnlog/firn/internal/vfs"
	"github.com/firnlog/firn/metastore/image"
)

func TestACorruptLogIsDeletedIfItsTopicIsDeletedDuringTheStart(t *testing.T) {
	const segment = "log/t-0/00000000000000000000.log"
	for name, c := range map[string]struct {
		corrupt []string
		first   *image.Image
		stays   bool
	}{
		"the topic is deleted":       {[]string{segment}, image.Empty(), false},
		"the topic exists":           {[]string{segment}, replicated(0, 1), true},
		"the topic id is unreadable": {[]string{segment, "log/t-0/partition.metadata"}, image.Empty(), true},
	} {
		t.Run(name, func(t *testing.T) {
			disk, store := vfs.NewMem(), &mapStore{keys: map[string][]byte{}}
			m := loaded(t, disk, store)
			builder := record.NewBuilder(record.PlainProducer())
			builder.Append(1, []byte("key"), []byte("value"))
			_, err := m.follow(t, replicated(0, 1)).Journal().Append(builder.Build(), NoGuard)
			err = errors.Join(err, m.options.Logs.Close())
			for _, file := range c.corrupt {
				err = errors.Join(err, vfs.WriteFileAtomic(disk, file, []byte("damage")))
			}
			if err != nil {
				t.Fatal(err)
			}

			m = loaded(t, disk, store)
			if offline := m.options.Logs.OfflineLogs(); len(offline) != 1 {
				t.Errorf("the offline logs are %v, want one", offline)
			}
			m.Apply(c.first, image.Delta{Reset: true})
			if _, err := disk.Stat(segment); (err == nil) != c.stays {
				t.Errorf("stat of the segment returns %v; it must stay: %t", err, c.stays)
			}
			if err := m.options.Logs.Close(); err != nil {
				t.Error(err)
			}
		})
	}
}

// loaded returns broker 1 after it has opened its logs, and before its first image.
func loaded(t *testing.T, disk vfs.FS, store storage.Store) *Manager {
	t.Helper()
	logger := slog.New(slog.DiscardHandler)
	logs, err := storage.NewManager(storage.ManagerOptions{
		FS: disk, Dirs: []storage.Directory{{Path: "log"}}, Store: store, Policy: storage.FlushOS, Logger: logger,
	})
	if err == nil {
		_, err = logs.Load(t.Context(), func(kafka.TopicPartition, kafka.TopicID) (storage.Config, bool) {
			return storage.Config{}, true
		})
	}
	if err != nil {
		t.Fatal(err)
	}
	return NewManager(Options{
		BrokerID: 1, Logs: logs, Logger: logger,
		Layers: func(*image.Image) settings.BrokerLayers { return settings.BrokerLayers{} },
	})
}
