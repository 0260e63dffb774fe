//go:build integration

package restore

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn"
	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/integration/machine"
	"github.com/firnlog/firn/integration/testbed"
	"github.com/firnlog/firn/tiering/checkpoint"
)

// createByDefault makes a topic with as many replicas as default.replication.factor says.
func createByDefault(c *testbed.Cluster, name string, settings map[string]string) {
	c.Helper()
	values := map[string]*string{}
	for key, value := range settings {
		values[key] = &value
	}
	testbed.Try(c.Admin().CreateTopic(c.Ctx(), 1, -1, values, name)).OrFail(c.T)
}

// expectReplicasInBucket checks how many replicas topics ought to have by the newest checkpoint.
func expectReplicasInBucket(c *testbed.Cluster, want map[string]int16) {
	c.Helper()
	found := map[string]int16{}
	for _, topic := range testbed.Try(checkpoint.Read(c.Ctx(), c.Bucket, c.ClusterID())).OrFail(c.T).Topics {
		found[topic.Name] = topic.ReplicationFactor
	}
	if !maps.Equal(found, want) {
		c.Errorf("the checkpoint has topics with %v replicas, want %v", found, want)
	}
}

// Each group comes back where it was, whichever node has coordinated it, and each topic knows how many replicas it ought
// to have: on one node, which others join then.
func TestRestoreBringsBackCommittedOffsets(t *testing.T) {
	settings := []string{"offsets.topic.num.partitions=6", "default.replication.factor=3"}
	testbed.InCluster(t, 1, 3, settings, func(c *testbed.Cluster) {
		groups := c.BeginWithGroups()
		createByDefault(c, "of-three", testbed.Tiered(nil))
		createByDefault(c, "of-three-local", map[string]string{"remote.storage.enable": "false"})
		replicas := map[string]int16{"events": 1, "of-three": 3, "of-three-local": 3}
		for i := range int64(4) {
			groups[fmt.Sprint("group-", i)] = 100 + i
		}
		groups.Commit(c, 2, "events")
		c.Sleep(3 * time.Minute)
		groups.ExpectInBucket(c)
		expectReplicasInBucket(c, replicas)
		c.Crash(machine.LoseAllUnsynced, 1, 2, 3)
		c.Wipe(1, 2, 3)

		if report := c.Restore(1, firn.RestoreOptions{}); len(report.NotCommitted) > 0 {
			t.Errorf("not committed: %v", report.NotCommitted)
		}
		c.Begin(1)
		groups.Expect(c, 1, "events")
		c.Begin(2, 3)
		c.AwaitVoters(1, 2, 3)
		groups.Expect(c, 3, "events")
		groups["group-4"] = 104
		groups.Commit(c, 2, "events")
		c.Sleep(3 * time.Minute)
		groups.ExpectInBucket(c)
		expectReplicasInBucket(c, replicas)
	})
}

// A node is lost that has coordinated groups and written checkpoints. Those of its successor have where its groups were,
// and what the others commit since.
func TestRestoreKeepsOffsetsOfLostCoordinator(t *testing.T) {
	testbed.InCluster(t, 2, 3, []string{"offsets.topic.num.partitions=6"}, func(c *testbed.Cluster) {
		groups := c.BeginWithGroups()
		coordinators, lost := groups.Coordinators(c), c.Controller()
		c.Crash(machine.LoseAllUnsynced, lost)
		later := testbed.GroupOffsets{}
		for group, by := range coordinators {
			if by != lost {
				later[group] = 100 + groups[group]
			}
		}
		c.Sleep(20 * time.Second)
		later.Commit(c, c.Running()[0], "events")
		c.Sleep(3 * time.Minute)
		maps.Copy(groups, later)
		groups.ExpectInBucket(c)
	})
}

