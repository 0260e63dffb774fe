package metastore

import (
	"encoding/hex"
	"errors"
	"fmt"
	"reflect"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/firnlog/firn/internal/epochs"
	"github.com/firnlog/firn/internal/feature"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
	"github.com/firnlog/firn/metastore/state"
)

func TestAttachedTopicsNeverBecomeGarbageAndSurviveAReload(t *testing.T) {
	db := openState(t, vfs.NewMem())
	defer closeState(t, db)
	m, source, tp := newMachine(t, db), kafka.UUID{2}, kafka.TopicIDPartition{ID: kafka.TopicID{3}}
	for _, cmd := range append(FirstCommands(kafka.UUID{1}, feature.Lowest), command.RegisterBroker{ID: 1},
		command.Attach{Cluster: source}) {
		mustApply(t, m, cmd)
	}
	whole := command.FollowSource{
		Commits: []command.SourceCommits{{Group: "g", TopicID: tp.ID, Offsets: []command.SavedOffset{{Offset: 1}}}},
		Topics:  []command.AttachedTopic{{ID: tp.ID, Name: "a", Origins: []kafka.UUID{source}, Partitions: 2, Brokers: []kafka.BrokerID{1}}},
		Manifests: []command.AttachedManifest{{
			Partition: tp, LeaderEpoch: 4, End: 5, Epochs: epochs.History{{Epoch: 4}},
			Items: []command.Item{command.SegmentEntry{EndOffset: 5, UploadID: kafka.UUID{6}}},
		}},
	}
	for _, cmd := range []command.FollowSource{whole, {Suspended: []kafka.TopicID{tp.ID}}, whole} {
		cmd.Cluster, cmd.Revision = source, m.image.Attachments()[0].Revision
		mustApply(t, m, cmd)
		if _, err := apply(m, cmd); !errors.Is(err, command.ErrTierMoved) {
			t.Errorf("a command with an old revision: %v", err)
		}
		rejected := []command.Command{command.DeleteTopic{ID: tp.ID}, command.DropDeleted{ID: tp.ID}, command.UndoDeletion{ID: tp.ID}}
		if p, live := m.image.PartitionByID(tp); live {
			rejected = append(rejected, command.AdvanceStart{Partition: tp, LeaderEpoch: p.Epoch, Start: 5},
				command.EmptyTier{Partition: tp, LeaderEpoch: p.Epoch}, command.ReplaceRange{Partition: tp, LeaderEpoch: p.Epoch})
		}
		for _, cmd := range rejected {
			if _, err := apply(m, cmd); !errors.Is(err, kafka.PolicyViolation) {
				t.Errorf("%s: %v", cmd.Type(), err)
			}
		}
		expectLoaded(t, db, m.image)
		loaded := newMachine(t, db).image
		got, _ := loaded.TopicByID(tp.ID)
		if want, _ := m.image.TopicByID(tp.ID); !reflect.DeepEqual(got, want) || !reflect.DeepEqual(loaded.Attachments(), m.image.Attachments()) {
			t.Errorf("the topic %+v is loaded as %+v, or the attachments differ", want, got)
		}
	}
	mustApply(t, m, command.Detach{Cluster: source})
	err := db.Space(state.SpaceTier).Scan(nil, func(key, _ []byte) error { return fmt.Errorf("the key %q is left", key) })
	if err != nil || m.image.TopicCount() > 0 {
		t.Errorf("%d topics after the detach: %v", m.image.TopicCount(), err)
	}
}

func TestRecordsOfReadReplicasKeepTheirEncoding(t *testing.T) {
	const id = "02000000000000000000000000000000"
	for want, value := range map[string][]byte{
		"050161000000000000" + id:          encodeTopic(&image.Topic{Name: "a", Source: kafka.UUID{2}}),
		"03000000000000000000000000010608": encodePartition(&image.Partition{SourceEpochs: epochs.History{{Epoch: 3, StartOffset: 4}}}),
		"01" + id + "017501740170" + id + "016b0604": encodeAttachment(&image.Attachment{
			Cluster: kafka.UUID{2}, URL: "u", Topics: "t", Prefix: "p", Current: kafka.UUID{2}, Checkpoint: "k", CheckpointAt: 3, Revision: 4,
		}),
	} {
		if hex.EncodeToString(value) != want {
			t.Errorf("got %x, want %s", value, want)
		}
	}
}
