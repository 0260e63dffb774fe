package tiering_test

import (
	"testing"
	"time"

	"github.com/firnlog/firn/broker/storage"
	"github.com/firnlog/firn/metastore/image"
)

// A log from feature level 0 has the compaction progress of its remote segments. It moves to the metadata, for the next
// leader, unless the metadata has its own.
func TestTheNoteOfTheCleanerMovesIntoTheMetadata(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		b := start(t, newDisks(t), usual())
		for i := range 4 {
			b.produce(5, int64(i))
			b.seal()
		}
		b.sleep(time.Minute)
		noted := storage.Cleaned{Offset: 20, Left: storage.Leftovers{FirstDue: 7, LastDue: 9}}
		must(t, b.log().SetCleaned(storage.RemoteCopy, noted))
		b.sleep(time.Minute)
		want := image.Cleaned{
			Offset: 20, FirstDue: noted.Left.FirstDue, LastDue: noted.Left.LastDue, Held: noted.Left.Held,
		}
		if tier, left := b.tierState(), b.log().Cleaned(storage.RemoteCopy); tier.Cleaned != want || left.Offset != 0 {
			t.Errorf("the metadata has %+v instead of %+v, and the log %+v", tier.Cleaned, want, left)
		}

		must(t, b.log().SetCleaned(storage.RemoteCopy, storage.Cleaned{Offset: 5}))
		b.sleep(time.Minute)
		if tier, left := b.tierState(), b.log().Cleaned(storage.RemoteCopy); tier.Cleaned != want || left.Offset != 0 {
			t.Errorf("an old note changes the metadata to %+v, and the log has %+v", tier.Cleaned, left)
		}
	})
}
