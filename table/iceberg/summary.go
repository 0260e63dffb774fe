package iceberg

import "strconv"

const (
	summaryEngine = "engine-name"
	engineName    = "firn"
)

// tally counts files for a snapshot's summary.
type tally struct {
	dataFiles, records, bytes, deleteFiles, positionDeletes, equalityDeletes int64
}

func (t *tally) add(f *DataFile) {
	t.bytes += f.Size
	switch f.Content {
	case Data:
		t.dataFiles, t.records = t.dataFiles+1, t.records+f.Rows
	case PositionDeletes:
		t.deleteFiles, t.positionDeletes = t.deleteFiles+1, t.positionDeletes+f.Rows
	default:
		t.deleteFiles, t.equalityDeletes = t.deleteFiles+1, t.equalityDeletes+f.Rows
	}
}

// summarize returns the summary of the snapshot that change creates. It omits any running total that is missing from
// the parent's summary.
func summarize(parent *Snapshot, change *Change, removed tally) map[string]string {
	summary := copyOf(change.Summary)
	var added tally
	for i := range change.Add {
		added.add(&change.Add[i])
	}
	switch {
	case change.Rewrite:
		summary["operation"] = "replace"
	case removed == tally{} && added.deleteFiles == 0:
		summary["operation"] = "append"
	case added.dataFiles == 0:
		summary["operation"] = "delete"
	default:
		summary["operation"] = "overwrite"
	}
	summary[summaryEngine] = engineName
	count := func(name, removedAs string, plus, minus int64) {
		if plus > 0 {
			summary["added-"+name] = strconv.FormatInt(plus, 10)
		}
		if minus > 0 {
			summary[removedAs+name] = strconv.FormatInt(minus, 10)
		}
		var total int64
		var err error
		if parent != nil {
			total, err = strconv.ParseInt(parent.Summary["total-"+name], 10, 64)
		}
		if total += plus - minus; err == nil && total >= 0 {
			summary["total-"+name] = strconv.FormatInt(total, 10)
		}
	}
	count("data-files", "deleted-", added.dataFiles, removed.dataFiles)
	count("records", "deleted-", added.records, removed.records)
	count("files-size", "removed-", added.bytes, removed.bytes)
	count("delete-files", "removed-", added.deleteFiles, removed.deleteFiles)
	count("position-deletes", "removed-", added.positionDeletes, removed.positionDeletes)
	count("equality-deletes", "removed-", added.equalityDeletes, removed.equalityDeletes)
	return summary
}
