package checkpoint

import (
	"errors"
	"testing"
	"time"
)

func TestSomeOlderCheckpointsStayForRewindingGroups(t *testing.T) {
	inBubble(t, func(t *testing.T, w *world) {
		w.begin()
		begun := time.Now()
		for time.Since(begun) < 4*time.Hour {
			w.commitOffsets(time.Now().UnixMilli(), even)
			w.pass(5 * time.Minute)
		}
		if roots := w.keys(rootPrefix(ours)); len(roots) != kept+olderKept {
			t.Errorf("%d checkpoints are left", len(roots))
		}
		for age := time.Duration(0); age <= 150*time.Minute; age += 10 * time.Minute {
			before := time.Now().Add(-age).UnixMilli()
			read, err := ReadBefore(t.Context(), w.bucket, ours, before)
			must(t, err)
			committedAt := read.Groups[0].Offsets[0].Offset
			if early := time.Duration(before-committedAt) * time.Millisecond; early <= 0 || early > olderPeriod+10*time.Minute {
				t.Errorf("the offset for %v ago was committed %v before that", age, early)
			}
		}
		if _, err := ReadBefore(t.Context(), w.bucket, ours, begun.Add(time.Minute).UnixMilli()); !errors.Is(err, ErrNone) {
			t.Errorf("four hours ago: %v", err)
		}
	})
}
