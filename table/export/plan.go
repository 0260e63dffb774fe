package export

import (
	"errors"
	"fmt"
	"time"

	"github.com/firnlog/firn/internal/buildinfo"
	"github.com/firnlog/firn/table/columns"
)

// Version is the format version of the ledger's documents and of the files' metadata.
const Version = 1

// registryVersion is the version of a plan with SchemaRegistry. A release that only knows Version would read its
// values as JSON, and commit all of them as dead letters.
const registryVersion = 2

// generationVersion is the format version of a plan whose Generation is above 0. An older release must reject such a
// plan, because it would mistake the files of lost records for the files of new records at the same offsets.
const generationVersion = 3

// Plan describes the offset ranges and columns that one run exports. It is stored before the first file is written, and
// never changes afterwards.
type Plan struct {
	Version int    `json:"version"`
	Number  int    `json:"number"` // starts at 1; 0 marks a plan with nothing to do, which is not stored
	ID      string `json:"id"`
	To      string `json:"to"`
	Topic   string `json:"topic"`
	TopicID string `json:"topic_id"` // hexadecimal
	// Partitions is the topic's partition count when the plan was made.
	Partitions int            `json:"partitions"`
	Layout     Layout         `json:"layout"`
	Columns    columns.Schema `json:"columns"` // none until a plan has records
	Splits     []Split        `json:"splits"`
	// Gaps are the offset ranges that the plan skips because they were deleted before they could be exported.
	Gaps []Range `json:"gaps"`
	// Next holds the offsets at which the next plan begins, by topic id and partition.
	Next map[string]map[int32]int64 `json:"next"`
	// Epochs holds, by topic id, the leader epoch histories of the logs from which the records below Next were exported.
	// A stored plan may lack it.
	Epochs map[string]Histories `json:"epochs,omitempty"`
	// Diverged is like TablePlan.Diverged, for plain files. Generation counts the plans so far that had diverged ranges.
	Diverged   []Range `json:"diverged,omitempty"`
	Generation int     `json:"generation,omitempty"`
	// Unverified are exported ranges in which the log may have diverged, although the leader epochs cannot confirm it.
	// They are not exported again.
	Unverified []Range `json:"unverified,omitempty"`
	// Reaches is a time before which every selected record that was committed is below Next, or zero.
	Reaches time.Time `json:"reaches,omitzero"`
	// Before describes plain files as the previous commit has left them. A table stores that itself.
	Before Completeness `json:"before,omitzero"`
	// Table holds the Iceberg-specific part of the plan. It is nil for plain files.
	Table *TablePlan `json:"table,omitempty"`
	// Waiting are ranges of deleted records that an undo can still bring back. The plan stops before them instead of
	// skipping them.
	Waiting []Range `json:"-"`
	// Unseen are the fields in Layout.Types that got a column in this plan although no sampled record contains them.
	Unseen []string `json:"-"`

	seen *sampled  // the sample; kept until the plan is begun
	asOf time.Time // see Result.AsOf
}

// IsHeldBack reports whether open transactions have kept a plan that was just made from reaching a new goal of the
// Watermarks.
func (p *Plan) IsHeldBack() bool { return p.asOf.IsZero() && len(p.Waiting) == 0 }

// Split is the work of one task: one large range, or small ones of several partitions.
type Split struct {
	N      int     `json:"n"`
	Bytes  int64   `json:"bytes"`
	Ranges []Range `json:"ranges"`
}

// Ranges lists the ranges of all splits.
func (p *Plan) Ranges() (ranges []Range) {
	for _, split := range p.Splits {
		ranges = append(ranges, split.Ranges...)
	}
	return ranges
}

// Lost returns the exported offset ranges whose records the log has since lost. The destination keeps their rows, and
// the plan resumes at the start of each range.
func (p *Plan) Lost() []Range {
	if p.Table != nil {
		return p.Table.Diverged
	}
	return p.Diverged
}

func (p *Plan) setLost(ranges []Range) {
	if p.Table != nil {
		p.Table.Diverged = ranges
		return
	}
	p.Diverged = ranges
	if len(ranges) > 0 {
		p.Generation++
		p.Version = p.neededVersion()
	}
}

// neededVersion returns the lowest format version that a release must support to continue the export after this plan.
func (p *Plan) neededVersion() int {
	switch {
	case p.Layout.encodingFlags() != "":
		return encodingVersion
	case p.Layout.Where != "":
		return whereVersion
	case p.Layout.excludes():
		return exclusionVersion
	case !p.Layout.Window.IsZero():
		return windowVersion
	case p.Generation > 0:
		return generationVersion
	case p.Layout.Schema == SchemaRegistry:
		return registryVersion
	}
	return Version
}

func (p *Plan) check() error {
	if p.Version != Version && p.Version != p.neededVersion() {
		return fmt.Errorf("it has version %d, but release %s supports version %d", p.Version, buildinfo.Release, Version)
	}
	if p.Next[p.TopicID] == nil {
		return errors.New("it has no positions")
	}
	for _, r := range p.Ranges() {
		if r.From < 0 || r.From >= r.To || r.To > p.Next[p.TopicID][r.Partition] {
			return fmt.Errorf("it has an invalid range: %s", r)
		}
	}
	if len(p.Splits) == 0 && len(p.Columns) == 0 {
		return nil
	}
	return p.Columns.Check()
}

