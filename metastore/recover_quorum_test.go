package metastore

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
)

// openRecovery opens the metadata of a node that does not run; the function closes it.
func (c *cluster) openRecovery(id kafka.BrokerID, disk vfs.FS) (*Recovery, func()) {
	c.t.Helper()
	db := openState(c.t, disk)
	r, err := OpenRecovery(Options{
		FS: disk, Dir: "raft", NodeID: id, State: db, Logger: c.logger,
		Cluster: &Cluster{Voters: c.voters, Network: c.memory.Host(host(id))},
	})
	if err != nil {
		c.t.Fatal(err)
	}
	return r, func() {
		if err := r.Close(); err != nil {
			c.t.Error(err)
		}
		closeState(c.t, db)
	}
}

// epochsIn are the leader epoch of the first partition and the next producer id.
func epochsIn(img *image.Image, topic string) (kafka.LeaderEpoch, int64) {
	partition, _ := img.Partition(kafka.TopicPartition{Topic: topic})
	return partition.Epoch, img.NextProducerID
}

// Two of three voters are lost for good. The third, or a broker that never voted, goes on alone with all that it knows;
// the others follow it, and new nodes get the votes of the lost ones.
func TestTheLongestLogBecomesAQuorum(t *testing.T) {
	for _, chosen := range []kafka.BrokerID{3, 4} {
		t.Run(fmt.Sprint("node ", chosen), func(t *testing.T) {
			inCluster(t, 3, func(t *testing.T, c *cluster) {
				for id := kafka.BrokerID(1); id <= 4; id++ {
					c.start(id)
				}
				c.ready()
				c.voting(1, 2, 3)
				c.create(2, "events")
				c.same("events")
				cluster := c.nodes[3].store.Image().ClusterID
				for id := kafka.BrokerID(4); id > 0; id-- {
					c.stop(id)
				}
				c.wipe(1)
				c.wipe(2)

				r, done := c.openRecovery(chosen, c.nodes[chosen].fs)
				epoch, producer := epochsIn(r.Image(), "events")
				before := r.End()
				if err := r.Commit(host(chosen) + ":9093"); err != nil {
					t.Fatal(err)
				}
				done()
				if chosen == 4 {
					c.voters = append(c.voters, c.voters[0])
					c.voters[3].ID, c.voters[3].Address = 4, "n4:9093"
				}
				m := c.start(chosen)
				c.ready(chosen)
				if alone := votersOf(m.store.raft.Load()); !slices.Equal(alone, []kafka.BrokerID{chosen}) {
					t.Errorf("%v vote", alone)
				}
				next, nextProducer := epochsIn(m.store.Image(), "events")
				term := m.store.raft.Load().CurrentTerm()
				if next <= epoch+500 || nextProducer < producer+1<<30 || m.store.Image().Index < before.Index+1<<32 ||
					term < before.Term+1<<16 || m.store.Image().ClusterID != cluster {
					t.Errorf("epoch %d after %d, producer %d after %d, index %d and term %d after %v", next, epoch, nextProducer,
						producer, m.store.Image().Index, term, before)
				}
				c.create(chosen, "alone")
				other := 7 - chosen
				c.start(other)
				c.ready(other)
				c.create(other, "both")
				c.start(1)
				c.start(2)
				c.ready()
				if chosen == 3 {
					c.voting(1, 2, 3)
				} else {
					c.voting(1, 2, 3, 4)
				}
				c.create(1, "together")
				c.same("events", "alone", "both", "together")
			})
		})
	}
}

