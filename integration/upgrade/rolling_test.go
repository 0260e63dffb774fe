//go:build release

package upgrade

import (
	"context"
	"errors"
	"flag"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"golang.org/x/sync/errgroup"

	"github.com/firnlog/firn/integration/launch"
)

var (
	latestBinary = flag.String("latest-release", "", "the firn of the latest release")
	olderBinary  = flag.String("older-release", "", "the firn of release 0.7, beside which this tree must wait")
)

// fleet has places for nodes, each a process of some release. Ids start at 1.
type fleet struct {
	t        *testing.T
	today    string   // the firn of this tree
	root     string   // has the bucket, and a folder for each node
	common   []string // the settings of all nodes
	settings [][]string
	nodes    []*launch.Broker
}

func newFleet(t *testing.T) *fleet { return newFleetOf(t, 3) }

func newFleetOf(t *testing.T, count int) *fleet {
	f := &fleet{t: t, today: os.Getenv("FIRN_BIN"), root: t.TempDir(), nodes: make([]*launch.Broker, count)}
	f.settings = clusterSettings(t, count, filepath.Join(f.root, "bucket"))
	f.common = append(slices.Clone(smallNode), "remote.log.manager.task.interval.ms=200",
		"group.initial.rebalance.delay.ms=0")
	t.Cleanup(func() {
		for i, node := range f.nodes {
			if node == nil {
				continue
			}
			node.Kill()
			if t.Failed() {
				t.Logf("node %d:\n%s", i+1, node.Tail())
			}
		}
	})
	return f
}

// setting is the value of one of a node's settings.
func (f *fleet) setting(id int, name string) string {
	at := slices.IndexFunc(f.settings[id-1], func(s string) bool { return strings.HasPrefix(s, name+"=") })
	return strings.TrimPrefix(f.settings[id-1][at], name+"=")
}

func (f *fleet) address(id int) string {
	listener, _, _ := strings.Cut(f.setting(id, "listeners"), ",")
	return strings.TrimPrefix(listener, "PLAINTEXT://")
}

func (f *fleet) logDirs(id int) []string {
	data := filepath.Join(f.root, strconv.Itoa(id), "data")
	return []string{filepath.Join(data, "log"), filepath.Join(data, "log2")}
}

func (f *fleet) tryStart(id int, binary string) error {
	if err := f.spawn(id, binary); err != nil {
		return err
	}
	return f.nodes[id-1].AwaitReady(f.t.Context())
}

// spawn starts a node, and does not wait for it.
func (f *fleet) spawn(id int, binary string) error {
	if binary == "" {
		return errors.New("a binary is missing: `make upgrades` builds and names them")
	}
	dir := filepath.Join(f.root, strconv.Itoa(id))
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return err
	}
	node, err := launch.Firn{
		Binary: binary, Dir: dir, CPU: launch.AnyCPU,
		Settings: slices.Concat(f.common, f.settings[id-1], []string{"log.dirs=" + strings.Join(f.logDirs(id), ",")}),
	}.Spawn()
	if err == nil {
		f.nodes[id-1] = node
	}
	return err
}

// start starts nodes, which may wait for each other.
func (f *fleet) start(binary string, ids ...int) {
	f.t.Helper()
	var starts errgroup.Group
	for _, id := range ids {
		starts.Go(func() error { return f.tryStart(id, binary) })
	}
	if err := starts.Wait(); err != nil {
		f.t.Fatal(err)
	}
}

func (f *fleet) stop(id int) {
	f.t.Helper()
	if err := f.nodes[id-1].Stop(); err != nil {
		f.t.Fatalf("stop node %d: %v", id, err)
	}
}

// replace does with one node after the other what docs/guides/upgrade.md says.
func (f *fleet) replace(l *load, binary string, ids ...int) {
	f.t.Helper()
	for _, id := range ids {
		f.t.Logf("node %d gets %s", id, binary)
		f.stop(id)
		f.start(binary, id)
		l.awaitReplicas()
		l.goesOn()
	}
}

