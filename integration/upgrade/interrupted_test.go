//go:build (integration || release) && linux

package upgrade

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/internal/feature"
	"github.com/firnlog/firn/tiering/segment"
)

// interrupted names the archive with the formats of feature level 12, most of which exist only while work is
// unfinished. Of its three nodes, the third was stopped and the others were killed. A file stands in place of their
// warehouse, so that all tables fail.
const interrupted = "interrupted"

// The topics of that archive.
const (
	columnsTopic   = "columns"   // has visits, in columns and with an index of the field visitor.id
	byFieldTopic   = "by_field"  // had visits; an erasure by a field and a header has not reached its table
	byOffsetTopic  = "by_offset" // had oldValues; the erasure of erasedOffset, with a fingerprint, has not either
	overdueTopic   = "overdue"   // its table has only firstValue; oldValues follow, are hidden, and past their undo period
	electedTopic   = "elected"   // has oldValues, and no record since the unclean election after the loss of its disk
	outcomeTopic   = "outcome"   // deleted before the upload of lastValue, whose commit only the metadata knows
	journaledTopic = "journaled" // has firstValue and lastValue, which node 1 has flushed only to its journal

	firstValue    = "the first value"
	lastValue     = "the last value"
	erasedOffset  = 17
	erasedVisitor = 3
	// Enough for a segment that gets an index.
	indexedVisits, fewVisits = 2400, 10

	blockedWarehouse = formerWarehouse + ".blocked"
)

// visits returns values that are smaller in columns. Visit N has the header companion=visitor-(N+1).
func visits(count int) (values []string) {
	for n := range count {
		values = append(values, fmt.Sprintf(`{"visitor":{"id":"visitor-%d"},"time":%d,"path":"/%s"}`,
			n, 1_700_000_000_000+1000*int64(n), strings.Repeat("page/", 180)))
	}
	return values
}

// Data of 0.8 and the journal, columns, field indexes, erasure, retention of tables, unclean elections, undo: what was
// unfinished at feature level 12 is finished after an upgrade, and after a restore.
func TestWorkThatAReleaseHasLeftUnfinishedIsFinished(t *testing.T) {
	for _, commit := range releasesSince(release08) {
		t.Run(commit+"-opened", func(t *testing.T) {
			s := unpackSite(t, commit, interrupted)
			s.loseUnsyncedTail()
			s.start(s.ids())
			s.expectValues(journaledTopic, []string{firstValue, lastValue})
			s.finishInterrupted()

			awaitShown(s, 1, view.PathUndo, "the last upload is complete", func(undo view.Undo) bool {
				return len(undo.Topics) == 1 && undo.Topics[0].Partitions[0].State == view.UndoComplete
			})
			s.firn("", "undo topic "+outcomeTopic)
			s.expectValues(outcomeTopic, append(oldValues(outcomeTopic), lastValue))
			s.firn("", "tier verify --depth data")
		})
		t.Run(commit+"-restored", func(t *testing.T) {
			s := unpackSite(t, commit, interrupted)
			s.restore(exitLoss) // no restore point is complete after the third node has stopped
			s.finishInterrupted()
		})
	}
}

// loseUnsyncedTail does to the segment of journaledTopic what a power loss may do.
func (s *site) loseUnsyncedTail() {
	s.t.Helper()
	path := fmt.Sprintf("1/data/log/%s-0/%020d.log", journaledTopic, 0)
	content, err := os.ReadFile(path)
	must(s.t, err)
	must(s.t, os.Truncate(path, int64(bytes.Index(content, []byte(lastValue)))))
}

func (s *site) finishInterrupted() {
	s.t.Helper()
	s.expectLevel(feature.Lowest)
	s.awaitReplicas()
	s.expectColumns()

	next := &kgo.Record{Topic: electedTopic, Value: []byte(afterGap)}
	must(s.t, s.client.ProduceSync(s.t.Context(), next).FirstErr())
	if next.Offset <= oldRecords {
		s.t.Errorf("a new record has offset %d, which a lost record may have had", next.Offset)
	}
	s.expectValues(electedTopic, append(oldValues(electedTopic), afterGap))

	s.expectOverdueKept()
	must(s.t, errors.Join(os.Remove(formerWarehouse), os.Rename(blockedWarehouse, formerWarehouse)))
	s.raise()
	s.stop(s.ids()...) // the exports then need not wait for their next attempt
	s.start(s.ids())
	s.expectTable(overdueTopic, append([]string{firstValue}, oldValues(overdueTopic)...))

	awaitShown(s, 1, view.PathErasures, "both erasures are done", func(all view.Erasures) bool {
		return len(all.Erasures) == 2 && all.Erasures[0].Receipt != nil && all.Erasures[1].Receipt != nil
	})
	for topic, want := range map[string][]string{
		byFieldTopic:  slices.Delete(visits(fewVisits), erasedVisitor-1, erasedVisitor+1),
		byOffsetTopic: slices.Delete(oldValues(byOffsetTopic), erasedOffset, erasedOffset+1),
	} {
		s.expectValues(topic, want)
		s.expectTable(topic, want)
	}
}

// expectOverdueKept checks that retention leaves the hidden records in the bucket while their table fails.
func (s *site) expectOverdueKept() {
	s.t.Helper()
	s.awaitOffsets(overdueTopic, 1+oldRecords, 1+oldRecords)
	awaitShown(s, 1, view.PathHealth, "retention waits for the table", func(health view.Health) bool {
		return slices.ContainsFunc(health.Findings, func(f view.HealthFinding) bool {
			return f.Check == "tables_delay_retention"
		})
	})
}

// expectColumns reads columnsTopic from the bucket, whole and through its index.
func (s *site) expectColumns() {
	s.t.Helper()
	var key string
	awaitShown(s, 1, view.PathTier+"/"+columnsTopic, "the topic has an object", func(objects view.TierObjects) bool {
		for _, entry := range objects.Entries {
			key = entry.Key
		}
		return len(objects.Entries) == 1
	})
	object, err := os.ReadFile(filepath.Join("bucket", key))
	must(s.t, err)
	tail, err := segment.Verify(s.t.Context(), bytes.NewReader(object), int64(len(object)))
	if err != nil || !tail.HasColumns {
		s.t.Fatalf("%s has no columns: %v", key, err)
	}
	s.expectValues(columnsTopic, visits(indexedVisits))

	awaitShown(s, 1, view.PathTier, "the index has the field", func(status view.TierStatus) bool {
		return slices.ContainsFunc(status.Partitions, func(p view.TierPartition) bool {
			return p.Topic == columnsTopic && p.Index != nil && p.Index.PendingBytes == 0 && len(p.Index.Fields) == 1
		})
	})
	if got := s.firn("", "consume "+columnsTopic+` --where visitor.id=="visitor-7"`); got != visits(8)[7]+"\n" {
		s.t.Errorf("the search finds %.60q", got)
	}
}