// afterwards tells what a node with this disk does: it has its old log, a new one, or refuses to start. Then it is
// recovered again and has a new one.
func (c *cluster) afterwards(disk *vfs.MemFS) string {
	c.t.Helper()
	db := openState(c.t, disk)
	s, err := Open(Options{
		FS: disk, Dir: "raft", NodeID: 3, State: db, Logger: c.logger,
		Cluster: &Cluster{Voters: c.voters, Network: c.memory.Host("n3")},
	})
	outcome := "refused"
	if err == nil {
		outcome = "old"
		if s.end() >= indexJump {
			outcome = "new"
		}
		if _, found := s.Image().Topic("events"); !found {
			c.t.Errorf("the topic is gone from the %s log", outcome)
		}
		if err := s.Close(); err != nil {
			c.t.Error(err)
		}
	} else if !errors.Is(err, errRecovering) || !strings.Contains(err.Error(), "--execute") {
		c.t.Errorf("it refuses to start: %v", err)
	}
	closeState(c.t, db)
	r, done := c.openRecovery(3, disk)
	defer done()
	if r.Unfinished() != (outcome == "refused") {
		c.t.Errorf("the recovery is unfinished: %t, and the node %s", r.Unfinished(), outcome)
	}
	if (string(r.Note) == "losses") != r.Unfinished() {
		c.t.Errorf("the note is %q, and the node %s", r.Note, outcome)
	}
	if _, found := r.Image().Topic("events"); !found {
		c.t.Error("the topic is gone")
	}
	if err := r.Commit("n3:9093"); err != nil {
		c.t.Error(err)
	}
	return outcome
}

// The recovery asks who is alive.
func TestARecoveryAsksTheVoters(t *testing.T) {
	inCluster(t, 3, func(t *testing.T, c *cluster) {
		c.startEach(1, 2, 3)
		c.ready()
		c.voting(1, 2, 3)
		c.stop(3)
		time.Sleep(5 * time.Second)
		r, done := c.openRecovery(3, c.nodes[3].fs)
		defer done()
		synctest.Wait()
		voters := r.Voters(t.Context())
		if len(voters) != 3 || voters[0].Err != nil || voters[1].Err != nil || voters[0].Leader == kafka.NoBroker ||
			!voters[2].Own {
			t.Errorf("%+v", voters)
		}
		c.stop(2)
		c.wipe(2)
		c.start(2)
		time.Sleep(time.Second)
		if voters = r.Voters(t.Context()); voters[0].Err != nil || voters[1].Err == nil {
			t.Errorf("one of them has another disk: %+v", voters)
		}
		c.stop(1)
		if voters = r.Voters(t.Context()); voters[0].Err == nil {
			t.Errorf("one of them is stopped: %+v", voters)
		}
	})
}

func TestPositionsOfLogs(t *testing.T) {
	ordered := []string{"1:1", "1:20", "2:3", "10:2"}
	for i, text := range ordered {
		p, err := ParsePosition(text)
		if err != nil || p.String() != text {
			t.Errorf("%q is read as %v: %v", text, p, err)
		}
		if i > 0 {
			if before, _ := ParsePosition(ordered[i-1]); p.Compare(before) <= 0 || before.Compare(p) >= 0 {
				t.Errorf("%v is not further than %v", p, before)
			}
		}
	}
	for _, text := range []string{"", "7", "7:", ":7", "a:b", "-1:2", "1:2:3"} {
		if p, err := ParsePosition(text); err == nil {
			t.Errorf("%q is read as %v", text, p)
		}
	}
}

