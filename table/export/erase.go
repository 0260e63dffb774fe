package export

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/firnlog/firn/internal/epochs"
	"github.com/firnlog/firn/table/columns"
	"github.com/firnlog/firn/table/iceberg"
	"github.com/firnlog/firn/table/maintain"
	"github.com/firnlog/firn/table/rewrite"
	"github.com/firnlog/firn/table/upsert"
)

// keyLostEnd is the table property that records, for each partition, the highest end offset of any exported range that
// the log later lost.
const keyLostEnd = "firn.lost-end"

// Erasure selects the records to remove from a table.
type Erasure struct {
	ID string
	// Ends holds each partition's high watermark at OrderedMs, the time in Unix milliseconds at which the erasure was
	// requested. Later records are kept.
	Ends      []int64
	OrderedMs int64
	// Epochs are the leader epochs at OrderedMs, by partition.
	Epochs map[int32]int32
	// Selects reports whether a record is to be erased. key is either the record's raw key or the decoded form that a
	// table stores (see TableKeys). Selects is called concurrently.
	Selects func(partition int32, offset int64, key []byte) bool
	// Values, if set, takes the place of Selects and IsOther.
	Values *Values
	// IsOther reports whether a selected row belongs to another record than the one that was erased at its offset. It is
	// called concurrently, only for offsets that the table may have used twice, and may be nil.
	IsOther func(partition int32, offset, timestampMs int64, key []byte) bool
}

// erasing holds the state of one call of Export.Erase.
type erasing struct {
	*Export
	Erasure
	last      *Plan
	lost      Marks
	epochEnds map[int32]epochs.End // the end offsets of the leader epochs in Erasure.Epochs, by partition

	// For Values: whether a data file was read, and whether a row or dead letter that could not be decoded was kept.
	examined, undecoded atomic.Bool

	mu sync.Mutex // guards the field below
	// The misfit counts of the erased rows, to remove from the table's totals, by file path.
	cleared map[string][]columns.Misfit
}

// Erase removes the selected records from the table of request's topic. It deletes their rows and dead letters, and
// also all earlier snapshots, uncommitted files and old object versions, which may contain them. The records must
// already be erased from the Source. Erase can be retried, and returns the number of rows and dead letters removed by
// all attempts.
func (e *Export) Erase(ctx context.Context, request Request, erasure Erasure) (rows int64, err error) {
	if last, _, err := e.Table.Last(ctx); last == nil {
		return 0, err
	}
	x := &erasing{Export: e, Erasure: erasure, cleared: map[string][]columns.Misfit{}}
	if x.last, err = e.Table.committed(); err != nil {
		return 0, err
	}
	request.ContinueAfter = "" // only an export moves the table to a recreated topic
	if err := e.accept(x.last, request); errors.Is(err, ErrOtherTopic) {
		return 0, nil
	} else if err != nil {
		return 0, err
	}
	if e.Table.SelfMaintained {
		return 0, errors.New("S3 Tables does not let firn delete a table's files: set firn.export.table= for the topic, " +
			"and delete the rows or the table with another engine")
	}
	if err := e.Table.protectFiles(ctx, request.Layout.Properties); err != nil {
		return 0, err
	}
	if err := x.findLost(ctx); err != nil {
		return 0, err
	}
	dead := append(earlierTopics(e.Table.loaded), request.TopicID.Hex())
	letters, err := x.countDeadLetters(ctx, dead)
	if err != nil {
		return 0, err
	}
	rows, err = maintain.Erase(ctx, e.Table.Catalog, maintain.Erasure{
		ID: erasure.ID, OtherRows: letters, Filter: x.filter, Abandon: e.Table.abandon, Summary: wholePosition,
		Amend: x.clearMarks,
	})
	if err != nil {
		return 0, err
	}
	if err := x.filterDeadLetters(ctx, dead); err != nil {
		return 0, err
	}
	if err := e.Table.forgetRemovals(ctx); err != nil {
		return 0, err
	}
	if t := e.Table; rows > 0 && valuesIn(MisfitsOf(t.loaded)) > 0 { // make the next repair recount the misfits
		if _, err := iceberg.WithProperties(ctx, t.Catalog, t.loaded, map[string]string{keyRepaired: ""}); err != nil {
			return 0, err
		}
	}
	if err := e.Table.purgeVersions(ctx); err != nil {
		return 0, err
	}
	x.reportUnreached()
	return rows, nil
}

// ReusesOffsets reports whether a table may have several rows at one offset, because it has rows of an earlier topic or
// of records that the log has lost.
func ReusesOffsets(table *iceberg.Table) bool { return table.Properties[keyLostEnd] != "" }