// name returns the base name of a range's files. The names of a partition sort by generation and offset.
func (p *Plan) name(r Range) string {
	if p.Generation > 0 {
		return fmt.Sprintf("%s-%d-g%06d-%020d-%020d", p.TopicID, r.Partition, p.Generation, r.From, r.To)
	}
	return fmt.Sprintf("%s-%d-%020d-%020d", p.TopicID, r.Partition, r.From, r.To)
}

// baseColumns returns the columns that every table of a layout has.
func (l Layout) baseColumns(key, value columns.Type) columns.Schema {
	if l.Schema == SchemaRaw {
		return columns.Raw(key, value)
	}
	return columns.Typed(key)
}

// workFolder returns the key prefix for the plan's pin and receipts. For a table it uses the plan's id, because the
// number of a dropped or rolled back plan is reused.
func (p *Plan) workFolder() string {
	if p.Table != nil {
		return workPrefix + p.ID + "/"
	}
	return workFolder(p.Number)
}

// deadKey returns the object key of a range's dead letters. For an Iceberg table it includes the plan's id, because
// after a log diverges, different records are exported at the same offsets.
func (p *Plan) deadKey(r Range) string {
	if p.Table != nil {
		return DeadLetterPrefix + p.name(r) + "-" + p.ID + ".jsonl"
	}
	return DeadLetterPrefix + p.name(r) + ".jsonl"
}

// elsewhere returns "another table" or "another directory", for errors that advise exporting to a new destination.
func (p *Plan) elsewhere() string {
	if p.Table != nil {
		return "another table"
	}
	return "another directory"
}

func (p *Plan) fileKey(r Range, d day) string {
	name := p.name(r) + ".parquet"
	if p.Layout.PartitionBy != ByDay {
		return name
	}
	return ByDay + "=" + d.start().Format(time.DateOnly) + "/" + name
}

// Totals are the results of exporting some ranges.
type Totals struct {
	Rows  int64 `json:"rows"`
	Files int   `json:"files"`
	Bytes int64 `json:"bytes"` // the total size of the files, excluding dead letters
	Dead  int64 `json:"dead"`  // the number of dead letters
	// Gaps are the offset ranges whose records may be missing from the destination: they were deleted or lost before they
	// were read, were left unfinished at GiveUp, or, for upserts, may have held tombstones that compaction removed.
	Gaps []Range `json:"gaps"`
	// Absent counts, by partition, the offsets outside Gaps for which the log had nothing. It is set only with
	// Export.Erased. Compacted is the number of those that a commit has counted as missed.
	Absent    map[int32]int64 `json:"absent,omitempty"`
	Compacted int64           `json:"-"`
	// Unapplied is the number of dead letters that Misfits already counts, as changes that were not applied.
	Unapplied int64 `json:"-"`
	// Removed is the number of table rows that upserts have replaced or deleted.
	Removed int64 `json:"removed,omitempty"`
	// Misfits counts the values that are only in the column "other" and, for upserts, the placeholders and unapplied
	// changes.
	Misfits []columns.Misfit `json:"misfits,omitzero"`
	// Timestamps spans the timestamps of the exported records. An old one reveals a late record. It is nil if no record
	// has a timestamp.
	Timestamps *Timestamps `json:"timestamps,omitempty"`
}

// Timestamps are the oldest and the newest timestamp of some records, in Unix milliseconds.
type Timestamps struct {
	OldestMs int64 `json:"oldest_ms"`
	NewestMs int64 `json:"newest_ms"`
}

// see extends t.Timestamps to a record's timestamp.
func (t *Totals) see(timestampMs int64) {
	switch span := t.Timestamps; {
	case timestampMs == columns.NoTimestamp:
	case span == nil:
		t.Timestamps = &Timestamps{OldestMs: timestampMs, NewestMs: timestampMs}
	default:
		span.OldestMs, span.NewestMs = min(span.OldestMs, timestampMs), max(span.NewestMs, timestampMs)
	}
}

// Add adds more to t.
func (t *Totals) Add(more Totals) {
	t.Rows, t.Files, t.Bytes, t.Dead = t.Rows+more.Rows, t.Files+more.Files, t.Bytes+more.Bytes, t.Dead+more.Dead
	t.Gaps, t.Removed = append(t.Gaps, more.Gaps...), t.Removed+more.Removed
	t.Compacted, t.Unapplied = t.Compacted+more.Compacted, t.Unapplied+more.Unapplied
	if span := more.Timestamps; span != nil {
		t.see(span.OldestMs)
		t.see(span.NewestMs)
	}
	for partition, offsets := range more.Absent {
		if t.Absent == nil {
			t.Absent = map[int32]int64{}
		}
		t.Absent[partition] += offsets
	}
	for _, misfit := range more.Misfits {
		t.Misfits = columns.AddMisfit(t.Misfits, misfit)
	}
}
