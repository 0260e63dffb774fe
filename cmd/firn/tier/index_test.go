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
		{Topic: "c", Index: &view.TierIndex{Terms: key, Reported: true}},
	})
	const want = `
Index of a (key): covers 999 B of 1000 B (99%), and takes 10 B. That leaves out 1 partition without a leader's report. Partition 1 is failing: denied
Index of b (key): no leader has reported on it.
Index of c (key): no remote segment is large enough to need one.
`
	if got.String() != want {
		t.Errorf("got%swant%s", got.String(), want)
	}
}
