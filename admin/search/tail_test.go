package search

import (
	"context"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/firnlog/firn/internal/query/records"
)

func TestTailNotesATransactionOnceIfItStaysOpen(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := &Search{}
		tail := s.Tail(nil, 1)
		for _, chunk := range []Chunk{
			{End: 2}, {End: 2}, {End: 2, Held: true}, {End: 5, Held: true}, {End: 5, Held: true}, {End: 5, Held: true},
		} {
			tail.watchHold(0, &chunk)
			time.Sleep(records.HeldPatience)
		}
		if notes := s.TakeNotes(); len(notes) != 1 || !strings.Contains(notes[0], "from offset 5") {
			t.Errorf("the notes are %q", notes)
		}
	})
}

func TestTailFollowsAddedPartitionsAndThoseThatHadNoLeader(t *testing.T) {
	log := &memoryLog{}
	log.fill(0, 0, 3, "old")
	log.fill(1, 0, 3, "old")
	log.fail = func(partition int32) error { return map[int32]error{1: ErrNoLeader}[partition] }
	s := &Search{Log: timedLog{log, 3}}
	ends, err := s.Ends(t.Context(), []int32{0, 1})
	if err != nil {
		t.Fatal(err)
	}
	tail := s.Tail(ends, 10)
	var got []written
	poll := func() {
		if err := tail.Poll(t.Context(), 0, func(hit Hit) { got = append(got, seen(hit)) }); err != nil {
			t.Fatal(err)
		}
	}
	poll()
	log.fail = nil
	log.fill(1, 3, 1, "new")
	log.fill(2, 0, 1, "new")
	tail.Grow(3)
	poll()
	poll()
	if want := []written{{2, 0, 0, "new"}, {1, 3, 3, "new"}}; !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

// timedLog finds every timestamp at one offset.
type timedLog struct {
	*memoryLog
	offset int64
}

func (l timedLog) Offsets(ctx context.Context, partitions []int32, timestamp int64) []Listed {
	if timestamp >= 0 {
		return []Listed{{Offset: l.offset}}
	}
	return l.memoryLog.Offsets(ctx, partitions, timestamp)
}
