//go:build integration

package metastore

import (
	"bytes"
	"fmt"
	"io"
	"slices"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/google/go-cmp/cmp"
	"github.com/hashicorp/raft"
	"pgregory.net/rapid"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/controller"
	"github.com/firnlog/firn/metastore/image"
)

// Whatever brokers do, and however late what the controller has decided about them gets into the log: leader epochs
// only grow, a leader is in sync, and once the controller has looked again it is there, too. A replica that restarts,
// or begins anew with a snapshot, has the same image.
func TestDecisionsFitWhateverHasHappenedSince(t *testing.T) {
	rapid.Check(t, func(rt *rapid.T) {
		db := openState(t, vfs.NewMem())
		defer closeState(t, db)
		c := &court{
			rt: rt, machine: newMachine(t, db), sessions: controller.NewSessions(image.Empty(), 0, 9000, 0, -1, 0),
			starting: map[kafka.BrokerID]bool{},
		}
		c.commit(registration(1)) // of the time when it was alone
		c.commit(command.SetFeatureLevel{Name: command.Feature, Level: 1})
		follower := newReplica(t)
		defer func() { closeState(t, follower.db) }()
		for range rapid.IntRange(20, 60).Draw(rt, "length") {
			if cmd := c.decide(); cmd != nil {
				c.commit(cmd)
			}
			if c.chance("settle", 3) {
				c.settle()
			}
			if c.chance("follow", 3) {
				follower.catchUp(c)
			}
		}
		c.settle()
		follower.catchUp(c)
		if diff := cmp.Diff(dumpReplicated(t, db), dumpReplicated(t, follower.db)); diff != "" {
			rt.Fatalf("the replicas differ (-first +second):\n%s", diff)
		}
	})
}

// court is a controller with the state machine that its decisions go to.
type court struct {
	*machine
	rt       *rapid.T
	sessions *controller.Sessions
	now      int64
	log      []command.Command
	before   []*image.Image // of which decisions may still come
	// starting are brokers that were registered and have not served since: they may stay in sync.
	starting map[kafka.BrokerID]bool
}

func (c *court) draw(what string, low, high int) int {
	return rapid.IntRange(low, high).Draw(c.rt, what)
}

// chance is true once in so many times.
func (c *court) chance(what string, in int) bool { return c.draw(what, 1, in) == in }

// decide decides about something that may have happened, now and then on an image that is not the latest.
func (c *court) decide() command.Command {
	img := c.image
	if c.chance("late", 3) {
		img = rapid.SampledFrom(c.before).Draw(c.rt, "image")
	}
	c.now += int64(c.draw("time", 0, 4000))
	id := kafka.BrokerID(c.draw("broker", 1, 4))
	switch c.draw("kind", 0, 17) {
	case 0, 1:
		cmd, err := controller.Admit(img, c.sessions, c.now, c.registration(id))
		if err != nil {
			return nil
		}
		c.sessions.Hear(id, c.now)
		c.starting[id] = cmd.Fenced
		return cmd
	case 2, 3, 4:
		return c.beat(img, id)
	case 5:
		c.sessions.SetTime(c.now)
		if expired := c.sessions.Expired(img, c.now); len(expired) > 0 {
			broker, _ := img.Broker(expired[0])
			return controller.ChangeState(img, c.sessions, broker, command.BrokerState{Fenced: true})
		}
		return nil
	case 6:
		return command.UnregisterBroker{ID: id}
	case 7:
		return command.BumpLeaderEpochs{Broker: id}
	case 8:
		return c.isrChange(img, id)
	case 9:
		return command.ChangePartitions{Changes: controller.Reassign(img, nil)}
	case 10:
		return command.ChangePartitions{Changes: controller.Balance(img, c.sessions, nil)}
	case 11, 12, 13, 14:
		return c.move(img)
	default:
		return c.create(img)
	}
}

func (c *court) registration(id kafka.BrokerID) controller.Registration {
	directories := [][]kafka.UUID{{{byte(id), 1}, {byte(id), 2}}, {{byte(id), 1}}, {{byte(id), 2}}}
	leftIn := int64(-1)
	if broker, known := c.image.Broker(id); known && c.chance("in order", 2) {
		leftIn = broker.Epoch
	}
	return controller.Registration{
		LeftIn: leftIn, Flush: command.Flush(c.draw("flush", 0, 2)),
		ID: id, Incarnation: kafka.UUID{byte(c.draw("process", 1, 2))}, UpToDate: c.chance("own", 4),
		Directories: rapid.SampledFrom(directories).Draw(c.rt, "directories"),
	}
}

