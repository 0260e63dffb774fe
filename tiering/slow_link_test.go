package tiering_test

import (
	"bytes"
	"testing"
	"time"

	"github.com/firnlog/firn/tiering/objectstore/objectstoretest"
)

// overSlowLink starts a broker whose link to the bucket carries one byte per second.
func overSlowLink(t *testing.T) *broker {
	b := start(t, newDisks(t), withDefaults(usual()))
	b.bucket.SetRules(objectstoretest.Rule{When: objectstoretest.Always(), Then: objectstoretest.Over(objectstoretest.NewLink(1))})
	return b
}

// The small segments are stored long before the first one, and their ids must stay reserved until its commit.
func TestUploadsDownloadsAndRewritesOutlastTheirTimeoutsOnASlowLink(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		b := overSlowLink(t)
		for _, records := range []int{100, 1, 1} {
			b.produce(records, 0)
			b.seal()
		}
		want := b.readAll(0)
		b.sleep(time.Hour)
		if got := b.tierState(); got.Segments != 3 || len(b.failures()) > 0 {
			t.Fatalf("%+v, %q", got, b.failures())
		}
		must(t, b.rewrite(0, 102, nil))
		b.dropLocal()
		for polls := 0; ; polls++ {
			result, err := b.poll(0)
			if err == nil {
				if !bytes.Equal(result.Data, want) {
					t.Error("the records have changed")
				}
				result.Release()
				break
			}
			b.sleep(time.Minute)
			if polls == 120 {
				t.Fatalf("after two hours: %v", err)
			}
		}
		b.close()
	})
}
