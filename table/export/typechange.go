package export

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strconv"
	"sync"

	"github.com/firnlog/firn/table/columns"
	"github.com/firnlog/firn/table/datafile"
	"github.com/firnlog/firn/table/iceberg"
	"github.com/firnlog/firn/table/rewrite"
)

// The values of Layout.TypeChanges. An empty value, as in a stored layout without type_changes, means TypesOther.
const (
	TypesRewrite = "rewrite"
	TypesAdd     = "add"
	TypesOther   = "other"
	// typesOwners is the default for a table that another program created. It adds columns like TypesAdd, but because the
	// user did not choose it, a field with several columns is still reported as a misfit.
	typesOwners = "owner"
)

// defaultRewriteBytes is the default of Layout.RewriteMaxBytes. Rewriting this much data takes a few minutes, during
// which the table gets no new rows.
const defaultRewriteBytes = 10 << 30

// maxRounds limits the rounds in which columns are adapted to the same records. Each round handles the values that
// still do not fit.
const maxRounds = 8

// followsValues reports whether columns are widened or added for values that do not fit.
func (l Layout) followsValues() bool {
	return l.Schema != SchemaRaw && slices.Contains([]string{TypesRewrite, TypesAdd, typesOwners}, l.TypeChanges)
}

func (l Layout) rewriteBytes() int64 {
	if most, err := strconv.ParseInt(l.RewriteMaxBytes, 10, 64); err == nil {
		return most
	}
	return defaultRewriteBytes
}

// rewritable is like liveFilesAfter, but enforces the layout's rewrite limit. If the files exceed it in total,
// rewritable sets obstacle and returns only some of them.
func (l Layout) rewritable(ctx context.Context, table *iceberg.Table, after int64,
	wanted func(*iceberg.DataFile) bool,
) (liveFiles, error) {
	size, most := int64(0), l.rewriteBytes()
	live, err := liveFilesAfter(ctx, table, after, func(f *iceberg.DataFile) bool {
		if !wanted(f) {
			return false
		}
		size += f.Size
		return size <= most
	})
	live.obstacle = cmp.Or(live.obstacle, l.exceedsRewrite(size))
	return live, err
}

// exceedsRewrite returns an explanation if size exceeds the layout's rewrite limit, and "" otherwise.
func (l Layout) exceedsRewrite(size int64) string {
	if size <= l.rewriteBytes() {
		return ""
	}
	return fmt.Sprintf("the files have %d bytes, more than --rewrite-max-bytes %d", size, l.rewriteBytes())
}

// dataBytes returns the total size of a table's data files according to the current snapshot's summary. It returns 0 if
// the summary lacks the size or the table has delete files.
func dataBytes(table *iceberg.Table) (size int64) {
	if s := table.Current(); s != nil && s.Summary["total-delete-files"] == "0" {
		size, _ = strconv.ParseInt(s.Summary["total-files-size"], 10, 64) // the summary may omit the total
	}
	return size
}

// followSample widens or adds columns so that the plan's sampled records fit, rewriting the table's files if necessary.
// It must be called before the plan is begun.
func (e *Export) followSample(ctx context.Context, plan *Plan) error {
	seen := plan.seen
	plan.seen = nil
	if seen == nil || e.Table == nil || !plan.Layout.followsValues() {
		return nil
	}
	for range maxRounds {
		var failure error
		needs := sync.OnceValue(func() (needs columns.Needs) {
			needs, failure = e.rejected(ctx, plan, seen.glances)
			return needs
		})
		followed, err := e.follow(ctx, plan, seen, columns.Evidence{Needs: needs, ByValue: seen.MayOutgrow(plan.Columns)})
		if err = errors.Join(err, failure); err != nil {
			return err
		}
		if reflect.DeepEqual(followed, plan.Columns) {
			break
		}
		plan.Columns = followed
	}
	return e.replaceColumns(ctx, plan)
}

