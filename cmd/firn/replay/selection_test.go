//go:build integration

package replay

import (
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// atMinutes returns a record for each number of minutes after 2020-01-01T14:00Z.
func atMinutes(minutes ...int) (all []*kgo.Record) {
	for _, minute := range minutes {
		all = append(all, &kgo.Record{Timestamp: time.Date(2020, 1, 1, 14, minute, 0, 0, time.UTC)})
	}
	return all
}

// failsOrHas runs a replay, which may exit with 0 only if the topic u then has so many records.
func (s *site) failsOrHas(line string, want int) {
	s.Helper()
	_, said, status := s.run(s.Context(), line)
	if got := len(s.read("u")["0"]); status == 0 && got != want {
		s.Errorf("firn %s: status 0 with %d records in the target, want %d:\n%s", line, got, want, said)
	}
}

func TestReplayDoesNotReadMonthsAsMinutes(t *testing.T) {
	s := newSite(t)
	s.firn("topic create t u -c retention.ms=-1", 0)
	s.write(&kgo.Record{Timestamp: time.Now().AddDate(0, -1, 0)})
	s.failsOrHas("replay t --to u --since -6M", 1)
}

func TestReplayWithBrokersIsNotDoneByOneFromTheBucketAlone(t *testing.T) {
	store := "file://" + t.TempDir()
	s := newSite(t, "firn.object.store="+store, "firn.backup.interval.ms=0", "firn.tier.checkpoint.interval.ms=1000")
	s.firn("topic create t -c remote.storage.enable=true -c segment.ms=60000", 0)
	s.write(numbered(10, 1)...)
	s.write(&kgo.Record{Timestamp: time.Now().Add(30 * time.Minute)}) // it rolls the segment
	alone := "replay t --to u --create --no-broker --from-bucket " + store + " --to-brokers " + s.node.Addr()
	s.await("the upload", func() bool {
		out, _, _ := s.run(t.Context(), alone+" --dry-run")
		return strings.Contains(out, "10 records")
	})
	s.firn(alone+" --dry-run -o -3", 0, "would replay 3 records")
	s.firn(alone, 0)
	s.failsOrHas("replay t --to u", 11)
}

func TestReplayWithoutMaxLatenessIsNotDoneByOneWithIt(t *testing.T) {
	s := newSite(t)
	s.firn("topic create t u -c retention.ms=-1", 0)
	s.write(atMinutes(1)...)
	s.write(numbered(200, 1)...)
	s.write(atMinutes(2)...)
	const line = "replay t --to u --since 2020-01-01T14:00Z --until 1h"
	s.firn(line+" --max-lateness 1m", 0, "replayed 1 record ")
	s.failsOrHas(line, 2)
}

func TestReplayOfATimeRangePointsToSinceAndUntil(t *testing.T) {
	s := newSite(t)
	s.firn("topic create t u -c retention.ms=-1", 0)
	s.write(atMinutes(1, 65, 2, 3)...)
	s.firn("replay t --to u -o @2020-01-01T14:00Z:1h", 0, "--since")
}

func TestReplayWarnsOfADeletedWindowStartBeforeALateRecord(t *testing.T) {
	s := newSite(t)
	s.firn("topic create t u -c retention.ms=-1", 0)
	s.write(atMinutes(1, 2, 3, -5, 50)...)
	_, err := kadm.NewClient(s.client()).DeleteRecords(t.Context(), kadm.Offsets{"t": {0: {Topic: "t", At: 3}}})
	s.must(err)
	s.firn("replay t --to u --since 2020-01-01T14:00Z --until 1h", 0, "may be incomplete")
}

func TestReplayIsTheSameForEachSpellingOfItsOffsets(t *testing.T) {
	s := newSite(t)
	s.firn("topic create t u", 0)
	s.write(numbered(3, 1)...)
	s.firn("replay t --to u", 0)
	s.failsOrHas("replay t --to u -o beginning", 3)
}

func TestReplayWarnsOfAYearThatItReadsAsMilliseconds(t *testing.T) {
	s := newSite(t)
	s.firn("topic create t u -c retention.ms=-1", 0)
	s.write(atMinutes(1)...)
	s.firn("replay t --to u --since 2026", 0, "milliseconds")
}

func TestReplayKeepsAKeyInOnePartitionWhenTheTargetGrows(t *testing.T) {
	s := newSite(t)
	s.firn("topic create t u", 0)
	for range 3 {
		s.write(numbered(1, 1)...)
	}
	s.interrupt("replay t --to u --repartition", s)
	s.firn("topic alter u -p 7", 0)
	if _, said, status := s.run(t.Context(), "replay t --to u --repartition"); status == 0 && len(s.read("u")) > 1 {
		t.Errorf("the records of one key are in two partitions:\n%s", said)
	}
}

func TestReplayCreatesATargetThatTakesTheRecordsOfItsSource(t *testing.T) {
	s := newSite(t)
	s.firn("topic create t -c max.message.bytes=4000000", 0)
	s.must(s.client(kgo.ProducerBatchMaxBytes(4e6)).ProduceSync(t.Context(),
		&kgo.Record{Topic: "t", Value: make([]byte, 2e6)}).FirstErr())
	s.firn("replay t --to u --create", 0, "replayed 1 record ")
}

func TestReplayCountsCommittedRecordsBackFromTheEnd(t *testing.T) {
	s := newSite(t)
	s.firn("topic create t u v -c retention.ms=-1", 0)
	producer := s.client(kgo.TransactionalID("x"), kgo.DefaultProduceTopic("t"))
	for i, record := range atMinutes(0, 1, 2, 3, 4, 5, 6, 7) {
		s.must(producer.BeginTransaction())
		s.must(producer.ProduceSync(t.Context(), record).FirstErr())
		s.must(producer.EndTransaction(t.Context(), i != 6))
	}
	s.await("the last marker", func() bool { return len(s.read("t")["0"]) == 7 })
	all := s.read("t")["0"]
	s.firn("replay t --to u -o -3", 0)
	s.has("u", map[string][]string{"0": all[4:]})
	s.firn("replay t --to v -o -4:-1 --since 2020-01-01T14:04Z", 0)
	s.has("v", map[string][]string{"0": all[4:6]})
}
