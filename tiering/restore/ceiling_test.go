package restore

import (
	"math"
	"slices"
	"testing"

	"github.com/firnlog/firn/internal/feature"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/settings"
	"github.com/firnlog/firn/internal/sharestate"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
	"github.com/firnlog/firn/tiering/checkpoint"
)

const margin = checkpoint.MinMargin

var (
	lostCluster = kafka.UUID{0xa1}
	eventsID    = kafka.TopicID{1}
)

func reported(offset, at int64) checkpoint.Watermark {
	return checkpoint.Watermark{Known: true, Offset: offset, ReportedAt: at}
}

// planOf returns a plan with the tiered topic events.
func planOf(partitions ...Partition) *Plan {
	for i := range partitions {
		partitions[i].Tiered = true
	}
	return &Plan{Cluster: lostCluster, Checkpoint: checkpoint.Root{FeatureLevel: feature.Lowest}, Topics: []Topic{{
		ID: eventsID, Name: "events", Tiered: true, Configs: map[string]string{"remote.storage.enable": "true"},
		Origins: []kafka.UUID{lostCluster}, Partitions: partitions,
	}}}
}

func checkpointOf(partitions ...checkpoint.Partition) *checkpoint.Checkpoint {
	return &checkpoint.Checkpoint{Topics: []checkpoint.Topic{{ID: eventsID, Name: "events", Partitions: partitions}}}
}

func TestACeilingLiesAboveAllThatAClientMayHaveSeen(t *testing.T) {
	committed := func(group string, id kafka.TopicID, offset int64) []checkpoint.Group {
		return []checkpoint.Group{{Name: group, Offsets: []checkpoint.Offset{{Topic: "events", TopicID: id, Offset: offset}}}}
	}
	shared := []checkpoint.Group{{Name: "s", Shares: []sharestate.Partition{{
		TopicIDPartition: kafka.TopicIDPartition{ID: eventsID}, State: sharestate.State{Start: 170},
	}}}}
	for name, test := range map[string]struct {
		groups []checkpoint.Group
		change func(*Plan)
		want   int64
	}{
		"the watermark":                     {want: 150 + margin},
		"a committed offset":                {groups: committed("g", eventsID, 160), want: 160 + margin},
		"one without a topic id":            {groups: committed("g", kafka.TopicID{}, 160), want: 160 + margin},
		"one of an earlier topic":           {groups: committed("g", kafka.TopicID{9}, 160), want: 150 + margin},
		"one that no log can have reached":  {groups: committed("g", eventsID, math.MaxInt64), want: 150 + margin},
		"a share state":                     {groups: shared, want: 170 + margin},
		"a pending ceiling":                 {change: func(p *Plan) { p.Topics[0].Partitions[0].PendingCeiling = 900 }, want: 900 + margin},
		"a partition without a tier state":  {change: func(p *Plan) { p.Topics[0].Partitions[0] = Partition{} }, want: margin},
		"a skipped checkpoint":              {change: func(p *Plan) { p.Damaged = []string{"x"} }, want: 150 + checkpoint.MaxMargin},
		"a checkpoint of an older level":    {change: func(p *Plan) { p.Checkpoint.FeatureLevel = 7 }, want: 150 + checkpoint.MaxMargin},
		"a successor's corrupt checkpoints": {change: func(p *Plan) { p.unreadableSuccessor = true }, want: 150 + margin + checkpoint.MaxMargin},
		"a topic that gets a new id":        {change: func(p *Plan) { p.Topics[0].Tiered = false }},
		"the registry's topic":              {change: func(p *Plan) { p.Topics[0].Configs[settings.RegistryManaged] = "true" }},
		"a linked topic": {change: func(p *Plan) {
			p.TopicLinks = map[kafka.TopicID]*image.TopicLink{eventsID: {State: image.LinkCopying}}
		}, want: 150 + margin},
		"a promoted topic": {change: func(p *Plan) {
			p.TopicLinks = map[kafka.TopicID]*image.TopicLink{eventsID: {State: image.LinkOpen}}
		}, want: 150 + margin},
	} {
		plan, read := planOf(Partition{End: 100, Watermark: reported(150, 1)}), checkpointOf(checkpoint.Partition{End: 100})
		read.Groups = test.groups
		plan.noteCommitted(read)
		if test.change != nil {
			test.change(plan)
		}
		plan.SetCeilings()
		if plan.Topics[0].Partitions[0].Ceiling != test.want {
			t.Errorf("%s: the ceiling is %d, want %d", name, plan.Topics[0].Partitions[0].Ceiling, test.want)
		}
	}
}

func TestADeletedTopicGetsACeilingAboveItsSavedOffsets(t *testing.T) {
	plan := planOf(Partition{End: 100})
	plan.Deleted, plan.Topics = []DeletedTopic{{Topic: plan.Topics[0]}}, nil
	plan.noteCommitted(&checkpoint.Checkpoint{Deleted: []checkpoint.DeletedTopic{{
		Topic:  checkpointOf(checkpoint.Partition{End: 100}).Topics[0],
		Groups: []command.SavedGroup{{Name: "g", Offsets: []command.SavedOffset{{Offset: 130}}}},
	}}})
	plan.SetCeilings()
	if plan.Deleted[0].Topic.Partitions[0].Ceiling != 130+margin {
		t.Errorf("%+v", plan.Deleted[0].Topic.Partitions[0])
	}
}

