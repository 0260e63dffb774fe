package survey

import (
	"math"
	"slices"
	"testing"
)

func TestOneTimeRequestsCountOnceAMonth(t *testing.T) {
	for name, test := range map[string]struct {
		hours []float64 // the writes of each hour, of which the last has not ended
		want  float64
		early bool
	}{
		"a backfill after the startup":   {[]float64{5000}, 5000, true},
		"only the hour of the backfill":  {[]float64{5000, 10}, 5010, true},
		"a backfill and a usual hour":    {[]float64{5000, 10, 10}, 5000 + 729*10, false},
		"a backfill in the present hour": {[]float64{10, 10, 10, 5000}, 5000 + 729*10, false},
		"a backfill over a month ago":    {append([]float64{5000}, slices.Repeat([]float64{10}, 730)...), 730 * 10, false},
	} {
		hours, now := storeHours{{}}, storeUse{writes: test.hours[0]}
		for _, writes := range test.hours[1:] {
			hours = hours.with(now)
			now.writes += writes
		}
		got := hours.perHour(now, func(use storeUse) float64 { return use.writes }) * HoursOfAMonth
		if math.Abs(got-test.want) > 1e-6 || hours.isEarly() != test.early {
			t.Errorf("%s: %v writes a month, early: %t, want %v, %t", name, got, hours.isEarly(), test.want, test.early)
		}
	}
}