// follow returns the plan's columns, widened or extended to fit the schemas in seen and the values in evidence. It does
// not change the table.
func (e *Export) follow(ctx context.Context, plan *Plan, seen *sampled, evidence columns.Evidence) (
	followed columns.Schema, failure error,
) {
	table := e.Table.loaded
	evidence.Versions, evidence.Fixed = seen.versions(plan), plan.Layout.Types
	evidence.MayChange = func(wider columns.Column) bool {
		if !needsReplacing(table, &wider) {
			return true
		}
		reason, err := whyKept(ctx, table, plan, seen, wider)
		failure = errors.Join(failure, err)
		if reason != "" {
			e.note("the column %s cannot become %s, because %s", pathOf(plan.Columns, wider.ID), datafile.TypeOf(&wider),
				reason)
		}
		return reason == "" && err == nil
	}
	followed = e.Table.withAllowedNames(plan.Columns.Follow(evidence, e.Table.takenNames()...))
	known := map[string]bool{}
	for _, place := range plan.Columns.Places() {
		known[place.Path] = true
	}
	end := 0 // the leaf index after the last reported column, used to skip its children
	for _, place := range followed.Places() {
		if failure == nil && !known[place.Path] && place.First >= end {
			end = place.End
			e.note("the new column %s (%s) takes the values of the field %s: its earlier column has only those that fit, so "+
				"queries must read both", place.Path, datafile.TypeOf(place.Column), place.Field)
		}
	}
	return followed, failure
}

func pathOf(schema columns.Schema, id int) string {
	places := schema.Places()
	return places[slices.IndexFunc(places, func(p columns.Place) bool { return p.ID == id })].Path
}

// needsReplacing reports whether the table's column with the same id has a type that Iceberg cannot promote to column's
// type.
func needsReplacing(table *iceberg.Table, column *columns.Column) bool {
	if table == nil || column.ID == 0 || column.Holds != "" {
		return false
	}
	has := table.Schema().ByID(column.ID)
	return has != nil && !iceberg.Holds(datafile.TypeOf(column), has.Type)
}

// whyKept returns why a column cannot be replaced with a wider one, or "".
func whyKept(ctx context.Context, table *iceberg.Table, plan *Plan, seen *sampled, wider columns.Column) (
	string, error,
) {
	switch {
	case plan.Layout.TypeChanges == typesOwners:
		return "firn has not created the table", nil
	case plan.Layout.TypeChanges != TypesRewrite:
		return "the table has --type-changes " + plan.Layout.TypeChanges, nil
	case wider.Owned || wider.NotNull:
		return "the table's owner has defined it", nil
	case table.RefersTo(wider.ID):
		return "the table is partitioned, sorted or identified by it", nil
	case plan.Layout.Upserts() && seen.isKey(plan.Columns, wider.ID):
		return "it is part of the key", nil
	}
	for name, ref := range table.Refs {
		if ref.Type == iceberg.Branch && name != iceberg.Main {
			return "the table has the branch " + name, nil
		}
	}
	for s := range table.Ancestors() {
		if !s.ByFirn() && s.Summary["operation"] == "append" {
			return "another writer adds rows to the table", nil
		}
	}
	if reason := plan.Layout.exceedsRewrite(dataBytes(table)); reason != "" {
		return reason, nil
	}
	files, err := plan.Layout.rewritable(ctx, table, 0, anyFile)
	if err != nil || files.obstacle != "" {
		return files.obstacle, err
	}
	if err = rewrite.CheckExact(ctx, table, wider, files.data, files.deletes); errors.Is(err, rewrite.ErrInexact) {
		return rewrite.ErrInexact.Error(), nil
	}
	return "", err
}

// replaceColumns applies the plan's type changes that need new Iceberg field ids. It rewrites all data files, commits
// them together with the new schema, and sets the new ids in the plan.
func (e *Export) replaceColumns(ctx context.Context, plan *Plan) error {
	table := e.Table.loaded
	places := slices.DeleteFunc(plan.Columns.Places(), func(p columns.Place) bool {
		return len(p.Children) > 0 || !needsReplacing(table, p.Column)
	})
	if len(places) == 0 {
		return nil
	}
	var wider []columns.Column
	for _, p := range places {
		wider = append(wider, *p.Column)
		e.note("changing the column %s from %s to %s, and rewriting the table's files", p.Path,
			table.Schema().ByID(p.ID).Type, datafile.TypeOf(p.Column))
	}
	next, ids, err := rewrite.Replace(table, wider...)
	if err != nil {
		return err
	}
	for _, p := range places {
		p.ID = ids[p.ID]
	}
	files, err := liveFilesOf(ctx, table)
	if err != nil {
		return err
	}
	properties := plan.options()
	properties[rewrite.KeyReplaced] = next.Properties[rewrite.KeyReplaced]
	err = e.replaceFiles(ctx, plan, replacement{
		table: next, live: files, inputs: files.data, repair: plan.newRepair(),
		change: iceberg.Change{Schema: next.Schema(), Properties: properties},
	})
	if err != nil {
		return fmt.Errorf("change the type of the column %s (--type-changes add uses a new column instead): %w",
			places[0].Path, err)
	}
	return nil
}

