package registration

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/google/go-cmp/cmp"
	"go.uber.org/goleak"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/network"
	"github.com/firnlog/firn/metastore"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/controller"
	"github.com/firnlog/firn/metastore/image"
	"github.com/firnlog/firn/metastore/quorum"
	"github.com/firnlog/firn/metastore/state"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

const sessionTimeout = 9 * time.Second

// cluster is nodes in one bubble that have metadata and a registration, and nothing else of a broker.
type cluster struct {
	t      *testing.T
	memory *network.Memory
	voters []quorum.Voter
	nodes  map[kafka.BrokerID]*node
	// metadata, if set, returns what a node's registrar has in place of its store.
	metadata func(*node) Metadata
}

type node struct {
	id        kafka.BrokerID
	directory kafka.UUID
	disk      *vfs.MemFS

	store  *metastore.Store
	member *Member
	stop   func() // of everything
	failed chan error
}

func inCluster(t *testing.T, voters int, test func(t *testing.T, c *cluster)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		c := &cluster{t: t, memory: network.NewMemory(), nodes: map[kafka.BrokerID]*node{}}
		for i := range voters {
			c.voters = append(c.voters, quorum.Voter{ID: kafka.BrokerID(i + 1), Address: fmt.Sprintf("n%d:9093", i+1)})
		}
		defer func() {
			for _, n := range c.nodes {
				n.stop()
			}
		}()
		test(t, c)
	})
}

// start runs a node on its disk, or on an empty one.
func (c *cluster) start(id kafka.BrokerID) *node {
	c.t.Helper()
	n := c.nodes[id]
	if n == nil {
		n = &node{id: id, directory: kafka.UUID{byte(id)}, disk: vfs.NewCrashableMem()}
		c.nodes[id] = n
	}
	host, logger := c.memory.Host(fmt.Sprint("n", id)), slog.New(slog.DiscardHandler)
	options := metastore.Options{FS: n.disk, Dir: "raft", NodeID: id, Logger: logger}
	options.State = must(state.Open(state.Options{
		FS: n.disk, Dir: "state", Logger: logger, OnFatal: func(err error) { c.t.Error(err) },
	}))
	if len(c.voters) > 0 {
		options.Cluster = &metastore.Cluster{
			Features: Features(), InitialLevel: NewestLevel, Voters: c.voters, Network: host,
			Listener: must(host.Listen(c.t.Context(), ":9093")),
		}
	}
	n.store = must(metastore.Open(options))
	var metadata Metadata = n.store
	if c.metadata != nil {
		metadata = c.metadata(n)
	}
	registrar := NewRegistrar(RegistrarOptions{
		CarriedOut: func() uint64 { return n.member.CarriedOut() },
		Logger:     logger, NodeID: id, Metadata: metadata, SessionTimeout: sessionTimeout,
		InternalTopics: []controller.InternalTopic{{Name: kafka.GroupMetadataTopic, ReplicationFactor: 3}},
	})
	n.member = NewMember(MemberOptions{
		Logger: logger, NodeID: id, Incarnation: kafka.NewUUID(), Image: n.store.Image,
		Controller: NewLink(n.store, registrar), HeartbeatInterval: 2 * time.Second, MayBeLed: n.store.MayBeLed,
		LogEnd: func(kafka.TopicPartition) (kafka.LeaderEpoch, int64, bool) { return 0, 100 * int64(id), true },
		Registration: func() (controller.Registration, error) {
			return controller.Registration{Features: Features(), Directories: []kafka.UUID{n.directory}}, nil
		},
	})
	n.store.Watch(registrar.Apply)
	n.store.Watch(n.member.Apply)
	n.failed = make(chan error, 1)
	n.run(c.t, options.State, registrar)
	return n
}

func (c *cluster) startEach(ids ...kafka.BrokerID) {
	for _, id := range ids {
		c.start(id)
	}
}

// run starts the parts of a node; stop ends them in reverse order.
func (n *node) run(t *testing.T, db *state.DB, registrar *Registrar) {
	var stops []func()
	run := func(name string, part func(context.Context) error) {
		ctx, cancel := context.WithCancel(context.Background())
		done := make(chan struct{})
		go func() {
			defer close(done)
			if err := part(ctx); err != nil {
				n.failed <- fmt.Errorf("%s: %w", name, err)
			}
		}()
		stops = append(stops, func() { cancel(); <-done })
	}
	run("metadata", n.store.Run)
	run("registrar", registrar.Run)
	run("member", func(ctx context.Context) error {
		if err := n.member.Join(ctx); err != nil && ctx.Err() == nil {
			return err
		}
		return n.member.Run(ctx)
	})
	n.stop = func() {
		for i := len(stops) - 1; i >= 0; i-- {
			stops[i]()
		}
		for _, closing := range []func() error{n.store.Close, db.Close} {
			if err := closing(); err != nil {
				t.Error(err)
			}
		}
		n.stop = func() {}
	}
}

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

