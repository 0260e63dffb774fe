//go:build integration

package tiered

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/integration/machine"
	"github.com/firnlog/firn/integration/testbed"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/tiering/bulk"
)

func listPins(s *testbed.Scenario) []view.PinStatus {
	s.Helper()
	var pins view.Pins
	_, answer := s.Get(view.PathPins)
	s.Must(json.Unmarshal([]byte(answer), &pins))
	return pins.Pins
}

// keepsAnHour are the settings of a topic whose history is gone after an hour.
func keepsAnHour() map[string]string {
	return testbed.Tiered(map[string]string{"retention.ms": "3600000"})
}

// The pinned history is read from the bucket while the broker lives on: retention and collection leave it alone until
// the pin is ended. Without a pin it is gone, and that is said.
//
//suite:compat
func TestBulkReadPinKeepsRemoteSegments(t *testing.T) {
	testbed.InScenario(t, 90, nil, func(s *testbed.Scenario) {
		s.CreateTopic("events", 1, keepsAnHour())
		client := s.Client(kgo.DefaultProduceTopic("events"))
		for i := range 60 {
			s.Produce(client, testbed.Numbered("events", 0, 10*i, 10, 200)...)
		}
		client.Close()
		s.WaitUntil("it is uploaded", func() bool {
			return s.Pin(view.PinRequest{Topic: "events"}).Partitions[0].End > 500
		})
		for _, pin := range listPins(s) {
			endPin(s, pin.ID)
		}
		whole := s.ReadFrom("events", 0)
		pin := s.Pin(view.PinRequest{Topic: "events", Partitions: []view.PinRange{{Partition: 0, From: 55}}})
		part := pin.Partitions[0]
		if part.Start != 55 || part.LogStart != 0 || part.HighWatermark != 600 || part.LastStableOffset != 600 ||
			part.End <= 500 || pin.LeaseMs != 6*3_600_000 || pin.Store != "" {
			t.Errorf("%+v", pin)
		}
		snapshot := s.SnapshotOf(pin)
		unpinned := testbed.Try(bulk.FromBucket(s.Ctx(), s.Disks.Bucket, kafka.UUID{}, "events")).OrFail(t)
		s.Sleep(3 * time.Hour)
		if start := s.OffsetAt("events", testbed.Earliest); start < part.End {
			t.Fatalf("the log still begins at offset %d", start)
		}
		if waits := listGarbage(s, http.MethodPost); waits.Pins == 0 {
			t.Errorf("nothing waits for the pin: %+v", waits)
		}
		got := testbed.Try(s.BulkRead(snapshot, false)).OrFail(t)
		if diff := cmp.Diff(testbed.FormatRecords(whole[55:part.End]), got); diff != "" {
			t.Errorf("(-consumed +read from the bucket):\n%s", diff)
		}
		shown := listPins(s)
		if len(shown) != 1 || shown[0].Topic != "events" || shown[0].LeaseMs > 3*3_600_000 || shown[0].ID != pin.ID ||
			!cmp.Equal(shown[0].Partitions, []view.PinRange{{Partition: 0, From: 55, To: part.End}}) {
			t.Errorf("the pins are %+v", shown)
		}
		endPin(s, pin.ID)
		s.Sleep(time.Minute)
		var gone *bulk.GoneError
		if _, err := s.BulkRead(snapshot, false); !errors.As(err, &gone) || gone.Next != 55 {
			t.Errorf("after the end of the pin: %v", err)
		}
		if got, err := s.BulkRead(unpinned, false); !errors.As(err, &gone) || gone.Next != 0 || len(got) > 0 {
			t.Errorf("without a pin: %d records, %v", len(got), err)
		}
	})
}

// endPin ends a pin.
func endPin(s *testbed.Scenario, id string) {
	s.Helper()
	if status, answer := s.Ask(http.MethodDelete, view.PathPins+"/"+id); status != http.StatusOK {
		s.Fatalf("end of pin %s: %d %s", id, status, answer)
	}
}

