package controller

import (
	"errors"
	"fmt"
	"testing"

	"github.com/firnlog/firn/internal/feature"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
)

// withSickBrokers returns brokers 1 to 3, and one partition on them that broker 1 leads.
func withSickBrokers(isr []kafka.BrokerID, minimum int32, sick ...kafka.BrokerID) *image.Image {
	img := image.Empty().WithFeatureLevel(command.Feature, feature.Lowest)
	for id := kafka.BrokerID(1); id <= 3; id++ {
		img = img.WithBroker(&image.Broker{ID: id, Epoch: 7})
	}
	for _, id := range sick {
		img = img.WithBroker(&image.Broker{ID: id, Epoch: 7, Sickness: image.SlowDisk})
	}
	return img.WithTopic(&image.Topic{ID: kafka.TopicID{1}, Name: "t", Partitions: []*image.Partition{
		{Replicas: []kafka.BrokerID{1, 2, 3}, Leader: 1, ISR: isr, MinISR: minimum},
	}})
}

func TestASickBrokerGivesUpOnlyWhatHealthyInSyncReplicasCanTake(t *testing.T) {
	type ids = []kafka.BrokerID
	for name, c := range map[string]struct {
		isr, sick ids
		minimum   int32
		want      string
	}{
		"the leader":                    {ids{1, 2, 3}, ids{1}, 2, "2 leads [2 3]"},
		"a follower":                    {ids{1, 2, 3}, ids{2}, 2, "1 leads [1 3]"},
		"the leader and its successor":  {ids{1, 2, 3}, ids{1, 2}, 1, "3 leads [3]"},
		"two, of which one must remain": {ids{1, 2, 3}, ids{1, 2}, 2, "3 leads [1 3]"},
		"all":                           {ids{1, 2, 3}, ids{1, 2, 3}, 2, ""},
		"the only one in sync":          {ids{1}, ids{1}, 1, ""},
		"a follower that is needed":     {ids{1, 2}, ids{2}, 2, ""},
	} {
		got := ""
		for _, change := range Follow(withSickBrokers(c.isr, c.minimum, c.sick...), nil) {
			got = fmt.Sprint(change.Leader, " leads ", change.ISR)
		}
		if got != c.want {
			t.Errorf("sick is %s: %q, want %q", name, got, c.want)
		}
	}
}

func TestASickBrokerJoinsOnlyAnISRThatCannotCommit(t *testing.T) {
	for minimum, want := range map[int32]error{1: kafka.IneligibleReplica, 2: nil} {
		img := withSickBrokers([]kafka.BrokerID{1}, minimum, 2)
		p, _ := img.Partition(kafka.TopicPartition{Topic: "t"})
		if err := checkEntry(img, p, command.ISRMember{ID: 2, Epoch: 7}); !errors.Is(err, want) {
			t.Errorf("with a minimum of %d: %v", minimum, err)
		}
	}
}

func TestALeaderIsUnreachableIfAllFollowersSaySoAndItsHeartbeatsArrive(t *testing.T) {
	img, statuses := withSickBrokers([]kafka.BrokerID{1, 2, 3}, 2), Statuses{}
	sessions := NewSessions(img, kafka.NoBroker, 9000, 0, kafka.NoBroker, 0)
	report := func(now int64, by kafka.BrokerID, unreachable ...Peer) {
		t.Helper()
		if cmd, err := statuses.Take(img, sessions, now, &Status{ID: by, Epoch: 7, Unreachable: unreachable}); cmd != nil || err != nil {
			t.Fatal(cmd, err)
		}
	}
	expect := func(now int64, when string, decided bool) {
		t.Helper()
		if cmd := statuses.Reachability(img, sessions, now); (cmd != nil) != decided {
			t.Errorf("%s: %+v", when, cmd)
		}
	}
	report(100, 2, Peer{1, 7})
	report(100, 3, Peer{1, 6})
	sessions.Hear(1, 200)
	expect(200, "one follower means an earlier process", false)
	report(300, 3, Peer{1, 7})
	expect(300, "the leader may be down, and has its session", false)
	sessions.Hear(1, 400)
	expect(400, "its heartbeat has arrived", true)
	expect(400+statusLifetime, "the reports are old", false)

	img, statuses = img.WithBroker(&image.Broker{ID: 1, Epoch: 7, Sickness: image.Unreachable}), Statuses{}
	report(5000, 2)
	expect(5000, "a new controller has heard from one follower", false)
	report(5100, 3, Peer{1, 7})
	expect(5100, "the other one does not reach it", false)
	report(5200, 3)
	expect(5200, "both reach it", true)
}

func TestASickBrokerKeepsItsRolesUntilAHealthyReplicaIsHeardFrom(t *testing.T) {
	for sick, healthy := range map[kafka.BrokerID]kafka.BrokerID{1: 2, 2: 1} { // the leader, the follower
		img := withSickBrokers([]kafka.BrokerID{1, 2}, 1)
		sessions := NewSessions(img, kafka.NoBroker, 9000, 0, kafka.NoBroker, 0)
		sessions.Follows(healthy, img.Index)
		cmd, err := Statuses{}.Take(img, sessions, 0, &Status{ID: sick, Epoch: 7, Sickness: image.SlowDisk})
		if err != nil || len(cmd.(command.SetSickness).Changes) > 0 || sessions.Responded() {
			t.Fatalf("broker %d may have crashed: %+v, %v", healthy, cmd, err)
		}
		img = withSickBrokers([]kafka.BrokerID{1, 2}, 1, sick)
		led := []Leadership{{Partition: kafka.TopicIDPartition{ID: kafka.TopicID{1}}, Leader: 1}}
		if needed := Judge(img, &Status{ID: sick, Led: led}).Needed; needed != (sick == 1) {
			t.Errorf("broker %d is needed before the handover: %v", sick, needed)
		}
		sessions.Follows(healthy, img.Index+1)
		responded, changes := sessions.Responded(), Follow(img, sessions)
		if !responded || len(changes) != 1 || changes[0].Leader != healthy || len(changes[0].ISR) != 1 {
			t.Errorf("broker %d has been heard from: %v, %+v", healthy, responded, changes)
		}
	}
}