// brokers waits until a node sees the brokers in these states.
func (c *cluster) brokers(on kafka.BrokerID, want string) {
	c.t.Helper()
	got := ""
	for range 600 {
		got = describe(c.nodes[on].store.Image())
		if got == want {
			return
		}
		time.Sleep(100 * time.Millisecond)
	}
	c.t.Fatalf("node %d sees %q, not %q", on, got, want)
}

func describe(img *image.Image) string {
	var out []string
	for _, broker := range img.Brokers {
		text := fmt.Sprint(broker.ID)
		if broker.Fenced {
			text += " fenced"
		}
		if broker.Stopping {
			text += " stopping"
		}
		out = append(out, text)
	}
	return strings.Join(out, ", ")
}

func (c *cluster) controller() *node {
	c.t.Helper()
	for range 600 {
		for _, n := range c.nodes {
			if n.store.Image().Controller == n.id {
				return n
			}
		}
		time.Sleep(100 * time.Millisecond)
	}
	c.t.Fatal("nobody leads")
	return nil
}

// A node alone is registered without features, and says nothing more as long as nothing changes.
func TestANodeAloneIsRegisteredAsEver(t *testing.T) {
	inCluster(t, 0, func(t *testing.T, c *cluster) {
		n := c.start(1)
		c.brokers(1, "1")
		before := n.store.Image()
		time.Sleep(time.Hour)
		after := n.store.Image()
		if after.Index != before.Index || len(after.Brokers[0].Features) != 0 {
			t.Errorf("index %d, then %d; %+v", before.Index, after.Index, after.Brokers[0])
		}
		n.member.Changed()
		synctest.Wait()
		if again := n.store.Image(); again.Brokers[0].Epoch <= before.Brokers[0].Epoch {
			t.Error("a broker whose directories have changed is not registered again")
		}
	})
}

func TestBrokersOfAClusterComeAndGo(t *testing.T) {
	inCluster(t, 3, func(t *testing.T, c *cluster) {
		c.startEach(1, 2, 3)
		c.brokers(1, "1, 2, 3")
		if level := c.nodes[1].store.Image().FeatureLevel(Feature); level != NewestLevel {
			t.Errorf("a new cluster has level %d of %s", level, Feature)
		}
		lead := c.controller()
		other := c.nodes[lead.id%3+1]
		third := c.nodes[other.id%3+1]

		// One falls silent: it is fenced when its session is over, and serves again once it is back.
		for _, id := range []kafka.BrokerID{lead.id, third.id} {
			c.memory.Partition(fmt.Sprint("n", id), fmt.Sprint("n", other.id))
		}
		begun := time.Now()
		c.brokers(lead.id, strings.Replace("1, 2, 3", fmt.Sprint(other.id), fmt.Sprint(other.id, " fenced"), 1))
		if took := time.Since(begun); took < sessionTimeout-3*time.Second || took > sessionTimeout+time.Second {
			t.Errorf("it was fenced after %v", took)
		}
		for _, id := range []kafka.BrokerID{lead.id, third.id} {
			c.memory.Heal(fmt.Sprint("n", id), fmt.Sprint("n", other.id))
		}
		c.brokers(other.id, "1, 2, 3")

		// One stops in order, and need not be waited for.
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		if err := errors.Join(other.member.Leave(ctx), other.member.Left(ctx)); err != nil {
			t.Error(err)
		}
		other.stop()
		c.brokers(lead.id, strings.Replace("1, 2, 3", fmt.Sprint(other.id), fmt.Sprint(other.id, " fenced stopping"), 1))
		c.start(other.id)
		c.brokers(lead.id, "1, 2, 3")
	})
}