// lostEnds returns, for each partition, the end of the highest exported range that the log has lost. It combines the
// table's keyLostEnd property with the newly found ranges in diverged.
func lostEnds(table *iceberg.Table, diverged []Range) (ends Marks) {
	_ = ends.UnmarshalText([]byte(table.Properties[keyLostEnd])) // on an error, the entries parsed so far are kept
	for _, r := range diverged {
		ends[r.Partition] = Mark{Offset: max(ends[r.Partition].Offset, r.To), Epoch: noEpoch}
	}
	return ends
}

func (x *erasing) findLost(ctx context.Context) error {
	marks, histories := x.last.marks(x.last.TopicID)
	found, err := x.compare(ctx, marks, histories)
	x.lost = lostEnds(x.Table.loaded, found.lost)
	if err == nil && x.Lineage != nil {
		x.epochEnds, err = x.Lineage.EpochEnds(ctx, x.Epochs)
	}
	return err
}

// covers reports whether a record is older than the erasure. If the log has lost records, timestamps are compared too:
// a lost record can predate the erasure although its offset is above Ends, and a record that reuses a lost offset can
// be newer although its offset is below Ends.
func (x *erasing) covers(partition int32, offset, timestampMs int64) bool {
	if end, known := x.epochEnds[partition]; known && offset >= end.EndOffset && timestampMs >= x.OrderedMs {
		return false
	}
	return partition >= 0 && int(partition) < len(x.Ends) && offset < x.Ends[partition] ||
		offset < x.lost[partition].Offset && timestampMs < x.OrderedMs
}

// selects reports whether an erasure by key or offset removes a record that it covers.
func (x *erasing) selects(partition int32, offset, timestampMs int64, key []byte) bool {
	return x.Selects(partition, offset, key) &&
		(offset >= x.lost[partition].Offset || x.IsOther == nil || !x.IsOther(partition, offset, timestampMs, key))
}

// filter rewrites a data file without the erased rows, if it contains any. It returns their number and the replacement
// files. It implements maintain.Erasure.Filter.
func (x *erasing) filter(ctx context.Context, table *iceberg.Table, file iceberg.DataFile, deletes []iceberg.DataFile) (
	int64, []iceberg.DataFile, error,
) {
	erased, err := x.findRows(ctx, table, &file)
	if err != nil || erased.Len() == 0 {
		return 0, nil, err
	}
	omitted, err := rewrite.Deleted(ctx, table.Storage, &file, deletes)
	if err != nil {
		return 0, nil, err
	}
	if x.last.Layout.Upserts() && len(MisfitsOf(table)) > 0 {
		cleared, err := upsert.ClearedBy(ctx, table, &file, *x.last.Columns.Of(columns.Headers),
			func(row int64) bool { return erased.Has(row) && !omitted.Has(row) })
		if err != nil {
			return 0, nil, err
		}
		x.mu.Lock()
		x.cleared[file.Path] = cleared
		x.mu.Unlock()
	}
	for row := range file.Rows {
		if erased.Has(row) {
			omitted.Add(row)
		}
	}
	rest, err := rewrite.Rewriter{
		FS: x.FS, Scratch: x.Scratch, Compression: x.last.Layout.compressionIn(x.Table),
		Prefix: table.NamePrefix() + "erased-",
	}.Without(ctx, table, []iceberg.DataFile{file},
		func(context.Context, *iceberg.DataFile) (*rewrite.Positions, error) { return omitted, nil })
	return erased.Len(), rest, err
}

// clearMarks amends change to remove the erased rows' misfits from the table's counts. It implements
// maintain.Erasure.Amend.
func (x *erasing) clearMarks(change *iceberg.Change, table *iceberg.Table) {
	x.mu.Lock()
	defer x.mu.Unlock()
	for _, file := range change.Remove {
		if cleared := x.cleared[file.Path]; len(cleared) > 0 {
			addMisfits(change, table, cleared)
		}
	}
}

