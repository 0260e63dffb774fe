//go:build integration

package restore

import (
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn"
	"github.com/firnlog/firn/integration/machine"
	"github.com/firnlog/firn/integration/testbed"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/node/restore"
	"github.com/firnlog/firn/tiering/checkpoint"
	"github.com/firnlog/firn/tiering/objectstore"
	"github.com/firnlog/firn/tiering/objectstore/objectstoretest"
)

func TestRestoreTwiceLetsOneSucceedAndStopsOldCluster(t *testing.T) {
	testbed.InScenario(t, 85, testbed.SmallInternalTopics, func(s *testbed.Scenario) {
		s.CreateTopic("events", 1, testbed.Tiered(nil))
		s.ProduceTimed("events", 0, 500)
		s.AwaitRemoteOnly("events")
		s.AwaitCheckpoint()
		s.Stop()
		old, bucket := s.Disks, s.Disks.Bucket
		// Without a delay, one restore could end before another begins, which would then restore the new cluster.
		slow := objectstoretest.NewFaulty(bucket, nil, objectstoretest.Rule{
			When: objectstoretest.Always(), Then: objectstoretest.Delay(30 * time.Millisecond),
		})
		var racing sync.WaitGroup
		reports, errs := make([]*firn.RestoreReport, 3), make([]error, 3)
		for i := range reports {
			rival := newRival(s, i, bucket)
			racing.Go(func() { reports[i], errs[i] = rival.TryRestore(firn.RestoreOptions{}, slow) })
		}
		racing.Wait()
		won := 0
		for i, err := range errs {
			switch {
			case err == nil:
				won++
			case !errors.Is(err, checkpoint.ErrSuperseded) && !strings.Contains(err.Error(), "no cluster found in this store"):
				t.Errorf("restore %d: %v", i, err)
			}
		}
		if won != 1 {
			t.Fatalf("%d restores have succeeded", won)
		}
		s.Disks = old
		s.Start() // nobody has told the old cluster
		end := s.OffsetAt("events", testbed.LatestTiered)
		s.ProduceTimed("events", 500, 500)
		s.Sleep(10 * time.Minute)
		if got := s.OffsetAt("events", testbed.LatestTiered); got != end {
			t.Errorf("the old cluster has committed segments up to %d", got)
		}
	})
}

// Whoever has taken a cluster over and was lost itself, before anybody knew of it, is put out of its place by name.
func TestRestoreReplacesOneThatNeverStarted(t *testing.T) {
	testbed.InScenario(t, 91, testbed.SmallInternalTopics, func(s *testbed.Scenario) {
		s.CreateTopic("events", 1, testbed.Tiered(nil))
		s.ProduceTimed("events", 0, 300)
		s.AwaitRemoteOnly("events")
		s.AwaitCheckpoint()
		end, lost := backedUpEnd(s, "events"), clusterIDOf(s)
		s.LoseDisks()
		stillborn := testbed.Try(newRival(s, 1, s.Disks.Bucket).TryRestore(firn.RestoreOptions{}, s.Disks.Bucket)).OrFail(t)
		_, err := s.TryRestore(firn.RestoreOptions{Cluster: lost}, s.Disks.Bucket)
		if !errors.Is(err, checkpoint.ErrSuperseded) || !strings.Contains(err.Error(), "--take-over "+stillborn.Cluster) ||
			!strings.Contains(err.Error(), "start this node with empty directories") {
			t.Errorf("a second restore: %v", err)
		}
		s.Disks = func() *machine.Disks { fresh := machine.NewDisks(); fresh.Bucket = s.Disks.Bucket; return fresh }()
		report := s.Restore(firn.RestoreOptions{
			Cluster: lost, TakeOver: testbed.Try(firn.ParseClusterID(stillborn.Cluster)).OrFail(t),
		})
		if got := endOf(t, report, "events").End; got != end {
			t.Errorf("it ends at %d, want %d", got, end)
		}
		owner, err := checkpoint.Owner(s.Ctx(), s.Disks.Bucket, lost)
		if err != nil || owner != clusterIDOf(s) {
			t.Errorf("the owner is %s, %v", owner.Hex(), err)
		}
	})
}