// convertRolledBack handles a rollback to a snapshot from before a column was replaced with one of a wider type. It
// rewrites the old data files, in which readers would otherwise see that column as null.
func (e *Export) convertRolledBack(ctx context.Context, last *Plan) error {
	t := e.Table
	if t == nil || last == nil || t.loaded.Current() == nil || t.loaded.Current().ID == t.converted {
		return nil
	}
	replaced, err := rewrite.ReplacedIn(t.loaded)
	if err != nil || replaced.Sequence == 0 {
		return err
	}
	if err := checkNotRewrittenByOther(ctx, t.loaded, replaced.Sequence); err != nil {
		return err
	}
	list, err := t.loaded.Storage.Manifests(ctx, t.loaded.Current())
	if !slices.ContainsFunc(list, func(m iceberg.Manifest) bool {
		return m.Content == 0 && m.LiveFiles() > 0 && m.MinSequenceNumber < replaced.Sequence
	}) {
		return err
	}
	files, err := liveFilesOf(ctx, t.loaded)
	if err != nil {
		return err
	}
	r := replacement{table: t.loaded, live: files, inputs: files.where(func(f *iceberg.DataFile) bool {
		return f.SequenceNumber < replaced.Sequence
	})}
	if len(r.inputs) == 0 {
		t.converted = t.loaded.Current().ID
		return nil
	}
	if len(r.inputs) == len(files.data) { // a repair of only some files would not count all misfits
		r.repair = last.newRepair()
	}
	e.note("the table was rolled back to before a column changed its type: rewriting its files again")
	if err := e.replaceFiles(ctx, last, r); err != nil {
		return fmt.Errorf("the table was rolled back to before a column changed its type, and rewriting its files failed "+
			"(if that persists, set it to a snapshot after the change): %w", err)
	}
	return nil
}

// checkNotRewrittenByOther fails if another engine has rewritten data files older than sequence, the sequence number at
// which a column was replaced. That engine would have read the column as null, and so lost its values.
func checkNotRewrittenByOther(ctx context.Context, table *iceberg.Table, sequence int64) error {
	var suspects []*iceberg.Snapshot
	for s := range table.Ancestors() {
		switch {
		case s.SequenceNumber < sequence:
			return checkKeptFiles(ctx, table, suspects, sequence)
		case s.Summary[keyReplacement] != "":
			return nil
		case !s.ByFirn() && s.Summary["operation"] != "append" && s.Summary["operation"] != "delete":
			suspects = append(suspects, s)
		}
	}
	return nil
}

// checkKeptFiles returns an error if any of the snapshots has removed a data file whose sequence number is below
// sequence. The error advises a rollback to before the oldest such snapshot.
func checkKeptFiles(ctx context.Context, table *iceberg.Table, snapshots []*iceberg.Snapshot, sequence int64) error {
	for _, s := range slices.Backward(snapshots) {
		before, beforeErr := table.Files(ctx, table.Parent(s))
		after, err := table.Files(ctx, s)
		if err = errors.Join(beforeErr, err); err != nil {
			return err
		}
		kept := map[string]bool{}
		for i := range after {
			kept[after[i].Path] = true
		}
		if slices.ContainsFunc(before, func(f iceberg.DataFile) bool {
			return f.Content == iceberg.Data && f.SequenceNumber < sequence && !kept[f.Path]
		}) {
			return fmt.Errorf("the table was rolled back to before a column changed its type, and another engine has then "+
				"rewritten files without that column's values: roll it back to snapshot %d before that expires, and run "+
				"the export before the other engine", table.Parent(s).ID)
		}
	}
	return nil
}

// hasReplacedColumn reports whether the plan uses a field id that a type change has since replaced. Readers would not
// find that column in the plan's files.
func hasReplacedColumn(table *iceberg.Table, plan *Plan) bool {
	replaced, _ := rewrite.ReplacedIn(table) // convertRolledBack reports the error
	return replaced.Sequence > 0 &&
		slices.ContainsFunc(plan.Columns.Places(), func(p columns.Place) bool { return replaced.Has(p.ID) })
}
