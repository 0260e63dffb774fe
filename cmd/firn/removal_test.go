package main

import (
	"fmt"
	"strings"
	"testing"
	"time"

	node "github.com/firnlog/firn"
	"github.com/firnlog/firn/cmd/firn/cli"
	"github.com/firnlog/firn/internal/kafka"
)

// startWithAges starts a node on which retention never runs. Its topics have 3 records that are 10 days old, and 2 new.
func startWithAges(t *testing.T, settings ...string) shell {
	t.Helper()
	var s shell
	s.broker, s.http = startNode(t, append([]string{"log.retention.check.interval.ms=3600000", "log.retention.hours=480"}, settings...)...)
	s.ok(t, "", "topic create tiered -c remote.storage.enable=true -c retention.ms=7y -c segment.bytes=256MiB -c segment.ms=1y")
	s.ok(t, "", "topic create local -c segment.ms=1y")
	for _, topic := range []string{"tiered", "local"} {
		s.ok(t, "a\nb\nc\n", fmt.Sprint("produce ", topic, " --timestamp ", time.Now().Add(-240*time.Hour).UnixMilli()))
		s.ok(t, "d\ne\n", "produce "+topic)
	}
	return s
}

// expectWarning runs a command that must succeed with some words on stderr, or with nothing there.
func (s shell) expectWarning(t *testing.T, line string, words ...string) {
	t.Helper()
	got := firn(t, "", s.args(line)...)
	fits := got.status == 0 && (got.err == "") == (len(words) == 0)
	for _, word := range words {
		fits = fits && strings.Contains(got.err, word)
	}
	if !fits {
		t.Errorf("firn %s: status %d, want %q in %q", line, got.status, words, got.err)
	}
}

func TestBrokerConfigSaysWhereAKeptRetentionComesFrom(t *testing.T) {
	t.Parallel()
	sources := node.Sources{DataDir: t.TempDir(), Set: []string{
		"listeners=PLAINTEXT://127.0.0.1:0", "firn.http.listener=127.0.0.1:0", "log.retention.ms=-1",
	}}
	t.Run("with the line", func(t *testing.T) { runNode(t, sources) })
	sources.Set = sources.Set[:2]
	running := runNode(t, sources)
	s := shell{broker: running.Addr(), http: running.HTTPAddr()}
	s.ok(t, "", "topic create t")
	s.ok(t, "a\n", fmt.Sprint("produce t --timestamp ", time.Now().Add(-240*time.Hour).UnixMilli()))
	const origin = "kept from an earlier value of broker 1"
	s.expectWords(t, "broker config", 0, "log.retention.ms", origin)
	s.expectWords(t, "broker config 1", 0, origin)
	s.expectWarning(t, "broker config --delete log.retention.ms", "topic t: retention will remove", "1 of 1")
	s.expectWords(t, "broker config", 0, "nothing is set")
}

func TestRemovalByRetentionIsAnnounced(t *testing.T) {
	t.Parallel()
	s := startWithAges(t)
	const three, final = "remove about 3 of 5 records", "cannot be brought back"
	for _, test := range [][]string{
		{"topic alter tiered -c retention.ms=31536000ms --dry-run", "would " + three, "8h45m36s",
			"`firn topic alter tiered -c retention.ms=220924800000`", "`firn undo records tiered`"},
		{"topic alter tiered -c retention.ms=1d -c firn.undo.ms=0 --dry-run", three, final},
		{"topic alter tiered local -c retention.ms=11d --dry-run"},
		{"topic alter local -c retention.bytes=1GiB --dry-run"},
		{"topic alter local -c retention.bytes=0 --dry-run", "5 of 5", "-c retention.bytes=-1", final},
		{"topic alter tiered -c local.retention.ms=1d --dry-run"},
		{"topic alter tiered -c local.retention.ms=1d -c remote.storage.enable=false -c remote.log.delete.on.disable=true --dry-run",
			three, "remote.storage.enable=true"},
		{"topic alter tiered -c remote.storage.enable=false -c remote.log.delete.on.disable=true --dry-run"},
		{"topic alter tiered --delete retention.ms --dry-run"},
		{"broker config 1 -c log.retention.ms=1d --dry-run", "topic local: retention would " + three},
		{"broker config -c log.retention.ms=1d", "topic local: retention will " + three},
		{"topic alter tiered --delete retention.ms --dry-run", three},
		{"broker config --delete log.retention.ms"},
		{"topic alter tiered -c firn.hold=true -c retention.ms=1d", "deletes no records while firn.hold=true"},
		{"broker config -c firn.tier.undo.ms=0"},
		{"topic alter tiered -c firn.hold=false", "will " + three, "firn.hold=true", final},
		{"topic delete local", "removed 5 records", final},
	} {
		s.expectWarning(t, test[0], test[1:]...)
	}
	if got := firn(t, "", s.args("topic alter tiered -c retention.bytes=0 -c nonsense=1")...); got.status == 0 || strings.Contains(got.err, "warning") {
		t.Errorf("a rejected change: %+v", got)
	}
	s.expectWords(t, "topic create new -c retention.ms=604800", cli.ExitUsage, "write 7d, or 604800ms")
	s.expectWords(t, "topic alter tiered -c retention.ms=31536000", cli.ExitUsage, "only 8h45m36s: write 365d")
	s.expectWords(t, "broker config -c log.retention.ms=604800", cli.ExitUsage, "write 7d")
	s.expectWords(t, "topic alter tiered -c retention.ms=6M", cli.ExitUsage, "not a valid time")
}

