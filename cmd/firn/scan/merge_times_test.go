package scan

import (
	"regexp"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/internal/query/records"
)

func minute(n int) time.Time { return time.UnixMilli(someTime + int64(n)*60_000) }

// droppedByAJob counts the records with the key "good" that are more than grace behind the highest time of those.
func (m *mergeResult) droppedByAJob(grace time.Duration) (dropped, all int) {
	var streamTime time.Time
	for _, r := range m.records {
		if string(r.Key) != "good" {
			continue
		}
		all++
		if streamTime.Sub(r.Timestamp) > grace {
			dropped++
		}
		if r.Timestamp.After(streamTime) {
			streamTime = r.Timestamp
		}
	}
	return dropped, all
}

// busyAndQuiet returns a day in which partition 0 has a good record every half hour, and partition 1 every minute.
func busyAndQuiet(at600 func(*history)) *history {
	h := &history{partitions: make([][]kgo.Record, 2)}
	for n := range 1440 {
		h.add(1, kgo.Record{Key: []byte("good"), Timestamp: minute(n)})
		if n%30 == 0 {
			h.add(0, kgo.Record{Key: []byte("good"), Timestamp: minute(n)})
		}
		if n == 600 {
			at600(h)
		}
	}
	return h
}

func TestMergeDoesNotSendPunctualRecordsEarlyBeforeALateBurst(t *testing.T) {
	h := busyAndQuiet(func(h *history) { // a device comes online, and uploads 20 records of the day before
		for n := range 20 {
			h.add(0, kgo.Record{Key: []byte("late"), Timestamp: minute(n - 1440)})
		}
	})
	for name, filter := range map[string]records.Filter{"all": {}, "only good": {Key: regexp.MustCompile("good")}} {
		if dropped, all := h.merge(t, filter, 16<<20).droppedByAJob(DefaultLead); dropped > 0 {
			t.Errorf("%s: a job drops %d of %d punctual records", name, dropped, all)
		}
	}
}

func TestMergeDoesNotDelayAPartitionBehindOneFutureRecord(t *testing.T) {
	h := busyAndQuiet(func(h *history) { h.add(0, kgo.Record{Key: []byte("future"), Timestamp: minute(500_000)}) })
	if dropped, all := h.merge(t, records.Filter{}, 16<<20).droppedByAJob(DefaultLead); dropped > 0 {
		t.Errorf("a job that ignores the future record drops %d of %d punctual records", dropped, all)
	}
}

func TestMergeIsNotDelayedByFutureRecordsThatUntilLeavesOut(t *testing.T) {
	h := &history{partitions: make([][]kgo.Record, 2)}
	value := make([]byte, 1000)
	for n := range 2000 {
		h.add(0, kgo.Record{Key: []byte("good"), Timestamp: minute(n)})
		h.add(1, kgo.Record{Key: []byte("good"), Timestamp: minute(n)})
		for range 40 { // 80 MB from a producer whose clock is a year ahead
			h.add(0, kgo.Record{Key: []byte("future"), Value: value, Timestamp: minute(525_600 + n)})
		}
	}
	filter := records.Filter{Window: records.Window{Until: minute(2000)}}
	if dropped, all := h.merge(t, filter, 16<<20).droppedByAJob(DefaultLead); dropped > 0 {
		t.Errorf("the selected records are in perfect order, but a job drops %d of %d", dropped, all)
	}
}

func TestMergeOrdersRecordsOfAClockThatIsHoursAhead(t *testing.T) {
	h := &history{partitions: make([][]kgo.Record, 4)}
	for n := range 1440 { // local time written as UTC: the last nine hours are after the start of the replay
		at := time.UnixMilli(2 * someTime).Add(time.Duration(n-15*60) * time.Minute)
		h.add(n%4, kgo.Record{Key: []byte("good"), Timestamp: at})
	}
	if dropped, all := h.merge(t, records.Filter{}, 16<<20).droppedByAJob(DefaultLead); dropped > 0 {
		t.Errorf("every partition is in perfect order, but a job drops %d of %d", dropped, all)
	}
}

func TestMergeFindsAFutureRecordAmongJitteredOnes(t *testing.T) {
	h := &history{partitions: make([][]kgo.Record, 2)}
	for n := range 4000 { // one a second, and up to ten minutes late
		h.add(n%2, kgo.Record{Key: []byte("good"), Timestamp: time.UnixMilli(someTime + int64(n-n*7919%600)*1000)})
		if n == 1000 {
			h.add(0, kgo.Record{Key: []byte("future"), Timestamp: minute(500_000)})
		}
	}
	if dropped, all := h.merge(t, records.Filter{}, 16<<20).droppedByAJob(11 * time.Minute); dropped > 0 {
		t.Errorf("a job drops %d of %d", dropped, all)
	}
}
