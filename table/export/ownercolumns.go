package export

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/firnlog/firn/table/columns"
	"github.com/firnlog/firn/table/datafile"
	"github.com/firnlog/firn/table/iceberg"
	"github.com/firnlog/firn/table/typed"
)

// ownerColumns converts Iceberg fields that the table's owner, rather than firn, has created into columns that are not
// yet bound to record fields.
func ownerColumns(fields []iceberg.Field) (columns.Schema, error) {
	schema, err := datafile.Columns(fields)
	markOwned(schema)
	return schema, err
}

func markOwned(schema columns.Schema) {
	for i := range schema {
		c := &schema[i]
		c.Required, c.NotNull, c.Unbound, c.Owned = false, c.Required, true, true
		if c.Type == columns.Map {
			markOwned(c.Children[1:]) // skip the map's key, which stays required
		} else {
			markOwned(c.Children)
		}
	}
}

// bindFields prepares the fields of a sample for the plan's layout, and matches them to the columns that the table's
// owner has created.
func (p *Plan) bindFields(seen *sampled) {
	if p.timesAsText() {
		seen.fields = seen.fields.TimesAsText()
	}
	switch {
	case !slices.ContainsFunc(p.Columns.Places(), func(c columns.Place) bool { return c.Unbound }):
	case p.Layout.Schema == SchemaInfer:
		p.Columns = p.Columns.Bind(seen.Outline())
	default:
		p.Columns = p.Columns.Bind(seen.fields)
	}
}

// timesAsText reports whether time-of-day fields are stored as strings. By default they are, so that Spark can read the
// table, unless it already has a column of the type time.
func (p *Plan) timesAsText() bool {
	if p.Layout.TimeOfDay != "" {
		return p.Layout.TimeOfDay == timeAsText
	}
	return !slices.ContainsFunc(p.Columns.Places(), func(c columns.Place) bool { return c.Type == columns.TimeOfDay })
}

// neededFields returns the columns that a table must have for a plan. A plan without records keeps all existing
// columns.
func (p *Plan) neededFields(existing []iceberg.Field) []iceberg.Field {
	if len(p.Columns) > 0 {
		return wantedFields(p.Columns, existing)
	}
	wanted := wantedFields(matchColumns(p.tableColumns(), existing, false), existing)
	for _, f := range existing {
		if !slices.ContainsFunc(wanted, func(w iceberg.Field) bool { return w.ID == f.ID }) {
			wanted = append(wanted, f)
		}
	}
	return wanted
}

// checkRequired rejects a first plan if the table's required columns make a dead letter of every sampled record.
func (e *Export) checkRequired(ctx context.Context, last, plan *Plan, glances []glance) error {
	if len(last.Columns) > 0 || len(plan.Columns.NotNull()) == 0 {
		return nil
	}
	schemas, err := e.schemas(ctx, plan.Layout)
	if err != nil {
		return err
	}
	decoder, rows := plan.decoder(ctx, schemas), columns.NewRows(plan.Columns, plan.Topic)
	for _, g := range glances {
		for i := range g.records {
			event, reason := decoder.Decode(&g.records[i])
			if typed.EndsRun(reason) {
				return reason
			}
			if reason != nil || event.Record.Value == nil {
				continue
			}
			if reason = rows.Add(&event.Record); reason == nil {
				return nil
			}
			if err == nil && errors.Is(reason, columns.ErrRequired) {
				err = fmt.Errorf("the table accepts no sampled record (the first: %w): make the column optional, or give it "+
					"the name and type of a field", reason)
			}
		}
	}
	return err
}

// noteColumns warns about new columns that Spark cannot read or that needed another name, and about columns that no
// field fills. Call it before the plan begins. last may be nil.
func (e *Export) noteColumns(last, plan *Plan) {
	var before []columns.Place
	if last != nil {
		before = last.Columns.Places()
	}
	places := plan.Columns.Places()
	for _, c := range places {
		if c.Type == columns.TimeOfDay && c.ID == 0 &&
			!slices.ContainsFunc(before, func(b columns.Place) bool { return b.Path == c.Path }) {
			e.warn("the new column %s has the type time, so Spark cannot read the table: --time-of-day text stores such "+
				"fields as strings", c.Path)
		}
	}
	if len(places) == 0 || e.Table.fields() == nil {
		return
	}
	var unfilled []string
	filled := map[int]bool{}
	for _, c := range places {
		filled[c.ID] = filled[c.ID] || !c.Unbound
	}
	added := slices.DeleteFunc(slices.Clone(plan.Columns), func(c columns.Column) bool { return c.ID != 0 })
	for _, f := range e.Table.loaded.Schema().Sources() {
		if !filled[f.ID] {
			unfilled = append(unfilled, f.Name)
		}
		for _, c := range added {
			if c.Name != f.Name && strings.EqualFold(c.Field, f.Name) {
				e.warn("the field %s gets the new column %s, because the table's column %s (%s) cannot take it", c.Field,
					c.Name, f.Name, f.Type)
			}
		}
	}
	if len(before) == 0 && len(unfilled) > 0 {
		e.warn("no sampled field fills these columns of the table, so they stay null: %s", strings.Join(unfilled, ", "))
	}
}

func (e *Export) warn(format string, args ...any) {
	if e.Warn == nil {
		e.note(format, args...)
	} else {
		e.Warn(format, args...)
	}
}
