package storage

import (
	"errors"
	"maps"
	"slices"
	"testing"
	"time"
)

// A new producer writes every ten hours, and the broker restarts each time. Only the active segment stays on disk.
func TestRestartsDoNotResetTheExpirationOfProducers(t *testing.T) {
	for name, test := range map[string]struct {
		writesLast bool
		want       []int64
	}{
		"times from a roll":     {want: []int64{3, 4, 5}},
		"times from a shutdown": {writesLast: true, want: []int64{3, 4, 5}},
	} {
		t.Run(name, func(t *testing.T) {
			d, now := newDisk(), time.UnixMilli(1<<40)
			options := func(o *ManagerOptions) { o.Now = func() time.Time { return now } }
			for id := range int64(6) {
				now = now.Add(10 * time.Hour)
				m, l := d.open(t, Config{}, options)
				appendBatch(t, l, produced(id, 0, 0, 1), 0, now.UnixMilli())
				err := errors.Join(l.Roll(), l.Flush())
				if _, moveErr := l.MoveLocalStart(l.EndOffset(), "test"); errors.Join(err, moveErr) != nil {
					t.Fatal(err, moveErr)
				}
				if test.writesLast {
					appendBatch(t, l, produced(id, 0, 1, 1), 0, now.UnixMilli())
				}
				closeManager(t, m)
			}
			m, l := d.open(t, Config{}, options)
			defer closeManager(t, m)
			if got := slices.Sorted(maps.Keys(l.LastRecordsOfProducers())); !slices.Equal(got, test.want) {
				t.Errorf("the log remembers the producers %v, want %v", got, test.want)
			}
		})
	}
}

func TestAProducerCheckpointWithAppendTimesKeepsItsFormat(t *testing.T) {
	c := producerCheckpoint{
		Offset: 5, Epoch: 3, AppendedAt: []int64{1 << 40, 1<<40 + 1}, Snapshot: AppendProducerSnapshot(nil, nil),
	}
	data := c.append(nil)
	checkGolden(t, "store-producers-timed", data, false)
	parse := func(data []byte) (producerCheckpoint, error) { return parseProducerCheckpoint(5, data) }
	checkParsed(t, c, data, parse)
	for size := range len(data) - len(c.Snapshot) {
		if _, err := parse(data[:size]); err == nil {
			t.Errorf("the first %d bytes are accepted", size)
		}
	}
}
