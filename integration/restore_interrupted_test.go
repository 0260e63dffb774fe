//go:build integration

package integration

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
)

// interruption is what a restore leaves if it is killed, or the power fails, before one of its operations.
type interruption struct {
	before string
	left   *machine.Disks
}

// interruptions runs a restore, and returns what it would have left before each operation that is wanted.
func (s *scenario) interruptions(options firn.RestoreOptions, wanted func(operation string) bool) (all []interruption) {
	s.Helper()
	var mu sync.Mutex
	before := func(operation string) {
		mu.Lock()
		defer mu.Unlock()
		if wanted(operation) {
			what := machine.Loss(len(all) % numberOfLossKinds)
			all = append(all, interruption{fmt.Sprintf("%s (%v)", operation, what), s.disks.Clone(what, s.fate)})
		}
	}
	_, err := firn.Restore(s.Ctx(), s.config(), firn.Dependencies{
		Logger: slog.New(slog.DiscardHandler), Network: s.Network.Host(s.host),
		FS: vfs.NewFaulty(vfs.NewGated(s.disks.Files, &s.disks.Gate), func(op vfs.Op) error {
			if !slices.Contains([]vfs.Kind{vfs.OpOpen, vfs.OpList, vfs.OpStat, vfs.OpSpace, vfs.OpRead, vfs.OpSize, vfs.OpClose}, op.Kind) {
				before("file " + op.String())
			}
			return nil
		}),
		PebbleFS: errorfs.Wrap(s.disks.Metadata(), errorfs.InjectorFunc(func(op errorfs.Op) error {
			if op.Kind == errorfs.OpFileSyncData && strings.HasSuffix(op.Path, ".log") {
				before("database commit " + op.Path)
			}
			return nil
		})),
		Bucket: objectstore.NewFaulty(s.disks.Bucket, func(call objectstore.Call, _ objectstore.Fault) {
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
	*scenario
	id   kafka.UUID
	sent []*kgo.Record // as far as they are uploaded
}

var lostGroups = []string{"a", "b", "c"}

func loseCluster(s *scenario) *lostCluster {
	s.CreateTopic("events", 2, testbed.Tiered(nil))
	s.CreateTopic("local", 1, nil)
	sent := s.produceTimed("events", 0, 200)
	s.sink("events")
	for _, group := range lostGroups {
		s.commitAt(group, "events", 50)
	}
	s.checkpointed()
	lost := &lostCluster{s, s.clusterID(), sent[:s.offsetAt("events", testbed.LatestTiered)+1]}
	s.loseDisks()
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
	}
}

// expectRestored starts the node, and stops it again.
func (l *lostCluster) expectRestored(at interruption) {
	l.start()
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
	l.stop()
}

// finish runs a restore again. Only one that has removed its mark may say that there is nothing to do.
func (l *lostCluster) finish(at interruption, options firn.RestoreOptions) {
	report, err := l.tryRestore(options, l.disks.Bucket)
	if err != nil && !strings.Contains(err.Error(), "earlier restore has") || err == nil && len(report.NotCommitted) > 0 {
		l.Fatalf("interrupted before %s: %+v, %v", at.before, report, err)
	}
	l.expectRestored(at)
}

func TestTheSameCommandFinishesARestoreThatWasKilledAtAnyStep(t *testing.T) {
	run(t, 96, fewJournals, func(s *scenario) {
		lost := loseCluster(s)
		all := s.interruptions(firn.RestoreOptions{}, densely())
		if t.Logf("%d interruptions", len(all)); len(all) < 40 {
			t.Fatal("too few")
		}
		for _, at := range all {
			lost.expectNoPartialCheckpoint(at)
			if strings.HasPrefix(at.before, "bucket ") || strings.Contains(at.before, "remove "+machine.DataDir+"/metadata/restore") {
				s.disks = machine.NewDisks() // its directories are lost too
				s.disks.Bucket = at.left.Bucket.Clone()
				lost.finish(at, firn.RestoreOptions{})
			}
			s.disks = at.left
			lost.finish(at, firn.RestoreOptions{})
		}
	})
}

func TestTheSameCommandFinishesARestoreOfTopicsThatWasKilledAtAnyStep(t *testing.T) {
	run(t, 97, fewJournals, func(s *scenario) {
		lost := loseCluster(s)
		s.start()
		s.CreateTopic("mine", 1, nil)
		mine := s.produceTimed("mine", 0, 10)
		s.stop()
		options := firn.RestoreOptions{Cluster: lost.id, Topics: []string{"events", "local"}}
		all := s.interruptions(options, densely())
		if t.Logf("%d interruptions", len(all)); len(all) < 40 {
			t.Fatal("too few")
		}
		for _, at := range all {
			lost.expectNoPartialCheckpoint(at)
			s.disks = at.left
			var err error
			if s.node, err = s.tryStart(); err == nil {
				_, served := testbed.Try(s.Admin().ListTopics(s.Ctx())).OrFail(t)["events"]
				testbed.ExpectSame(t, s.Read("mine", 0, 0), mine)
				if s.stop(); served {
					lost.expectRestored(at)
				}
			} else if !strings.Contains(err.Error(), "--cluster "+lost.id.Hex()+" --topic events --topic local") {
				t.Fatalf("interrupted before %s: %v", at.before, err)
			}
			lost.finish(at, options)
		}
		s.start()
		testbed.ExpectSame(t, s.Read("mine", 0, 0), mine)
	})
}

func TestAnInterruptedRestoreOfAWideTopicAddsItsRemainingPartitions(t *testing.T) {
	run(t, 98, fewJournals, func(s *scenario) {
		const partitions = 260
		s.CreateTopic("wide", partitions, testbed.Tiered(nil))
		s.CreateTopic("other", 1, testbed.Tiered(nil))
		s.checkpointed()
		options := firn.RestoreOptions{Cluster: s.clusterID(), Topics: []string{"wide"}}
		s.loseDisks()
		s.start()
		s.stop()
		s.disks = s.interruptions(options, func(operation string) bool {
			return strings.HasPrefix(operation, "file mkdir-all") && strings.HasSuffix(operation, "/wide-256")
		})[0].left
		var err error
		if s.node, err = s.tryStart(); err == nil || !strings.Contains(err.Error(), "was interrupted") {
			t.Fatalf("the node starts with a part of the topic: %v", err)
		}
		s.rejectsRestore(firn.RestoreOptions{Cluster: options.Cluster, Topics: []string{"other"}}, "--topic wide")
		s.rejectsRestore(firn.RestoreOptions{Cluster: options.Cluster}, "--topic wide")
		s.restore(options)
		testbed.ExpectEqual(t, "partitions", len(s.EndOffsets("wide")["wide"]), partitions)
	})
}

// The first restore is so slow that the second takes it for interrupted.
func TestOfTwoOverlappingRestoresOnlyOneSucceeds(t *testing.T) {
	for _, claimTakes := range []time.Duration{0, 15 * time.Second} { // it arrives before or after the first one's end
		run(t, 99, fewJournals, func(s *scenario) {
			lost := loseCluster(s)
			delayed := func(key string, by time.Duration) objectstore.Bucket {
				return objectstore.NewFaulty(s.disks.Bucket, nil, objectstore.Rule{
					When: objectstore.Times(1, 1, objectstore.And(objectstore.On(objectstore.OpPut), objectstore.KeyContains(key))),
					Then: objectstore.Delay(by),
				})
			}
			var running sync.WaitGroup
			var first *firn.RestoreReport
			running.Go(func() {
				first, _ = s.rival(1, s.disks.Bucket).tryRestore(firn.RestoreOptions{}, delayed("/meta/ckpt/", 40*time.Second))
			})
			s.Sleep(5 * time.Second)
			second, _ := s.tryRestore(firn.RestoreOptions{}, delayed("/claim", claimTakes))
			running.Wait()
			if (first == nil) == (second == nil) {
				t.Fatalf("the reports are %+v and %+v", first, second)
			}
			if second == nil {
				second = first
			}
			testbed.ExpectEqual(t, "the owner", testbed.Try(checkpoint.Owner(s.Ctx(), s.disks.Bucket, lost.id)).OrFail(t).Hex(), second.Cluster)
		})
	}
}

func TestARestoreThatCannotStoreCommittedOffsetsIsNotFinished(t *testing.T) {
	run(t, 107, fewJournals, func(s *scenario) {
		lost := loseCluster(s)
		_, err := firn.Restore(s.Ctx(), s.config(), firn.Dependencies{
			Logger: slog.New(slog.DiscardHandler), PebbleFS: s.disks.Metadata(), Bucket: s.disks.Bucket,
			FS: vfs.NewFaulty(s.disks.Files, func(op vfs.Op) error {
				if op.Kind == vfs.OpWrite && strings.Contains(op.Name, kafka.GroupMetadataTopic) && strings.HasSuffix(op.Name, ".log") {
					return syscall.ENOSPC
				}
				return nil
			}),
		}, firn.RestoreOptions{})
		if err == nil || !strings.Contains(err.Error(), "restore the committed offsets") {
			t.Fatalf("the restore: %v", err)
		}
		at := interruption{"a commit", s.disks}
		lost.expectNoPartialCheckpoint(at)
		lost.finish(at, firn.RestoreOptions{})
	})
}
