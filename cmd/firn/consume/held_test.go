package consume

import (
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
)

func TestFollowNotesATransactionOnceIfItStaysOpen(t *testing.T) {
	listed := func(offset int64) kadm.ListedOffsets {
		return kadm.ListedOffsets{"t": {0: {Topic: "t", Offset: offset}, 1: {Topic: "t", Partition: 1, Offset: offset}}}
	}
	var w heldWatch
	for i, step := range []struct {
		written, stable int64
		says            string
	}{
		{3, 3, ""}, {3, 3, ""}, {5, 3, ""}, {9, 6, ""}, {9, 6, "t partition 0 from offset 6:"}, {12, 6, ""},
		{14, 13, ""}, {14, 13, "from offset 13:"},
	} {
		got := w.compare(TopicSpans{"t": {0: {}}}, listed(step.written), listed(step.stable))
		if (got == "") != (step.says == "") || !strings.Contains(got, step.says) {
			t.Errorf("check %d says %q, want %q", i, got, step.says)
		}
	}
}