// expectHealth waits until `firn cluster health` finds nothing wrong, and has these words. It cannot tell the releases
// apart by their names: binaries that are built from source all have the same one.
func (f *fleet) expectHealth(u *user, id int, words string) {
	f.t.Helper()
	u.await("the cluster is healthy", func(ctx context.Context) bool {
		said, err := exec.CommandContext(ctx, f.today, "cluster", "health", "-b", f.address(id)).CombinedOutput()
		f.t.Logf("%v: %s", err, said)
		return err == nil && strings.Contains(strings.Join(strings.Fields(string(said)), " "), words)
	})
}

// moveBetweenDirectories has a node move a replica of each topic of a load to its other log directory.
func (f *fleet) moveBetweenDirectories(l *load, id int) {
	f.t.Helper()
	for _, topic := range []string{localTopic, tieredTopic} {
		has := func(dir string) bool {
			_, err := os.Stat(filepath.Join(dir, topic+"-1"))
			return err == nil
		}
		from, to := f.logDirs(id)[0], f.logDirs(id)[1]
		if has(to) {
			from, to = to, from
		}
		answers, err := l.admin.AlterBrokerReplicaLogDirs(f.t.Context(), int32(id),
			kadm.AlterReplicaLogDirsReq{to: {topic: {1: {}}}})
		if err = errors.Join(err, answers[topic][1].Err); err != nil {
			f.t.Fatal(err)
		}
		l.await(topic+" is in "+to, func(context.Context) bool { return has(to) && !has(from) })
	}
}

// move gives the first partition of each topic of a load other replicas, and waits until it has them.
func (l *load) move(replicas ...int32) {
	l.t.Helper()
	l.t.Logf("move to %v", replicas)
	answers, err := l.admin.AlterPartitionAssignments(l.t.Context(),
		kadm.AlterPartitionAssignmentsReq{localTopic: {0: replicas}, tieredTopic: {0: replicas}})
	if err = errors.Join(err, answers.Error()); err != nil {
		l.t.Fatal(err)
	}
	for _, topic := range []string{localTopic, tieredTopic} {
		l.await(topic+" has moved", func(ctx context.Context) bool {
			topics := l.describe(ctx, topic).Topics
			return len(topics) == 1 && len(topics[0].Partitions) > 0 && slices.Equal(topics[0].Partitions[0].Replicas, replicas)
		})
	}
	l.awaitReplicas()
	l.goesOn()
}

// The latest release, alone, is upgraded, goes back, is upgraded again and grows into a cluster.
func TestUnderLoadASingleNodeIsUpgradedAndGrows(t *testing.T) {
	f := newFleet(t)
	ofCluster := f.settings[0]
	f.settings[0] = f.alone()
	f.start(*latestBinary, 1)
	l := startLoad(t, 1, f.address(1))
	f.replace(l, f.today, 1)
	f.moveBetweenDirectories(l, 1)
	f.replace(l, *latestBinary, 1)
	f.replace(l, f.today, 1)

	f.settings[0] = ofCluster
	f.replace(l, f.today, 1)
	f.start(f.today, 2, 3)
	l.awaitVoters(len(f.nodes))
	l.move(2, 3, 1)
	l.end()
}

// While one node is of the latest release, partitions leave it and come back.
//
// Upgrade and reassignment: partitions move to and from a broker of 0.8.
func TestUnderLoadAClusterIsUpgradedAndGoesBack(t *testing.T) {
	f := newFleet(t)
	f.start(*latestBinary, 1, 2, 3)
	l := startLoad(t, 3, f.address(1), f.address(2), f.address(3))
	l.awaitVoters(len(f.nodes))
	f.replace(l, f.today, 1, 2)
	f.expectHealth(l.user, 1, "Upgrade broker 3.")
	f.expectHealth(l.user, 3, "")
	f.moveBetweenDirectories(l, 1)
	l.move(1, 2)
	l.move(3, 1)
	l.move(2, 1)
	f.replace(l, f.today, 3)
	l.move(3, 2, 1)
	f.expectHealth(l.user, 3, "all its brokers support level "+strconv.Itoa(newestLevel))
	l.alter("firn.rebalance", "true")
	f.replace(l, *latestBinary, 3, 1, 2)
	l.alter("log.retention.ms", "86400000")
	l.end()
}
