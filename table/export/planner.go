package export

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/limit"
	"github.com/firnlog/firn/table/columns"
	"github.com/firnlog/firn/table/iceberg"
	"github.com/firnlog/firn/table/parquetfile"
	"github.com/firnlog/firn/tiering/objectstore"
)

// Request holds the inputs for making a plan.
type Request struct {
	To         string
	Topic      string
	TopicID    kafka.TopicID
	Partitions int // the topic's partition count
	Wanted     []Wanted
	Layout     Layout
	// SplitBytes is the target size of a split, in bytes of the log. 0 means 256 MiB, or less if that would leave some of
	// the Jobs idle.
	SplitBytes int64
	Jobs       int
	// InSteps is true if planning, writing the splits and committing are separate steps, so that other processes can write
	// the splits.
	InSteps bool
	// Once is true for a one-time export, and false for a continuous one. Only a one-time export may have a time window.
	Once bool
	// NamedRegistry sets Layout.NamedRegistry if the table may use a registry, and is ignored otherwise.
	NamedRegistry bool
	// ContinueAfter is the hexadecimal id of an earlier topic with the same name. A table that was last written from that
	// topic continues with this one. Otherwise it has no effect.
	ContinueAfter string
}

// Start returns the offset at which a partition's export resumes after last, which may be nil.
func (r Request) Start(last *Plan, wanted Wanted) int64 {
	if last == nil {
		return wanted.From
	}
	if position, known := last.Next[r.TopicID.Hex()][wanted.Partition]; known {
		return position
	}
	if last.Number != 0 && (r.TopicID.Hex() != last.TopicID || int(wanted.Partition) >= last.Partitions) {
		return 0 // the partition or topic was created since the last run
	}
	return wanted.From
}

// Plan makes the plan that follows a committed one, or the first if last is nil. It writes nothing.
func (e *Export) Plan(ctx context.Context, last *Plan, request Request) (_ *Plan, err error) {
	if last == nil {
		if last, err = e.beforeFirst(ctx, request); err != nil {
			return nil, err
		}
	}
	if err := last.Accepts(request.Topic, request.Layout); err != nil {
		return nil, err
	}
	plan, ranges, err := last.follow(request)
	if err != nil || len(ranges) == 0 {
		return plan, err
	}
	filled, err := withoutHoles(ctx, e.Source, ranges)
	if err != nil {
		return nil, err
	}
	if err := e.testWhere(ctx, plan, slices.Concat(filled...)); err != nil {
		return nil, err
	}
	_, widen := e.narrow(ctx, plan, ranges)
	defer widen()
	glances, err := e.glanceAt(ctx, plan, slices.Concat(filled...))
	if err != nil {
		return nil, err
	}
	if e.Table != nil {
		missed, err := e.glanceAt(ctx, plan, e.Table.unsampled)
		if err != nil {
			return nil, err
		}
		glances = append(missed, glances...)
	}
	seen, err := e.sample(ctx, plan, glances)
	if err == nil {
		err = e.checkExclusions(ctx, plan, seen)
	}
	if err != nil {
		return nil, err
	}
	if err := plan.settleColumns(seen, e.Table); err != nil {
		return nil, err
	}
	if err := e.checkRequired(ctx, last, plan, glances); err != nil {
		return nil, err
	}
	plan.seen = seen
	var sized [][]Range
	window := limit.Window[Range]{Items: objectstore.MaxRequests}
	for objects, err := range limit.Ordered(ctx, window, limit.Each(ranges), e.Source.Objects) {
		if err != nil {
			return nil, err
		}
		i := len(sized)
		sized = append(sized, withSizes(ranges[i], objects, filled[i], bytesPerOffset(glances, ranges[i].Partition)))
	}
	if leaves := plan.Columns.Leaves(); leaves > parquetfile.WideLeaves && !plan.Layout.Upserts() {
		if sized, err = limitRows(sized, parquetfile.MaxRows(leaves)); err != nil {
			return nil, err
		}
	}
	plan.Splits, err = cut(sized, cmp.Or(request.SplitBytes, splitBytesFor(sized, request.Jobs)))
	return plan, err
}

