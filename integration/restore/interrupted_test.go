//go:build integration

package restore

import (
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn"
	"github.com/firnlog/firn/integration/machine"
	"github.com/firnlog/firn/integration/testbed"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/vfs"
	"github.com/firnlog/firn/tiering/checkpoint"
	"github.com/firnlog/firn/tiering/objectstore"
	"github.com/firnlog/firn/tiering/objectstore/objectstoretest"
	plan "github.com/firnlog/firn/tiering/restore"
)

// interruption is what a restore leaves if it is killed, or the power fails, before one of its operations.
type interruption struct {
	before string
	left   *machine.Disks
}

// interruptions runs a restore, and returns what it would have left before each operation that is wanted.
func interruptions(s *testbed.Scenario, options firn.RestoreOptions, wanted func(operation string) bool) (all []interruption) {
	s.Helper()
	var mu sync.Mutex
	before := func(operation string) {
		mu.Lock()
		defer mu.Unlock()
		if wanted(operation) {
			what := machine.Loss(len(all) % testbed.NumberOfLossKinds)
			all = append(all, interruption{fmt.Sprintf("%s (%v)", operation, what), s.Disks.Clone(what, s.Fate)})
		}
	}
	_, err := firn.Restore(s.Ctx(), s.Config(), firn.Dependencies{
		Logger: slog.New(slog.DiscardHandler), Network: s.Network.Host(s.Host),
		FS: vfs.NewFaulty(vfs.NewGated(s.Disks.Files, &s.Disks.Gate), func(op vfs.Op) error {
			if !slices.Contains([]vfs.Kind{vfs.OpOpen, vfs.OpList, vfs.OpStat, vfs.OpSpace, vfs.OpRead, vfs.OpSize, vfs.OpClose}, op.Kind) {
				before("file " + op.String())
			}
			return nil
		}),
		PebbleFS: errorfs.Wrap(s.Disks.Metadata(), errorfs.InjectorFunc(func(op errorfs.Op) error {
			if op.Kind == errorfs.OpFileSyncData && strings.HasSuffix(op.Path, ".log") {
				before("database commit " + op.Path)
			}
			return nil
		})),
		Bucket: objectstoretest.NewFaulty(s.Disks.Bucket, func(call objectstoretest.Call, _ objectstoretest.Fault) {
			if !slices.Contains([]objectstore.Operation{objectstore.OpGet, objectstore.OpList, objectstore.OpStat}, call.Operation) {
				before("bucket " + call.String())
			}
		}),
	}, options)
	s.Must(err)
	return all
}

// densely selects every change of the bucket, the metadata and a restore's mark, and every third one of other files.
func densely() func(string) bool {
	others := 0
	return func(operation string) bool {
		if !strings.HasPrefix(operation, "file ") || strings.Contains(operation, "unfinished") {
			return true
		}
		others++
		return others%3 == 0
	}
}

// lostCluster has a tiered and an untiered topic, in which several groups have committed offsets.
type lostCluster struct {
	*testbed.Scenario
	id   kafka.UUID
	sent []*kgo.Record
}

var lostGroups = []string{"a", "b", "c"}

func loseCluster(s *testbed.Scenario) *lostCluster {
	s.CreateTopic("events", 2, testbed.Tiered(nil))
	s.CreateTopic("local", 1, nil)
	sent := s.ProduceTimed("events", 0, 200)
	s.AwaitRemoteOnly("events")
	for _, group := range lostGroups {
		commitAt(s, group, "events", 50)
	}
	s.AwaitCheckpoint()
	lost := &lostCluster{s, clusterIDOf(s), sent}
	s.LoseDisks()
	return lost
}

// expectNoPartialCheckpoint checks that no successor could be restored with less than the lost cluster had.
func (l *lostCluster) expectNoPartialCheckpoint(at interruption) {
	for _, cluster := range testbed.Try(checkpoint.Clusters(l.Ctx(), at.left.Bucket)).OrFail(l.T) {
		read, err := checkpoint.Read(l.Ctx(), at.left.Bucket, cluster)
		if errors.Is(err, checkpoint.ErrNone) {
			continue
		}
		l.Must(err)
		if _, found := read.Image().Topic("events"); found && len(read.Groups) < len(lostGroups) {
			l.Fatalf("before %s, a checkpoint has the topic and %d groups", at.before, len(read.Groups))
		}
		if _, found := read.Image().Topic("events"); found && cluster != l.id {
			record := testbed.Try(plan.ReadRecord(l.Ctx(), at.left.Bucket, l.id, cluster)).OrFail(l.T)
			if record == nil || record.Result == nil || len(record.Result.Topics) != 1 {
				l.Fatalf("before %s, a checkpoint has the topic, and the record of its restore is %+v", at.before, record)
			}
		}
	}
}