func (c *court) beat(img *image.Image, id kafka.BrokerID) command.Command {
	broker, known := img.Broker(id)
	if !known {
		return nil
	}
	phases := []controller.Phase{controller.Serving, controller.Serving, controller.Serving, controller.Stopping,
		controller.Stopped}
	cmd, err := controller.Beat(img, c.sessions, controller.Heartbeat{
		ID: id, Epoch: broker.Epoch, Incarnation: broker.Incarnation, Index: img.Index,
		Phase: rapid.SampledFrom(phases).Draw(c.rt, "phase"),
	})
	if err != nil {
		c.rt.Fatal(err)
	}
	c.sessions.Hear(id, c.now)
	return cmd
}

// isrChange has a broker ask for in-sync replicas of all that it leads.
func (c *court) isrChange(img *image.Image, id kafka.BrokerID) command.Command {
	broker, known := img.Broker(id)
	if !known {
		return nil
	}
	var isrChanges []command.ISRChange
	for topic := range img.Topics() {
		for i, p := range topic.Partitions {
			if p.Leader != id {
				continue
			}
			isrChange := command.ISRChange{
				Partition:   kafka.TopicIDPartition{ID: topic.ID, Partition: int32(i)},
				LeaderEpoch: p.Epoch, PartitionEpoch: p.PartitionEpoch,
			}
			for _, replica := range p.Replicas {
				if other, known := img.Broker(replica); known && (replica == id || c.chance("in sync", 2)) {
					isrChange.ISR = append(isrChange.ISR, command.ISRMember{ID: replica, Epoch: other.Epoch})
				}
			}
			isrChanges = append(isrChanges, isrChange)
		}
	}
	decision, err := controller.ChangeISR(img, id, broker.Epoch, isrChanges)
	if err != nil {
		c.rt.Fatal(err)
	}
	return command.ChangePartitions{Changes: decision.Changes}
}

// move gives the first partition of each topic another target, or cancels its move.
func (c *court) move(img *image.Image) command.Command {
	var moves []command.Move
	for topic := range img.Topics() {
		move := command.Move{Partition: kafka.TopicPartition{Topic: topic.Name}}
		if !c.chance("cancel", 3) {
			var brokers []kafka.BrokerID
			for _, broker := range img.Brokers {
				brokers = append(brokers, broker.ID)
			}
			move.Replicas = rapid.Permutation(brokers).Draw(c.rt, "target")[:min(len(brokers), c.draw("count", 1, 3))]
		}
		moves = append(moves, move)
	}
	return command.ChangePartitions{Changes: controller.Placement{}.Move(img, moves).Changes}
}

// checkReplicas checks that a partition counts on nobody but its replicas, whichever way its move ends.
func (c *court) checkReplicas(tp kafka.TopicIDPartition, p *image.Partition) {
	stranger := func(id kafka.BrokerID) bool { return !slices.Contains(p.Replicas, id) }
	if slices.ContainsFunc(slices.Concat(p.ISR, p.Eligible, p.Witnesses, p.Adding, p.Removing), stranger) ||
		len(p.Target()) == 0 || p.Minimum() > len(p.Original()) || len(p.Directories) != len(p.Replicas) {
		c.rt.Fatalf("%s is %+v", tp, *p)
	}
}

// create makes a topic, or adds partitions to the one of that name.
func (c *court) create(img *image.Image) command.Command {
	name := string(rune('a' + c.draw("topic", 0, 3)))
	first, existing := int32(0), (*image.Topic)(nil)
	if topic, found := img.Topic(name); found {
		first, existing = int32(len(topic.Partitions)), topic
	}
	placed, err := controller.Placement{}.Place(
		img, first, int32(c.draw("partitions", 1, 2)), int16(c.draw("replicas", 1, 3)))
	switch {
	case err != nil:
		return nil
	case existing != nil && c.chance("delete", 2):
		return command.DeleteTopic{ID: existing.ID}
	case existing != nil:
		return command.CreatePartitions{TopicID: existing.ID, Existing: first, Partitions: placed}
	}
	return command.CreateTopics{Topics: []command.NewTopic{{
		ID: id(fmt.Sprint(name, len(c.log))), Name: name, Partitions: placed,
		ReplicationFactor: int16(c.draw("wanted", 0, 3)),
	}}}
}

