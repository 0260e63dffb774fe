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
	for _, topic := range []string{plainTopic, historyTopic, latestTopic, ledgerTopic} {
		last.expect(topic, recordsOf(topic))
		last.send(topic, "of the cluster")
	}
	last.expectState()
	nodes[1].awaitVoters(len(nodes))
	stopAll(t, nodes)

	for _, again := range startAll(t, dirs, settings) {
		for _, topic := range []string{plainTopic, historyTopic, latestTopic, ledgerTopic} {
			again.expect(topic, append(recordsOf(topic), "of the cluster"))
		}
		again.expectState()
	}
}

// startArchivedCluster starts the nodes of an unpacked archive at other addresses.
func startArchivedCluster(t *testing.T, dir string) []*node {
	dirs := []string{filepath.Join(dir, "1", "data"), filepath.Join(dir, "2", "data"), filepath.Join(dir, "3", "data")}
	settings := clusterSettings(t, len(dirs), filepath.Join(dir, "bucket"))
	for i, data := range dirs { // some archives have two log directories for each node
		logDirs, err := filepath.Glob(filepath.Join(data, "log*"))
		if err != nil {
			t.Fatal(err)
		}
		settings[i] = append(settings[i], "log.dirs="+strings.Join(logDirs, ","))
	}
	return startAll(t, dirs, settings)
}

// testClusterUpgrade checks that each node of a cluster answers for all that it has stored.
func testClusterUpgrade(t *testing.T, dir string) {
	nodes := startArchivedCluster(t, dir)
	topics := []string{plainTopic, historyTopic, latestTopic, ledgerTopic}
	for _, topic := range topics {
		nodes[0].expect(topic, recordsOf(topic))
	}
	if offset, err := sendRetried(t.Context(), nodes[0].broker); err != nil || offset != int64(2*len(codecs)) {
		t.Errorf("a batch that is sent again is stored at %d, %v, not where it was", offset, err)
	}
	for _, topic := range topics {
		nodes[1].send(topic, "of today")
		nodes[2].expect(topic, append(recordsOf(topic), "of today"))
	}
	nodes[2].expectState()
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