// expectRestored starts the node, and stops it again.
func (l *lostCluster) expectRestored(at interruption) {
	l.Start()
	admin := l.Admin()
	defer admin.Close()
	topics := testbed.Try(admin.ListTopics(l.Ctx())).OrFail(l.T)
	if len(topics["events"].Partitions) != 2 || !topics.Has("local") {
		l.Fatalf("interrupted before %s: the node has %v", at.before, topics.Names())
	}
	for _, group := range lostGroups {
		if offset, _ := testbed.Try(admin.FetchOffsets(l.Ctx(), group)).OrFail(l.T).Lookup("events", 0); offset.At != 50 {
			l.Fatalf("interrupted before %s: group %s has %+v", at.before, group, offset)
		}
	}
	testbed.ExpectSame(l.T, l.Read("events", 0, 0), l.sent)
	l.Stop()
}

// finish runs a restore again. Only one that has removed its mark may say that there is nothing to do.
func (l *lostCluster) finish(at interruption, options firn.RestoreOptions) {
	report, err := l.TryRestore(options, l.Disks.Bucket)
	if err != nil && !strings.Contains(err.Error(), "earlier restore has") || err == nil && len(report.NotCommitted) > 0 {
		l.Fatalf("interrupted before %s: %+v, %v", at.before, report, err)
	}
	l.expectRestored(at)
}

// Restore and kill -9, power loss: no node starts on it, no checkpoint has a part of it, and the same command finishes
// it.
//
//suite:release
func TestRestoreResumesAfterKillAtAnyStep(t *testing.T) {
	testbed.InScenario(t, 96, testbed.SmallInternalTopics, func(s *testbed.Scenario) {
		lost := loseCluster(s)
		all := interruptions(s, firn.RestoreOptions{}, densely())
		t.Logf("%d interruptions", len(all))
		if len(all) < 40 {
			t.Fatal("too few")
		}
		for _, at := range all {
			lost.expectNoPartialCheckpoint(at)
			if strings.HasPrefix(at.before, "bucket ") || strings.Contains(at.before, "remove "+machine.DataDir+"/metadata/restore") {
				s.Disks = machine.NewDisks() // its directories are lost too
				s.Disks.Bucket = at.left.Bucket.Clone()
				lost.finish(at, firn.RestoreOptions{})
			}
			s.Disks = at.left
			lost.finish(at, firn.RestoreOptions{})
		}
	})
}

//suite:release
func TestRestoreTopicResumesAfterKillAtAnyStep(t *testing.T) {
	testbed.InScenario(t, 97, testbed.SmallInternalTopics, func(s *testbed.Scenario) {
		lost := loseCluster(s)
		startBeside(s, lost.id)
		s.CreateTopic("mine", 1, nil)
		mine := s.ProduceTimed("mine", 0, 10)
		s.Stop()
		options := firn.RestoreOptions{Cluster: lost.id, Topics: []string{"events", "local"}}
		all := interruptions(s, options, densely())
		t.Logf("%d interruptions", len(all))
		if len(all) < 40 {
			t.Fatal("too few")
		}
		for _, at := range all {
			lost.expectNoPartialCheckpoint(at)
			s.Disks = at.left
			var err error
			if s.Node, err = s.TryStart(); err == nil {
				_, served := testbed.Try(s.Admin().ListTopics(s.Ctx())).OrFail(t)["events"]
				testbed.ExpectSame(t, s.Read("mine", 0, 0), mine)
				s.Stop()
				if served {
					lost.expectRestored(at)
				}
			} else if !strings.Contains(err.Error(), "--cluster "+lost.id.Hex()+" --topic events --topic local") {
				t.Fatalf("interrupted before %s: %v", at.before, err)
			}
			lost.finish(at, options)
		}
		s.Start()
		testbed.ExpectSame(t, s.Read("mine", 0, 0), mine)
	})
}

//suite:compat
func TestRestoreResumesWithRemainingPartitionsOfWideTopic(t *testing.T) {
	testbed.InScenario(t, 98, testbed.SmallInternalTopics, func(s *testbed.Scenario) {
		const partitions = 260
		s.CreateTopic("wide", partitions, testbed.Tiered(nil))
		s.CreateTopic("other", 1, testbed.Tiered(nil))
		s.AwaitCheckpoint()
		options := firn.RestoreOptions{Cluster: clusterIDOf(s), Topics: []string{"wide"}}
		s.LoseDisks()
		s.Start()
		s.Stop()
		s.Disks = interruptions(s, options, func(operation string) bool {
			return strings.HasPrefix(operation, "file mkdir-all") && strings.HasSuffix(operation, "/wide-256")
		})[0].left
		var err error
		if s.Node, err = s.TryStart(); err == nil || !strings.Contains(err.Error(), "was interrupted") {
			t.Fatalf("the node starts with a part of the topic: %v", err)
		}
		rejectsRestore(s, firn.RestoreOptions{Cluster: options.Cluster, Topics: []string{"other"}}, "--topic wide")
		rejectsRestore(s, firn.RestoreOptions{Cluster: options.Cluster}, "--topic wide")
		s.Restore(options)
		testbed.ExpectEqual(t, "partitions", len(s.EndOffsets("wide")["wide"]), partitions)
	})
}