// beforeFirst returns an empty plan with the initial layout, which stands in for the predecessor of a destination's
// first plan.
func (e *Export) beforeFirst(ctx context.Context, request Request) (last *Plan, err error) {
	last = &Plan{Topic: request.Topic, Layout: request.Layout.or(Layout{
		Schema: SchemaRaw, PartitionBy: ByNothing, Compression: parquetfile.Compressions()[0],
	})}
	if e.Table == nil {
		return last, e.Ledger.checkNoFiles(ctx, request.TopicID.Hex())
	}
	last.Table = new(TablePlan)
	if e.Table.loaded != nil {
		err = e.Table.readPartitioning(last)
	}
	switch {
	case last.Layout.Schema == SchemaRaw || last.Layout.TypeChanges != "":
	case e.Table.loaded != nil: // another program created the table
		last.Layout.TypeChanges = typesOwners
	default:
		last.Layout.TypeChanges = TypesRewrite
	}
	return last, err
}

// ErrOtherTopic means that the destination belongs to another topic. It is wrapped with that topic's name appended.
var ErrOtherTopic = errors.New("the destination contains topic")

// Accepts returns an error if a topic or layout is incompatible with the plan's destination.
func (p *Plan) Accepts(topic string, layout Layout) error {
	advice := "omit the flag, or export to " + p.elsewhere()
	switch layout = layout.or(p.Layout); {
	case topic != p.Topic:
		return fmt.Errorf("%w %s: export %s to %s", ErrOtherTopic, p.Topic, topic, p.elsewhere())
	case layout.Schema != p.Layout.Schema:
		return fmt.Errorf("the table was created with --schema %s: %s", p.Layout.Schema, advice)
	case p.Table == nil && layout.byFields():
		return fmt.Errorf("--partition-by %s requires an Iceberg table: plain files have none or day", layout.PartitionBy)
	case p.Table == nil && len(layout.Properties) > 0:
		return errors.New("--properties requires an Iceberg table: add --iceberg")
	case !p.acceptsPartitioning(layout.PartitionBy):
		return fmt.Errorf("the table was created with --partition-by %s: %s", p.Layout.PartitionBy, advice)
	case layout.NamedRegistry && !layout.usesRegistry():
		return errors.New("--registry requires --schema registry or --where")
	case len(layout.Types) > 0 && layout.Schema != SchemaInfer:
		return errors.New("--types requires a table with --schema infer")
	}
	for _, accepts := range []func(Layout) error{p.acceptsWindow, p.acceptsWhere, p.acceptsMode, p.acceptsExclusions} {
		if err := accepts(layout); err != nil {
			return err
		}
	}
	for _, part := range []columns.Part{columns.Key, columns.Value} {
		if has := p.Columns.TypeOf(part); has != "" && layout.Bytes != "" && has != layout.Bytes {
			return fmt.Errorf("the table's %s has the type %s: %s", part, has, advice)
		}
	}
	_, err := declare(new(columns.Sample), p.Columns, layout.Types)
	return err
}

// declare applies declared types to a sample. It returns the fields that neither the sample nor the schema has.
func declare(sample *columns.Sample, schema columns.Schema, types map[string]columns.Type) (unseen []string, _ error) {
	for _, field := range slices.Sorted(maps.Keys(types)) {
		known, err := sample.Declare(schema, field, types[field])
		if err != nil && len(schema) > 0 {
			return nil, fmt.Errorf("--types: %w. A table keeps its columns: export to another directory", err)
		}
		if err != nil {
			return nil, fmt.Errorf("--types: %w", err)
		}
		if !known {
			unseen = append(unseen, field)
		}
	}
	return unseen, nil
}

