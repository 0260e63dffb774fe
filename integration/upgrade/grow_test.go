//go:build integration || release

package upgrade

import (
	"context"
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
	"golang.org/x/sync/errgroup"

	"github.com/firnlog/firn"
	"github.com/firnlog/firn/integration/launch"
	"github.com/firnlog/firn/internal/feature"
)

// TestWhatAReleaseHasStoredGrowsIntoACluster has two nodes join the node whose data the release has stored. Each of the
// three then answers for all of it, also after all have been stopped.
func TestWhatAReleaseHasStoredGrowsIntoACluster(t *testing.T) {
	dirs := []string{t.TempDir(), t.TempDir(), t.TempDir()}
	if err := unpack(archiveOf("69aaeac", killed), dirs[0]); err != nil {
		t.Fatal(err)
	}
	settings := clusterSettings(t, len(dirs), filepath.Join(dirs[0], "bucket"))
	var nodes []*node
	for i, dir := range dirs { // the first one serves alone
		nodes = append(nodes, start(t, dir, settings[i]...))
	}
	last := nodes[2]
	last.expectArchived()
	for _, topic := range storedTopicNames() {
		last.send(topic, "of the cluster")
	}
	nodes[1].awaitVoters(len(nodes))
	stopAll(t, nodes)

	for _, again := range startAll(t, dirs, settings) {
		again.expectArchived("of the cluster")
	}
}

// archivedCluster returns the directories of an unpacked archive's nodes, and their settings with other addresses.
func archivedCluster(t *testing.T, dir string) (dirs []string, settings [][]string) {
	dirs = []string{filepath.Join(dir, "1", "data"), filepath.Join(dir, "2", "data"), filepath.Join(dir, "3", "data")}
	settings = clusterSettings(t, len(dirs), filepath.Join(dir, "bucket"))
	for i, data := range dirs { // some archives have two log directories for each node
		logDirs, err := filepath.Glob(filepath.Join(data, "log*"))
		must(t, err)
		settings[i] = append(settings[i], "log.dirs="+strings.Join(logDirs, ","), "firn.tier.checkpoint.interval.ms=1000")
	}
	return dirs, settings
}

// testClusterUpgrade checks that each node of a cluster answers for all that it has stored, also after a restart.
func testClusterUpgrade(t *testing.T, dir string) {
	dirs, settings := archivedCluster(t, dir)
	nodes := startAll(t, dirs, settings)
	nodes[0].expectArchived()
	nodes[0].awaitReplicas() // the batch is sent only once, and needs min.insync.replicas
	nodes[0].expectRetryIsDeduplicated()
	for _, topic := range storedTopicNames() {
		nodes[1].send(topic, "of today")
	}
	nodes[2].expectArchived("of today")
	stopAll(t, nodes)

	nodes = startAll(t, dirs, settings)
	for _, n := range nodes {
		n.expectArchived("of today")
	}
	nodes[0].awaitCheckpoints(nodes[0].HTTPAddr())
	nodes[0].awaitRestorePoint(nodes[0].HTTPAddr()) // the archive's own is too old for a restore without consent
	stopAll(t, nodes)
}

// The third node learns the level from the metadata log. The stored partitions may wait for it, because all their
// replicas were killed during an earlier boot of the operating system.
func TestTwoOfThreeNodesOfAReleaseAreUpgradedBeforeTheThirdStarts(t *testing.T) {
	archives, err := filepath.Glob(archiveOf("*", ofThree))
	if err != nil || len(archives) == 0 {
		t.Fatalf("archives %v, %v", archives, err)
	}
	for i, archive := range archives {
		t.Run(strings.TrimSuffix(filepath.Base(archive), ".tar.gz"), func(t *testing.T) {
			t.Parallel()
			dir := t.TempDir()
			must(t, unpack(archive, dir))
			dirs, settings := archivedCluster(t, dir)
			late := i % len(dirs)
			dirs[0], dirs[late], settings[0], settings[late] = dirs[late], dirs[0], settings[late], settings[0]
			nodes := startAll(t, dirs[1:], settings[1:])
			for _, n := range nodes {
				n.expectLevel(feature.Lowest)
			}
			_, err := nodes[0].admin.CreateTopic(t.Context(), 1, 2, nil, "meanwhile")
			must(t, err)
			nodes[1].send("meanwhile", "of two nodes")

			third := startAll(t, dirs[:1], settings[:1])[0]
			third.awaitReplicas()
			third.expectArchived()
			third.expect("meanwhile", []string{"of two nodes"})
			third.expectRetryIsDeduplicated()
			stopAll(t, append(nodes, third))
		})
	}
}