// The first restore is so slow that the second takes it for interrupted.
func TestRestoreOverlappingAnotherLetsOnlyOneSucceed(t *testing.T) {
	for _, claimTakes := range []time.Duration{0, 15 * time.Second} { // it arrives before or after the first one's end
		testbed.InScenario(t, 99, testbed.SmallInternalTopics, func(s *testbed.Scenario) {
			lost := loseCluster(s)
			delayed := func(key string, by time.Duration) objectstore.Bucket {
				return objectstoretest.NewFaulty(s.Disks.Bucket, nil, objectstoretest.Rule{
					When: objectstoretest.Times(1, 1, objectstoretest.And(objectstoretest.On(objectstore.OpPut), objectstoretest.KeyContains(key))),
					Then: objectstoretest.Delay(by),
				})
			}
			var running sync.WaitGroup
			var first *firn.RestoreReport
			running.Go(func() {
				first, _ = newRival(s, 1, s.Disks.Bucket).TryRestore(firn.RestoreOptions{}, delayed("/meta/ckpt/", 40*time.Second))
			})
			s.Sleep(5 * time.Second)
			second, _ := s.TryRestore(firn.RestoreOptions{}, delayed("/claim", claimTakes))
			running.Wait()
			if (first == nil) == (second == nil) {
				t.Fatalf("the reports are %+v and %+v", first, second)
			}
			if second == nil {
				second = first
			}
			testbed.ExpectEqual(t, "the owner", testbed.Try(checkpoint.Owner(s.Ctx(), s.Disks.Bucket, lost.id)).OrFail(t).Hex(), second.Cluster)
		})
	}
}

func TestRestoreIsUnfinishedUntilOffsetsAreStored(t *testing.T) {
	testbed.InScenario(t, 107, testbed.SmallInternalTopics, func(s *testbed.Scenario) {
		lost := loseCluster(s)
		_, err := firn.Restore(s.Ctx(), s.Config(), firn.Dependencies{
			Logger: slog.New(slog.DiscardHandler), PebbleFS: s.Disks.Metadata(), Bucket: s.Disks.Bucket,
			Network: s.Network.Host(s.Host),
			FS: vfs.NewFaulty(s.Disks.Files, func(op vfs.Op) error {
				if op.Kind == vfs.OpWrite && strings.Contains(op.Name, kafka.GroupMetadataTopic) && strings.HasSuffix(op.Name, ".log") {
					return syscall.ENOSPC
				}
				return nil
			}),
		}, firn.RestoreOptions{})
		if err == nil || !strings.Contains(err.Error(), "restore the committed offsets") {
			t.Fatalf("the restore: %v", err)
		}
		at := interruption{"a commit", s.Disks}
		lost.expectNoPartialCheckpoint(at)
		lost.finish(at, firn.RestoreOptions{})
	})
}

// An interrupted restore leaves directories on which no node starts, and is begun again by the same command.
//
//suite:release
func TestRestoreStartsAgainAfterInterruption(t *testing.T) {
	testbed.InScenario(t, 89, testbed.SmallInternalTopics, func(s *testbed.Scenario) {
		s.CreateTopic("events", 1, testbed.Tiered(nil))
		sent := s.ProduceTimed("events", 0, 200)
		s.AwaitRemoteOnly("events")
		commitAt(s, "g", "events", 50)
		s.AwaitCheckpoint()
		end := backedUpEnd(s, "events")
		s.LoseDisks()
		bucket := s.Disks.Bucket
		for step := 1; ; step++ {
			s.Disks = machine.NewDisks()
			s.Disks.Bucket = bucket.Clone()
			faulty := objectstoretest.NewFaulty(s.Disks.Bucket, nil)
			faulty.SetRules(objectstoretest.Rule{
				When: objectstoretest.Times(step, 1<<30, objectstoretest.Always()), Then: objectstoretest.Refuse(),
			})
			_, err := s.TryRestore(firn.RestoreOptions{}, faulty)
			if err == nil {
				if step < 10 {
					t.Errorf("only %d steps", step)
				}
				break
			}
			if _, statErr := s.Disks.Files.Stat(machine.DataDir + "/metadata/restore-unfinished.json"); statErr == nil {
				if _, err := s.TryStart(); err == nil || !strings.Contains(err.Error(), "was interrupted") {
					t.Fatalf("step %d: a node starts on half of a restore: %v", step, err)
				}
			}
			report := s.Restore(firn.RestoreOptions{})
			if got := endOf(t, report, "events").End; got != end || committedAt(s, "g", "events") != 50 {
				t.Errorf("step %d: the end is %d, committed is %d", step, got, committedAt(s, "g", "events"))
			}
			testbed.ExpectSame(t, s.ReadTo("events", 0, 0, end), sent[:end])
			s.Stop()
		}
		s.Start()
	})
}
