package worker

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/firnlog/firn/cluster/tables"
	"github.com/firnlog/firn/internal/human"
	"github.com/firnlog/firn/internal/settings"
	"github.com/firnlog/firn/internal/tableoption"
	"github.com/firnlog/firn/table/export"
)

// report converts the result of an export run to a tables.Report. It also writes warnings about missing or lost records
// to the node's log.
func (t *table) report(ctx context.Context, result export.Result, failure error) tables.Report {
	report := tables.Report{Job: t.job.ID, Rows: result.Rows, DeadLetters: result.Dead}
	report.Missed = export.CountOffsets(result.Gaps) + result.Compacted
	if report.Complete = !result.AsOf.IsZero(); report.Complete {
		report.Age = time.Since(result.AsOf)
	}
	if errors.Is(failure, export.ErrOtherTopic) { // hide the other topic, which users may not be allowed to see
		report.Err = "the table belongs to another topic: choose another name"
		return report
	}
	// The export's failure comes first, because it is often why the erasure fails too.
	var reasons []string
	for _, err := range []error{failure, t.erasing.failure} {
		if err != nil {
			reasons = append(reasons, inSettings(err.Error()))
		}
	}
	report.Err = strings.Join(reasons, "; ")
	if len(result.Waiting) > 0 {
		report.Waiting = fmt.Sprintf("%s were deleted before they were exported: `firn undo records %s` brings them back, "+
			"and `firn undo drop %[2]s` continues without them", result.Waiting[0], t.job.Table.Topic)
	}
	if t.destination != nil && t.destination.Loaded() != nil && !errors.Is(failure, errForeign) {
		t.describe(&report)
	}
	for _, gap := range result.Gaps {
		t.note(ctx, true, "%s were deleted before they were exported", gap)
	}
	if result.Compacted > 0 {
		t.note(ctx, true, "compaction removed %s before the export", human.Count(result.Compacted, "offset"))
	}
	for _, lost := range result.Diverged {
		t.note(ctx, true, "the log has lost %s; the table keeps their rows, and gets all new records", lost)
	}
	for _, r := range result.Unverified {
		t.note(ctx, true, "the table may lack records in %s, if a restore or an election has replaced them "+
			"since their export; a new table gets all records", r)
	}
	return report
}

// describe adds the state of the loaded table to a report.
func (t *table) describe(report *tables.Report) {
	loaded, completeness := t.destination.Loaded(), t.destination.Completeness()
	report.Location, report.Start, report.Excluded = loaded.Location, export.StartOf(loaded), export.ExclusionsOf(loaded)
	report.Next = export.NextOf(loaded, t.job.Table.TopicID)
	if export.HasTopic(loaded, t.job.Table.TopicID) { // the time says nothing about a recreated topic
		report.CompleteThrough = export.FormatTime(completeness.Through)
	}
	report.Misfits = &tables.Misfits{Count: export.CountMisfits(completeness.Misfits)}
	for _, line := range export.Advise(loaded) {
		report.Misfits.Advice = append(report.Misfits.Advice, inSettings(line))
	}
	if reason, flag := completeness.Reason(); reason != "" {
		report.Incomplete = fmt.Sprintf("%s; `firn topic alter %s -c %s` accepts that", reason, t.job.Table.Topic,
			inSettings(flag))
	}
}

// inSettings replaces the `firn export` flags in a message with the equivalent topic or broker settings.
func inSettings(text string) string {
	var pairs []string
	for _, option := range tableoption.All() {
		flag, setting := "--"+option.Name, option.Setting()
		pairs = append(pairs, flag+" requires", setting+" requires", flag+" ", setting+"=", flag, setting)
	}
	return strings.NewReplacer(append(pairs,
		"--binary", settings.Prefix+"export.bytes=binary", "--catalog", settings.ExportCatalog,
		"--to", settings.ExportWarehouse, "--table", settings.ExportTable, "omit the flag", "set that value",
		"check -b; ", "", "; choose another directory with --scratch", "",
		"--registry", "firn.console.schema.registry.url",
		"append /contexts/NAME to the registry's URL", "set "+settings.ExportContext+" on the topic",
	)...).Replace(text)
}
