package survey

import "slices"

const (
	// HoursOfAMonth is the month length that cloud price lists use.
	HoursOfAMonth = 730
	// leastHours is the number of complete hours that are needed to tell a usual hour from one with one-time work, such
	// as a startup or a backfill.
	leastHours = 2
)

// storeUse holds the results of Options.StoreUse.
type storeUse struct{ writes, reads, minimumTime float64 }

func (b *Broker) storeUse() (use storeUse) {
	use.writes, use.reads, use.minimumTime = b.options.StoreUse()
	return use
}

// storeHours holds a node's storeUse at its startup and after each hour since, for at most a month.
type storeHours []storeUse

// with returns the hours after another one has ended. It does not change h.
func (h storeHours) with(use storeUse) storeHours {
	return append(slices.Clone(h[max(len(h)+1-HoursOfAMonth, 0):]), use)
}

func (h storeHours) isEarly() bool { return len(h) <= leastHours }

// perHour returns the hourly average of a counter over a month. The month has what happened in the recorded hours and
// up to now, and the median hour for the rest, so one-time work counts once. The rest is empty while h.isEarly.
func (h storeHours) perHour(now storeUse, counter func(storeUse) float64) float64 {
	month := counter(now) - counter(h[0])
	if !h.isEarly() {
		hours := make([]float64, len(h)-1)
		for i := range hours {
			hours[i] = counter(h[i+1]) - counter(h[i])
		}
		slices.Sort(hours)
		month += hours[(len(hours)-1)/2] * float64(HoursOfAMonth-len(h))
	}
	return month / HoursOfAMonth
}