// newRival is another machine that has the bucket.
func newRival(s *testbed.Scenario, number int, bucket *objectstore.Memory) *testbed.Scenario {
	rival := &testbed.Scenario{
		Clients: testbed.NewClients(s.T, s.Seed, s.Brokers...), // on its own network
		Disks:   machine.NewDisks(), Host: fmt.Sprint("rival", number), Settings: s.Settings,
	}
	rival.Disks.Bucket = bucket
	return rival
}

func TestRestoreOfRestoredCluster(t *testing.T) {
	testbed.InScenario(t, 86, append([]string{testbed.BriefUndo}, testbed.SmallInternalTopics...), func(s *testbed.Scenario) {
		s.CreateTopic("events", 1, testbed.Tiered(nil))
		var sent []*kgo.Record
		var end int64
		for range 3 {
			sent = append(sent, s.ProduceTimed("events", len(sent), 500)...)
			s.AwaitRemoteOnly("events")
			s.AwaitCheckpoint()
			end = backedUpEnd(s, "events")
			s.LoseDisks()
			s.Restore(firn.RestoreOptions{})
			testbed.ExpectEqual(t, "the end", s.EndOf("events", 0), expectFrom(s, 0, sent))
		}
		s.DeleteRecords("events", end) // of all three clusters
		s.WaitUntil("what the old clusters have written is collected", func() bool { return len(s.Objects()) == 0 })
		s.Restart()
		if got := s.OffsetAt("events", testbed.Earliest); got != end {
			t.Errorf("the log starts at %d", got)
		}
	})
}

// RejectsRestore checks that a restore fails with these words, and does not change the owner of its cluster.
func rejectsRestore(s *testbed.Scenario, options firn.RestoreOptions, words string) {
	s.Helper()
	before := testbed.Try(checkpoint.Owner(s.Ctx(), s.Disks.Bucket, options.Cluster)).OrFail(s.T)
	if _, err := s.TryRestore(options, s.Disks.Bucket); err == nil || !strings.Contains(err.Error(), words) {
		s.Fatalf("the restore should fail with %q: %v", words, err)
	}
	if after := testbed.Try(checkpoint.Owner(s.Ctx(), s.Disks.Bucket, options.Cluster)).OrFail(s.T); after != before {
		s.Fatalf("the rejected restore has made %s the owner", after.Hex())
	}
}

// loseAndRestoreNode loses the node's disks, restores it and returns the id of the new cluster.
func loseAndRestoreNode(s *testbed.Scenario, options firn.RestoreOptions) kafka.UUID {
	s.Helper()
	s.LoseDisks()
	s.Restore(options)
	return clusterIDOf(s)
}

func TestRestoreTakeOverIsRejectedIfSuccessorHasUploaded(t *testing.T) {
	// No checkpoint lists the successor's uploads.
	testbed.InScenario(t, 92, append([]string{"firn.tier.checkpoint.interval.ms=3600000"}, testbed.SmallInternalTopics...), func(s *testbed.Scenario) {
		s.CreateTopic("events", 1, testbed.Tiered(nil))
		s.ProduceTimed("events", 0, 300)
		s.AwaitRemoteOnly("events")
		first := clusterIDOf(s)
		second := loseAndRestoreNode(s, firn.RestoreOptions{})
		third := loseAndRestoreNode(s, firn.RestoreOptions{})
		s.ProduceTimed("events", 300, 300)
		s.AwaitRemoteOnly("events")
		end := backedUpEnd(s, "events")
		s.LoseDisks()
		advice := "`firn restore --cluster " + third.Hex() + "`"
		rejectsRestore(s, firn.RestoreOptions{Cluster: second, TakeOver: third}, advice)
		rejectsRestore(s, firn.RestoreOptions{Cluster: first, TakeOver: second}, advice)
		rejectsRestore(s, firn.RestoreOptions{Cluster: first, TakeOver: second, DryRun: true}, advice)
		rejectsRestore(s, firn.RestoreOptions{Cluster: first}, advice)
		if got := endOf(t, s.Restore(firn.RestoreOptions{Cluster: third}), "events").End; got != end {
			t.Errorf("the advised restore into the same directories ends at %d, want %d", got, end)
		}
	})
}