// follow returns the plan that follows p, without its splits, and the offset ranges that the new plan covers.
func (p *Plan) follow(request Request) (plan *Plan, ranges []Range, err error) {
	id, next := request.TopicID.Hex(), map[int32]int64{}
	plan = &Plan{
		Number: p.Number + 1, ID: kafka.NewUUID().Hex(), To: request.To, Topic: p.Topic, TopicID: id,
		Partitions: request.Partitions, Layout: request.Layout.or(p.Layout), Columns: p.Columns, Splits: []Split{},
		Gaps: []Range{}, Next: map[string]map[int32]int64{}, Generation: p.Generation,
	}
	plan.Version = plan.neededVersion()
	if plan.Layout.usesRegistry() {
		plan.Layout.NamedRegistry = plan.Layout.NamedRegistry || request.NamedRegistry
	}
	plan.Layout.ChoseZstd = p.Layout.ChoseZstd || p.Table != nil && request.Layout.Compression == zstd
	maps.Copy(plan.Next, p.Next)
	maps.Copy(next, p.Next[id])
	plan.Next[id] = next
	for _, wanted := range request.Wanted {
		r := wanted.Range
		r.From = request.Start(p, wanted)
		if wanted.LogEnd >= 0 && r.From > wanted.LogEnd {
			return nil, nil, fmt.Errorf("partition %d ends at offset %d, but the table has it up to %d: the log has lost "+
				"records and will reuse their offsets; export to %s", r.Partition, wanted.LogEnd, r.From, p.elsewhere())
		}
		if r.From < wanted.LogStart {
			plan.Gaps = append(plan.Gaps, Range{Partition: r.Partition, From: r.From, To: wanted.LogStart})
			r.From = wanted.LogStart
		}
		next[r.Partition] = max(r.From, r.To)
		if r.From < r.To {
			ranges = append(ranges, r)
		}
	}
	if maps.Equal(next, p.Next[id]) && plan.Layout.excludesSame(p.Layout) { // corrected exclusions must be stored
		plan.Number = 0
	}
	return plan, ranges, nil
}

// settleColumns sets p.Columns to the destination's existing columns plus those that the sampled records need. table is
// nil for plain files.
func (p *Plan) settleColumns(seen *sampled, table *Table) (err error) {
	sample, first, fields := &seen.Sample, len(p.Columns) == 0, table.fields()
	if first && fields != nil {
		p.Columns = p.Layout.firstColumns(seen, fields)
	}
	p.bindFields(seen)
	if p.Unseen, err = declare(sample, p.Columns, p.Layout.Types); err != nil {
		return err
	}
	if err := seen.check(p.Layout); first && err != nil {
		return err
	}
	if len(p.Columns) == 0 {
		p.Columns = p.Layout.firstColumns(seen, nil)
	}
	reserved := table.takenNames()
	if table == nil && p.Layout.PartitionBy == ByDay {
		reserved = []string{ByDay} // readers derive a column "day" from the directory name
	}
	switch p.Layout.Schema {
	case SchemaInfer:
		p.Columns = sample.Extend(p.Columns, reserved...)
	case SchemaConnect, SchemaRegistry:
		p.Columns = p.Columns.Merge(seen.fields, table != nil, reserved...)
	}
	p.Columns = table.withAllowedNames(p.Columns)
	return nil
}

// firstColumns returns the initial columns of a first plan: the fixed ones, and those that the table already has
// (fields). The caller adds columns for new fields.
func (l Layout) firstColumns(seen *sampled, fields []iceberg.Field) columns.Schema {
	key, value := seen.key, seen.value
	named := l.baseColumns(key, value)
	key = cmp.Or(l.Bytes, bytesIn(fields, named.Of(columns.Key)), key)
	value = cmp.Or(l.Bytes, bytesIn(fields, named.Of(columns.Value)), value)
	return adopt(matchColumns(l.baseColumns(key, value), fields, false), fields)
}