// A single node creates internal topics with one replica, and at level 0 it did not store how many they ought to have.
func TestTheTopicsOfANodeThatGetsCompanyWantReplicas(t *testing.T) {
	inCluster(t, 0, func(t *testing.T, c *cluster) {
		n := c.start(1)
		c.brokers(1, "1")
		must(n.store.Propose(t.Context(), command.InitCluster{ClusterID: kafka.UUID{1}}))
		must(n.store.Propose(t.Context(), command.SetFeatureLevel{Name: Feature, Level: NewestLevel}))
		must(n.store.Propose(t.Context(), command.CreateTopics{Topics: []command.NewTopic{{
			ID: kafka.UUID{9}, Name: kafka.GroupMetadataTopic, Internal: true,
			Partitions: []command.NewPartition{{Replicas: []kafka.BrokerID{1}, Directories: []kafka.UUID{n.directory}}},
		}}}))
		wanted := func() int {
			topic, _ := n.store.Image().Topic(kafka.GroupMetadataTopic)
			return topic.WantedReplicas()
		}
		if got := wanted(); got != 1 {
			t.Errorf("alone it wants %d replicas", got)
		}
		n.stop()
		for id := kafka.BrokerID(1); id <= 3; id++ {
			c.voters = append(c.voters, quorum.Voter{ID: id, Address: fmt.Sprintf("n%d:9093", id)})
		}
		n = c.start(1)
		c.start(2)
		c.start(3)
		c.brokers(1, "1, 2, 3")
		if got := wanted(); got != 3 {
			t.Errorf("in company it wants %d replicas", got)
		}
	})
}

// As far as brokers are concerned: what the dead controller led has a leader within a session and two seconds.
func TestTheNextControllerFencesItsPredecessor(t *testing.T) {
	inCluster(t, 3, func(t *testing.T, c *cluster) {
		c.startEach(1, 2, 3)
		c.brokers(1, "1, 2, 3")
		lead := c.controller()
		next := c.nodes[lead.id%3+1]
		_, err := next.store.Propose(t.Context(), command.CreateTopics{Topics: []command.NewTopic{{
			ID: kafka.UUID{9}, Name: "t",
			Partitions: []command.NewPartition{{
				Replicas: []kafka.BrokerID{lead.id, next.id}, Directories: []kafka.UUID{lead.directory, next.directory},
			}},
		}}})
		if err != nil {
			t.Fatal(err)
		}
		for id := kafka.BrokerID(1); id <= 3; id++ {
			if id != lead.id {
				c.memory.Partition(fmt.Sprint("n", lead.id), fmt.Sprint("n", id))
			}
		}
		begun := time.Now()
		for {
			partition, _ := next.store.Image().Partition(kafka.TopicPartition{Topic: "t"})
			if partition.Leader == next.id {
				if diff := cmp.Diff([]kafka.BrokerID{next.id}, partition.ISR); diff != "" {
					t.Error(diff)
				}
				break
			}
			if time.Since(begun) > sessionTimeout+2*time.Second {
				t.Fatalf("broker %d still leads", partition.Leader)
			}
			time.Sleep(100 * time.Millisecond)
		}
	})
}

// A topic that was placed on a broker which has fallen silent meanwhile gets the leader that it can have, and none that
// is not there.
func TestATopicThatComesLateIsSettled(t *testing.T) {
	inCluster(t, 3, func(t *testing.T, c *cluster) {
		c.startEach(1, 2, 3)
		c.brokers(1, "1, 2, 3")
		lead := c.controller()
		gone, other := c.nodes[lead.id%3+1], c.nodes[(lead.id+1)%3+1]
		gone.stop()
		c.brokers(lead.id, strings.Replace("1, 2, 3", fmt.Sprint(gone.id), fmt.Sprint(gone.id, " fenced"), 1))
		must(lead.store.Propose(t.Context(), command.CreateTopics{Topics: []command.NewTopic{{
			ID: kafka.UUID{9}, Name: "t", Partitions: []command.NewPartition{
				{Replicas: []kafka.BrokerID{gone.id, other.id}, Directories: []kafka.UUID{gone.directory, other.directory}},
				{Replicas: []kafka.BrokerID{gone.id}, Directories: []kafka.UUID{gone.directory}},
			},
		}}}))
		synctest.Wait()
		time.Sleep(time.Second)
		topic, _ := lead.store.Image().Topic("t")
		if first := topic.Partitions[0]; first.Leader != other.id || len(first.ISR) != 1 {
			t.Errorf("broker %d is silent, and the partition is %+v", gone.id, first)
		}
		if second := topic.Partitions[1]; second.Leader != kafka.NoBroker {
			t.Errorf("broker %d is silent and leads", second.Leader)
		}
	})
}

// A copy of a broker's disk is started elsewhere. The later one has the id, and the earlier one stops.
func TestOfTwoProcessesWithOneDiskOneStops(t *testing.T) {
	inCluster(t, 0, func(t *testing.T, c *cluster) {
		n := c.start(1)
		c.brokers(1, "1")
		_, err := n.store.Propose(t.Context(), command.RegisterBroker{ID: 1, Incarnation: kafka.UUID{7}})
		if err != nil {
			t.Fatal(err)
		}
		if err := <-n.failed; !errors.Is(err, errReplaced) {
			t.Error(err)
		}
	})
}
