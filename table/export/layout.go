package export

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"strings"

	"github.com/firnlog/firn/broker/record/selector"
	"github.com/firnlog/firn/internal/query/records"
	"github.com/firnlog/firn/internal/tableoption"
	"github.com/firnlog/firn/table/columns"
	"github.com/firnlog/firn/table/iceberg"
)

// Layout holds the options that control how a topic is exported. In a request, an empty field keeps the destination's
// previous value.
type Layout struct {
	Schema      string       `json:"schema"`          // SchemaRaw, SchemaInfer, SchemaConnect or SchemaRegistry
	PartitionBy string       `json:"partition_by"`    // ByNothing, ByDay or another tableoption.Partitioning
	Bytes       columns.Type `json:"bytes,omitempty"` // key and value type; empty to infer it
	Compression string       `json:"compression"`
	// ChoseZstd is true once the user has explicitly requested zstd for an Iceberg table. Otherwise zstd is only the
	// default, and the table's codec property takes precedence.
	ChoseZstd bool `json:"chose_zstd,omitempty"`
	// Types are the types that the user has declared, by field. A request adds to those of the table.
	Types map[string]columns.Type `json:"types,omitempty"`
	// Maintain is "false" if firn must leave the maintenance of an Iceberg table to another program.
	Maintain string `json:"maintain,omitempty"`
	// ModeAppend, ModeUpsert or ModeDebezium; in a stored layout, empty means ModeAppend.
	Mode string `json:"mode,omitempty"`
	// Deletes selects how upserts remove rows: DeletesPosition writes position delete files, and DeletesRewrite rewrites
	// the data files. If it is empty, the table's properties decide.
	Deletes string `json:"deletes,omitempty"`
	// NamedRegistry is true once the user has named a schema registry for a run. Later runs must then not default to the
	// cluster's built-in registry.
	NamedRegistry bool `json:"named_registry,omitempty"`
	// TimeOfDay is "text" to store time-of-day fields as strings, and "time" to give them that type. See Plan.timesAsText
	// for the default.
	TimeOfDay string `json:"time_of_day,omitempty"`
	// MaxMisfits is the number of misfits that the user accepts. Empty means 0, and -1 means no limit.
	MaxMisfits string `json:"max_misfits,omitempty"`
	// FillDefaults applies when a Debezium source adds a column with a default value. If it is "false", existing rows stay
	// null in that column instead of getting the default.
	FillDefaults string `json:"fill_defaults,omitempty"`
	// TypeChanges is the policy for values that no longer fit their column's type. RewriteMaxBytes limits the total size
	// of the data files that are rewritten for such a change.
	TypeChanges     string `json:"type_changes,omitempty"`
	RewriteMaxBytes string `json:"rewrite_max_bytes,omitempty"`
	// Window restricts the export to a range of record timestamps. It cannot be changed later, because the export position
	// has already moved past the records outside it.
	Window records.Window `json:"window,omitzero"`
	// Where is a CEL expression that selects the records. Like Window, it cannot be changed later.
	Where string `json:"where,omitempty"`
	// KeyEncoding and Decode say how Where sees keys and values, and cannot be changed either. They do not affect the
	// columns. In a stored layout, they are empty if they have their defaults.
	KeyEncoding records.KeyEncoding `json:"key_encoding,omitempty"`
	Decode      selector.Decoding   `json:"decode,omitempty"`
	// Exclude lists the fields that are left out, as tableoption.ParseExclusions returns them. ExcludeAliases are the
	// paths that those fields have in other versions of their schemas.
	Exclude        []string `json:"exclude,omitempty"`
	ExcludeAliases []string `json:"exclude_aliases,omitempty"`
	// ExcludeNumbers has the Protobuf numbers of those fields, which reveal a rename even if the registry no longer has
	// the earlier schema.
	ExcludeNumbers columns.Schema `json:"exclude_numbers,omitempty"`
	// Properties are Iceberg table properties to set; an empty value removes the property. They are not stored with the
	// layout, so later runs do not undo changes that other programs make to them.
	Properties map[string]string `json:"-"`
}

// Values of Layout.Schema, Layout.PartitionBy, Layout.Mode and Layout.Deletes.
const (
	SchemaRaw   = "raw"
	SchemaInfer = "infer"
	ByNothing   = "none"
	ByDay       = "day"

	SchemaConnect   = "connect"
	SchemaRegistry  = "registry"
	ModeAppend      = "append"
	ModeUpsert      = "upsert"
	ModeDebezium    = "debezium"
	DeletesPosition = "position"
	DeletesRewrite  = "rewrite"
)

// timeAsText is the value of Layout.TimeOfDay that stores time-of-day fields as strings.
const timeAsText = "text"

// words returns pointers to the plain string options, by tableoption name.
func (l *Layout) words() map[string]*string {
	return map[string]*string{
		tableoption.Schema: &l.Schema, tableoption.Mode: &l.Mode, tableoption.Deletes: &l.Deletes,
		tableoption.Compression: &l.Compression, tableoption.Maintain: &l.Maintain, tableoption.TimeOfDay: &l.TimeOfDay,
		tableoption.MaxMisfits: &l.MaxMisfits, tableoption.FillDefaults: &l.FillDefaults,
		tableoption.TypeChanges: &l.TypeChanges, tableoption.RewriteMaxBytes: &l.RewriteMaxBytes,
	}
}

