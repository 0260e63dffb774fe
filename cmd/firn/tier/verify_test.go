package tier

import (
	"strings"
	"testing"

	"github.com/firnlog/firn/admin/view"
)

func TestAVerificationFailsOnlyIfTheMetadataDiffers(t *testing.T) {
	for want, differing := range map[string][]int32{
		"metadata: equal on nodes 1":              nil,
		"metadata: DIFFERENT on nodes 2 (topics)": {2},
	} {
		v := &verification{StartedAt: 1, Metadata: &view.MetadataComparison{
			Compared: []int32{1, 2, 3}, Missing: []int32{4}, Differing: differing, Kinds: []string{"topics"},
		}}
		var text strings.Builder
		if err := v.WriteText(&text); err != nil || !strings.Contains(text.String(), want) ||
			!strings.HasSuffix(text.String(), "did not respond: 4\n") {
			t.Errorf("got %q, %v, want %q", text.String(), err, want)
		}
		if err := v.failure(); (err != nil) != (differing != nil) {
			t.Errorf("with the differing nodes %v, the command returns %v", differing, err)
		}
	}
}

func TestVerificationShowsNoCountsBeforeItHasAny(t *testing.T) {
	for want, v := range map[string]*verification{
		"starting":                   {Running: true},
		"starting; waiting: timeout": {Running: true, Error: "timeout"},
		"0 of 2 partitions":          {Running: true, Partitions: 2},
		"0 of 0 partitions":          {},
	} {
		if got := v.Progress(); !strings.HasPrefix(got, want) {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