// A lease ends by itself, can be extended, and survives a restart. It keeps a deleted topic, too.
//
//suite:compat
func TestBulkReadPinExpiresWithLease(t *testing.T) {
	testbed.InScenario(t, 91, []string{"firn.tier.undo.ms=0"}, func(s *testbed.Scenario) {
		s.CreateTopic("events", 1, testbed.Tiered(nil))
		s.ProduceTimed("events", 0, 600)
		s.AwaitRemoteOnly("events")
		short := s.Pin(view.PinRequest{Topic: "events", LeaseMs: 600_000})
		pin := s.Pin(view.PinRequest{Topic: "events", LeaseMs: 3_600_000})
		want := testbed.Try(s.BulkRead(s.SnapshotOf(pin), true)).OrFail(t)
		testbed.Must(t, s.DeleteTopics("events"))
		s.Crash(machine.LoseAllUnsynced)
		s.Revive()
		s.Sleep(50 * time.Minute)
		if pins := listPins(s); len(pins) != 1 || pins[0].ID != pin.ID || pins[0].Topic != "" {
			t.Errorf("the pins are %+v, %s has lapsed", pins, short.ID)
		}
		status, answer := s.Ask(http.MethodPost, view.PathPins+"/"+pin.ID+"?lease.ms=7200000")
		if status != http.StatusOK || !strings.Contains(answer, pin.ID) {
			t.Errorf("extended: %d %s", status, answer)
		}
		s.Sleep(110 * time.Minute)
		got := testbed.Try(s.BulkRead(s.SnapshotOf(pin), true)).OrFail(t)
		if len(want) == 0 || !cmp.Equal(got, want) {
			t.Errorf("%d records instead of %d", len(got), len(want))
		}
		s.Sleep(30 * time.Minute)
		var gone *bulk.GoneError
		if _, err := s.BulkRead(s.SnapshotOf(pin), true); !errors.As(err, &gone) {
			t.Errorf("after the lease: %v", err)
		}
		if status, answer := s.Ask(http.MethodPost, view.PathPins+"/"+pin.ID); status != http.StatusNotFound {
			t.Errorf("a pin that has lapsed is extended: %d %s", status, answer)
		}
	})
}

func TestBulkReadRejectsInvalidPins(t *testing.T) {
	testbed.InScenario(t, 92, nil, func(s *testbed.Scenario) {
		s.CreateTopic("events", 2, testbed.Tiered(nil))
		s.CreateTopic("local", 1, map[string]string{"remote.storage.enable": "false"})
		for _, test := range []struct {
			body   string
			status int
			want   string
		}{
			{`{"topic":"nothing"}`, http.StatusNotFound, "does not exist"},
			{`{"topic":"local"}`, http.StatusConflict, "set remote.storage.enable=true"},
			{`{"topic":"events","lease_ms":-1}`, http.StatusBadRequest, "seven days"},
			{`{"topic":"events","lease_ms":604800001}`, http.StatusBadRequest, "seven days"},
			{`{"topic":"events","partitions":[{"partition":2}]}`, http.StatusBadRequest, "no partition 2"},
			{`{"topic":"events","partitions":[{"from":7,"to":6}]}`, http.StatusBadRequest, "invalid range"},
			{`{"topic":"events","partitions":[{"partition":1},{"partition":1}]}`, http.StatusBadRequest, "twice"},
			{`{"topic":"events","lease":1}`, http.StatusBadRequest, "unknown field"},
			{`events`, http.StatusBadRequest, "invalid request body"},
		} {
			if status, answer := s.HTTP(http.MethodPost, view.PathPins, test.body); status != test.status ||
				!strings.Contains(answer, test.want) {
				t.Errorf("%s: %d %s", test.body, status, answer)
			}
		}
		for _, test := range []struct {
			method, path string
			status       int
		}{
			{http.MethodDelete, "/0123", http.StatusBadRequest},
			{http.MethodDelete, "/" + strings.Repeat("0", 32), http.StatusNotFound},
			{http.MethodPost, "/" + strings.Repeat("0", 32), http.StatusNotFound},
			{http.MethodPost, "/" + strings.Repeat("0", 32) + "?lease.ms=soon", http.StatusBadRequest},
		} {
			if status, answer := s.Ask(test.method, view.PathPins+test.path); status != test.status {
				t.Errorf("%s %s: %d %s", test.method, test.path, status, answer)
			}
		}
		if pins := listPins(s); len(pins) != 0 {
			t.Errorf("there are pins: %+v", pins)
		}
		// What is not in the bucket yet is no reason to refuse.
		pin := s.Pin(view.PinRequest{Topic: "events", Partitions: []view.PinRange{{Partition: 1, From: 50, To: 70}}})
		if part := pin.Partitions[0]; len(pin.Partitions) != 1 || part.Start != 50 || part.End != 50 {
			t.Errorf("%+v", pin)
		}
	})
}

