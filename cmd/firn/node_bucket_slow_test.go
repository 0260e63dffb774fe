//go:build integration

package main

import (
	"strings"
	"testing"
	"time"

	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/cmd/firn/cli"
)

func TestBucketReadsAgainstANode(t *testing.T) {
	s := bucketShell{folder: t.TempDir()}
	s.broker, s.http = startNode(t, "firn.object.store=file://"+s.folder, "firn.tier.checkpoint.interval.ms=1000",
		"firn.backup.interval.ms=0") // uploads do not wait
	s.writeHistory(t)
	for _, test := range []struct {
		name string
		run  func(*testing.T, bucketShell)
	}{
		{"a read from the bucket is a read from the brokers", testBucketEquals},
		{"ranges mean the same", testBucketRanges},
		{"times before 1970", testBucketOldTimes},
		{"filters, layouts and limits", testBucketPrinting},
		{"without a broker", testBucketWithoutBroker},
		{"a load that is run again neither loses nor repeats", testBucketResume},
		{"an interrupt and a broken output end the pin", testBucketInterrupt},
		{"what is wrong is told in a line", testBucketFailures},
		{"checkpoints are dumped", testCheckpointDump},
		{"pins that are left are listed and ended", testPins},
		{"an object that is gone", testBucketGone},
		{"offsets that are gone", testBucketSkipped},
	} {
		t.Run(test.name, func(t *testing.T) {
			test.run(t, s)
			var pins view.Pins
			server := cli.HTTPFlag{Address: s.http}
			if err := server.Get(t.Context(), view.PathPins, &pins); err != nil || len(pins.Pins) != 0 {
				t.Errorf("pins that were left: %+v, %v", pins.Pins, err)
			}
		})
	}
}

func TestReadsWithoutABrokerArePartialIfTheBackupHasMore(t *testing.T) {
	t.Parallel()
	s := bucketShell{folder: t.TempDir()}
	s.broker, s.http = startNode(t, "firn.object.store="+s.store(), "firn.backup.interval.ms=1000")
	s.ok(t, "", "topic create t copy -p 1 -c remote.storage.enable=true")
	s.ok(t, "a\nb\n", "produce t")
	s.ok(t, "", "tier upload t --http "+s.http)
	s.ok(t, "c\n", "produce t")
	if got := s.fromBucket(t, "t"); got.status != 0 || got.out != "a\nb\nc\n" {
		t.Errorf("with a broker: %+v", got)
	}
	const lacks = "the backup of topic t has 1 more offset"
	for deadline := time.Now().Add(10 * time.Second); s.withoutBroker(t, "t").status != cli.ExitPartial; {
		if time.Now().After(deadline) {
			t.Fatalf("without a broker: %+v", s.withoutBroker(t, "t"))
		}
		<-time.After(200 * time.Millisecond)
	}
	replay := "replay t --to copy --to-brokers " + s.broker
	for _, c := range []struct{ line, out, says string }{
		{"consume t", "a\nb\n", lacks}, {"consume t --in-order", "a\nb\n", lacks}, {"consume t --count", "", lacks},
		{"consume t -o -1 -n 1", "b\n", lacks}, {"consume t -o :-1", "a\n", lacks}, {"consume t -o 2 --in-order", "", lacks},
		{"consume t -o :2", "a\nb\n", ""}, {"consume t -n 1", "a\n", ""}, {"consume t -n 1 --in-order", "a\n", ""},
		{"export t --to " + t.TempDir(), "exported 2 rows", lacks}, {"export t -o :2 --to " + t.TempDir(), "exported 2 rows", ""},
		{"export plan t --to " + t.TempDir(), "{", lacks},
		{replay, "replayed 2 records", "lacks 1 offset"}, {replay, "replayed 0 records", "lacks 1 offset"},
	} {
		got, want := firn(t, "", append(strings.Fields(c.line), "--no-broker", "--from-bucket="+s.store())...), 0
		if c.says != "" {
			want = cli.ExitPartial
		}
		if got.status != want || !strings.HasPrefix(got.out, c.out) || !strings.Contains(got.err, c.says) {
			t.Errorf("%s: %+v, want status %d, %q and %q", c.line, got, want, c.out, c.says)
		}
	}
}

func TestABucketReadRejectsTheBrokersOfAnotherCluster(t *testing.T) {
	t.Parallel()
	s, other := bucketShell{folder: t.TempDir()}, shell{}
	s.broker, s.http = startNode(t, "firn.object.store="+s.store())
	other.broker, other.http = startNode(t)
	s.ok(t, "", "topic create t -c remote.storage.enable=true")
	other.ok(t, "", "topic create t")
	s.broker = other.broker
	if got := s.fromBucket(t, "t"); got.status != cli.ExitFailed || !strings.Contains(got.err, "different clusters") {
		t.Errorf("%+v", got)
	}
}
