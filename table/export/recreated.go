package export

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/firnlog/firn/table/iceberg"
	"github.com/firnlog/firn/table/upsert"
)

// keyEarlierTopics is the table property that lists the ids of the topics that the table was written from before its
// current one, separated by commas.
const keyEarlierTopics = "firn.earlier-topic-ids"

func earlierTopics(table *iceberg.Table) []string {
	return strings.FieldsFunc(table.Properties[keyEarlierTopics], func(r rune) bool { return r == ',' })
}

// replaces reports whether the request's topic has the name of the topic of last, but another id.
func (r Request) replaces(last *Plan) bool {
	return last.TopicID != "" && last.TopicID != r.TopicID.Hex() && last.Topic == r.Topic
}

// acceptTopicID returns an error unless the table can continue after last, its newest plan, with the id of the
// request's topic.
func (t *Table) acceptTopicID(last *Plan, request Request) error {
	switch id := request.TopicID.Hex(); {
	case id != last.TopicID && slices.Contains(earlierTopics(t.loaded), id):
		return fmt.Errorf("the table has rows of this topic, but has since continued with the topic with the id %s: check "+
			"-b; this topic can only be exported to another table", last.TopicID)
	case !request.replaces(last):
		return nil
	case last.Layout.Mode == ModeDebezium:
		return fmt.Errorf("the table has an earlier topic named %s, with the id %s: check -b; if the topic was deleted and "+
			"recreated, export it to another table. --continue-after does not work with --mode debezium, because a new "+
			"snapshot of the source does not remove deleted rows", last.Topic, last.TopicID)
	case request.ContinueAfter != last.TopicID:
		return fmt.Errorf("the table has an earlier topic named %s, with the id %s: check -b; if the topic was deleted and "+
			"recreated, export it to another table, or add its records to this one by running `firn export` once with "+
			"--continue-after %[2]s", last.Topic, last.TopicID)
	}
	return nil
}

// leaveTopic removes the position from last, a table's committed plan, so that the next plan starts at the beginning of
// a recreated topic. The offsets and leader epochs belong to another log.
func (e *Export) leaveTopic(last *Plan) {
	if last.Layout.Upserts() {
		e.warn("the table keeps the rows of the earlier topic until the new one has records or tombstones with their keys")
	}
	last.Table.Next, last.Table.PlannedMs, last.Epochs = Marks{}, 0, nil
}

// precedes reports whether the position is in an earlier topic than the one that plan exports.
func (p *position) precedes(plan *Plan) bool { return p.plan != "" && p.topicID != plan.TopicID }

// forgetEarlierTopic clears the upsert history if plan is the first of a recreated topic. It is for a plan without
// records; any other replaces the history with its own.
func (t *Table) forgetEarlierTopic(ctx context.Context, plan *Plan) error {
	if !plan.Layout.Upserts() {
		return nil
	}
	before, _, err := positionOf(t.loaded)
	if err != nil || !before.precedes(plan) {
		return err
	}
	file := t.historyFile()
	if _, err := file.read(ctx); err != nil {
		return err
	}
	return file.write(ctx, upsert.History{})
}

// fromStart returns the offsets below the marks.
func (m Marks) fromStart() (ranges []Range) {
	for partition, mark := range m {
		ranges = append(ranges, Range{Partition: partition, To: mark.Offset})
	}
	return ranges
}

// describeRecreation amends the first commit from a recreated topic. The rows of the earlier topic are then treated
// like those of records that a log has lost: erasures cover them, and upserts never remove them as vanished.
func (p *Plan) describeRecreation(change *iceberg.Change, table *iceberg.Table) error {
	before, _, err := positionOf(table)
	if err != nil || !before.precedes(p) {
		return err
	}
	ids := slices.Compact(slices.Sorted(slices.Values(append(earlierTopics(table), before.topicID))))
	change.Properties[keyEarlierTopics] = strings.Join(ids, ",")
	change.Properties[keyLostEnd] = lostEnds(table, before.next.fromStart()).String()
	change.Properties[keyStart] = p.Table.From.String()
	if table.Properties[keyEpochs] != "" && len(p.Epochs[p.TopicID]) == 0 {
		change.Properties[keyEpochs] = ""
	}
	// A partial summary would be completed with the earlier topic's offsets.
	change.Summary[keyNext] = p.Table.Next.String()
	delete(change.Summary, keyPartial)
	return nil
}
