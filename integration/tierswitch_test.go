//go:build integration

package integration

import (
	"slices"
	"testing"
	"time"

	"github.com/firnlog/firn"
	"github.com/firnlog/firn/integration/machine"
	"github.com/firnlog/firn/integration/testbed"
)

// TestRemoteStorageIsSwitchedOffAndOnAgain: what is remote goes, the log begins where the local one does, and nothing
// of that is missing later, with power cuts in between.
func TestRemoteStorageIsSwitchedOffAndOnAgain(t *testing.T) {
	run(t, 46, []string{briefUndo}, func(s *scenario) {
		s.CreateTopic("events", 1, testbed.Tiered(map[string]string{"local.retention.ms": "-2", "local.retention.bytes": "60000"}))
		sent := s.produceTimed("events", 0, 2000)
		eventually(s.Clients, "old records are only in the bucket", func() bool {
			return s.offsetAt("events", testbed.EarliestLocal) > 500 && s.offsetAt("events", testbed.LatestTiered) > 1900
		})
		before := len(s.objects())
		testbed.ExpectSame(t, s.Read("events", 0, 0), sent)

		s.alterTopic("events", "remote.storage.enable=false", "remote.log.delete.on.disable=true")
		eventually(s.Clients, "the log starts at its local start offset", func() bool {
			return s.offsetAt("events", testbed.Earliest) > 500
		})
		start := s.offsetAt("events", testbed.Earliest)
		if local := s.offsetAt("events", testbed.EarliestLocal); local != start || start > 1900 {
			t.Errorf("the log begins at %d, the local one at %d", start, local)
		}
		testbed.ExpectSame(t, s.Read("events", 0, start), sent[start:])
		s.crash(machine.LoseAllUnsynced)
		testbed.ExpectSame(t, s.Read("events", 0, start), sent[start:])
		sent = append(sent, s.produceTimed("events", 2000, 500)...)
		s.Sleep(time.Minute)
		if again := s.offsetAt("events", testbed.Earliest); again != start {
			t.Errorf("the log begins at %d, and no longer at %d", again, start)
		}
		if after := len(s.objects()); after > before {
			t.Errorf("%d objects, %d when it was switched off", after, before)
		}
		eventually(s.Clients, "nothing is left in the bucket", func() bool { return len(s.objects()) == 0 })

		s.alterTopic("events", "remote.storage.enable=true", "local.retention.ms=1", "local.retention.bytes=-2")
		s.sink("events")
		testbed.ExpectSame(t, s.Read("events", 0, start), sent[start:])
		sent = append(sent, s.produceTimed("events", 2500, 500)...)
		s.sink("events")
		s.crash(machine.LoseAllUnsynced)
		if again := s.offsetAt("events", testbed.Earliest); again != start {
			t.Errorf("the log begins at %d, and no longer at %d", again, start)
		}
		testbed.ExpectSame(t, s.Read("events", 0, start), sent[start:])
	})
}

// TestPausedCopiesGoOnWithoutAHole: with remote.log.copy.disable nothing more is copied and all of it is served.
func TestPausedCopiesGoOnWithoutAHole(t *testing.T) {
	run(t, 47, nil, func(s *scenario) {
		s.CreateTopic("events", 1, testbed.Tiered(nil))
		sent := s.produceTimed("events", 0, 1000)
		s.sink("events")
		s.alterTopic("events", "remote.log.copy.disable=true", "local.retention.ms=-2")
		before := len(s.objects())
		sent = append(sent, s.produceTimed("events", 1000, 1000)...)
		s.Sleep(time.Hour)
		if after := len(s.objects()); after != before {
			t.Errorf("%d objects, %d when copies were paused", after, before)
		}
		testbed.ExpectSame(t, s.Read("events", 0, 0), sent)
		s.restart()
		testbed.ExpectSame(t, s.Read("events", 0, 0), sent)
		s.alterTopic("events", "remote.log.copy.disable=false", "local.retention.ms=1")
		s.sink("events")
		testbed.ExpectSame(t, s.Read("events", 0, 0), sent)
	})
}

