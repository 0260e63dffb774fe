package removal

import (
	"fmt"
	"strings"
	"time"

	"github.com/firnlog/firn/internal/human"
)

// Compaction is the warning for enabling compaction on a topic that has records.
const Compaction = "compaction keeps the newest record of each key, and removes records without keys"

// Warnings returns the warnings about a topic's counted records, or nil if the limits remove none. advice is the
// RevertAdvice.
func (r Count) Warnings(topic string, limit Limits, dryRun bool, advice string) []string {
	switch {
	case r.marked+r.later > 0 && r.Err == nil:
		return []string{r.text(limit, dryRun), advice, r.trimAdvice(topic, limit)}
	case r.removed > 0 || r.atLeast || r.Err != nil:
		return []string{r.text(limit, dryRun), advice}
	}
	return nil
}

func (r Count) text(limit Limits, dryRun bool) string {
	var reasons []string
	if limit.Ms != Unlimited {
		reasons = append(reasons, "older than "+human.Age(limit.Ms))
	}
	if limit.Bytes != Unlimited {
		reasons = append(reasons, "beyond "+human.Bytes(limit.Bytes)+" in a partition")
	}
	verb, which := "will", strings.Join(reasons, " or ")
	if dryRun {
		verb = "would"
	}
	if r.Err != nil {
		return fmt.Sprintf("retention %s remove the records %s; failed to count them: %v", verb, which, r.Err)
	}
	if r.marked > 0 {
		most := "at most"
		if r.atLeast {
			most = "about"
		}
		return fmt.Sprintf("about %d of %s are %s, but their transaction markers are newer, so retention %s remove %s "+
			"%d of them", r.removed+r.marked, human.Count(int(r.total), "record"), which, verb, most, r.removed)
	}
	about := "about"
	if r.atLeast {
		about = "at least"
	}
	if r.later > 0 {
		which += fmt.Sprintf(", but only %d at its next check", r.removed-r.later)
	}
	return fmt.Sprintf("retention %s remove %s %d of %s, those %s", verb, about, r.removed,
		human.Count(int(r.total), "record"), which)
}

// trimAdvice says why retention keeps expired records, and how to remove them.
func (r Count) trimAdvice(topic string, limit Limits) string {
	cause := "retention keeps the records in and after the segment of such a marker until the marker is that old too"
	if r.marked == 0 {
		cause = fmt.Sprintf("retention deletes whole segments, so %d of those stay until newer records have expired too",
			r.later)
	}
	before := time.UnixMilli(time.Now().UnixMilli() - limit.Ms).UTC().Format(time.RFC3339)
	return fmt.Sprintf("%s; to remove them now, run `firn topic trim %s --before @%s`", cause, topic, before)
}

// RevertAdvice says how to keep the records that a change of Settings removes.
func RevertAdvice(topic string, before, after map[string]string, undo Undo) string {
	revert := "firn topic alter " + topic
	for _, name := range Settings() {
		if before[name] != after[name] && before[name] != "" {
			revert += " -c " + name + "=" + before[name]
		}
	}
	return "to keep them, run `" + revert + "` before the next retention check; after it, " +
		undo.Text("run that and `firn undo records "+topic+"`")
}

// Undo indicates whether `firn undo` can bring removed records back.
type Undo int

// The values of Undo.
const (
	UndoUnknown Undo = iota
	UndoImpossible
	UndoPossible
)

// Text says whether the records can be brought back. how is the way to do that, if it is possible.
func (u Undo) Text(how string) string {
	switch u {
	case UndoPossible:
		return how + " within the time that `firn undo list` shows"
	case UndoImpossible:
		return "they cannot be brought back"
	}
	return "`firn undo list` shows whether they can be brought back"
}
