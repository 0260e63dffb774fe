//go:build integration

package integration

import (
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/firnlog/firn"
)

// tryRestore does what `firn restore` does on a node that does not run.
func (c *cluster) tryRestore(id int, options firn.RestoreOptions) (*firn.RestoreReport, error) {
	c.t.Helper()
	m := c.member(id)
	return firn.Restore(c.context(), c.config(m), firn.Dependencies{
		Logger: slog.New(slog.NewTextHandler(c.t.Output(), &slog.HandlerOptions{Level: slog.LevelWarn})),
		FS:     m.disks.Files, PebbleFS: m.disks.Metadata(),
		Network: c.network.Host(host(id)), Bucket: c.bucket, Features: m.features,
	}, options)
}

// restore makes a node from the bucket, which must not run.
func (c *cluster) restore(id int, options firn.RestoreOptions) *firn.RestoreReport {
	c.t.Helper()
	return try(c.tryRestore(id, options)).orFail(c.t)
}

// rejectsRestore checks that a restore is refused, with a reason that has these words.
func (c *cluster) rejectsRestore(id int, options firn.RestoreOptions, words string) {
	c.t.Helper()
	if _, err := c.tryRestore(id, options); err == nil || !strings.Contains(err.Error(), words) {
		c.t.Errorf("a restore on node %d is not refused for %q: %v", id, words, err)
	}
}

// A cluster is founded anew by one node that is restored, whichever it is of the voters, and all may start at once. On a
// node that does not vote it is refused: the voters would begin a cluster of their own beside it.
func TestOneRestoredNodeFoundsTheClusterAnew(t *testing.T) {
	inCluster(t, 3, 3, nil, func(c *cluster) {
		c.begin(1, 2, 3)
		c.createTopic("events", 1, tiered(nil))
		sent := c.batches("events", 0, 0, 300)
		c.sleep(3 * time.Minute)
		lost := c.clusterID()
		c.crash(loseAllUnsynced, 1, 2, 3)
		c.wipe(1, 2, 3)

		c.rejectsRestore(4, firn.RestoreOptions{}, "4@HOST:PORT in controller.quorum.voters")
		restored := c.restore(3, firn.RestoreOptions{}).Topics[0].Partitions[0].End
		if restored == 0 {
			t.Fatal("no record comes back")
		}
		c.begin(1, 2, 3)
		c.voting(1, 2, 3)
		expectSame(t, c.readTo("events", 0, 0, restored), sent[:restored])
		c.create(2, "new")

		c.stop(1, 2, 3)
		c.rejectsRestore(1, firn.RestoreOptions{Cluster: lost, Topics: []string{"events"}}, "a cluster of several nodes")
		c.begin(1, 2, 3)
	})
}
