//go:build integration

package importing

import (
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// whenABrokerDropsPackets isolates the first bootstrap broker, which leads t, at several requests of a run.
func whenABrokerDropsPackets(t *testing.T, start func(*site) (over <-chan outcome, check func(outcome))) {
	for _, key := range []kmsg.Key{kmsg.Produce, kmsg.ListOffsets, kmsg.AddOffsetsToTxn, kmsg.EndTxn} {
		t.Run(key.Name(), func(t *testing.T) {
			atSite(t, 3, nil, func(s *site) {
				var ends, seen atomic.Int64
				s.onRequest = func(sent kmsg.Key) {
					if sent == kmsg.EndTxn {
						ends.Add(1)
					}
					if ends.Load() >= 3 && sent == key && seen.Add(1) == 1 {
						s.Isolate(1)
					}
				}
				s.Equal("leader", s.LeaderOf("t", 0), 1)
				over, check := start(s)
				o := <-over
				s.Heal()
				s.Sleep(30 * time.Second)
				s.Equal("isolated", seen.Load() > 0, true)
				check(o)
			})
		})
	}
}

func TestReplayOutlastsABrokerThatDropsPackets(t *testing.T) {
	whenABrokerDropsPackets(t, func(s *site) (<-chan outcome, func(outcome)) {
		keys := s.writeHistory(600, 10)
		return s.startReplay("--speed 6000x"), func(o outcome) { s.expectReplayed(keys, o) }
	})
}

func TestImportOutlastsABrokerThatDropsPackets(t *testing.T) {
	whenABrokerDropsPackets(t, func(s *site) (<-chan outcome, func(outcome)) {
		a := s.newArchive(3, 1500)
		return s.startImport(nil, a.dir, "--transaction-size", "100k"), func(o outcome) { s.expectImported(a, o) }
	})
}

func TestImportStartsWhileTheFirstBootstrapBrokerDropsPackets(t *testing.T) {
	atSite(t, 3, nil, func(s *site) {
		a := s.newArchive(1, 200)
		s.Isolate(1)
		s.Sleep(10 * time.Second)
		var o outcome
		s.TakesSeconds(0, 5, func() { o = <-s.startImport(nil, a.dir) })
		s.Heal()
		s.Sleep(30 * time.Second)
		s.expectImported(a, o)
	})
}

// A coordinator that may have been replaced rejects only requests for stable offsets.
func TestImportAsksForStableOffsetsUnlessATransactionIsOpen(t *testing.T) {
	atSite(t, 1, nil, func(s *site) {
		a := s.newArchive(1, 20)
		s.Must((<-s.startImport(nil, a.dir)).err)
		s.Equal("earlier records", (<-s.startImport(nil, a.dir)).Earlier, len(a.keys))
		s.Equal("other requests for offsets", s.unstableFetches.Load(), int64(0))
	})
}
