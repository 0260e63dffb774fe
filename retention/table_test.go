package retention

import "testing"

func TestRetentionStopsAtTheRecordsThatATableNeeds(t *testing.T) {
	for name, limits := range map[string]func(*Limits){
		"by age": func(l *Limits) { l.Ms = hour }, "by size": func(l *Limits) { l.Bytes = 0 },
	} {
		for needed, want := range map[int64]int64{0: 0, 199: 100, 200: 200, 999: 300} {
			v := state(local(9, 9, 9, 0), limited(limits))
			v.Waits, v.WaitsAt = true, needed
			if start, lost, err := Start(v, now); err != nil || start != want || int64(len(lost)) != want/100 {
				t.Errorf("%s, needed from %d: the log starts at %d and loses %v: %v", name, needed, start, lost, err)
			}
			if got := v.BytesIn(needed, 300); got != (300-want)/10 {
				t.Errorf("%d bytes wait from offset %d on", got, needed)
			}
		}
	}
}
