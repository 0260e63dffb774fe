package epochs

import (
	"testing"

	"github.com/firnlog/firn/internal/kafka"
)

func TestTheEndOfAFutureEpochDependsOnTheKindOfLog(t *testing.T) {
	h := History{{1, 0}, {3, 50}}
	for name, c := range map[string]struct{ got, want End }{
		"own":          {h.EndOf(4, 80), End{-1, -1}},
		"linked":       {h.ClosedEndOf(4, 80), End{3, 80}},
		"linked empty": {History{}.ClosedEndOf(4, 80), End{4, 80}},
		"attached":     {h.OpenEndOf(4, 80), End{4, 80}},
	} {
		if c.got != c.want {
			t.Errorf("%s: got %v, want %v", name, c.got, c.want)
		}
	}
}

func TestRoundsDifferAfterASkippedEpochButReachTheSameOffset(t *testing.T) {
	own, leader := History{{1, 0}, {3, 50}}, History{{1, 0}, {2, 20}, {4, 30}}
	first, second := leader.EndOf(3, 90), leader.EndOf(1, 90)
	rest := own.Through(first.Epoch)
	for name, c := range map[string]struct{ got, want int64 }{
		"follower, first round":  {own.DivergesAt(80, first), 50},
		"export, first round":    {own.Clamp(first.Epoch, first.EndOffset), 30},
		"follower, second round": {rest.DivergesAt(50, second), 20},
		"export, second round":   {rest.Clamp(second.Epoch, second.EndOffset), 20},
		"share partition":        {own.CommonEnd(leader, 90), 20},
	} {
		if c.got != c.want {
			t.Errorf("%s: got %d, want %d", name, c.got, c.want)
		}
	}
}

func TestARememberedEpochNeedsOnlyHalfTheMargin(t *testing.T) {
	for jump, want := range map[kafka.LeaderEpoch][2]bool{
		499: {false, false}, 500: {true, false}, 999: {true, false}, 1000: {true, true},
	} {
		if got := [2]bool{FollowsRestore(7, 7+jump), SkipsMargin(7, 7+jump)}; got != want {
			t.Errorf("a jump of %d: FollowsRestore and SkipsMargin are %v, want %v", jump, got, want)
		}
	}
}