// TestObjectsOfADeletedTopicMayStay: firn.remote.delete=false keeps them, whatever is collected.
func TestObjectsOfADeletedTopicMayStay(t *testing.T) {
	run(t, 48, nil, func(s *scenario) {
		for _, topic := range []string{"kept", "gone"} {
			s.CreateTopic(topic, 1, testbed.Tiered(map[string]string{"firn.undo.ms": "0"}))
			s.produceTimed(topic, 0, 500)
			s.sink(topic)
			if topic == "kept" {
				s.alterTopic(topic, "firn.remote.delete=false")
				for _, answer := range testbed.Try(s.Admin().DeleteTopics(s.Ctx(), topic)).OrFail(t) {
					testbed.Must(t, answer.Err)
				}
			}
		}
		kept := s.objects()
		s.Sleep(time.Hour)
		for _, answer := range testbed.Try(s.Admin().DeleteTopics(s.Ctx(), "gone")).OrFail(t) {
			testbed.Must(t, answer.Err)
		}
		eventually(s.Clients, "objects go", func() bool { return len(s.objects()) < len(kept) })
		s.restart()
		s.Sleep(time.Hour)
		left := s.objects()
		if len(left) < 3 || len(left) >= len(kept) {
			t.Errorf("%d of %d objects are left", len(left), len(kept))
		}
		for _, object := range left {
			if !slices.Contains(kept, object) {
				t.Errorf("%s has come", object)
			}
		}
	})
}

// TestWhatWasSwitchedOffDoesNotComeBack: a restore does not take objects that wait to be collected for newer ones.
func TestWhatWasSwitchedOffDoesNotComeBack(t *testing.T) {
	t.Run("with undo", func(t *testing.T) { restoreAfterSwitchingOff(t, true) })
	t.Run("without undo", func(t *testing.T) { restoreAfterSwitchingOff(t, false) })
}

func restoreAfterSwitchingOff(t *testing.T, undo bool) {
	t.Helper()
	run(t, 49, fewJournals, func(s *scenario) {
		s.CreateTopic("events", 1, testbed.Tiered(map[string]string{"local.retention.ms": "-2", "local.retention.bytes": "60000"}))
		if !undo {
			s.alterTopic("events", "firn.undo.ms=0")
		}
		s.produceTimed("events", 0, 2000)
		eventually(s.Clients, "old records are only in the bucket", func() bool {
			return s.offsetAt("events", testbed.EarliestLocal) > 500 && s.offsetAt("events", testbed.LatestTiered) > 1900
		})
		s.Sleep(time.Minute)
		remoteEnd := s.offsetAt("events", testbed.LatestTiered) + 1
		s.alterTopic("events", "remote.storage.enable=false", "remote.log.delete.on.disable=true")
		eventually(s.Clients, "the log starts at its local start offset", func() bool {
			return s.offsetAt("events", testbed.Earliest) > 500
		})
		start := s.offsetAt("events", testbed.Earliest)
		s.checkpointed()
		if len(s.objects()) < 10 {
			t.Fatal("the objects are gone too early to be mistaken")
		}
		wantEnd := start
		if undo { // the remote segments stay for the wait, so the restore cancels the disabling
			wantEnd = remoteEnd
		}
		s.loseDisks()
		s.restore(firn.RestoreOptions{})
		if first, end := s.offsetAt("events", testbed.Earliest), s.offsetAt("events", testbed.Latest); first != start || end != wantEnd {
			t.Errorf("the log is [%d, %d), want [%d, %d)", first, end, start, wantEnd)
		}
	})
}

func TestARestoreCancelsAnUnfinishedDisablingOfTieredStorage(t *testing.T) {
	run(t, 50, fewJournals, func(s *scenario) {
		s.CreateTopic("events", 1, testbed.Tiered(map[string]string{"local.retention.ms": "-2"}))
		sent := s.produceTimed("events", 0, 2000)
		eventually(s.Clients, "the records are uploaded", func() bool { return s.offsetAt("events", testbed.LatestTiered) > 1800 })
		s.Sleep(time.Minute)
		remoteEnd := s.offsetAt("events", testbed.LatestTiered) + 1
		s.alterTopic("events", "remote.storage.enable=false", "remote.log.delete.on.disable=true")
		s.checkpointed()
		s.loseDisks()
		if report := s.restore(firn.RestoreOptions{}); !report.Topics[0].TieredAgain {
			t.Errorf("the report has %+v", report.Topics)
		}
		s.Sleep(time.Hour)
		testbed.ExpectSame(t, s.Read("events", 0, 0), sent[:remoteEnd])
		s.produceTimed("events", int(remoteEnd), 500)
		eventually(s.Clients, "uploads continue", func() bool { return s.offsetAt("events", testbed.LatestTiered) > remoteEnd })
	})
}
