package restore_test

import (
	"testing"
	"time"

	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/tiering/restore"
)

// The first checkpoint ends at offset 30. In the second, the partition ends at 60, and its log start offset has passed
// 30, like that of a repartition topic.
func TestChoiceGoesBackInAPurgedPartition(t *testing.T) {
	for name, c := range map[string]struct {
		start          int64
		merged, sealed bool // applies to the offsets [30, 50)
		late           int  // the index of the object that the copy lacks
		want           string
		segments       int64
	}{
		"start at a boundary":       {start: 40, late: 5, want: "[40, 50)", segments: 1},
		"start inside a segment":    {start: 35, late: 5, want: "[35, 50)", segments: 2},
		"start inside the late one": {start: 55, late: 5, want: "[55, 55)"},
		"gap at the start":          {start: 45, late: 4, want: "[45, 45)"},
		"start inside a late merge": {start: 45, merged: true, late: 6, want: "[45, 60)", segments: 2},
		"start inside a manifest":   {start: 45, sealed: true, late: 5, want: "[45, 50)", segments: 1},
	} {
		t.Run(name, func(t *testing.T) {
			withHistory(t, func(t *testing.T, h *history) {
				for range 3 {
					h.add()
				}
				items := h.items[h.tp][3:]
				if c.merged {
					entry, key := h.upload(h.events, 0, 30, 50, nil)
					items, h.keys = []command.Item{entry, items[2]}, append(h.keys, key)
				} else if c.sealed {
					items = []command.Item{h.seal(h.events, 0, items[:2]...), items[2]}
				}
				for items[0].Summary().EndOffset <= c.start {
					items = items[1:]
				}
				partition, _ := h.image.PartitionByID(h.tp)
				h.items[h.tp], partition.Tier.Start = items, c.start
				h.checkpointAfter(time.Second)
				h.lose(h.keys[0], h.keys[1], h.keys[2], h.keys[c.late])
				plan := h.expect(restore.Options{}, "0s: "+c.want+", unreadable [], passed 1")
				plan.SetCeilings()
				p := plan.Topics[0].Partitions[0]
				if p.Segments != c.segments || len(p.Damaged) > 0 || p.Ceiling < 60 ||
					len(p.Items) > 0 && p.Items[0].Summary().EndOffset <= c.start {
					t.Errorf("got %+v", p)
				}
			})
		})
	}
}