// findRows returns the positions of the rows to erase in a data file. It reads only the columns that it needs.
func (x *erasing) findRows(ctx context.Context, table *iceberg.Table, file *iceberg.DataFile) (
	*rewrite.Positions, error,
) {
	found := &rewrite.Positions{}
	if len(x.last.Columns) == 0 { // no record was exported, so the file is another writer's
		return found, nil
	}
	var schema columns.Schema
	for _, part := range []columns.Part{columns.Partition, columns.Offset, columns.Key, columns.Time, columns.Headers} {
		column := *x.last.Columns.Of(part)
		column.Required = false
		schema = append(schema, column)
	}
	r, err := rewrite.Open(ctx, table.Storage, file, schema)
	if err != nil {
		return nil, err
	}
	defer r.Close()
	for leaf, column := range schema[:3] {
		if !r.Has(leaf) {
			return nil, fmt.Errorf("%s lacks the column %s, so its rows cannot be identified", file.Path, column.Name)
		}
	}
	var values *rowMatcher
	if x.Values != nil {
		if values, err = x.newRowMatcher(ctx, table, file); err != nil {
			return nil, err
		}
		defer values.reader.Close()
	}
	var cells [4]rewrite.Scalar
	scratch := columns.NewRows(schema, "")
	for row := range file.Rows {
		for leaf := range cells {
			if cells[leaf], err = r.Scalar(row, leaf); err != nil {
				return nil, err
			}
		}
		partition, offset, key, micros := int32(cells[0].Number), cells[1], cells[2].Bytes, cells[3]
		timestampMs, erased := micros.Number/1000, false
		if micros.Null {
			timestampMs = columns.NoTimestamp
		}
		switch {
		case offset.Null || !x.covers(partition, offset.Number, timestampMs):
		case values != nil:
			erased, err = values.matches(row, partition, offset.Number, timestampMs)
		case x.selects(partition, offset.Number, timestampMs, key):
			erased = true
		case x.last.Layout.Schema == SchemaRegistry:
			key, err = qualifiedKey(r, row, key, scratch)
			erased = key != nil && x.selects(partition, offset.Number, timestampMs, key)
		}
		if err != nil {
			return nil, err
		}
		if erased {
			found.Add(row)
		}
	}
	return found, nil
}

// wholePosition returns snapshot summary properties that record the export position of every partition, so that the
// position survives the removal of earlier snapshots. It returns nil if nothing was exported yet.
func wholePosition(table *iceberg.Table) (map[string]string, error) {
	switch p, _, err := positionOf(table); {
	case err != nil:
		return nil, err
	case p.plan != "":
		return carryMisfits(p.values(), table), nil
	case table.Properties[keyPlan] != "":
		return nil, errors.New("the table was rolled back to before its first export, and has not been written since")
	}
	return nil, nil
}

// abandon drops the table's uncommitted plans, and returns the paths of the files that firn has written for the table.
// It lists the files first, so each one belongs to a plan that is committed or dropped. It implements
// maintain.Erasure.Abandon.
func (t *Table) abandon(ctx context.Context) (paths []string, err error) {
	data, dataErr := t.list(ctx, "data/")
	metadata, metadataErr := t.list(ctx, "metadata/")
	work, workErr := t.list(ctx, workPrefix)
	if err := errors.Join(dataErr, metadataErr, workErr); err != nil {
		return nil, err
	}
	own, shared, err := t.dropAll(ctx, work)
	if err != nil {
		return nil, err
	}
	// A catalog may give several tables the same location, and a file's name identifies only its plan. In a shared
	// location, therefore, include only the plans known to belong to this table.
	shared = !t.loaded.InDirectory && (shared || slices.ContainsFunc(metadata, t.loaded.MayBeOfOther))
	for _, key := range slices.Concat(data, metadata, work) {
		if plan := planOfKey(key); t.loaded.Named(key) || plan != "" && (!shared || own[plan]) {
			paths = append(paths, t.loaded.Storage.Path(key))
		}
	}
	return paths, nil
}

// dropAll drops this table's open plans among the object keys in work. own holds the ids of the plans that are known to
// belong to this table. shared is true if another table has a plan in the same location.
func (t *Table) dropAll(ctx context.Context, work []string) (own map[string]bool, shared bool, err error) {
	owners := map[string]string{}
	for _, key := range work {
		if note, ok := strings.CutPrefix(key, droppedPrefix); ok {
			var owner string
			_, plan, _ := strings.Cut(note, "-")
			_, err = t.ledger().read(ctx, key, &owner)
			owners[plan] = owner
		} else if strings.HasPrefix(key, openPlanPrefix) {
			var open *Plan
			if open, err = t.openPlan(ctx, key); open != nil {
				owners[open.ID] = open.Table.UUID
				if open.Table.UUID == t.loaded.UUID {
					err = t.drop(ctx, open)
				}
			}
		}
		if err != nil {
			return nil, false, err
		}
	}
	own = map[string]bool{}
	for plan, owner := range owners {
		own[plan], shared = owner == t.loaded.UUID, shared || owner != t.loaded.UUID
	}
	for _, s := range t.loaded.Snapshots {
		own[s.Summary[keyPlan]] = true
	}
	return own, shared, nil
}

// planOfKey returns the plan id in the object key of a data file or receipt, or "".
func planOfKey(key string) (id string) {
	const idDigits = 32
	if rest, ok := strings.CutPrefix(key, workPrefix); ok {
		id, _, _ = strings.Cut(rest, "/")
	} else if rest, ok := strings.CutPrefix(key, "data/"); ok {
		id, _, _ = strings.Cut(rest, "-")
	}
	if len(id) != idDigits || strings.Trim(id, "0123456789abcdef") != "" {
		return ""
	}
	return id
}
