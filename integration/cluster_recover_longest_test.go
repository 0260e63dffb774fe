//go:build integration

package integration

import (
	"path"
	"strings"
	"testing"
	"time"

	pebblevfs "github.com/cockroachdb/pebble/v2/vfs"

	"github.com/firnlog/firn"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/vfs"
)

// mountMetadata makes the metadata of a stopped node appear in a data directory on another node's machine.
func (c *cluster) mountMetadata(of, on int, dir string) {
	c.t.Helper()
	from, to := c.members[of].disks, c.members[on].disks
	source, target := c.config(c.members[of]).MetadataDir, path.Join(dir, "metadata")
	try(pebblevfs.Clone(from.Pebble, to.Pebble, source, target)).orFail(c.t)
	must(c.t, vfs.MkdirAllDurable(to.Files, target))
	meta := try(vfs.ReadFile(from.Files, path.Join(source, "meta.properties"))).orFail(c.t)
	must(c.t, vfs.WriteFileAtomic(to.Files, path.Join(target, "meta.properties"), meta))
}

// Three of five voters are lost. Of the nodes that are left, voter 4 has the shortest log and broker 6 the longest.
func TestRecoverFindsTheLongestLog(t *testing.T) {
	inCluster(t, 1, 5, nil, func(c *cluster) {
		c.begin(1, 2, 3, 4, 5, 6)
		c.voting(1, 2, 3, 4, 5)
		c.stop(4)
		c.create(5, "without-4")
		c.stop(5)
		c.create(6, "without-5")
		c.stop(6)
		c.crash(loseAllUnsynced, 1, 2, 3)
		options := firn.RecoverOptions{Lost: []kafka.BrokerID{1, 2, 3}}

		report := try(c.recover(4, options)).orFail(t)
		if len(report.Logs) != 2 || report.Logs[0].Reason == "" || report.Logs[1].Reason == "" || report.Refused != "" {
			t.Errorf("no other node is reachable: %+v", report)
		}

		c.start(5)
		c.sleep(5 * time.Second)
		options.Execute = true
		report, err := c.recover(4, options)
		if err == nil || !strings.Contains(err.Error(), "recover node 5") || report.Longest != 5 || report.Executed {
			t.Fatalf("node 5 runs: %+v, %v", report, err)
		}
		c.waits(5, time.Second)
		if own := try(c.recover(5, firn.RecoverOptions{})).orFail(t); own.Position != report.Logs[0].Position {
			t.Errorf("node 5 has reported %+v, and its log ends at %s", report.Logs[0], own.Position)
		}

		c.mountMetadata(6, 4, "/mnt/six")
		c.mountMetadata(5, 4, "/mnt/five")
		options.Directories = []string{"/mnt/six", "/mnt/five/metadata", dataDir}
		report, err = c.recover(4, options)
		if err == nil || report.Longest != 6 || len(report.Logs) != 2 || report.Executed {
			t.Fatalf("with the directories: %+v, %v", report, err)
		}
		options.Directories = []string{"/mnt/none"}
		if _, err := c.recover(4, options); err == nil || !strings.Contains(err.Error(), "no metadata found in /mnt/none") {
			t.Errorf("with a wrong directory: %v", err)
		}
	})
}

// A node that kept running without a leader while another was recovered follows that one.
func TestRecoverWhileAShorterLogRuns(t *testing.T) {
	inCluster(t, 1, 5, nil, func(c *cluster) {
		c.begin(1, 2, 3, 4, 5)
		c.voting(1, 2, 3, 4, 5)
		c.stop(4)
		c.create(5, "without-4")
		c.crash(loseAllUnsynced, 1, 2, 3, 5)
		c.start(4)
		c.sleep(5 * time.Second)
		report := try(c.recover(5, firn.RecoverOptions{Lost: []kafka.BrokerID{1, 2, 3}, Execute: true})).orFail(t)
		if report.Longest != 5 || len(report.Logs) != 1 || report.Logs[0].Position == "" {
			t.Errorf("%+v", report)
		}
		c.start(5)
		c.ready(4, 5)
		c.create(4, "afterwards")
	})
}