// commit applies a command and checks what must hold at any time.
func (c *court) commit(cmd command.Command) {
	c.rt.Helper()
	before := c.image
	c.log = append(c.log, cmd)
	if _, rejection := apply(c.machine, cmd); rejection != nil && kafka.CodeOf(rejection) == kafka.UnknownServerError {
		c.rt.Fatalf("%#v is refused without a code: %v", cmd, rejection)
	}
	c.before = append(c.before, before)[max(0, len(c.before)-4):]
	for topic := range c.image.Topics() {
		for i := range topic.Partitions {
			tp := kafka.TopicIDPartition{ID: topic.ID, Partition: int32(i)}
			p := topic.Partitions[i]
			c.checkReplicas(tp, p)
			if p.Leader != kafka.NoBroker && !slices.Contains(p.ISR, p.Leader) ||
				len(p.ISR) == 0 && len(p.Witnesses) == 0 {
				c.rt.Fatalf("%s: broker %d leads, and %v are in sync", tp, p.Leader, p.ISR)
			}
			if len(p.Eligible) > 0 && len(p.ISR) >= p.Minimum() ||
				slices.ContainsFunc(p.Eligible, func(id kafka.BrokerID) bool { return slices.Contains(p.ISR, id) }) {
				c.rt.Fatalf("%s: %v are in sync, %d must be, and %v are eligible", tp, p.ISR, p.Minimum(), p.Eligible)
			}
			was, existed := before.PartitionByID(tp)
			if existed && (p.Epoch < was.Epoch || p.PartitionEpoch < was.PartitionEpoch ||
				(p.Leader != was.Leader || len(p.Replicas) < len(was.Replicas)) && p.Epoch == was.Epoch) {
				c.rt.Fatalf("%s goes from %+v to %+v", tp, *was, *p)
			}
		}
	}
}

// settle has the controller look again, and checks that every partition has the leader that it can have.
func (c *court) settle() {
	c.rt.Helper()
	c.sessions.SetTime(0) // no broker is overdue
	if changes := controller.Follow(c.image, c.sessions); len(changes) > 0 {
		c.commit(command.ChangePartitions{Changes: changes})
	}
	minimum := int32(c.draw("minimum", 1, 3))
	if changes := controller.Minimums(c.image, func(image.TopicInfo) int32 { return minimum }); len(changes) > 0 {
		c.commit(command.ChangePartitions{Changes: changes})
	}
	if more := controller.Follow(c.image, c.sessions); len(more) > 0 {
		c.rt.Fatalf("the controller is not content with its own decisions: %+v", more)
	}
	for topic := range c.image.Topics() {
		for i := range topic.Partitions {
			p := topic.Partitions[i]
			var able []kafka.BrokerID
			for _, id := range p.ISR {
				if broker, alive := c.image.Alive(id); alive && broker.Serves(p.Directory(id)) {
					able = append(able, id)
				}
			}
			if (p.Leader == kafka.NoBroker) != (len(able) == 0) || len(able) > 0 && !slices.Contains(able, p.Leader) {
				c.rt.Fatalf("%s-%d: of %v the brokers %v can lead, and %d does", topic.Name, i, p.ISR, able, p.Leader)
			}
			gone := func(id kafka.BrokerID) bool { return !slices.Contains(able, id) && !c.starting[id] }
			if len(able) > 0 && slices.ContainsFunc(p.ISR, gone) {
				c.rt.Fatalf("%s-%d: of %v only %v are there", topic.Name, i, p.ISR, able)
			}
		}
	}
}

// replica is a second node that follows the log.
type replica struct {
	*machine
	t *testing.T
}

func newReplica(t *testing.T) *replica {
	return &replica{machine: newMachine(t, openState(t, vfs.NewMem())), t: t}
}

// catchUp brings the replica up to date by the log, by a snapshot, or by a snapshot on an empty disk.
func (r *replica) catchUp(c *court) {
	c.rt.Helper()
	how := c.draw("catch up", 0, 3)
	if how == 3 {
		closeState(r.t, r.db)
		*r = *newReplica(r.t)
	}
	if how >= 2 {
		if err := r.Restore(io.NopCloser(bytes.NewReader(takeSnapshot(r.t, c.db)))); err != nil {
			c.rt.Fatal(err)
		}
	}
	var entries []*raft.Log
	for i := int(r.image.Index); i < len(c.log); i++ {
		entries = append(entries, logEntry(uint64(i+1), c.log[i]))
	}
	if len(entries) > 0 {
		r.ApplyBatch(entries)
	}
	if how == 1 {
		r.machine = newMachine(r.t, r.db)
	}
	if diff := cmp.Diff(describe(c.image), describe(r.image)); diff != "" {
		c.rt.Fatalf("the replica has another image (-first +second):\n%s", diff)
	}
}
