//go:build integration

package recovery

import (
	"path"
	"strings"
	"testing"
	"time"

	pebblevfs "github.com/cockroachdb/pebble/v2/vfs"

	"github.com/firnlog/firn"
	"github.com/firnlog/firn/integration/machine"
	"github.com/firnlog/firn/integration/testbed"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/vfs"
)

// mountMetadata makes the metadata of a stopped node appear in a data directory on another node's machine.
func mountMetadata(c *testbed.Cluster, of, on int, dir string) {
	c.Helper()
	from, to := c.Members[of].Disks, c.Members[on].Disks
	source, target := c.Members[of].Config().MetadataDir, path.Join(dir, "metadata")
	testbed.Try(pebblevfs.Clone(from.Pebble, to.Pebble, source, target)).OrFail(c.T)
	c.Must(vfs.MkdirAllDurable(to.Files, target))
	meta := testbed.Try(vfs.ReadFile(from.Files, path.Join(source, "meta.properties"))).OrFail(c.T)
	c.Must(vfs.WriteFileAtomic(to.Files, path.Join(target, "meta.properties"), meta))
}

// Three of five voters are lost. Of the nodes that are left, voter 4 has the shortest log and broker 6 the longest.
func TestRecoverFindsTheLongestLog(t *testing.T) {
	testbed.InCluster(t, 1, 5, nil, func(c *testbed.Cluster) {
		c.Begin(1, 2, 3, 4, 5, 6)
		c.AwaitVoters(1, 2, 3, 4, 5)
		c.Stop(4)
		c.Create(5, "without-4")
		c.Stop(5)
		c.Create(6, "without-5")
		c.Stop(6)
		c.Crash(machine.LoseAllUnsynced, 1, 2, 3)
		options := firn.RecoverOptions{Lost: []kafka.BrokerID{1, 2, 3}}

		report := testbed.Try(c.Recover(4, options)).OrFail(t)
		if len(report.Logs) != 2 || report.Logs[0].Reason == "" || report.Logs[1].Reason == "" || report.Refused != "" {
			t.Errorf("no other node is reachable: %+v", report)
		}

		c.Start(5)
		c.Sleep(5 * time.Second)
		options.Execute = true
		report, err := c.Recover(4, options)
		if err == nil || !strings.Contains(err.Error(), "recover node 5") || report.Longest != 5 || report.Executed {
			t.Fatalf("node 5 runs: %+v, %v", report, err)
		}
		c.ExpectWaiting(5, time.Second)
		if own := testbed.Try(c.Recover(5, firn.RecoverOptions{})).OrFail(t); own.Position != report.Logs[0].Position {
			t.Errorf("node 5 has reported %+v, and its log ends at %s", report.Logs[0], own.Position)
		}

		mountMetadata(c, 6, 4, "/mnt/six")
		mountMetadata(c, 5, 4, "/mnt/five")
		options.Directories = []string{"/mnt/six", "/mnt/five/metadata", machine.DataDir}
		report, err = c.Recover(4, options)
		if err == nil || report.Longest != 6 || len(report.Logs) != 2 || report.Executed {
			t.Fatalf("with the directories: %+v, %v", report, err)
		}
		options.Directories = []string{"/mnt/none"}
		if _, err := c.Recover(4, options); err == nil || !strings.Contains(err.Error(), "no metadata found in /mnt/none") {
			t.Errorf("with a wrong directory: %v", err)
		}
	})
}

// A node that kept running without a leader while another was recovered follows that one.
func TestRecoverWhileAShorterLogRuns(t *testing.T) {
	testbed.InCluster(t, 1, 5, nil, func(c *testbed.Cluster) {
		c.Begin(1, 2, 3, 4, 5)
		c.AwaitVoters(1, 2, 3, 4, 5)
		c.Stop(4)
		c.Create(5, "without-4")
		c.Crash(machine.LoseAllUnsynced, 1, 2, 3, 5)
		c.Start(4)
		c.Sleep(5 * time.Second)
		report := testbed.Try(c.Recover(5, firn.RecoverOptions{Lost: []kafka.BrokerID{1, 2, 3}, Execute: true})).OrFail(t)
		if report.Longest != 5 || len(report.Logs) != 1 || report.Logs[0].Position == "" {
			t.Errorf("%+v", report)
		}
		c.Start(5)
		c.Ready(4, 5)
		c.Create(4, "afterwards")
	})
}
