package retention

import "testing"

func TestStartByLocalLimits(t *testing.T) {
	// The disk has the segments from offset 300 on, and the bucket those below 500.
	whole := func(limits func(*Limits), ages ...int64) PartitionState {
		segments := local(ages...)
		v := state(segments, limited(limits))
		v.Tiered, v.Remote, v.RemoteEnd, v.Local = true, local(ages...)[:5], 500, segments[3:]
		return v
	}
	byAge, bySize := func(l *Limits) { l.LocalMs = 5 * hour }, func(l *Limits) { l.LocalBytes = 20 }
	merged := func(v *PartitionState) {
		v.Remote = []Segment{{EndOffset: 500, Bytes: 50, MaxTimestamp: now - hour, LastAppendedAt: now - hour}}
	}
	for name, test := range map[string]struct {
		state  PartitionState
		change func(*PartitionState)
		want   int64
	}{
		"without local limits, records stay that no disk has": {
			state: whole(func(l *Limits) { l.Ms = hour }, 9, 9, 9, 9, 9, 0),
		},
		"old remote segments go":              {state: whole(byAge, 9, 9, 1, 1, 1, 0), want: 200},
		"a young one protects old local ones": {state: whole(byAge, 9, 1, 9, 9, 9, 0), want: 100},
		"the size is that of the whole log":   {state: whole(func(l *Limits) { l.LocalBytes = 50 }, 1, 1, 1, 1, 1, 0), want: 100},
		"records above the remote end stay":   {state: whole(byAge, 9, 9, 9, 9, 9, 9, 0), want: 500},
		"a merged segment is cut by size":     {state: whole(bySize, 1, 1, 1, 1, 1, 0), change: merged, want: 400},
		"a merged segment has its newest age": {state: whole(byAge, 9, 9, 9, 9, 1, 0), change: merged},
		"a compacted log keeps its old values": {
			state: whole(byAge, 9, 9, 9, 9, 9, 0), change: func(v *PartitionState) { v.KeepsAll = true },
		},
		"records without timestamps are as old as their append": {
			state: whole(byAge, 9, 1, 1, 1, 1, 0), want: 100,
			change: func(v *PartitionState) { v.Remote[0].MaxTimestamp, v.Remote[1].MaxTimestamp = -1, -1 },
		},
	} {
		if test.change != nil {
			test.change(&test.state)
		}
		if got, err := StartByLocalLimits(test.state, now); got != test.want || err != nil {
			t.Errorf("%s: start %d, %v, want %d", name, got, err, test.want)
		}
	}
}