func TestRemovalLooksPastMarkersAndOddTimestamps(t *testing.T) {
	t.Parallel()
	s := startWithAges(t, "transaction.state.log.num.partitions=1")
	s.ok(t, "", "topic create marked fast untimed -c retention.ms=-1")
	old := fmt.Sprint(" --timestamp ", time.Now().Add(-240*time.Hour).UnixMilli())
	s.ok(t, "a\n", fmt.Sprint("produce fast --timestamp ", time.Now().Add(50*time.Minute).UnixMilli()))
	for _, line := range []string{"marked --transactional-id x", "marked --transactional-id x", "fast", "untimed"} {
		s.ok(t, "a\n", "produce "+line+old)
	}
	s.ok(t, `{"value":"b","timestamp":-1}`, "produce untimed -f json")
	s.ok(t, "new\n", "produce marked")
	s.expectWarning(t, "topic alter fast -c retention.ms=1d --dry-run", "about 2 of 2")
	s.expectWords(t, "topic trim untimed --before @-1d", cli.ExitFailed, "has no timestamp")
	s.expectWords(t, "topic trim marked --before @-6M", cli.ExitUsage, "ambiguous")
	s.ok(t, "", "topic trim marked --before -2")
	if left := s.ok(t, "", "consume marked --isolation read_committed"); left != "a\nnew\n" {
		t.Errorf("%q is left instead of the last 2 records", left)
	}
	s.ok(t, "", "topic trim marked --before @-1d")
	if left := s.ok(t, "", "consume marked"); left != "new\n" {
		t.Errorf("%q is left after trimming", left)
	}
}

// The markers of an application keep its old records, on disk and in the bucket. Those of an import do not.
func TestRemovalIsNotPromisedWhereMarkersKeepRecords(t *testing.T) {
	t.Parallel()
	r := newWindowRig(t, "")
	r.ok(t, "", "topic create disk imported -c retention.ms=-1 -c remote.storage.enable=false")
	old := fmt.Sprint(" --timestamp ", time.Now().Add(-240*time.Hour).UnixMilli())
	for topic, id := range map[string]string{"disk": "x", "t": "x", "imported": kafka.ImportPrefix + "x"} {
		for range 3 {
			r.ok(t, "a\nb\n", "produce "+topic+" --transactional-id "+id+old)
		}
		r.await("the last marker", func() bool {
			ends, err := r.admin.ListEndOffsets(t.Context(), topic)
			return err == nil && ends[topic][0].Offset == 9
		})
		r.ok(t, "new\n", "produce "+topic)
	}
	r.evict()
	r.expectWarning(t, "topic alter imported -c retention.ms=1d --dry-run", "retention would remove about 9 of 10")
	r.ok(t, "", "topic create mixed -c retention.ms=-1")
	now := time.Now()
	r.ok(t, fmt.Sprintf(`{"value":"a","timestamp":%d}`+"\n"+`{"value":"b","timestamp":%d}`,
		now.Add(-48*time.Hour).UnixMilli(), now.UnixMilli()), "produce mixed -f json")
	r.expectWarning(t, "topic alter mixed -c retention.ms=1d --dry-run", "about 1 of 2", "only 0 at its next check",
		"firn topic trim mixed")
	r.expectWarning(t, "topic alter disk -c retention.ms=1d -c retention.bytes=0 --dry-run", "would remove about 10 of 10")
	for _, topic := range []string{"disk", "t"} {
		line := "topic alter " + topic + " -c retention.ms=1d --dry-run"
		r.expectWarning(t, line, "about 9 of 10", "markers are newer, so retention would remove at most 2 of them")
		_, advice, _ := strings.Cut(firn(t, "", r.args(line)...).err, "to remove them now, run `firn ")
		r.ok(t, "", strings.TrimSuffix(advice, "`\n"))
		if left := r.ok(t, "", "consume "+topic+" --isolation read_committed"); left != "new\n" {
			t.Errorf("%q is left after %q", left, advice)
		}
		r.expectWarning(t, line)
	}
}

// A lookup by time skips both the markers and the record without a timestamp.
func TestRemovalByTimeStopsAtARecordWithoutATimestampBetweenTransactions(t *testing.T) {
	t.Parallel()
	r := newWindowRig(t, "")
	old := fmt.Sprint("produce t --transactional-id x --timestamp ", time.Now().Add(-240*time.Hour).UnixMilli())
	r.ok(t, "a\n", old)
	r.await("the marker", func() bool {
		ends, err := r.admin.ListEndOffsets(t.Context(), "t")
		return err == nil && ends["t"][0].Offset == 2
	})
	r.ok(t, `{"value":"untimed","timestamp":-1}`+"\n", "produce t -f json")
	r.ok(t, strings.Repeat("b\n", 100), old)
	if said := firn(t, "", r.args("topic trim t --before @-1d")...).err; !strings.Contains(said, "offset 2 of partition 0 has no timestamp") {
		t.Error(said)
	}
}

func TestRemovalOffersAnUndoForATopicThatIsTieredByDefault(t *testing.T) {
	t.Parallel()
	s := startWithAges(t, "firn.remote.storage.default=true")
	s.expectWarning(t, "topic trim local --before 4", "removed 4 records", "`firn undo records local`")
}