// clusterSettings are those of nodes that keep the metadata together and share a folder as their bucket.
func clusterSettings(t *testing.T, count int, bucket string) [][]string {
	t.Helper()
	ports, err := launch.FreePorts(t.Context(), 2*count)
	if err != nil {
		t.Fatal(err)
	}
	var voters []string
	for i := range count {
		voters = append(voters, fmt.Sprintf("%d@127.0.0.1:%d", i+1, ports[2*i]))
	}
	settings := make([][]string, count)
	for i := range settings {
		settings[i] = []string{
			fmt.Sprintf("node.id=%d", i+1), "process.roles=broker,controller", "controller.listener.names=CONTROLLER",
			fmt.Sprintf("listeners=PLAINTEXT://127.0.0.1:%d,CONTROLLER://127.0.0.1:%d", ports[2*i+1], ports[2*i]),
			"listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT",
			"inter.broker.listener.name=PLAINTEXT", "controller.quorum.voters=" + strings.Join(voters, ","),
			"firn.object.store=file://" + filepath.ToSlash(bucket),
		}
	}
	return settings
}

// awaitVoters waits until so many nodes vote on the metadata.
func (u *user) awaitVoters(count int) {
	u.t.Helper()
	ctx, cancel := context.WithTimeout(u.t.Context(), time.Minute)
	defer cancel()
	request := kmsg.NewPtrDescribeQuorumRequest()
	request.Topics = []kmsg.DescribeQuorumRequestTopic{{
		Topic: "__cluster_metadata", Partitions: []kmsg.DescribeQuorumRequestTopicPartition{{}},
	}}
	for {
		answer, err := request.RequestWith(ctx, u.client)
		if err != nil {
			u.t.Fatalf("%d nodes do not vote: %v", count, err)
		}
		if len(answer.Topics) == 1 && len(answer.Topics[0].Partitions[0].CurrentVoters) == count {
			return
		}
		select {
		case <-time.After(50 * time.Millisecond):
		case <-ctx.Done(): // the next request says so
		}
	}
}

// startAll starts nodes that wait for each other.
func startAll(t *testing.T, dirs []string, settings [][]string) []*node {
	t.Helper()
	nodes := make([]*node, len(dirs))
	var starts errgroup.Group
	for i := range dirs {
		cfg := config(t, dirs[i], settings[i]...)
		starts.Go(func() error {
			running, err := firn.Start(t.Context(), cfg, firn.Dependencies{})
			if err == nil {
				nodes[i] = &node{Node: running}
			}
			return err
		})
	}
	err := starts.Wait()
	for _, n := range nodes {
		if n != nil {
			n.user = connect(t, n.Addr())
		}
	}
	t.Cleanup(func() { stopAll(t, nodes) })
	if err != nil {
		t.Fatal(err)
	}
	return nodes
}

// stopAll stops nodes at the same time: the last one of a cluster has nobody to ask.
func stopAll(t *testing.T, nodes []*node) {
	t.Helper()
	var stops errgroup.Group
	for _, n := range nodes {
		if n != nil {
			stops.Go(func() error { n.stop(); return nil })
		}
	}
	if err := stops.Wait(); err != nil {
		t.Error(err)
	}
}
