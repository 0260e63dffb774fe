package replay

import (
	"fmt"
	"testing"
	"time"

	"github.com/firnlog/firn/cmd/firn/scan"
	"github.com/firnlog/firn/internal/kafka"
)

// sendWhatIsAllowed sends as many of the records, given by their due times, as the pace allows now.
func sendWhatIsAllowed(p *pace, now time.Time, dues ...int64) int {
	if dues[0] > p.horizon() || p.scheduled(dues[0], now).After(now) {
		return 0
	}
	origins := make([]scan.Origin, len(dues))
	for i, due := range dues {
		origins[i].Due = due
	}
	count := p.allows(origins, now)
	for _, due := range dues[:count] {
		p.advance(due, now)
	}
	return count
}

// offsets returns an offset for partition 0 of the topics u0, u1 and so on.
func offsets(each ...int64) map[kafka.TopicPartition]int64 {
	all := map[kafka.TopicPartition]int64{}
	for n, offset := range each {
		all[kafka.TopicPartition{Topic: fmt.Sprint("u", n)}] = offset
	}
	return all
}

func TestPaceStaysOneLeadAheadOfTheGroup(t *testing.T) {
	p := newPace(100*time.Millisecond, 0, true)
	expect := func(want int, dues ...int64) {
		t.Helper()
		if got := sendWhatIsAllowed(p, time.Time{}, dues...); got != want {
			t.Fatalf("sent %d of %d, want %d", got, dues, want)
		}
	}
	expect(3, atOnce, 1000, 1040)
	p.committed(offsets(2, 1))
	expect(3, 1060, 5, 1100, 1101)
	p.committed(offsets(5, 1))
	p.observe(offsets(5)) // a missing offset means that nothing was read
	expect(0, 1101)
	p.observe(offsets(2, 1))
	expect(2, 1101, 1160, 1161)
	p.committed(offsets(7, 1))
	p.observe(offsets(8, 2))
	expect(2, 1e9, 1e9+100, 1e9+101) // a pause costs nothing once the group has read everything

	p.restart(offsets(9))
	expect(0, 1)
	p.observe(offsets(9))
	expect(1, 1e9+101)
}

func TestPaceRemembersFewCommitsForAStoppedGroup(t *testing.T) {
	p := newPace(time.Hour, 0, true)
	for n := range int64(1000) {
		p.advance(n, time.Time{})
		p.committed(offsets(n + 1))
	}
	p.observe(offsets(999))
	if len(p.unread) != 1 || p.unread[0].from != maxUnread-1 {
		t.Errorf("the group has not read the last record, but the pace waits for %v", p.unread)
	}
}

func TestPaceFollowsTheClockAndShortensPauses(t *testing.T) {
	p, start := newPace(time.Minute, 10, false), time.Unix(1e9, 0)
	for _, step := range []struct {
		after time.Duration
		dues  []int64
		want  int
	}{
		{0, []int64{1000, 1000, 3, atOnce, 11_000}, 4},
		{999 * time.Millisecond, []int64{11_000}, 0},
		{time.Second, []int64{11_000, 1e12}, 1},
		{5999 * time.Millisecond, []int64{1e12}, 0},
		{6 * time.Second, []int64{1e12}, 1},
		{time.Hour, []int64{1e12 + 1, 1e12 + 10_000, 1e12 + 11_000}, 2}, // no burst after a delay
	} {
		if got := sendWhatIsAllowed(p, start.Add(step.after), step.dues...); got != step.want {
			t.Fatalf("%+v: sent %d", step, got)
		}
	}
}