// A job copies a backlog of old records, ten a minute. Its input is in the bucket, and the end of its output is not.
//
// Restore without the backup and transactions, groups: partitions end at different times. With --rewind-groups no input
// is skipped.
//
//suite:compat
func TestRewindMovesGroupsToWhereAllPartitionsAreComplete(t *testing.T) {
	testbed.InScenario(t, 113, withoutBackup, func(s *testbed.Scenario) { // a restore point needs no rewind
		s.CreateTopic("input", 1, testbed.Tiered(nil))
		s.CreateTopic("output", 1, testbed.Tiered(map[string]string{"internal.segment.bytes": "10000000"}))
		client := s.Client(kgo.ProducerBatchCompression(kgo.NoCompression()))
		for some := range slices.Chunk(testbed.Numbered("input", 0, 0, 1000, 10), 100) {
			s.Produce(client, some...)
		}
		for minute := range 100 {
			s.Produce(client, testbed.Numbered("output", 0, 10*minute, 10, 10)...)
			commitAt(s, "job", "input", int64(10*minute+10))
			s.Produce(client, testbed.Numbered("input", 0, 1000+minute, 1, 15_000)...) // fills a segment
			s.Sleep(time.Minute)
		}
		client.Close()
		commitAt(s, "late", "input", 900)
		s.AwaitCheckpoint()
		s.LoseDisks()

		plan := func(options firn.RestoreOptions) *firn.RestoreReport {
			options.DryRun = true
			return testbed.Try(s.TryRestore(options, s.Disks.Bucket)).OrFail(t)
		}
		plain := plan(firn.RestoreOptions{})
		output := endOf(t, plain, "output")
		if output.End == 0 || output.End >= 1000 || plain.CompleteUntil == "" || plain.CompleteUntil != output.CompleteUntil ||
			plain.CompleteUntil >= endOf(t, plain, "input").CompleteUntil || len(plain.Rewinds) > 0 {
			t.Fatalf("without rewinding: %+v", plain)
		}
		if now := plan(firn.RestoreOptions{RewindGroups: true, RewindTo: time.Now()}); len(now.Rewinds) > 0 {
			t.Errorf("rewound to now: %+v", now.Rewinds)
		}
		long := plan(firn.RestoreOptions{RewindGroups: true, RewindTo: time.Now().Add(-24 * time.Hour)})
		if len(long.Rewinds) != 2 || long.Rewinds[0].Restored != 0 || long.RewoundTo != "" {
			t.Errorf("rewound to before all checkpoints: %+v", long)
		}

		s.Restore(firn.RestoreOptions{RewindGroups: true})
		const halfAnHour = 310 // records
		if got := committedAt(s, "job", "input"); got > output.End || got < output.End-halfAnHour {
			t.Errorf("the job continues at %d, and its output ends at %d", got, output.End)
		}
		if got := committedAt(s, "late", "input"); got != 0 {
			t.Errorf("a group that had no offset at that time continues at %d", got)
		}
	})
}

// The application's topics are in the bucket. Another topic loses an older record, which rewinds all groups.
func TestRewindNamesGroupsWhoseChangelogIsAhead(t *testing.T) {
	withOwner(t, func(c *testbed.Cluster) {
		c.DisableBackup() // a restore point needs no rewind
		client := c.Client()
		c.CreateTopic("other", 1, map[string]string{"remote.storage.enable": "true", "firn.remote.roll.ms": "3600000"})
		c.Produce(client, testbed.Numbered("other", 0, 0, 1, 10)...)
		c.Sleep(2 * time.Minute)
		for _, topic := range []string{"in", "app-counts-changelog"} {
			c.CreateTopic(topic, 1, testbed.Tiered(map[string]string{"firn.remote.roll.ms": "2000"}))
			c.Produce(client, testbed.Numbered(topic, 0, 0, 100, 10)...)
		}
		for _, group := range []string{"app", "stateless"} {
			c.CommitOffsets(group, "in", 100)
		}
		client.Close()
		c.Sleep(5 * time.Minute)

		preview := testbed.GetJSON[view.RestorePreview](c, 4, view.PathRestore)
		if len(preview.ChangelogsAhead) != 1 || len(preview.Groups) != 2 || preview.Groups[0].Restored != 100 {
			c.Fatalf("the preview is %+v", preview)
		}
		if plain := c.Restore(4, firn.RestoreOptions{DryRun: true}); len(plain.ChangelogsAhead) > 0 {
			c.Errorf("without a rewind: %+v", plain.ChangelogsAhead)
		}
		for round, dryRun := range []bool{true, false, false} { // the last repeats the restore on new disks
			if !dryRun {
				c.Stop(4)
				c.Wipe(4)
			}
			ahead := c.Restore(4, firn.RestoreOptions{RewindGroups: true, DryRun: dryRun}).ChangelogsAhead
			if len(ahead) != 1 || ahead[0].Group != "app" || !slices.Equal(ahead[0].Changelogs, []string{"app-counts-changelog"}) ||
				strings.Contains(ahead[0].Advice, "undo the rewind") != (round < 2) {
				c.Fatalf("restore %d names %+v", round, ahead)
			}
			if round < 2 {
				testbed.ExpectEqual(c.T, "the preview's advice", preview.ChangelogsAhead[0].Advice, ahead[0].Advice)
			}
			if round == 1 {
				c.Begin(4)
			}
		}
	})
}

