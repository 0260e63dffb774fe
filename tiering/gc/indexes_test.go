package gc

import (
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/firnlog/firn/metastore/image"
	"github.com/firnlog/firn/tiering/objectstore"
	"github.com/firnlog/firn/tiering/segment"
)

func indexAt(t *testing.T, base int64, upload byte) string {
	t.Helper()
	key, err := segment.ParseKey(keyAt(base, upload))
	if err != nil {
		t.Fatal(err)
	}
	return key.IndexKey()
}

// A listing finds the segments of the expired manifest object [100, 200), except for those that are missing.
func TestTheIndexOfAMissingSegmentExpiresWithIt(t *testing.T) {
	for name, c := range map[string]struct {
		start, to  int64 // the log start offset, and the end of the expired range
		gone, kept []string
	}{
		"the only segment": {
			start: 200, to: 200, gone: []string{indexAt(t, 100, 1)},
			kept: []string{indexAt(t, 90, 1), indexAt(t, 200, 1)},
		},
		"beside an intact one": {
			start: 150, to: 125, gone: []string{indexAt(t, 100, 1), keyAt(110, 1), indexAt(t, 110, 1)},
			kept: []string{indexAt(t, 120, 1)},
		},
		"in a range that was uploaded again": {
			start: 50, to: 200, gone: []string{indexAt(t, 100, 1)}, kept: []string{indexAt(t, 100, 2), keyAt(100, 2)},
		},
	} {
		node, bucket := knows(1), objectstore.NewMemory()
		node.term.Store(1)
		node.image = node.image.WithTier(first, &image.TierState{Start: c.start, End: 300})
		node.garbage[0].Whole, node.garbage[0].To, node.garbage[0].ElapsedMs = c.to == 200, c.to, 0
		node.live[keyAt(100, 2)] = true
		for _, key := range append(c.gone, c.kept...) {
			if err := bucket.Put(t.Context(), key, strings.NewReader("x"), 1, objectstore.PutOptions{}); err != nil {
				t.Fatal(err)
			}
		}
		if _, err := node.collector(1, bucket).round(t.Context()); err != nil {
			t.Fatal(err)
		}
		if diff := cmp.Diff(c.kept, stored(t, bucket)); diff != "" {
			t.Errorf("%s: objects (-want +got):\n%s", name, diff)
		}
	}
}