// Set sets the option with the given tableoption name. The caller must have validated the value.
func (l *Layout) Set(option, value string) (err error) {
	switch option {
	case tableoption.PartitionBy:
		var terms tableoption.Partitioning
		terms, err = tableoption.ParsePartitioning(value)
		l.PartitionBy = terms.String()
	case tableoption.Types:
		l.Types, err = columns.ParseTypes(value)
	case tableoption.Exclude:
		l.Exclude, err = tableoption.ParseExclusions(value)
	case tableoption.Properties:
		l.Properties, err = tableoption.ParseProperties(value)
	case tableoption.Bytes:
		l.Bytes = map[string]columns.Type{"text": columns.String, "binary": columns.Binary}[value]
	default:
		word, known := l.words()[option]
		if !known {
			return fmt.Errorf("the table option %s is unknown", option)
		}
		*word = value
	}
	return err
}

// or returns the layout with its unset options, except Properties, taken from before. The Types of both are merged.
func (l Layout) or(before Layout) Layout {
	earlier := before.words()
	for option, word := range l.words() {
		*word = cmp.Or(*word, *earlier[option])
	}
	added := l.Types
	l.Types = before.Types
	if len(added) > 0 {
		l.Types = map[string]columns.Type{}
		maps.Copy(l.Types, before.Types)
		maps.Copy(l.Types, added)
	}
	l.PartitionBy, l.Bytes = cmp.Or(l.PartitionBy, before.PartitionBy), cmp.Or(l.Bytes, before.Bytes)
	l.Window, l.Where = cmp.Or(l.Window, before.Window), cmp.Or(l.Where, before.Where)
	if l.KeyEncoding = cmp.Or(l.KeyEncoding, before.KeyEncoding); l.KeyEncoding.IsText() {
		l.KeyEncoding = ""
	}
	if l.Decode = cmp.Or(l.Decode, before.Decode); l.Decode == selector.DecodeAuto || l.Decode == selector.DecodeAll {
		l.Decode = ""
	}
	l.ExcludeAliases, l.ExcludeNumbers = before.ExcludeAliases, before.ExcludeNumbers
	if !l.excludes() {
		l.Exclude = before.Exclude
	}
	l.NamedRegistry, l.ChoseZstd = l.NamedRegistry || before.NamedRegistry, l.ChoseZstd || before.ChoseZstd
	return l
}

// stored encodes the layout as Iceberg table properties.
func (l Layout) stored() map[string]string {
	text, _ := json.Marshal(l) // it cannot fail
	return map[string]string{keyLayout: string(text)}
}

func layoutOf(table *iceberg.Table) (layout Layout) {
	_ = json.Unmarshal([]byte(table.Properties[keyLayout]), &layout) // a corrupt layout is reported by the next run
	return layout
}

// restoreOptions handles a table that has keyOptions, but whose layout has lost its type_changes. It copies the missing
// options into last and the table's layout. It also clears keyRepaired, because the writer that dropped them counted no
// misfits.
func (t *Table) restoreOptions(ctx context.Context, last *Plan) error {
	if t == nil || last == nil || t.loaded.Properties[keyOptions] == "" || layoutOf(t.loaded).TypeChanges != "" {
		return nil
	}
	var before Layout
	if err := json.Unmarshal([]byte(t.loaded.Properties[keyOptions]), &before); err != nil {
		return fmt.Errorf("the table's property %s is %w: %w", keyOptions, errDamaged, err)
	}
	last.Layout = last.Layout.or(before)
	properties := overlay(last.Layout.stored(), map[string]string{keyRepaired: ""})
	table, err := iceberg.WithProperties(ctx, t.Catalog, t.loaded, properties)
	if err == nil {
		t.loaded = table
	}
	return err
}

// remember stores a plan's layout and the user's properties in the table, even if the plan has nothing to commit. It
// does nothing if t is nil or no export has written to the table yet.
func (t *Table) remember(ctx context.Context, plan *Plan) error {
	if t == nil || t.loaded == nil || !IsOwn(t.loaded) {
		return nil
	}
	properties := plan.Layout.stored()
	maps.Copy(properties, plan.Layout.Properties)
	return t.setProperties(ctx, properties)
}

// protectFiles stores the requested table properties that control file deletion. It must come first in a run, because
// any other commit may delete files.
func (t *Table) protectFiles(ctx context.Context, requested map[string]string) error {
	if t == nil || t.loaded == nil || !IsOwn(t.loaded) {
		return nil
	}
	properties := map[string]string{}
	for _, name := range []string{
		iceberg.PropertyGC, iceberg.PropertyDeleteVersions, iceberg.PropertyPreviousVersions,
		iceberg.PropertyMaxSnapshotAge, iceberg.PropertyMinSnapshots,
	} {
		if value, set := requested[name]; set {
			properties[name] = value
		}
	}
	return t.setProperties(ctx, properties)
}

// setProperties sets table properties. A catalog deletes old metadata files even if gc.enabled is false, so in that
// case setProperties also turns off iceberg.PropertyDeleteVersions, unless properties sets it explicitly.
func (t *Table) setProperties(ctx context.Context, properties map[string]string) error {
	shares := t.loaded.SharesFiles()
	if gc, set := properties[iceberg.PropertyGC]; set {
		shares = gc != "" && !strings.EqualFold(gc, "true")
	}
	if _, chosen := properties[iceberg.PropertyDeleteVersions]; shares && !chosen && !t.loaded.InDirectory &&
		strings.EqualFold(t.loaded.Properties[iceberg.PropertyDeleteVersions], "true") {
		properties[iceberg.PropertyDeleteVersions] = "false"
	}
	table, err := iceberg.WithProperties(ctx, t.Catalog, t.loaded, properties)
	if err != nil {
		return fmt.Errorf("set the table's properties: %w", err)
	}
	t.loaded = table
	return nil
}
