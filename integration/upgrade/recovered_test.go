//go:build (integration || release) && linux

package upgrade

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/integration/lake"
	"github.com/firnlog/firn/internal/feature"
)

// recovered names the archive of three nodes that a release has restored from their bucket and used again. It has the
// formats of feature level 9 that only losses, upserts and type changes produce.
const recovered = "recovered"

// The topics of that archive. All but pricesTopic began with oldValues.
const (
	corruptTopic = "corrupt" // the segment at corruptOffset was corrupt before its upload
	crossedTopic = "crossed" // lost lostValue, which its export has; afterGap follows the gap
	waitingTopic = "waiting" // lost lostValue, and has no record after the gap
	undoneTopic  = "undone"  // deleted and brought back
	trimmedTopic = "trimmed" // untiered; node 3 has missed the deletion of the records below hiddenBelow
	upsertTopic  = "upsert"  // has a managed table with upserts; its first key has a tombstone
	pricesTopic  = "prices"  // has a table, partitioned by a field, in which a column has changed its type

	corruptOffset = 2 * oldSegmentRecords
	exitLoss      = 3 // the exit status of a command that has passed lost records
	lostValue     = "lost"
	afterGap      = "after the gap"
	exportCrossed = "export " + crossedTopic + " --to " + siteDir + "/export"
	exportPrices  = "export " + pricesTopic + " --iceberg --to " + siteDir + "/prices"
)

func TestRecoveredClusterOfAReleaseContinues(t *testing.T) {
	for _, commit := range releasesSince(release05) {
		t.Run(commit+"-opened", func(t *testing.T) {
			s := unpackSite(t, commit, recovered)
			s.start(s.ids())
			s.expectLevel(feature.Lowest)
			s.expectRecovered()
			s.awaitOffsets(trimmedTopic, hiddenBelow, oldRecords)
			s.expectValues(trimmedTopic, oldValues(trimmedTopic)[hiddenBelow:])
			s.raise()
			s.advanceRecovered()
			s.advanceRecoveredExports()
		})
		t.Run(commit+"-restored", func(t *testing.T) {
			s := unpackSite(t, commit, recovered)
			s.restore(exitLoss)
			s.expectLevel(feature.Lowest)
			s.expectRecovered()
			s.raise()
			s.advanceRecovered()
		})
	}
}

func upsertedValues() []string { return oldValues(upsertTopic)[oldRecords-oldSegmentRecords+1:] }

// expectRecovered checks all that the bucket has, and changes no topic.
func (s *site) expectRecovered() {
	s.t.Helper()
	s.awaitReplicas()
	s.expectValues(crossedTopic, append(oldValues(crossedTopic), afterGap))
	s.expectValues(waitingTopic, oldValues(waitingTopic))
	s.expectValues(undoneTopic, oldValues(undoneTopic))
	s.expectValues(upsertTopic, append(oldValues(upsertTopic), ""))
	s.expectTable(upsertTopic, upsertedValues())
	s.expectPrices(10, 19.5)

	reader, err := kgo.NewClient(kgo.SeedBrokers(s.broker), kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{
		corruptTopic: {0: kgo.NewOffset().At(corruptOffset)},
	}))
	must(s.t, err)
	defer reader.Close()
	s.await("a fetch of the lost offsets fails", func(ctx context.Context) bool {
		return errors.Is(reader.PollFetches(ctx).Err(), kerr.InvalidRecord)
	})
	s.firnFails(1, "tier verify --depth data")
	awaitShown(s, 1, view.PathVerify, "verification finds only the lost offsets", func(v view.Verification) bool {
		// The lost cluster had abandoned the uploads that followed the corrupt segment.
		found := slices.DeleteFunc(slices.Clone(v.Findings), func(f view.Finding) bool {
			return f.Kind == "unknown" && f.Topic == corruptTopic
		})
		return len(found) == 1 && found[0].Kind == "lost" && found[0].BaseOffset == corruptOffset &&
			v.Metadata != nil && len(v.Metadata.Compared) == s.size && len(v.Metadata.Differing) == 0
	})
}

func (s *site) expectPrices(want ...float64) {
	s.t.Helper()
	rows, err := lake.Read[struct {
		Price float64 `parquet:"price,optional"`
	}](s.t.Context(), "file://"+siteDir+"/prices")
	must(s.t, err)
	var prices []float64
	for _, row := range rows {
		prices = append(prices, row.Price)
	}
	slices.Sort(prices)
	if !slices.Equal(prices, want) {
		s.t.Errorf("the table has the prices %v, want %v", prices, want)
	}
}

// advanceRecovered crosses the remaining gap, replaces a row, and accepts the loss of the corrupt offsets.
func (s *site) advanceRecovered() {
	s.t.Helper()
	next := &kgo.Record{Topic: waitingTopic, Value: []byte(afterGap)}
	upsert := &kgo.Record{Topic: upsertTopic, Key: []byte(oldKey(1)), Value: []byte("replaced")}
	must(s.t, s.client.ProduceSync(s.t.Context(), next, upsert).FirstErr())
	if next.Offset <= oldRecords {
		s.t.Errorf("a new record has offset %d, which a lost record had", next.Offset)
	}
	s.expectValues(waitingTopic, append(oldValues(waitingTopic), afterGap))
	s.expectTable(upsertTopic, append(upsertedValues()[1:], "replaced"))
	s.firn("", "topic delete "+undoneTopic)

	var offsets strings.Builder
	for i := range oldSegmentRecords {
		fmt.Fprintf(&offsets, "0:%d\n", corruptOffset+i)
	}
	s.firn(offsets.String(), "erase "+corruptTopic+" --offsets - --wait")
	s.expectValues(corruptTopic, slices.Delete(oldValues(corruptTopic), corruptOffset, corruptOffset+oldSegmentRecords))
	s.firn("", "tier verify --depth data "+crossedTopic+" "+waitingTopic+" "+upsertTopic)
}

func (s *site) advanceRecoveredExports() {
	s.t.Helper()
	s.send(crossedTopic, "new")
	s.firn("", exportCrossed)
	s.expectExportIn("export", append(oldValues(crossedTopic), lostValue, afterGap, "new"))
	s.send(pricesTopic, `{"shop":"a","price":30}`)
	s.firn("", exportPrices)
	s.expectPrices(10, 19.5, 30)
}
