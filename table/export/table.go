package export

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/firnlog/firn/internal/buildinfo"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/table/columns"
	"github.com/firnlog/firn/table/iceberg"
)

// The table properties that store an export's options.
const (
	keyVersion = "firn.version"
	keyTopic   = "firn.topic"
	keyLayout  = "firn.layout"
	keyColumns = "firn.columns"
	// keyOptions is a copy of keyLayout that some tables have. It is only read; see restoreOptions.
	keyOptions = "firn.options"
)

// Table is an Iceberg table as a destination. The table itself records what is committed. Its directory _firn/ holds
// working state, such as the open plan and the upsert history, and the dead letters. A Table is not for concurrent use.
type Table struct {
	Catalog iceberg.Catalog
	// SelfMaintained means that the catalog's service maintains the table, so firn must not.
	SelfMaintained bool
	// Part is like Ledger.Part.
	Part *SplitRange
	// ASCIINames means that new columns must have ASCII names.
	ASCIINames bool
	// InheritsMisfits accepts the misfits of inferred columns that the table has from release 0.8 or earlier. They made a
	// managed table incomplete, but did not fail `firn export`.
	InheritsMisfits bool

	loaded  *iceberg.Table // nil until loaded, or if the table does not exist
	guessed bool           // true if the export position came from the table properties, not from a snapshot

	unstored unstored

	unsampled []Range // records that the next plan must include in its sample

	maintained time.Time // when maintenance last started
	newDay     bool      // true if a commit since the last maintenance was the first of its day

	ignored    []string // the unsupported properties in the last warning
	growing    bool     // true while warnOfGrowth has nothing new to say
	classKnown bool     // true once reportColdClass has seen the storage class of the table's files

	converted int64      // the id of a snapshot that convertRolledBack need not check again
	repaired  repairMark // the table's state after the last repair
}

// TablePlan is the part of a plan that only an Iceberg table needs.
type TablePlan struct {
	UUID     string `json:"uuid"`
	Previous string `json:"previous"` // the id of the plan before; empty for the first
	// PlannedMs is a time before the plan's end offsets were read, in Unix milliseconds, or 0 if it is not known. Upserts
	// use it to judge whether tombstones may have expired unread, so an upsert plan that may stop before the end of a log
	// keeps the previous plan's value.
	PlannedMs int64 `json:"planned_ms"`
	From      Marks `json:"from"` // the position before the plan, in the partitions that it advances
	Next      Marks `json:"next"` // the position after the plan, in all partitions
	// Diverged are the exported offset ranges whose records the log has since lost. The table keeps their rows.
	Diverged []Range `json:"diverged,omitempty"`
	// SpecID is the partition spec of the plan's files.
	SpecID int `json:"spec_id,omitempty"`

	awaitsPartitions bool  // true if Layout.PartitionBy has not been applied to the table yet
	compacted        int64 // the number of the plan's offsets that compaction removed before they were read
}

// IsOwn reports whether an export has written to a table.
func IsOwn(table *iceberg.Table) bool { return table.Properties[keyVersion] != "" }

// HasTopic reports whether a table's export position is in a topic.
func HasTopic(table *iceberg.Table, topic kafka.TopicID) bool {
	p, _, _ := positionOf(table) // the export reports a damaged position
	return cmp.Or(p.topicID, table.Properties[keyTopicID]) == topic.Hex()
}

// NextOf returns the offset at which a table's export of a topic continues in each partition. It is empty if the table
// has no valid position in that topic.
func NextOf(table *iceberg.Table, topic kafka.TopicID) map[int32]int64 {
	p, _, err := positionOf(table)
	if err != nil || p.topicID != topic.Hex() {
		return map[int32]int64{}
	}
	return p.next.offsets()
}

// Loaded returns the table as it was last seen, or nil if it has not been loaded or does not exist.
func (t *Table) Loaded() *iceberg.Table { return t.loaded }

func (t *Table) ledger() Ledger { return Ledger{Bucket: t.loaded.Storage.Bucket, Part: t.Part} }

// openPlanKey returns the object key of the uncommitted plan that follows the plan with the id previous. The key is
// predictable because a catalog's credentials may not allow listing objects.
func openPlanKey(previous string) string { return openPlanPrefix + cmp.Or(previous, "first") + ".json" }

