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
	report := tables.Report{Job: t.job.ID, Rows: result.Rows, DeadLetters: result.Dead, Missed: countOffsets(result.Gaps)}
	report.Missed += result.Compacted
	if report.Complete = !result.AsOf.IsZero(); report.Complete {
		report.Age = time.Since(result.AsOf)
	}
	if errors.Is(failure, export.ErrOtherTopic) { // hide the other topic, which users may not be allowed to see
		report.Err = "the table belongs to another topic: choose another name"
		return report
	}
	if failure := errors.Join(t.erasing.failure, failure); failure != nil {
		report.Err = inSettings(failure.Error())
	}
	if len(result.Waiting) > 0 {
		report.Waiting = fmt.Sprintf("%s were deleted before they were exported: `firn undo records %s` brings them back, "+
			"and `firn undo drop %[2]s` continues without them", result.Waiting[0], t.job.Table.Topic)
	}
	if t.destination != nil && t.destination.Loaded() != nil && !errors.Is(failure, errForeign) {
		report.Location, report.Start = t.destination.Loaded().Location, export.StartOf(t.destination.Loaded())
		report.Excluded = export.ExclusionsOf(t.destination.Loaded())
		report.Next = export.NextOf(t.destination.Loaded(), t.job.Table.TopicID)
		report.Misfits = &tables.Misfits{Count: export.CountMisfits(export.ReportedMisfits(t.destination.Loaded()))}
		for _, line := range export.Advise(t.destination.Loaded()) {
			report.Misfits.Advice = append(report.Misfits.Advice, inSettings(line))
		}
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