func TestRestoreRejectsReplacedSuccessor(t *testing.T) {
	testbed.InScenario(t, 93, testbed.SmallInternalTopics, func(s *testbed.Scenario) {
		s.CreateTopic("events", 1, testbed.Tiered(nil))
		s.ProduceTimed("events", 0, 300)
		s.AwaitRemoteOnly("events")
		s.AwaitCheckpoint()
		first := clusterIDOf(s)
		replaced := loseAndRestoreNode(s, firn.RestoreOptions{})
		owner := loseAndRestoreNode(s, firn.RestoreOptions{Cluster: first, TakeOver: replaced})
		s.LoseDisks()
		rejectsRestore(s, firn.RestoreOptions{Cluster: replaced}, "`firn restore --cluster "+owner.Hex()+"`")
	})
}

func TestRestoreAddsRemainingTopicsOfAncestor(t *testing.T) {
	testbed.InScenario(t, 94, testbed.SmallInternalTopics, func(s *testbed.Scenario) {
		for _, topic := range []string{"early", "continued", "remaining"} {
			s.CreateTopic(topic, 1, testbed.Tiered(nil))
		}
		sent := s.ProduceTimed("remaining", 0, 300)
		s.AwaitRemoteOnly("remaining")
		s.AwaitCheckpoint()
		end, first := s.OffsetAt("remaining", testbed.LatestTiered)+1, clusterIDOf(s)
		second := loseAndRestoreNode(s, firn.RestoreOptions{Topics: []string{"early", "continued"}})
		third := loseAndRestoreNode(s, firn.RestoreOptions{Topics: []string{"early"}})
		s.Stop()
		rejectsRestore(s, firn.RestoreOptions{Cluster: first, Topics: []string{"continued"}}, "--cluster "+second.Hex())
		s.Restore(firn.RestoreOptions{Cluster: first, Topics: []string{"remaining"}})
		testbed.ExpectSame(t, s.ReadTo("remaining", 0, 0, end), sent[:end])
		s.ProduceTimed("remaining", 300, 300)
		s.AwaitRemoteOnly("remaining")
		for _, ancestor := range []kafka.UUID{first, second} {
			if owner := testbed.Try(checkpoint.Owner(s.Ctx(), s.Disks.Bucket, ancestor)).OrFail(t); owner != third {
				t.Errorf("the owner of %s is %s", ancestor.Hex(), owner.Hex())
			}
		}
	})
}

// Restore and missing or corrupt segment: it takes over the bucket only with --allow-damaged. A proxy's 404 is not a
// missing segment.
func TestRestoreWithCorruptSegmentsNeedsConsent(t *testing.T) {
	testbed.InScenario(t, 95, append([]string{"firn.tier.checkpoint.interval.ms=3600000"}, testbed.SmallInternalTopics...), func(s *testbed.Scenario) {
		s.CreateTopic("events", 1, testbed.Tiered(nil))
		sent := s.ProduceTimed("events", 0, 300)
		s.AwaitRemoteOnly("events")
		end, lost := backedUpEnd(s, "events"), clusterIDOf(s)
		s.LoseDisks()
		last := ""
		for _, key := range s.Objects() {
			if strings.HasSuffix(key, ".seg") {
				last = max(last, key)
			}
		}
		testbed.Must(t, s.Disks.Bucket.Put(s.Ctx(), last, strings.NewReader("damage"), 6, objectstore.PutOptions{}))
		rejectsRestore(s, firn.RestoreOptions{Cluster: lost}, "--allow-damaged")
		dry, err := s.TryRestore(firn.RestoreOptions{DryRun: true}, s.Disks.Bucket)
		if err != nil || len(endOf(t, dry, "events").Damaged) != 1 {
			t.Fatalf("the dry run reports %+v, %v", dry, err)
		}
		if got := endOf(t, s.Restore(firn.RestoreOptions{AllowDamaged: true}), "events"); got.End != end {
			t.Errorf("restored is %+v, although the backup still has all %d records", got, end)
		}
		testbed.ExpectSame(t, s.Read("events", 0, 0), sent)
	})
}