// The broker is gone for good, and with it all it had: the bucket tells what there is, up to what was uploaded last.
func TestBulkReadNeedsNoBroker(t *testing.T) {
	testbed.InScenario(t, 93, testbed.SmallInternalTopics, func(s *testbed.Scenario) {
		s.CreateTopic("events", 2, testbed.Tiered(nil))
		s.AwaitCheckpoint()
		client := s.Transactional("payments", kgo.DefaultProduceTopic("events"),
			kgo.RecordPartitioner(kgo.ManualPartitioner()))
		for round := range 30 {
			testbed.Must(t, client.BeginTransaction())
			for partition := range int32(2) {
				s.Produce(client, testbed.Numbered("events", partition, 40*round, 40, 100)...)
			}
			testbed.Must(t, client.EndTransaction(s.Ctx(), kgo.TransactionEndTry(round%3 != 0)))
		}
		client.Close()
		s.AwaitRemoteOnly("events")
		s.Sleep(time.Second) // newer than the checkpoint
		var whole [2][2][]*kgo.Record
		for partition := range int32(2) {
			for committed := range 2 {
				whole[committed][partition] = consumeAll(s, "events", partition, committed == 1)
			}
		}
		s.LoseDisks()
		snapshot := testbed.Try(bulk.FromBucket(context.Background(), s.Disks.Bucket, kafka.UUID{}, "events")).OrFail(t)
		if len(snapshot.Partitions) != 2 || snapshot.WrittenAt == 0 || len(snapshot.Damaged) > 0 {
			t.Fatalf("%+v", snapshot)
		}
		for committed := range 2 {
			var want []string
			for i, p := range snapshot.Partitions {
				if p.End < 400 {
					t.Errorf("only [%d, %d) of partition %d was uploaded", p.Start, p.End, i)
				}
				for _, r := range whole[committed][i] {
					if r.Offset < p.End {
						want = append(want, testbed.FormatRecords([]*kgo.Record{r})...)
					}
				}
			}
			got := testbed.Try(s.BulkRead(snapshot, committed == 1)).OrFail(t)
			if diff := cmp.Diff(want, got); diff != "" {
				t.Errorf("committed only: %d (-consumed +read from the bucket):\n%s", committed, diff)
			}
		}
		_, err := bulk.FromBucket(context.Background(), s.Disks.Bucket, kafka.UUID{}, "nothing")
		if !errors.Is(err, bulk.ErrNoTopic) {
			t.Errorf("a topic that there is not: %v", err)
		}
	})
}

// consumeAll is what a consumer reads of a partition until it has come to the end.
func consumeAll(s *testbed.Scenario, topic string, partition int32, committed bool) (records []*kgo.Record) {
	s.Helper()
	options := []kgo.Opt{
		kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{topic: {partition: kgo.NewOffset().At(0)}}),
		kgo.KeepControlRecords(),
	}
	if committed {
		options = append(options, kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	}
	ends := testbed.Try(s.Admin().ListEndOffsets(s.Ctx(), topic)).OrFail(s.T)
	end, _ := ends.Lookup(topic, partition)
	client := s.Client(options...)
	defer client.Close()
	for next := int64(0); next < end.Offset; {
		fetches := client.PollFetches(s.Ctx())
		s.Must(fetches.Err())
		fetches.EachRecord(func(r *kgo.Record) { records, next = append(records, r), r.Offset+1 })
	}
	return records
}

func TestBulkReadOfAPinSkipsHiddenRecords(t *testing.T) {
	testbed.InScenario(t, 1, []string{noMerges}, func(s *testbed.Scenario) {
		sent := uploadMixed(s, func(object int) []*kgo.Record { return testbed.Numbered("t", 0, 100*object, 100, 100) })
		expectPin := func(formats string, from, wantStart int64) {
			t.Helper()
			var pin view.Pin
			status, body := s.HTTP(http.MethodPost, view.PathPins+formats,
				fmt.Sprintf(`{"topic":"t","partitions":[{"partition":0,"from":%d}]}`, from))
			if err := json.Unmarshal([]byte(body), &pin); err != nil || status != http.StatusOK {
				t.Fatalf("%q from %d: %d %s", formats, from, status, body)
			}
			testbed.ExpectEqual(t, "the records", testbed.Try(s.BulkRead(s.SnapshotOf(pin), false)).OrFail(t), testbed.FormatRecords(sent[wantStart:]))
			endPin(s, pin.ID)
		}
		expectPin("", 0, 0)
		s.DeleteRecords("t", 100) // all of the first object, which the pin then leaves out
		expectPin("", 0, 100)
		s.DeleteRecords("t", 150)
		expectPin("", 170, 170)
		expectPin("", 200, 200)
		for _, ignored := range []string{"", "?formats=packed", "?formats=packed,hidden,attached"} {
			expectPin(ignored, 0, 150)
		}
		responseOf[view.Dropped](s, http.MethodPost, view.PathUndoDrop+"/t")
		s.Sleep(10 * time.Minute)
		expectPin("", 0, 150)
	})
}