// Last implements Destination. A committed plan is reconstructed from the table's metadata, so it has the export
// position, the layout and the current columns, but no splits.
func (t *Table) Last(ctx context.Context) (_ *Plan, committed bool, err error) {
	if t.loaded, err = t.Catalog.Load(ctx); errors.Is(err, iceberg.ErrNoTable) {
		return nil, false, nil
	} else if err != nil {
		return nil, false, err
	}
	if err := t.loaded.CheckNotRegistered(ctx); err != nil {
		return nil, false, err
	}
	last, err := t.committed()
	if err != nil || last == nil {
		return nil, false, err
	}
	open, err := t.openPlan(ctx, openPlanKey(last.ID))
	switch {
	case err != nil:
		return nil, false, err
	case open == nil:
		return last, true, nil
	case checkFit(t.loaded, open) != nil:
		return last, true, t.drop(ctx, open)
	}
	return open, false, nil
}

func (t *Table) openPlan(ctx context.Context, key string) (*Plan, error) {
	var plan Plan
	found, err := t.ledger().readPlan(ctx, key, &plan)
	if !found {
		return nil, err
	}
	if err = plan.check(); err == nil && (plan.Table == nil || openPlanKey(plan.Table.Previous) != key) {
		err = errors.New("it belongs to no table")
	}
	if err != nil {
		return nil, fmt.Errorf("plan %s is unusable: %w", t.loaded.Storage.Path(key), err)
	}
	return &plan, nil
}

// committed returns the table's stored export state as a Plan, or nil if firn has never written to the table.
func (t *Table) committed() (*Plan, error) {
	properties := t.loaded.Properties
	p, guessed, err := positionOf(t.loaded)
	t.guessed = guessed
	if err != nil || p.plan == "" && properties[keyVersion] == "" {
		return nil, err
	}
	version := properties[keyVersion]
	n, _ := strconv.Atoi(version)
	if n != Version && (n < windowVersion || n > encodingVersion) {
		return nil, fmt.Errorf("the table's property %s is %.20q, but release %s supports %d",
			keyVersion, version, buildinfo.Release, Version)
	}
	last := &Plan{
		Version: Version, Number: p.number, ID: p.plan, Topic: properties[keyTopic], TopicID: p.topicID,
		Partitions: p.partitions, Next: map[string]map[int32]int64{p.topicID: p.next.offsets()},
		Table: &TablePlan{UUID: t.loaded.UUID, PlannedMs: p.plannedMs, Next: p.next},
	}
	err = last.decodeLayoutAndColumns(properties)
	if err == nil && version == strconv.Itoa(exclusionVersion) && !last.Layout.excludes() {
		err = errors.New("it lacks the excluded fields")
	}
	if err == nil && n >= whereVersion && version != last.Layout.tableVersion() {
		err = errors.New("it lacks the expression")
	}
	if err != nil {
		return nil, fmt.Errorf("the table's property %s or %s is %w: %w", keyLayout, keyColumns, errDamaged, err)
	}
	var histories Histories
	if err := histories.UnmarshalText([]byte(properties[keyEpochs])); err != nil {
		return nil, fmt.Errorf("the table's property %s is %w: %w", keyEpochs, errDamaged, err)
	}
	last.Epochs = map[string]Histories{p.topicID: histories}
	if key := last.Columns.Of(columns.Key); last.Layout.Upserts() && key != nil && key.ID != 0 &&
		!slices.ContainsFunc(t.fields(), func(f iceberg.Field) bool { return f.ID == key.ID }) {
		return nil, fmt.Errorf("the table's column %s was dropped, so upserts cannot find the existing rows: export to "+
			"another table", key.Name)
	}
	last.Columns = adopt(matchColumns(last.Columns, t.fields(), false), t.fields())
	return last, t.readPartitioning(last)
}

// decodeLayoutAndColumns sets p.Layout and p.Columns from the properties of a table.
func (p *Plan) decodeLayoutAndColumns(properties map[string]string) error {
	if err := json.Unmarshal([]byte(properties[keyLayout]), &p.Layout); err != nil {
		return err
	}
	if err := json.Unmarshal([]byte(properties[keyColumns]), &p.Columns); err != nil {
		return err
	}
	if len(p.Columns) == 0 {
		return nil
	}
	return p.Columns.Check()
}

// fields returns the table's columns, or nil if t is nil or no table is loaded.
func (t *Table) fields() []iceberg.Field {
	if t == nil || t.loaded == nil {
		return nil
	}
	return t.loaded.Schema().Fields
}