// drill is a running cluster with an uploaded record, and an empty machine with the same bucket.
type drill struct {
	*testbed.World
	bucket              *objectstore.Memory
	production, scratch *testbed.Host
}

func inDrill(t *testing.T, settings []string, body func(*drill)) {
	synctest.Test(t, func(t *testing.T) {
		d := &drill{World: testbed.NewWorld(t), bucket: objectstore.NewMemory()}
		d.production = d.NewHost("production", d.bucket, append(settings, "firn.tier.roll.ms=1000")...)
		d.scratch = d.NewHost("scratch", d.bucket)
		d.production.Start()
		d.production.Create("t", 1, "remote.storage.enable=true")
		d.upload("a", 1)
		body(d)
	})
}

func (d *drill) upload(word string, end int) {
	d.Helper()
	d.production.Write("t", 0, word)
	time.Sleep(20 * time.Second)
	topic, _ := d.production.Image().Topic("t")
	d.Equal("remote end", topic.Partitions[0].Tier.End, end)
}

func (d *drill) keys() []string {
	return d.Keys(d.bucket, strings.HasPrefix, "")
}

func (d *drill) restore(host *testbed.Host, options firn.RestoreOptions) (successor kafka.UUID, log string, err error) {
	var logged strings.Builder
	config, deps := host.Setup()
	deps.Logger = slog.New(slog.NewTextHandler(&logged, &slog.HandlerOptions{Level: slog.LevelWarn}))
	report, err := firn.Restore(d.Ctx(), config, deps, options)
	if err == nil {
		successor, err = firn.ParseClusterID(report.Cluster)
	}
	return successor, logged.String(), err
}

func (d *drill) takeBack(successor kafka.UUID, execute bool) error {
	config, deps := d.production.Setup()
	_, err := restore.Adopt(d.Ctx(), config, deps, restore.AdoptOptions{TakeBack: successor, Execute: execute})
	return err
}

func (d *drill) fails(err error, words string) {
	d.Helper()
	if err == nil || !strings.Contains(err.Error(), words) {
		d.Fatalf("got %v, want an error with %q", err, words)
	}
}

func TestRestoreRefusesWhileTheClusterResponds(t *testing.T) {
	inDrill(t, nil, func(d *drill) {
		before, first := d.keys(), d.production.Image().ClusterID
		_, _, err := d.restore(d.scratch, firn.RestoreOptions{})
		d.fails(err, "is still running")
		d.Equal("keys", d.keys(), before)
		d.upload("b", 2)

		d.production.Crash(machine.LoseNothing)
		successor, _, err := d.restore(d.scratch, firn.RestoreOptions{})
		d.Must(err)
		d.scratch.Start()
		time.Sleep(10 * time.Second)
		_, _, err = d.restore(d.NewHost("third", d.bucket), firn.RestoreOptions{Cluster: first, TakeOver: successor})
		d.fails(err, successor.Hex()+" is still running")
	})
}

func TestDrillRefusesTheStoreOfAClusterThatResponds(t *testing.T) {
	inDrill(t, nil, func(d *drill) {
		before := d.keys()
		for _, options := range []firn.RestoreOptions{{Drill: new(true)}, {Force: true}, {Drill: new(true), Force: true}} {
			_, _, err := d.restore(d.scratch, options)
			d.fails(err, "and uses this store")
		}
		d.Equal("keys", d.keys(), before)

		copied := d.NewHost("copied", d.bucket.Clone())
		d.production.Bucket.SetRules(objectstoretest.Rule{
			When: objectstoretest.KeyContains("/probe-"), Then: objectstoretest.Refuse(),
		})
		_, _, err := d.restore(copied, firn.RestoreOptions{Drill: new(true), Force: true})
		d.fails(err, "cannot reach its store")
		d.production.Bucket.SetRules()
		_, _, err = d.restore(copied, firn.RestoreOptions{Drill: new(true)})
		d.Must(err)
		d.upload("b", 2)
	})
}

