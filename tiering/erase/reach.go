package erase

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/firnlog/firn/internal/human"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/query/term"
	"github.com/firnlog/firn/internal/settings"
	"github.com/firnlog/firn/metastore/image"
	"github.com/firnlog/firn/tiering/erase/keylist"
	"github.com/firnlog/firn/tiering/objectstore"
)

// maxNamedTopics limits the topics in a line of a receipt, because the names are stored in the metadata.
const maxNamedTopics = 100

// The beginnings of the lines of Receipt.Unreached that name topics.
const (
	deadLetterPrefix = "the dead-letter topics of share groups: "
	replayPrefix     = "the topics that replays have filled from this one: "
)

// otherCopies is a limit of every erasure.
const otherCopies = "consumers, and other topics, exports and clusters that have copies of the records"

// limits returns the lines of Receipt.Unreached that follow from the state of the cluster.
func (r *Eraser) limits(ctx context.Context, img *image.Image, e *image.Erasure) []string {
	lines := slices.Concat(r.replayTargets(ctx, img, e.TopicID), deadLetterTopics(img, e))
	topic, _ := img.TopicInfoByID(e.TopicID)
	if topic.Link != nil {
		lines = append(lines, "the source of link "+topic.Link.Name+", and records copied from it after the order")
	}
	if table := tableOf(img, e); table != "" {
		if at, _ := settings.LocationsOf(topic.Configs).Current(table); !strings.HasPrefix(at.Location, "file:") {
			// Only the export process opens that store.
			lines = append(lines, "the store of table "+table+", if it replicates files or keeps soft-deleted ones, as "+
				"Azure and Google often do for 7 days")
		}
		lines = append(lines, "tables named "+table+" in a former warehouse or catalog, if they were written for a "+
			"deleted topic or below feature level 11")
	}
	if !r.options.LocalStore {
		lines = append(lines, "old object versions of earlier topics with this name whose objects were already deleted")
	}
	return slices.Concat(lines, objectstore.KeptCopies(ctx, r.options.Bucket), []string{
		otherCopies,
		"copies of the bucket, and the tables of read replicas and their caches until the next checkpoint",
		"freed disk blocks and memory, disk snapshots, and disks that were removed from the cluster",
	})
}

// deadLetterTopics names the topics to which share groups may have copied erased records. It does not filter by the
// groups' current settings, which may have changed since the records were copied.
func deadLetterTopics(img *image.Image, e *image.Erasure) []string {
	var names []string
	for topic := range img.TopicInfos() {
		if topic.ID == e.TopicID || topic.Attached() || topic.Configs[settings.DeadLetters] == "" {
			continue
		}
		names = append(names, topic.Name) // even if the setting is now false
	}
	return nameTopics(deadLetterPrefix, names)
}

// replayTargets names the topics of this cluster that replays have filled from a topic, or from those topics.
func (r *Eraser) replayTargets(ctx context.Context, img *image.Image, source kafka.TopicID) []string {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	targets, complete := r.options.Replays(ctx)
	var names []string
	for sources := []kafka.TopicID{source}; len(sources) > 0; sources = sources[1:] {
		for _, name := range targets[sources[0]] {
			if topic, found := img.TopicInfo(name); found && topic.ID != source && !slices.Contains(names, name) {
				names, sources = append(names, name), append(sources, topic.ID)
			}
		}
	}
	lines := nameTopics(replayPrefix, names)
	if !complete {
		lines = append(lines, "targets of replays that could not be looked up, because a broker did not respond")
	}
	return lines
}

// nameTopics returns a line with the names, or nil if there are none.
func nameTopics(prefix string, names []string) []string {
	if len(names) == 0 {
		return nil
	}
	slices.Sort(names)
	if more := len(names) - maxNamedTopics; more > 0 {
		names = append(names[:maxNamedTopics], fmt.Sprintf("and %d more", more))
	}
	return []string{prefix + strings.Join(names, ", ")}
}

// HideTopics returns a copy of Receipt.Unreached without the topic names for which sees returns false.
func HideTopics(unreached []string, sees func(topic string) bool) []string {
	unreached = slices.Clone(unreached)
	for i, line := range unreached {
		for _, prefix := range []string{deadLetterPrefix, replayPrefix} {
			list, found := strings.CutPrefix(line, prefix)
			if !found {
				continue
			}
			names := strings.Split(list, ", ")
			shown := slices.DeleteFunc(names, func(name string) bool { return !sees(name) }) // also filters "and 5 more"
			if len(shown) < len(names) {
				unreached[i] = prefix + strings.Join(append(shown, "those that you may not describe"), ", ")
			}
		}
	}
	return unreached
}