// The job's output was idle for hours, and then got one record, which is lost. Another topic never had any.
func TestRewindIgnoresIdleTimeOfPartitions(t *testing.T) {
	testbed.InScenario(t, 106, withoutBackup, func(s *testbed.Scenario) { // a restore point needs no rewind
		for _, topic := range []string{"input", "output", "unused"} {
			s.CreateTopic(topic, 1, testbed.Tiered(nil))
		}
		s.ProduceTimed("input", 0, 20)
		s.ProduceTimed("output", 0, 10)
		commitAt(s, "job", "input", 10)
		s.Sleep(2 * time.Hour)
		for offset := range int64(3) { // these cause checkpoints
			commitAt(s, "other", "input", offset)
			s.AwaitCheckpoint()
		}
		s.ProduceTimed("output", 10, 1)
		commitAt(s, "job", "input", 11)
		s.AwaitCheckpoint()
		s.LoseDisks()
		s.Restore(firn.RestoreOptions{RewindGroups: true})
		testbed.ExpectEqual(t, "the job's offset", committedAt(s, "job", "input"), 10)
	})
}

// withJob has a job that has copied ten old records, which are uploaded, from input to output.
func withJob(s *testbed.Scenario) {
	for _, topic := range []string{"input", "output"} {
		s.CreateTopic(topic, 1, testbed.Tiered(nil))
	}
	s.ProduceTimed("input", 0, 100)
	s.ProduceTimed("output", 0, 10)
	commitAt(s, "job", "input", 10)
	s.Sleep(2 * time.Hour)
	for offset := range int64(3) { // these cause checkpoints
		commitAt(s, "other", "input", offset)
		s.AwaitCheckpoint()
	}
}

// The restored cluster is lost before the first upload of the output, and its first checkpoints are deleted.
//
//suite:compat
func TestRewindGoesNoFurtherInLaterRestores(t *testing.T) {
	for _, uploads := range []bool{false, true} {
		t.Run(fmt.Sprint("other uploads: ", uploads), func(t *testing.T) {
			testbed.InScenario(t, 108, withoutBackup, func(s *testbed.Scenario) { // a restore point needs no rewind
				withJob(s)
				s.LoseDisks()
				s.Restore(firn.RestoreOptions{RewindGroups: true})
				testbed.ExpectEqual(t, "the offset after the first restore", committedAt(s, "job", "input"), 10)
				for range 2 {
					if uploads {
						s.ProduceTimed("input", 100, 500)
					}
					for i := 10; i < 20; i++ {
						s.Produce(s.Client(), testbed.Numbered("output", 0, i, 1, 100)...)
						commitAt(s, "job", "input", int64(i+1))
						s.Sleep(time.Minute + time.Second)
					}
					s.LoseDisks()
					s.Restore(firn.RestoreOptions{RewindGroups: true})
					testbed.ExpectEqual(t, "the offset after a later restore", committedAt(s, "job", "input"), 10)
				}
			})
		})
	}
}

// The operator has forgotten to rewind the groups, and repeats the restore without naming a cluster.
//
//suite:compat
func TestRewindInRepeatedRestorePrecedesFirstLoss(t *testing.T) {
	testbed.InScenario(t, 109, withoutBackup, func(s *testbed.Scenario) { // a restore point needs no rewind
		withJob(s)
		s.ProduceTimed("output", 10, 5)
		commitAt(s, "job", "input", 15)
		s.AwaitCheckpoint()
		s.LoseDisks()
		s.Restore(firn.RestoreOptions{})
		commitAt(s, "other", "input", 3)
		s.AwaitCheckpoint()
		s.LoseDisks()
		report := s.Restore(firn.RestoreOptions{RewindGroups: true})
		if offset := committedAt(s, "job", "input"); offset > 10 {
			t.Errorf("the job continues at %d with 10 results; all is said to be complete until %s", offset,
				report.CompleteUntil)
		}
	})
}
