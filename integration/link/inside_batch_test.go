//go:build integration

package link

import (
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/cluster/link"
)

// writeOneBatch writes the words to topic t in a single batch.
func (c *cluster) writeOneBatch(words string) {
	producer := c.Client(kgo.ManualFlushing(), kgo.DefaultProduceTopic("t"))
	for word := range strings.FieldsSeq(words) {
		producer.Produce(c.Ctx(), kgo.StringRecord(word), nil)
	}
	time.Sleep(time.Second)
	c.Must(producer.Flush(c.Ctx()))
}

// loseTheFirstBatch recovers a copy whose log start offset is inside a batch that only the lost nodes had.
func (w *world) loseTheFirstBatch() {
	w.target.Stop()
	time.Sleep(10 * time.Second)
	w.source.writeOneBatch("x y z")
	time.Sleep(10 * time.Second)
	w.Must(w.source.deleteBelow(3))
	time.Sleep(time.Minute)
	w.target.recoverFirstNode()
	w.Must(w.target.Alter("t", "min.insync.replicas", "1"))
}

// archiveAnEmptiedCopy returns the world of an archive whose source is a paused copy that is empty at offset 3, inside
// the batch x y z. The archive has the record a, and an empty batch at offset 2 that ends its gap.
func (w *world) archiveAnEmptiedCopy() *world {
	w.copyWords("a")
	w.Must(w.target.Alter("t", "firn.undo.ms", "0"))
	archive := w.chain(keepHistory)
	w.Must(archive.target.Alter("t", "firn.remote.roll.ms", "1000"))
	archive.whileAway(w.loseTheFirstBatch)
	w.Eventually("the offsets of the first copy", w.target.offsetRange, "3-3")
	w.Eventually("the remote end offset of the archive", archive.target.uploadedEnd, 3)
	return archive
}

// The first copy briefly starts at offset 1, so the archive compares its empty batch with the batch x y z.
//
// Link and chain of links, quorum recovery of the first copy: a copy whose gap ends inside a batch of its source stores
// the rest of that batch, uncompressed.
//
//suite:compat
func TestAnArchiveSkipsNoRecordOfABatchThatOverlapsItsGap(t *testing.T) {
	runWith(t, layout{targetNodes: 3, target: []string{withBucket}}, func(w *world) {
		w.MayEndWith("link_gaps")
		archive := w.archiveAnEmptiedCopy()
		time.Sleep(10 * time.Minute)
		w.Must(w.resumeLink(link.Change{}))
		w.awaitWords("3:z")
		archive.awaitWords("0:a 3:z")
		archive.target.NewEpoch() // it compares its part of the batch with the whole
		archive.awaitStates("t=following")
		w.source.Write("t", 0, "b")
		archive.awaitWords("0:a 3:z 4:b")
	})
}
