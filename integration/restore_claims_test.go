//go:build integration

package integration

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn"
	"github.com/firnlog/firn/integration/machine"
	"github.com/firnlog/firn/integration/testbed"
	"github.com/firnlog/firn/tiering/checkpoint"
	"github.com/firnlog/firn/tiering/objectstore"
)

func TestOfTwoRestoresOneSucceedsAndTheOldClusterStops(t *testing.T) {
	run(t, 85, fewJournals, func(s *scenario) {
		s.CreateTopic("events", 1, testbed.Tiered(nil))
		s.produceTimed("events", 0, 500)
		s.sink("events")
		s.checkpointed()
		s.stop()
		old, bucket := s.disks, s.disks.Bucket
		var racing sync.WaitGroup
		reports, errs := make([]*firn.RestoreReport, 3), make([]error, 3)
		for i := range reports {
			rival := s.rival(i, bucket)
			racing.Go(func() { reports[i], errs[i] = rival.tryRestore(firn.RestoreOptions{}, bucket) })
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
		s.disks = old
		s.start() // nobody has told the old cluster
		end := s.offsetAt("events", testbed.LatestTiered)
		s.produceTimed("events", 500, 500)
		s.Sleep(10 * time.Minute)
		if got := s.offsetAt("events", testbed.LatestTiered); got != end {
			t.Errorf("the old cluster has committed segments up to %d", got)
		}
	})
}

// Whoever has taken a cluster over and was lost itself, before anybody knew of it, is put out of its place by name.
func TestARestoreThatNeverCameToLifeIsReplaced(t *testing.T) {
	run(t, 91, fewJournals, func(s *scenario) {
		s.CreateTopic("events", 1, testbed.Tiered(nil))
		s.produceTimed("events", 0, 300)
		s.sink("events")
		s.checkpointed()
		end, lost := s.offsetAt("events", testbed.LatestTiered)+1, s.clusterID()
		s.loseDisks()
		stillborn := testbed.Try(s.rival(1, s.disks.Bucket).tryRestore(firn.RestoreOptions{}, s.disks.Bucket)).OrFail(t)
		_, err := s.tryRestore(firn.RestoreOptions{Cluster: lost}, s.disks.Bucket)
		if !errors.Is(err, checkpoint.ErrSuperseded) || !strings.Contains(err.Error(), "--take-over "+stillborn.Cluster) ||
			!strings.Contains(err.Error(), "start this node with empty directories") {
			t.Errorf("a second restore: %v", err)
		}
		s.disks = func() *machine.Disks { fresh := machine.NewDisks(); fresh.Bucket = s.disks.Bucket; return fresh }()
		report := s.restore(firn.RestoreOptions{
			Cluster: lost, TakeOver: testbed.Try(firn.ParseClusterID(stillborn.Cluster)).OrFail(t),
		})
		if got := endOf(t, report, "events").End; got != end {
			t.Errorf("it ends at %d, want %d", got, end)
		}
		owner, err := checkpoint.Owner(s.Ctx(), s.disks.Bucket, lost)
		if err != nil || owner != s.clusterID() {
			t.Errorf("the owner is %s, %v", owner.Hex(), err)
		}
	})
}

// rival is another machine that has the bucket.
func (s *scenario) rival(number int, bucket *objectstore.Memory) *scenario {
	rival := &scenario{
		Clients: testbed.NewClients(s.T, s.Seed, s.Brokers...), // on its own network
		disks:   machine.NewDisks(), host: fmt.Sprint("rival", number), settings: s.settings,
	}
	rival.disks.Bucket = bucket
	return rival
}

func TestARestoredClusterIsRestoredAgain(t *testing.T) {
	run(t, 86, append([]string{briefUndo}, fewJournals...), func(s *scenario) {
		s.CreateTopic("events", 1, testbed.Tiered(nil))
		var sent []*kgo.Record
		var end int64
		for range 3 {
			sent = append(sent, s.produceTimed("events", len(sent), 500)...)
			s.sink("events")
			s.checkpointed()
			end = s.offsetAt("events", testbed.LatestTiered) + 1
			s.loseDisks()
			s.restore(firn.RestoreOptions{})
			sent = slices.DeleteFunc(sent, func(record *kgo.Record) bool { return record.Offset >= end })
			testbed.ExpectEqual(t, "the end", s.EndOf("events", 0), s.expectFrom(0, sent))
		}
		s.deleteRecords("events", end) // of all three clusters
		eventually(s.Clients, "what the old clusters have written is collected", func() bool { return len(s.objects()) == 0 })
		s.restart()
		if got := s.offsetAt("events", testbed.Earliest); got != end {
			t.Errorf("the log starts at %d", got)
		}
	})
}