// noteReach adds to a request the records and rows that it may miss.
func (x *Examined) noteReach() {
	export := settings.ExportOf(x.topic.Configs)
	miss := func(copies, advice string) {
		x.Unreached = append(slices.Clip(x.Unreached), copies)
		x.Notes = append(slices.Clip(x.Notes), "The erasure does not reach "+copies+". "+advice)
	}
	if x.List.ByOffset() {
		const advice = "To remove all that concerns a person, erase by key, field or header."
		if x.olderRows {
			miss("older rows of table "+export.Table+" at other offsets, which a search of the topic no longer finds", advice)
		}
		if slices.ContainsFunc(x.topic.Partitions, func(p *image.Partition) bool {
			return p.Tier != nil && p.Tier.Undo.Hides()
		}) {
			miss("deleted records at other offsets, which a search does not find and an undo can bring back", advice)
		}
	}
	if x.List.Terms() != nil {
		x.noteOtherNames()
		x.noteDoubts()
	}
	if x.List.Terms() == nil || export.Table == "" {
		return
	}
	if x.needsRows() {
		for _, s := range x.List.Spellings() {
			if s.Reused {
				miss("rows of table "+export.Table+" that have the field only in a column for its reused name "+
					term.Term{Path: s.Path}.Field(), "Check the table afterwards.")
			}
		}
		const advice = "If the field is a decimal or has changed its type, list each id also as the table shows it."
		if !x.List.HasAllRows() { // the table's confirmation adds this to the receipt
			x.Notes = append(slices.Clip(x.Notes), fmt.Sprintf("More than %d records match, so table %s finds the rows of the "+
				"others only by value. %s", keylist.MaxRows, export.Table, advice))
		}
		if x.olderRows {
			miss("older rows of table "+export.Table+" that show a listed id in another form", advice)
		}
	}
	if x.Undecodable == EraseUndecodable {
		x.Notes = append(slices.Clip(x.Notes), "Table "+export.Table+" also loses its dead letters and rows that "+
			"cannot be decoded or are doubtful, even if the topic no longer has their records.")
	}
	if x.olderRows && x.Found.Records == 0 {
		x.Notes = append(slices.Clip(x.Notes), "No record matches, but table "+export.Table+" may have older rows that do. "+
			"Only the erasure itself reads the table.")
	}
}

// noteDoubts adds to a request what its fields have left open.
func (x *Examined) noteDoubts() {
	if kept := x.Found.Doubtful; x.Undecodable == KeepUndecodable && kept > 0 {
		x.Unreached = append(slices.Clip(x.Unreached), human.Count(kept, "record")+
			" of the topic that could not be decoded or matched with certainty, and that the order has kept")
	}
	if similar := x.Found.similar; similar > 0 {
		x.Notes = append(slices.Clip(x.Notes), "The erasure keeps "+human.Count(similar, "record")+" whose text spells a "+
			`listed number in another way, as "7.0" does 7. If that is the same id, list it as the text has it.`)
	}
	if objects := x.Found.withObject; objects > 0 && x.Found.withTerm > 0 {
		x.Notes = append(slices.Clip(x.Notes), "A field is an object without a listed value in "+
			human.Count(objects, "record")+". Check that these do not have the ids in an encoded form.")
	}
}

// noteOtherNames shows the renames that a request follows.
func (x *Examined) noteOtherNames() {
	for _, s := range x.List.Spellings() {
		other := term.Term{Path: s.Path}
		note := "The erasure also matches the field " + other.Field() + ", which the schemas link to one that you have " +
			"named. Check that it has the same ids."
		if !slices.Contains(x.List.Terms(), other.String()) && !slices.Contains(x.Notes, note) {
			x.Notes = append(slices.Clip(x.Notes), note)
		}
	}
}

// hasOlderRows reports whether the topic's table may have rows below the first offset that consumers can read.
func (x *Examined) hasOlderRows() bool {
	for i, p := range x.topic.Partitions {
		if p.Tier != nil && p.Tier.VisibleStart() > x.Table.Start[int32(i)] {
			return true
		}
	}
	return reusesOffsets(x.img, x.topic.ID)
}
