//go:build integration

package integration

import (
	"strings"
	"testing"

	"github.com/firnlog/firn"
	"github.com/firnlog/firn/integration/testbed"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/tiering/checkpoint"
	"github.com/firnlog/firn/tiering/objectstore"
)

// RejectsRestore checks that a restore fails with these words, and does not change the owner of its cluster.
func (s *scenario) rejectsRestore(options firn.RestoreOptions, words string) {
	s.Helper()
	before := testbed.Try(checkpoint.Owner(s.Ctx(), s.disks.Bucket, options.Cluster)).OrFail(s.T)
	if _, err := s.tryRestore(options, s.disks.Bucket); err == nil || !strings.Contains(err.Error(), words) {
		s.Fatalf("the restore should fail with %q: %v", words, err)
	}
	if after := testbed.Try(checkpoint.Owner(s.Ctx(), s.disks.Bucket, options.Cluster)).OrFail(s.T); after != before {
		s.Fatalf("the rejected restore has made %s the owner", after.Hex())
	}
}

// loseAndRestoreNode loses the node's disks, restores it and returns the id of the new cluster.
func (s *scenario) loseAndRestoreNode(options firn.RestoreOptions) kafka.UUID {
	s.Helper()
	s.loseDisks()
	s.restore(options)
	return s.clusterID()
}

func TestTakeOverIsRejectedIfASuccessorHasUploaded(t *testing.T) {
	// No checkpoint lists the successor's uploads.
	run(t, 92, append([]string{"firn.tier.checkpoint.interval.ms=3600000"}, fewJournals...), func(s *scenario) {
		s.CreateTopic("events", 1, testbed.Tiered(nil))
		s.produceTimed("events", 0, 300)
		s.sink("events")
		first := s.clusterID()
		second := s.loseAndRestoreNode(firn.RestoreOptions{})
		third := s.loseAndRestoreNode(firn.RestoreOptions{})
		s.produceTimed("events", 300, 300)
		s.sink("events")
		end := s.offsetAt("events", testbed.LatestTiered) + 1
		s.loseDisks()
		advice := "`firn restore --cluster " + third.Hex() + "`"
		s.rejectsRestore(firn.RestoreOptions{Cluster: second, TakeOver: third}, advice)
		s.rejectsRestore(firn.RestoreOptions{Cluster: first, TakeOver: second}, advice)
		s.rejectsRestore(firn.RestoreOptions{Cluster: first, TakeOver: second, DryRun: true}, advice)
		s.rejectsRestore(firn.RestoreOptions{Cluster: first}, advice)
		if got := endOf(t, s.restore(firn.RestoreOptions{Cluster: third}), "events").End; got != end {
			t.Errorf("the advised restore into the same directories ends at %d, want %d", got, end)
		}
	})
}

func TestASuccessorThatWasReplacedIsNotRestored(t *testing.T) {
	run(t, 93, fewJournals, func(s *scenario) {
		s.CreateTopic("events", 1, testbed.Tiered(nil))
		s.produceTimed("events", 0, 300)
		s.sink("events")
		s.checkpointed()
		first := s.clusterID()
		replaced := s.loseAndRestoreNode(firn.RestoreOptions{})
		owner := s.loseAndRestoreNode(firn.RestoreOptions{Cluster: first, TakeOver: replaced})
		s.loseDisks()
		s.rejectsRestore(firn.RestoreOptions{Cluster: replaced}, "`firn restore --cluster "+owner.Hex()+"`")
	})
}

func TestTheLastSuccessorRestoresTheRemainingTopicsOfAnAncestor(t *testing.T) {
	run(t, 94, fewJournals, func(s *scenario) {
		for _, topic := range []string{"early", "continued", "remaining"} {
			s.CreateTopic(topic, 1, testbed.Tiered(nil))
		}
		sent := s.produceTimed("remaining", 0, 300)
		s.sink("remaining")
		s.checkpointed()
		end, first := s.offsetAt("remaining", testbed.LatestTiered)+1, s.clusterID()
		second := s.loseAndRestoreNode(firn.RestoreOptions{Topics: []string{"early", "continued"}})
		third := s.loseAndRestoreNode(firn.RestoreOptions{Topics: []string{"early"}})
		s.stop()
		s.rejectsRestore(firn.RestoreOptions{Cluster: first, Topics: []string{"continued"}}, "--cluster "+second.Hex())
		s.restore(firn.RestoreOptions{Cluster: first, Topics: []string{"remaining"}})
		testbed.ExpectSame(t, s.ReadTo("remaining", 0, 0, end), sent[:end])
		s.produceTimed("remaining", 300, 300)
		s.sink("remaining")
		for _, ancestor := range []kafka.UUID{first, second} {
			if owner := testbed.Try(checkpoint.Owner(s.Ctx(), s.disks.Bucket, ancestor)).OrFail(t); owner != third {
				t.Errorf("the owner of %s is %s", ancestor.Hex(), owner.Hex())
			}
		}
	})
}

func TestARestoreWithDamagedSegmentsNeedsConsent(t *testing.T) {
	run(t, 95, append([]string{"firn.tier.checkpoint.interval.ms=3600000"}, fewJournals...), func(s *scenario) {
		s.CreateTopic("events", 1, testbed.Tiered(nil))
		s.produceTimed("events", 0, 300)
		s.sink("events")
		end, lost := s.offsetAt("events", testbed.LatestTiered)+1, s.clusterID()
		s.loseDisks()
		last := ""
		for _, key := range s.objects() {
			if strings.HasSuffix(key, ".seg") {
				last = max(last, key)
			}
		}
		testbed.Must(t, s.disks.Bucket.Put(s.Ctx(), last, strings.NewReader("damage"), 6, objectstore.PutOptions{}))
		s.rejectsRestore(firn.RestoreOptions{Cluster: lost}, "--allow-damaged")
		dry, err := s.tryRestore(firn.RestoreOptions{DryRun: true}, s.disks.Bucket)
		if err != nil || len(endOf(t, dry, "events").Damaged) != 1 {
			t.Fatalf("the dry run reports %+v, %v", dry, err)
		}
		if got := endOf(t, s.restore(firn.RestoreOptions{AllowDamaged: true}), "events"); got.End >= end {
			t.Errorf("restored is %+v, although the segment that ends at %d is corrupt", got, end)
		}
	})
}
