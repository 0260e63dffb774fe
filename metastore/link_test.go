package metastore

import (
	"encoding/hex"
	"errors"
	"reflect"
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/firnlog/firn/internal/feature"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
)

func TestLinkChangesAreAllOrNoneAndSurviveAReload(t *testing.T) {
	db := openState(t, vfs.NewMem())
	defer closeState(t, db)
	m, a, b := newMachine(t, db), kafka.TopicID{2}, kafka.TopicID{3}
	for _, cmd := range append(FirstCommands(kafka.UUID{1}, feature.Lowest), command.RegisterBroker{ID: 1},
		command.ChangeLink{Link: &image.Link{Name: "old"}}) {
		mustApply(t, m, cmd)
	}
	empty := m.image.Links()[0]
	one := []command.NewPartition{{Replicas: []kafka.BrokerID{1}, Directories: make([]kafka.UUID, 1)}}
	mustApply(t, m, command.FollowLink{Name: "old", Revision: empty.Revision, Topics: []command.FollowedTopic{
		{NewTopic: command.NewTopic{ID: a, Name: "a", Partitions: one}, Epochs: []kafka.LeaderEpoch{7}},
		{NewTopic: command.NewTopic{ID: b, Name: "b", Partitions: one}},
	}})
	expect := func(img *image.Image, id kafka.TopicID, state image.LinkState, epoch kafka.LeaderEpoch) {
		t.Helper()
		if topic, _ := img.TopicByID(id); !topic.Link.Is(state) || topic.Partitions[0].Epoch != epoch {
			t.Errorf("topic %s has %+v in leader epoch %d", topic.Name, topic.Link, topic.Partitions[0].Epoch)
		}
	}
	seal := command.LinkChange{
		ID: a, Revision: m.image.Index, Link: &image.TopicLink{Name: "old", State: image.LinkSealed, Before: image.LinkCopying},
	}
	for _, outdated := range []command.ChangeLink{
		{Link: empty, Topics: []command.LinkChange{seal}}, {Topics: []command.LinkChange{seal, {ID: b, Revision: 1}}},
	} {
		if _, err := apply(m, outdated); !errors.Is(err, kafka.InvalidUpdateVersion) {
			t.Errorf("an outdated change: %v", err)
		}
	}
	expect(m.image, a, image.LinkCopying, 7)
	mustApply(t, m, command.ChangeLink{Topics: []command.LinkChange{seal}})
	mustApply(t, m, command.RaiseLeaderEpochs{Partitions: []command.EpochFloor{
		{Partition: kafka.TopicIDPartition{ID: a}, AtLeast: 20}, {Partition: kafka.TopicIDPartition{ID: b}, AtLeast: 20},
	}})
	loaded := newMachine(t, db).image
	expect(loaded, a, image.LinkSealed, 8)
	expect(loaded, b, image.LinkCopying, 20)
	if !reflect.DeepEqual(loaded.Links(), m.image.Links()) {
		t.Errorf("the links are loaded as %+v", loaded.Links())
	}
}

func TestTheRecordOfALinkedTopicKeepsItsEncoding(t *testing.T) {
	id := strings.Repeat("00", 16)
	got := encodeTopic(&image.Topic{Name: "a", Link: &image.TopicLink{Name: "l", State: image.LinkPaused, Revision: 9}})
	if hex.EncodeToString(got) != "060161000000000000"+id+"01016c00"+id+"0000000000"+"0200000000000009" {
		t.Errorf("got %x", got)
	}
}
