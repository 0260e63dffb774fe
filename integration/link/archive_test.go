package link

import (
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn"
	"github.com/firnlog/firn/tiering/objectstore"
)

var archiveLayout = layout{target: []string{withBucket, "firn.tier.roll.ms=1000", "log.local.retention.ms=1"}}

// archiveHistory uploads an aborted transaction, a gap, and records of two leader epochs.
func (w *world) archiveHistory() {
	w.Helper()
	w.copyWords("a", keepHistory)
	w.Must(w.source.begin("one", "t", strings.Repeat("b", 1000)).EndTransaction(w.Ctx(), kgo.TryAbort))
	w.Eventually("uploads", w.target.uploadedEnd, 3)
	w.whileAway(func() {
		w.source.NewEpoch()
		w.source.Write("t", 0, "c d e")
		w.Must(w.source.deleteBelow(5))
	})
	w.Eventually("uploads", w.target.uploadedEnd, 6)
}

func TestAReadReplicaServesAnArchiveThroughItsPromotion(t *testing.T) {
	runWith(t, archiveLayout, func(w *world) {
		w.archiveHistory()
		w.source.Commit("readers", "t", 0, 5)
		time.Sleep(twoGroupPolls)
		replica := w.NewHost("replica", objectstore.NewMemory(), "firn.attach=s3://bucket")
		replica.Equip = func(d *firn.Dependencies) { d.Sources = func(string) objectstore.Bucket { return w.target.bucket } }
		replica.Start()
		w.Eventually("topics", func() any { return replica.Topics() }, "[t]")
		consumer := replica.Client(kgo.ConsumeTopics("t"), readCommitted)
		w.Equal("records", w.Poll(consumer), "0:a 5:e")
		offsets, err := replica.Admin().FetchOffsets(w.Ctx(), "readers")
		w.Must(err)
		w.Equal("the offset and its epoch", []any{offsets["t"][0].At, offsets["t"][0].LeaderEpoch}, "[5 -1]")
		w.promote()
		w.target.Write("t", 0, "own")
		time.Sleep(10 * time.Second)
		w.Equal("further records", w.Poll(consumer), "6:own")
	})
}
