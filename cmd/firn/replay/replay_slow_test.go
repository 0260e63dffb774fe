//go:build integration

package replay

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn"
)

func TestReplayFinishesAnEarlierWindowBeforeItsOwn(t *testing.T) {
	const partitions = 220 // the plan needs a second group
	s := newSite(t)
	s.firn(fmt.Sprint("topic create t -p ", partitions), 0)
	s.firn("topic create u", 0)
	s.write(numbered(2*partitions, partitions)...)
	s.write(&kgo.Record{Timestamp: time.Now().Add(time.Minute)})
	const line = "replay t --to u --since -1h --until 61m"
	for range 5 { // the look-ups of many partitions share a connection
		s.firn(line+" --repartition --dry-run", 0, "441 records")
	}
	group := s.interrupt(line+" --repartition", s).Group
	s.write(numbered(5, 5)...)
	s.firn(line, 1, "--repartition=true")
	s.firn(line+" --repartition", 0, "continuing this replay (--since 2", "replayed 445 records", "1 in earlier")
	if got := s.read("u")["0"]; len(got) != 446 || len(slices.Compact(slices.Sorted(slices.Values(got)))) != 446 {
		t.Errorf("the target has %d records, or duplicates", len(got))
	}
	_, err := kadm.NewClient(s.client()).DeleteGroup(t.Context(), group+"-1")
	s.must(err)
	s.firn(line+" --repartition", 1, "a part of the position is lost")
}

func TestReplayStopsAtRecordsThatWereDeletedMeanwhile(t *testing.T) {
	s := newSite(t)
	s.firn("topic create t", 0)
	s.write(numbered(10, 1)...)
	all := s.read("t")["0"]
	s.interrupt("replay t --to u --create", s)
	_, err := kadm.NewClient(s.client()).DeleteRecords(t.Context(), kadm.Offsets{"t": {0: {Topic: "t", At: 4}}})
	s.must(err)
	s.firn("replay t --to u", 1, "deleted", "--allow-missing")
	s.firn("replay t --to u --allow-missing", 3, "lacks 3 offsets")
	s.firn("replay t --to u", 3, "already done", "lacks 3 offsets")
	s.has("u", map[string][]string{"0": slices.Delete(all, 1, 4)})
}

func TestReplayReadsTheBucketAloneAndNoticesARestore(t *testing.T) {
	store := "file://" + t.TempDir()
	settings := []string{"firn.object.store=" + store, "firn.backup.interval.ms=0", "firn.tier.checkpoint.interval.ms=1000"}
	s, other := newSite(t, settings...), newSite(t)
	s.firn("topic create t -c remote.storage.enable=true -c segment.ms=60000", 0)
	s.write(numbered(10, 1)...)
	uploaded := s.read("t")
	s.write(&kgo.Record{Timestamp: time.Now().Add(30 * time.Minute)}) // it rolls the segment
	line := "replay t --create --to-brokers " + other.node.Addr()
	alone := line + " --to v --no-broker --from-bucket " + store
	s.await("the upload", func() bool {
		out, _, _ := s.run(t.Context(), alone+" --dry-run")
		return strings.Contains(out, "10 records")
	})
	s.interrupt(line+" --to u --from-bucket", other)
	s.must(s.node.Stop(t.Context()))
	s.firn(alone, 0, "only the records that are in remote segments")
	other.has("v", uploaded)

	cfg, err := firn.LoadConfig(firn.Sources{DataDir: t.TempDir(), Set: append(settings,
		"listeners=PLAINTEXT://127.0.0.1:0", "firn.http.listener=127.0.0.1:0", "firn.log.dirs.reserve.bytes=0")})
	s.must(err)
	deps := firn.Dependencies{Logger: slog.New(slog.DiscardHandler)}
	_, err = firn.Restore(t.Context(), cfg, deps, firn.RestoreOptions{})
	s.must(err)
	s.node, err = firn.Start(t.Context(), cfg, deps)
	s.must(err)
	defer s.node.Stop(context.Background())
	s.firn(line+" --to u", 1, "lost", "--allow-missing")
	s.firn(line+" --to u --allow-missing", 3, "lacks 1 offset")
	other.has("u", uploaded)

	back := "replay v --to t --to-brokers " + s.node.Addr() // the restored topic has records that no position counts
	other.firn(back, 1, "a restore of topic t has kept records", "--allow-duplicates")
	other.firn(back+" --allow-duplicates", 0, "10 records")
	other.firn(back, 0)
}