func TestRestoreIgnoresAnotherClusterAtTheSameAddress(t *testing.T) {
	inDrill(t, nil, func(d *drill) {
		d.production.Stop()
		d.NewHost("production", objectstore.NewMemory()).Start()
		_, log, err := d.restore(d.scratch, firn.RestoreOptions{})
		d.Must(err)
		d.Equal("warned", strings.Contains(log, "may still be running"), false)
	})
}

func TestRestoreOfACheckpointWithoutAddressesWarnsAndCanBeTakenBack(t *testing.T) {
	inDrill(t, nil, func(d *drill) {
		d.production.Stop()
		testbed.AgeCheckpoints(t, d.production.Bucket, 9)
		successor, log, err := d.restore(d.scratch, firn.RestoreOptions{})
		d.Must(err)
		d.Equal("warned", strings.Contains(log, "no addresses"), true)
		d.Must(d.takeBack(successor, true))
	})
}

func TestRestoreThatNeverStartedCanBeTakenBack(t *testing.T) {
	inDrill(t, nil, func(d *drill) {
		before := d.keys()
		successor, _, err := d.restore(d.scratch, firn.RestoreOptions{Force: true, Drill: new(false)})
		d.Must(err)
		time.Sleep(10 * time.Second)
		d.upload("b", 1)
		claimed := d.keys()
		d.fails(d.takeBack(d.production.Image().ClusterID, true), "was taken over by")
		d.Must(d.takeBack(successor, false))
		d.Equal("keys without --execute", d.keys(), claimed)
		d.Must(d.takeBack(successor, true))
		config, deps := d.scratch.Setup()
		d.Equal("keys", d.keys(), before)
		_, err = firn.Start(d.Ctx(), config, deps)
		d.fails(err, "--take-back")
		time.Sleep(30 * time.Second) // the failed upload of "b" is in its random backoff
		d.upload("c", 3)
	})
}

func TestRestoreRecordsStartBeforeServing(t *testing.T) {
	inDrill(t, nil, func(d *drill) {
		d.production.Stop()
		successor, _, err := d.restore(d.scratch, firn.RestoreOptions{})
		d.Must(err)
		const outage = 20 * time.Second
		startDuringOutage := func() (waited bool) {
			d.scratch.Bucket.SetRules(objectstoretest.Rule{
				When: objectstoretest.KeyContains("/owner/outcome"), Then: objectstoretest.Refuse(),
			})
			defer time.AfterFunc(outage, func() { d.scratch.Bucket.SetRules() }).Stop()
			begun := time.Now()
			d.scratch.Start()
			return time.Since(begun) >= outage
		}
		d.Equal("the first start waits", startDuringOutage(), true)
		d.scratch.Crash(machine.LoseAllUnsynced)
		d.fails(d.takeBack(successor, true), "has started")
		d.Equal("the second start waits", startDuringOutage(), false)
	})
}

// undoneRestore restores onto the scratch machine, and takes that back without emptying its directories.
func (d *drill) undoneRestore() {
	d.Helper()
	successor, _, err := d.restore(d.scratch, firn.RestoreOptions{Force: true, Drill: new(false)})
	d.Must(err)
	d.Must(d.takeBack(successor, true))
}

func TestRestoreThatWasUndoneDoesNotStartAfterAnother(t *testing.T) {
	inDrill(t, nil, func(d *drill) {
		d.production.Stop()
		d.undoneRestore()
		_, _, err := d.restore(d.NewHost("third", d.bucket), firn.RestoreOptions{})
		d.Must(err)
		before := d.keys()
		config, deps := d.scratch.Setup()
		node, err := firn.Start(d.Ctx(), config, deps)
		if err == nil {
			d.Must(node.Stop(d.Ctx()))
		}
		d.fails(err, "--take-back")
		d.Equal("keys", d.keys(), before)
	})
}
