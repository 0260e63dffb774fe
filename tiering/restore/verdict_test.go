package restore

import (
	"slices"
	"testing"

	"github.com/firnlog/firn/internal/feature"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/settings"
	"github.com/firnlog/firn/internal/verdict"
	"github.com/firnlog/firn/metastore/image"
	"github.com/firnlog/firn/tiering/backup"
	"github.com/firnlog/firn/tiering/segment"
)

func TestVerdictOnAPlan(t *testing.T) {
	first := func(p *Plan) *Partition { return &p.Topics[0].Partitions[0] }
	deleteAll := func(p *Plan) { p.Deleted, p.Topics = []DeletedTopic{{Topic: p.Topics[0]}}, nil }
	withoutPoints := func(wanted bool, intervalMs string) func(*Plan) {
		return func(p *Plan) {
			p.Backup, p.wantsBackup, p.Checkpoint.FeatureLevel = nil, wanted, feature.Backup
			p.Checkpoint.BrokerConfigs = map[string]string{settings.BackupIntervalMs: intervalMs}
		}
	}
	for name, test := range map[string]struct {
		change func(*Plan)
		state  string
		lost   int64
	}{
		"records await their upload": {func(*Plan) {}, verdict.Whole, 50},
		"some of them were deleted": {func(p *Plan) {
			first(p).LocalUndo = image.Undo{}.WithHidden(image.HiddenRange{End: 140})
		}, verdict.Whole, 10},
		"nobody takes the backup":  {withoutPoints(true, "5000"), verdict.Behind, 50},
		"the backup is off":        {withoutPoints(true, "0"), verdict.Whole, 50},
		"the backup is skipped":    {withoutPoints(false, "5000"), verdict.Whole, 50},
		"their topic was deleted":  {deleteAll, verdict.Whole, 0},
		"a point is a minute old":  {func(p *Plan) { p.BehindMs = 60_000 }, verdict.Whole, 50},
		"a point is older":         {func(p *Plan) { p.BehindMs = 60_001 }, verdict.Behind, 50},
		"a checkpoint is older":    {func(p *Plan) { p.Backup, p.BehindMs = nil, 60_001 }, verdict.Behind, 50},
		"an unreadable checkpoint": {func(p *Plan) { p.Damaged = []string{"x"} }, verdict.Behind, 50},
		"a passed checkpoint":      {func(p *Plan) { p.Passed = []string{"x"} }, verdict.Behind, 50},
		"a newer topic":            {func(p *Plan) { p.Lacks = []string{"x"} }, verdict.Behind, 50},
		"an inexact partition":     {func(p *Plan) { p.Backup.Inexact = []Inexact{{"t", 0, "x"}} }, verdict.Behind, 50},
		"no leader":                {func(p *Plan) { p.Backup.Inexact = []Inexact{{"t", 0, backup.NoLeader}} }, verdict.Unknown, 50},
		"a failed check":           {func(p *Plan) { first(p).Unchecked = "x" }, verdict.Unknown, 50},
		"a lost shard":             {func(p *Plan) { p.LostShards = []string{"x"} }, verdict.Damaged, 50},
		"a damaged backup":         {func(p *Plan) { p.Backup.Damaged = []string{"x"} }, verdict.Damaged, 50},
		"a damaged deleted topic":  {func(p *Plan) { first(p).Damaged = []string{"x"}; deleteAll(p) }, verdict.Damaged, 0},
		"a missing segment": {func(p *Plan) {
			first(p).Damaged, first(p).Unreadable = []string{"x"}, []Range{{0, 20}}
		}, verdict.Damaged, 70},
		"corrupt records": {func(p *Plan) { first(p).Lost = []segment.Lost{{BaseOffset: 3, EndOffset: 5}} }, verdict.Damaged, 52},
		"a gap before the backup": {func(p *Plan) {
			e := backup.Entry{Partition: kafka.TopicIDPartition{ID: p.Topics[0].ID}, From: 180, End: 200}
			p.Backup.Point.Entries, p.Backup.Blocked = []backup.Entry{e}, []Conversion{{Topic: &p.Topics[0], Entry: &e}}
		}, verdict.Damaged, 100},
	} {
		plan := planOf(Partition{End: 100, Watermark: reported(150, 1)})
		first(plan).Tiered, plan.Backup = true, &Backup{Point: &backup.Point{}}
		test.change(plan)
		if v := plan.Verdict(); v.State != test.state || v.Lost != test.lost {
			t.Errorf("%s: %+v, want %s with %d lost offsets", name, v, test.state, test.lost)
		}
	}
}

func TestLostRangesDoNotOverlap(t *testing.T) {
	got := unionFrom(5, []Range{{20, 30}, {0, 4}, {2, 10}, {22, 25}, {28, 40}, {50, 45}})
	if !slices.Equal(got, []Range{{5, 10}, {20, 40}}) {
		t.Errorf("the union is %v", got)
	}
}