func TestAGapIsNotReportedAsLost(t *testing.T) {
	for name, test := range map[string]struct {
		partition Partition
		want      []Range
	}{
		"records after the end":    {Partition{End: 100, Watermark: reported(150, 1)}, []Range{{100, 150}}},
		"uploads after the report": {Partition{End: 100, Watermark: reported(80, 1)}, nil},
		"no report":                {Partition{End: 100}, nil},
		"a pending gap":            {Partition{End: 100, PendingCeiling: 900, Watermark: reported(100, 1)}, nil},
		"records after a gap":      {Partition{End: 100, PendingCeiling: 900, Watermark: reported(930, 1)}, []Range{{900, 930}}},
		"records on both sides of a gap": {
			Partition{End: 100, PendingCeiling: 900, Watermark: checkpoint.Watermark{Known: true, Offset: 930, GapStart: 120}},
			[]Range{{100, 120}, {900, 930}},
		},
		"an uploaded gap": {Partition{End: 910, PendingCeiling: 900, Watermark: reported(930, 1)}, []Range{{910, 930}}},
	} {
		if got := test.partition.Unrestored(); !slices.Equal(got, test.want) {
			t.Errorf("%s: %v, want %v", name, got, test.want)
		}
	}
}

func TestAPlanPassesWhatAReplacedSuccessorHasGivenOut(t *testing.T) {
	const ceiling = 150 + margin
	successor := checkpointOf(
		checkpoint.Partition{End: 100, LeaderEpoch: 1007, Ceiling: ceiling, Watermark: checkpoint.Watermark{
			Known: true, Offset: ceiling + 40, Margin: 3 * margin,
		}},
		checkpoint.Partition{End: 100, LeaderEpoch: 1007, Ceiling: ceiling, Watermark: reported(100, 5)},
	)
	successor.Root.NextProducerID = 5000
	successor.Topics[0].Configs = map[string]string{settings.RegistryLastID: "10009"}
	own := Partition{End: 100, LeaderEpoch: 1002, Watermark: reported(150, 1)}
	plan := planOf(own, own)
	plan.pass(successor)
	if plan.NextProducerID != 0 || plan.Topics[0].Partitions[0].Seen != 0 {
		t.Fatalf("a cluster that was not restored from this one has changed the plan: %+v", plan)
	}
	successor.Topics[0].Origins = []kafka.UUID{lostCluster, {0xa2}}
	plan.pass(successor)
	plan.SetCeilings()
	written, idle := plan.Topics[0].Partitions[0], plan.Topics[0].Partitions[1]
	if written.Ceiling != ceiling+40+3*margin || idle.Ceiling != ceiling+margin {
		t.Errorf("the ceilings are %d and %d", written.Ceiling, idle.Ceiling)
	}
	if !slices.Equal(written.Unrestored(), []Range{{100, 150}, {ceiling, ceiling + 40}}) || len(idle.Unrestored()) != 1 {
		t.Errorf("lost are %v and %v", written.Unrestored(), idle.Unrestored())
	}
	if written.LeaderEpoch <= 1007 || plan.NextProducerID <= 5000 || plan.Topics[0].Configs[settings.RegistryLastID] != "10009" {
		t.Errorf("leader epoch %d, producer id %d, settings %v", written.LeaderEpoch, plan.NextProducerID, plan.Topics[0].Configs)
	}
}

func TestAnIdlePartitionIsCompleteUntilItsLastReport(t *testing.T) {
	writtenAt := func(ms int64, watermark checkpoint.Watermark) Partition {
		return Partition{End: 100, Watermark: watermark, Items: []command.Item{
			command.SegmentEntry{EndOffset: 100, MaxTimestamp: ms, LastAppendedAt: ms},
		}}
	}
	idle, busy := writtenAt(10, reported(100, 900)), writtenAt(500, reported(150, 900))
	for name, test := range map[string]struct {
		partitions []Partition
		older      *checkpoint.Checkpoint
		want       int64
	}{
		"idle":                       {partitions: []Partition{idle}, want: 900},
		"always empty":               {partitions: []Partition{{Watermark: reported(0, 800)}, idle}, want: 800},
		"beside one with a loss":     {partitions: []Partition{idle, busy}, want: 500},
		"without a report":           {partitions: []Partition{writtenAt(10, checkpoint.Watermark{}), busy}, want: 10},
		"uploaded after the report":  {partitions: []Partition{writtenAt(950, reported(80, 900))}, want: 950},
		"idle until a lost record":   {[]Partition{busy}, checkpointOf(checkpoint.Partition{Watermark: reported(100, 700)}), 700},
		"incomplete at both reports": {[]Partition{busy}, checkpointOf(checkpoint.Partition{Watermark: reported(101, 700)}), 500},
		"created since":              {[]Partition{busy}, &checkpoint.Checkpoint{Root: checkpoint.Root{WrittenAt: 600}}, 600},
	} {
		p := &planner{plan: planOf(test.partitions...)}
		err := p.findCompleteUntil()
		if err == nil && test.older != nil {
			err = p.plan.takeOlderReports(test.older)
		}
		if err != nil || p.plan.CompleteUntil != test.want {
			t.Errorf("%s: complete until %d, want %d: %v", name, p.plan.CompleteUntil, test.want, err)
		}
	}
}
