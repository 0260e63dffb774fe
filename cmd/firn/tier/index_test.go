package tier

import (
	"strings"
	"testing"

	"github.com/firnlog/firn/admin/view"
)

func TestIndexCoverageNamesWhatItLeavesOut(t *testing.T) {
	key := []string{"key"}
	var got strings.Builder
	writeIndexes(&got, []view.TierPartition{
		{Topic: "plain"},
		{Topic: "a", Index: &view.TierIndex{Terms: key, Reported: true, IndexedBytes: 999, Bytes: 10}},
		{Topic: "a", Partition: 1, Index: &view.TierIndex{Terms: key, Reported: true, PendingBytes: 1, Error: "denied"}},
		{Topic: "a", Partition: 2, Index: &view.TierIndex{Terms: key}},
		{Topic: "b", Index: &view.TierIndex{Terms: key}},
		{Topic: "b2", Index: &view.TierIndex{
			Terms: []string{"value:a", "value:b"}, Fields: []string{"value:a"}, Reported: true, IndexedBytes: 1000,
			UndecodableBytes: 250, ExemptBytes: 70, Bytes: 10,
		}},
		{Topic: "c", Index: &view.TierIndex{Terms: key, Reported: true}},
	})
	const want = `
Index of a (key): covers 999 B of 1000 B (99%), and takes 10 B. That leaves out 1 partition without a leader's report. Partition 1 is failing: denied
Index of b (key): no leader has reported on it.
Index of b2 (value:a,value:b): covers 750 B of 1000 B (75%), and takes 10 B. Searches scan 250 B with records that the brokers cannot decode. Another 70 B is in segments that are too small for an index, or have lost offsets. No indexed record has the field b.
Index of c (key): no remote segment is large enough to need one.
`
	if got.String() != want {
		t.Errorf("got%swant%s", got.String(), want)
	}
}
