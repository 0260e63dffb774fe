package maintain

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/firnlog/firn/table/iceberg"
)

func everyFile(*iceberg.DataFile) bool { return true }

func TestWhichFilesAreMerged(t *testing.T) {
	const KiB, MiB = 1 << 10, 1 << 20
	times := func(n int, size int64) []int64 { return slices.Repeat([]int64{size}, n) }
	for name, test := range map[string]struct {
		sizes []int64
		want  string // the number of files in each group
	}{
		"too few":               {times(7, KiB), "[]"},
		"tiny ones are alike":   {append(times(7, 100), 900*KiB), "[8]"},
		"a larger one stays":    {append(times(8, KiB), 2*MiB), "[8]"},
		"a factor of eight":     {append(times(7, MiB), 8*MiB), "[8]"},
		"more than that":        {append(times(7, MiB), 9*MiB), "[]"},
		"up to the target size": {times(8, 30*MiB), "[4]"},
		"not small":             {times(20, 32*MiB), "[]"},
		"a backlog":             {times(1000, 16*MiB), "[8 8 8 8 8 8 8 8]"},
	} {
		var files []iceberg.DataFile
		for i, size := range test.sizes {
			files = append(files, iceberg.DataFile{Path: fmt.Sprint(i), Size: size, Rows: 1})
		}
		var counts []int
		for _, group := range planRewrites(files, everyFile) {
			counts = append(counts, len(group))
		}
		if fmt.Sprint(counts) != test.want {
			t.Errorf("%s: got %v, want %s", name, counts, test.want)
		}
		if planRewrites(append(files, iceberg.DataFile{Content: iceberg.EqualityDeletes}), everyFile) != nil {
			t.Errorf("%s: files are rewritten beside equality deletes", name)
		}
	}
}

func TestARowIsRewrittenOnlyAFewTimes(t *testing.T) {
	const commits, size = 5000, 200 << 10
	var files []iceberg.DataFile
	var written int64
	for i := range commits {
		files = append(files, iceberg.DataFile{Path: fmt.Sprint(i), Size: size})
		for _, group := range planRewrites(files, everyFile) {
			merged := iceberg.DataFile{Path: group[0].Path + "+"}
			for _, f := range group {
				merged.Size += f.Size
				files = slices.DeleteFunc(files, func(other iceberg.DataFile) bool { return other.Path == f.Path })
			}
			files, written = append(files, merged), written+merged.Size
		}
	}
	if times := float64(written) / (commits * size); times > 6 || len(files) > 40 {
		t.Errorf("a row was rewritten %.1f times, and %d files are left", times, len(files))
	}
}

// history returns a table whose snapshot with the id n was committed n steps after time 0.
func history(count int, step time.Duration, summaryBytes int, more ...iceberg.TableUpdate) *iceberg.Metadata {
	var updates []iceberg.TableUpdate
	for id := int64(1); id <= int64(count); id++ {
		updates = append(updates, iceberg.TableUpdate{Action: iceberg.AddSnapshot, Snapshot: &iceberg.Snapshot{
			ID: id, ParentID: new(id - 1), SequenceNumber: id, TimestampMs: id * step.Milliseconds(),
			Summary: map[string]string{"engine-name": "firn", "a": strings.Repeat("a", summaryBytes)},
		}})
	}
	updates = append(updates, ref(iceberg.Main, iceberg.Ref{SnapshotID: int64(count), Type: iceberg.Branch}))
	return must(must(iceberg.NewMetadata("s3://lake/t", iceberg.Definition{})).Apply(iceberg.Commit{Updates: append(updates, more...)}))
}

func ref(name string, r iceberg.Ref) iceberg.TableUpdate {
	return iceberg.TableUpdate{Action: iceberg.SetRef, RefName: name, Ref: &r}
}

func property(name, value string) iceberg.TableUpdate {
	return iceberg.TableUpdate{Action: iceberg.SetProperties, Properties: map[string]string{name: value}}
}

