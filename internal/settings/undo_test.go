package settings

import "testing"

func TestTheWaitIsATenthOfTheAgeWithinItsBounds(t *testing.T) {
	const minute, day, now = 60_000, 86_400_000, 1_800_000_000_000
	for _, test := range []struct {
		name, topic, own, broker string
		local                    bool
		oldest, want             int64
	}{
		{name: "years", oldest: now - 700*day, want: 3 * day},
		{name: "ten days", oldest: now - 10*day, want: day},
		{name: "seconds", oldest: now - 5000, want: 15 * minute},
		{name: "a timestamp in the future", oldest: now + day, want: 15 * minute},
		{name: "no timestamp", oldest: -1, want: 3 * day},
		{name: "a limit below the grace period", own: "1000", oldest: now, want: 1000},
		{name: "the broker's limit", broker: "1000000", want: 1000000},
		{name: "switched off", own: "0", broker: "1000000"},
		{name: "not tiered", local: true},
		{name: "a repartition topic", topic: "app-x-repartition", broker: "1000000"},
		{name: "a repartition topic that sets it", topic: "app-x-repartition", own: "7", want: 7},
	} {
		overrides, broker := map[string]string{}, map[string]string{}
		if !test.local {
			overrides["remote.storage.enable"] = "TRUE"
		}
		if test.own != "" {
			overrides[UndoMs] = test.own
		}
		if test.broker != "" {
			broker[DefaultUndoMs] = test.broker
		}
		undo := UndoOf(test.topic, overrides, set(broker))
		if got := undo.WaitMs(now, test.oldest); got != test.want || undo.On() != (test.want > 0) {
			t.Errorf("%s: the wait is %d ms within %+v, want %d", test.name, got, undo, test.want)
		}
	}
}