// options returns the table properties that record the plan's format version, topic, layout and columns.
func (p *Plan) options() map[string]string {
	schema, _ := json.Marshal(p.Columns) // it cannot fail
	return overlay(p.Layout.stored(), map[string]string{
		keyVersion: p.Layout.tableVersion(), keyTopic: p.Topic, keyColumns: string(schema),
	})
}

// Begin implements Destination. It creates the table or adds columns first, so that no other writer can take the field
// ids that the plan's files will have.
func (t *Table) Begin(ctx context.Context, plan *Plan, pin json.RawMessage) error {
	definition := iceberg.Definition{Fields: wantedFields(plan.tableColumns(), nil), Properties: plan.options()}
	definition.Properties[keyInherited] = "0"
	makeOptional(definition.Fields, iceberg.Struct)
	if err := t.definePartitions(plan, &definition); err != nil {
		return err
	}
	table, err := iceberg.LoadOrCreate(ctx, t.Catalog, definition)
	if err != nil {
		return err
	}
	switch p, _, err := positionOf(table); {
	case err != nil:
		return err
	case p.plan != plan.Table.Previous:
		return errMoved
	case t.loaded == nil && (table.Properties[keyTopic] != plan.Topic ||
		table.Properties[keyLayout] != definition.Properties[keyLayout]):
		return fmt.Errorf("%w: it has just been created", errStale)
	}
	wanted := plan.neededFields(table.Schema().Fields)
	properties := overlay(adoptionProperties(table), plan.options())
	properties[keyInherited] = strconv.FormatInt(t.inherited(table), 10)
	if table, err = iceberg.EvolveSchema(ctx, t.Catalog, wanted, properties); err != nil {
		return err
	}
	if table, err = t.partition(ctx, table, definition.Partitions); err != nil {
		return err
	}
	t.loaded, plan.Table.SpecID = table, table.DefaultSpecID
	if err := t.remember(ctx, plan); err != nil {
		return err
	}
	plan.Table.UUID, plan.Columns = table.UUID, matchColumns(plan.Columns, t.fields(), false)
	if !hasIDs(plan.Columns) {
		return fmt.Errorf("%w: its columns have changed", errStale)
	}
	if err := t.dropForeign(ctx, plan); err != nil {
		return err
	}
	return t.ledger().begin(ctx, plan, pin, openPlanKey(plan.Table.Previous))
}

// adoptionProperties returns the properties that a table of another engine needs with firn's first commit, or nil.
// Iceberg keeps all metadata files by default, but an iceberg.Directory does not.
func adoptionProperties(table *iceberg.Table) map[string]string {
	_, chosen := table.Properties[iceberg.PropertyDeleteVersions]
	if chosen || IsOwn(table) || !table.InDirectory {
		return nil
	}
	return map[string]string{iceberg.PropertyDeleteVersions: "false"}
}

// dropForeign removes an uncommitted first plan left behind by an earlier table at the same location.
func (t *Table) dropForeign(ctx context.Context, plan *Plan) error {
	if plan.Table.Previous != "" {
		return nil
	}
	open, err := t.openPlan(ctx, openPlanKey(""))
	if open == nil || open.Table.UUID == plan.Table.UUID {
		return err
	}
	return t.drop(ctx, open)
}

// checkFit returns an error if the table has changed so that the files of an uncommitted plan must not be added to it.
// It does not check the export position.
func checkFit(table *iceberg.Table, plan *Plan) error {
	switch {
	case table.UUID != plan.Table.UUID:
		return fmt.Errorf("%w: it was dropped and recreated", errStale)
	case wasCommitted(table, plan.ID): // committed and then rolled back, so snapshot expiry will delete the plan's files
		return fmt.Errorf("%w: it was rolled back", errStale)
	case hasReplacedColumn(table, plan):
		return fmt.Errorf("%w: a column has changed its type", errStale)
	case table.DefaultSpecID != plan.Table.SpecID:
		return errRepartitioned
	}
	return nil
}

// Find returns the plan with the given id, or the newest plan if id is empty, and reports whether it is committed. It
// returns nil if the plan is neither in progress nor committed to the table's main branch.
func (t *Table) Find(ctx context.Context, id string) (_ *Plan, committed bool, err error) {
	last, committed, err := t.Last(ctx)
	switch {
	case err != nil || last == nil || last.ID == "":
		return nil, false, err
	case id == "" || id == last.ID:
		return last, committed, nil
	case !isInMain(t.loaded, id):
		return nil, false, nil
	}
	last.ID, last.Splits, last.Gaps = id, nil, nil
	return last, true, nil
}