func TestWhichSnapshotsExpire(t *testing.T) {
	const day = 24 * time.Hour
	for name, test := range map[string]struct {
		table   *iceberg.Metadata
		needed  int64
		expired int
		stays   int64
	}{
		"young":                     {history(1000, time.Second, 0), 0, 0, 1},
		"too many":                  {history(1001, time.Second, 0), 0, 101, 102},
		"too large":                 {history(200, time.Second, 9_979), 0, 60, 61},
		"replaced just now":         {history(2, 7*day, 0), 0, 0, 1},
		"old":                       {history(6, 2*day, 0), 0, 4, 5},
		"waiting for a batch":       {history(28, time.Hour, 0), 0, 0, 1},
		"a batch":                   {history(29, time.Hour, 0), 0, 3, 4},
		"needed":                    {history(6, 2*day, 0), 3, 2, 3},
		"tag":                       {history(6, 2*day, 0, ref("t", iceberg.Ref{SnapshotID: 2, Type: iceberg.Tag})), 0, 3, 2},
		"branch":                    {history(6, 2*day, 0, ref("b", iceberg.Ref{SnapshotID: 3, Type: iceberg.Branch, MinSnapshotsToKeep: 2})), 0, 2, 2},
		"young history of a branch": {history(1051, time.Second, 0, ref("b", iceberg.Ref{SnapshotID: 50, Type: iceberg.Branch})), 0, 101, 1},
		"main was rolled back":      {history(6, 2*day, 0, ref(iceberg.Main, iceberg.Ref{SnapshotID: 1, Type: iceberg.Branch})), 0, 3, 1},
		"the table's count":         {history(6, 2*day, 0, property(propertyMinCount, "5")), 0, 1, 2},
		"the table's longer age":    {history(1001, time.Second, 0, property(propertyMaxAge, "9223372036854775807")), 0, 0, 1},
		"the table's shorter age":   {history(6, time.Second, 0, property(propertyMaxAge, "0")), 0, 4, 5},
		"shared files":              {history(6, 2*day, 0, property("gc.enabled", "false")), 0, 0, 1},
	} {
		expired := must(planExpiry(&iceberg.Table{Metadata: test.table}, test.table.Snapshots[len(test.table.Snapshots)-1].TimestampMs, test.needed))
		if len(expired) != test.expired || slices.Contains(expired, test.table.Snapshot(test.stays)) {
			t.Errorf("%s: %d snapshots expire, want %d without %d", name, len(expired), test.expired, test.stays)
		}
	}
	if _, err := planExpiry(&iceberg.Table{Metadata: history(6, day, 0, property(propertyMaxAge, "7d"))}, 0, 0); err == nil {
		t.Error("an invalid age was accepted")
	}
}

func TestSnapshotsOfOtherEnginesExpireOnlyByTheTablesProperties(t *testing.T) {
	const day = 24 * time.Hour
	for name, test := range map[string]struct {
		table        *iceberg.Metadata
		others       int // the oldest snapshots are another engine's
		catalogLimit int
		own, foreign int // the numbers that expire
		grows        bool
	}{
		"old":                   {history(8, 2*day, 0), 3, 0, 0, 0, false},
		"too many":              {history(2000, time.Second, 0), 1500, 0, 0, 0, false},
		"too many of both":      {history(1011, time.Second, 0), 10, 0, 0, 0, true},
		"the table's age":       {history(8, 2*day, 0, property(propertyMaxAge, "1000")), 3, 0, 3, 3, false},
		"Iceberg's default age": {history(8, 2*day, 0, property(propertyMinCount, "1")), 6, 0, 0, 4, false},
		"the catalog's limit":   {history(10, time.Second, 10_000), 5, 120_000, 0, 0, true},
	} {
		for _, s := range test.table.Snapshots[:test.others] {
			s.Summary["engine-name"] = "spark"
		}
		table := &iceberg.Table{Metadata: test.table, MaxMetadataBytes: test.catalogLimit}
		expired := must(planExpiry(table, test.table.Current().TimestampMs, 0))
		all := len(expired)
		foreign := len(slices.DeleteFunc(expired, (*iceberg.Snapshot).ByFirn))
		if all-foreign != test.own || foreign != test.foreign {
			t.Errorf("%s: %d own and %d other snapshots expire, want %d and %d", name, all-foreign, foreign, test.own, test.foreign)
		}
		if err := CheckGrowth(table); (err != nil) != test.grows {
			t.Errorf("%s: got the warning %v, want one: %t", name, err, test.grows)
		}
	}
}

// Iceberg's Java library, up to 1.9, takes an expiring snapshot that is no ancestor of a table's only branch for one that
// was rolled back. Once its manifest has been merged, it deletes the files that it added, although they are live.
func TestExpiryDoesNotCutSnapshotsOfOtherEnginesOffFromTheMainBranch(t *testing.T) {
	m := history(10, 48*time.Hour, 0)
	for _, s := range m.Snapshots[2:5] {
		s.Summary["engine-name"] = "flink"
	}
	expired := must(planExpiry(&iceberg.Table{Metadata: m}, m.Current().TimestampMs, 0))
	if len(expired) != 2 {
		t.Errorf("%d snapshots expire, want the 2 before those of the other engine", len(expired))
	}
	var gone *iceberg.Snapshot
	for s := range m.Ancestors() {
		if slices.Contains(expired, s) {
			gone = s
		} else if gone != nil {
			t.Errorf("snapshot %d stays, but is no ancestor once snapshot %d has expired", s.ID, gone.ID)
		}
	}
}