// Of each partition those replicas stay that are not lost. One that has none goes on at a broker that is left.
func TestPartitionsOfLostBrokers(t *testing.T) {
	inCluster(t, 1, func(t *testing.T, c *cluster) {
		c.start(1)
		c.ready()
		topic := command.NewTopic{ID: id("t"), Name: "events"}
		for _, replicas := range [][]kafka.BrokerID{{1}, {1, 3}, {2, 1}, {4}, {2}} {
			topic.Partitions = append(topic.Partitions, command.NewPartition{
				Replicas: replicas, Directories: make([]kafka.UUID, len(replicas)),
			})
		}
		for broker := kafka.BrokerID(1); broker <= 4; broker++ {
			c.nodes[1].propose(command.RegisterBroker{ID: broker, Directories: []kafka.UUID{{byte(broker)}}})
		}
		c.nodes[1].propose(command.CreateTopics{Topics: []command.NewTopic{topic}})
		c.stop(1)
		r, done := c.openRecovery(1, c.nodes[1].fs)
		defer done()
		moved, err := r.Lose([]kafka.BrokerID{1, 2})
		if err != nil {
			t.Fatal(err)
		}
		want := []MovedPartition{
			{Topic: "events", Partition: 0, Broker: 3}, {Topic: "events", Partition: 2, Broker: 4},
			{Topic: "events", Partition: 4, Broker: 3},
		}
		if !slices.Equal(moved, want) {
			t.Errorf("moved are %+v", moved)
		}
		left, _ := r.Image().Topic("events")
		for i, broker := range []kafka.BrokerID{3, 3, 4, 4, 3} {
			p := left.Partitions[i]
			if only := []kafka.BrokerID{broker}; !slices.Equal(p.Replicas, only) || !slices.Equal(p.ISR, only) ||
				len(p.Directories) != 1 || p.Leader != broker && p.Leader != kafka.NoBroker {
				t.Errorf("partition %d: %+v", i, p)
			}
		}
		if _, known := r.Image().Broker(1); known || len(r.Image().Brokers) != 2 {
			t.Errorf("the brokers are %+v", r.Image().Brokers)
		}
	})
}

// What is known of lost replicas goes with them. One that is left and may have what was committed is not passed over
// for another, and the topic still wants as many replicas as before.
func TestTheReplicasThatAreLeftOfAPartition(t *testing.T) {
	isLost := func(id kafka.BrokerID) bool { return id <= 2 }
	for name, test := range map[string]struct{ before, after image.Partition }{
		"a witness": {
			image.Partition{Witnesses: []kafka.BrokerID{1, 3}, Unheard: 7},
			image.Partition{Witnesses: []kafka.BrokerID{3}, Unheard: 7},
		},
		"an eligible one": {
			image.Partition{ISR: []kafka.BrokerID{1}, Eligible: []kafka.BrokerID{2, 4}},
			image.Partition{Eligible: []kafka.BrokerID{4}},
		},
		"others": {
			image.Partition{Witnesses: []kafka.BrokerID{1, 2}, Unheard: 7},
			image.Partition{Witnesses: []kafka.BrokerID{3, 4}, Unheard: 7},
		},
	} {
		p := test.before
		p.Replicas, p.Leader = []kafka.BrokerID{1, 2, 3, 4}, kafka.NoBroker
		keepOthers(&p, isLost)
		if !slices.Equal(p.ISR, test.after.ISR) || !slices.Equal(p.Eligible, test.after.Eligible) ||
			!slices.Equal(p.Witnesses, test.after.Witnesses) || p.Unheard != test.after.Unheard || len(p.Replicas) != 2 {
			t.Errorf("%s: %+v", name, p)
		}
	}
	inCluster(t, 1, func(t *testing.T, c *cluster) {
		c.start(1)
		c.ready()
		for broker := kafka.BrokerID(1); broker <= 4; broker++ {
			c.nodes[1].propose(command.RegisterBroker{ID: broker, Directories: []kafka.UUID{{byte(broker)}}})
		}
		c.nodes[1].propose(command.CreateTopics{Topics: []command.NewTopic{{ID: id("t"), Name: "events",
			Partitions: []command.NewPartition{{Replicas: []kafka.BrokerID{1, 3, 4}, Directories: make([]kafka.UUID, 3)}},
		}}})
		c.stop(1)
		r, done := c.openRecovery(1, c.nodes[1].fs)
		defer done()
		if _, err := r.Lose([]kafka.BrokerID{1, 2}); err != nil {
			t.Fatal(err)
		}
		if topic, _ := r.Image().Topic("events"); topic.WantedReplicas() != 3 || len(topic.Partitions[0].Replicas) != 2 {
			t.Errorf("it wants %d replicas: %+v", topic.WantedReplicas(), topic.Partitions[0])
		}
	})
}
