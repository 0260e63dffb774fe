package health

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/internal/verdict"
	"github.com/firnlog/firn/metastore/image"
)

func TestRiskIsNeverZeroForWhatWasNotChecked(t *testing.T) {
	store := BackupSetup{HasStore: true}
	for _, c := range []struct {
		risk  Risk
		ageMs int64
		ends  string
	}{
		{Risk{Setup: store}, 0, "would lack no records of tiered topics."},
		{Risk{Setup: store, Interval: time.Second}, 0, "and no committed offsets."},
		{Risk{Setup: store, Oldest: time.Millisecond, Topic: "a"}, 1, "records of the last 1 second (topic a)."},
		{Risk{Setup: store, Unchecked: 2}, -1, "Restore state: unknown. 2 partitions could not be checked."},
		{Risk{Setup: store, Unchecked: 1, Oldest: time.Hour, Topic: "a"}, -1, "of the last 60 minutes (topic a)."},
		{Risk{Setup: store, Untiered: 2}, 0, "Not counted: 2 topics without tiered storage, which would come back empty."},
		{Risk{Setup: store, Uncovered: 1}, 0, "The backup leaves out 1 tiered topic."},
		{Risk{}, 0, "the bucket would be lost with the data directory."},
	} {
		c.risk.Leaders.AddLoss("a", 0, c.risk.Oldest)
		c.risk.Leaders.Add(verdict.PartitionsUnchecked, "b", c.risk.Unchecked, 0)
		if got := c.risk.View(c.risk.Facts(nil), all); got.AgeMs != c.ageMs || !strings.HasSuffix(got.Summary, c.ends) {
			t.Errorf("%+v is shown as %+v", c.risk, got)
		}
	}
}

func TestRiskNamesOnlyTopicsThatTheCallerSees(t *testing.T) {
	facts := well()
	facts.topic("secret", 1, func(*image.Partition) {})
	facts.Risk = &Risk{
		Oldest: time.Hour, Topic: "secret", Interval: time.Second,
		Rounds: &Rounds{SinceComplete: time.Hour, Problem: "the restore point is incomplete: secret-0: it has no leader"},
	}
	for _, sees := range []bool{true, false} {
		health := Judge(facts, Sight{func(name string) bool { return sees || name != "secret" }, all})
		for _, text := range []string{fmt.Sprint(health.Findings), health.Risk.Summary} {
			if !strings.Contains(text, "60 minutes") || strings.Contains(text, "secret") != sees {
				t.Errorf("a caller who sees the topic (%v) is told: %s", sees, text)
			}
		}
	}
}

func TestRiskPromisesNoCompleteRestoreFromADamagedBucket(t *testing.T) {
	for name, report := range map[string]Report{
		"intact": {}, "damaged": {Objects: []DamagedObjects{{Topic: "a", Count: 1}}}, "wrong": {Bucket: Bucket{Wrong: true}},
	} {
		facts := well()
		facts.Reports[0], facts.Risk = report, &Risk{Setup: BackupSetup{HasStore: true}}
		summary := Judge(facts, Sight{all, all}).Risk.Summary
		if strings.HasSuffix(summary, "would lack no records of tiered topics.") != (name == "intact") {
			t.Errorf("%s: %s", name, summary)
		}
	}
}

func TestAnyStateButWholeIsOneWarning(t *testing.T) {
	late := []Trouble{{Name: "a", Count: 1, For: time.Hour}}
	unchecked := func(f *Facts) { f.Risk.Leaders.Add(verdict.PartitionsUnchecked, "a", 1, 0) }
	for _, c := range []struct {
		state, check string
		change       func(*Facts)
	}{
		{verdict.Whole, "", func(f *Facts) { f.Risk.Rounds = &Rounds{SinceComplete: time.Minute} }},
		{verdict.Behind, "backup_behind", func(f *Facts) { f.Risk.Rounds = &Rounds{SinceComplete: time.Hour} }},
		{verdict.Behind, "backup_not_taken", func(f *Facts) { f.Risk.BackupNotTaken = true }},
		{verdict.Behind, "uploads_behind", func(f *Facts) { f.Reports[0].Uploads = late }},
		{verdict.Behind, "checkpoints_old", func(f *Facts) { f.Reports[0].Bucket.CheckpointsLate = time.Hour }},
		{verdict.Behind, "bucket_taken_over", func(f *Facts) { f.Reports[0].Bucket.Superseded = true }},
		{verdict.Unknown, "restore_at_risk", unchecked},
		{verdict.Unknown, "restore_at_risk", func(f *Facts) { f.Risk.ControllerUnchecked = true }},
		{verdict.Unknown, "logs_offline", func(f *Facts) { unchecked(f); f.Reports[0].Offline = late }},
		{verdict.Damaged, "restore_at_risk", func(f *Facts) { f.Risk.Rounds = &Rounds{Damaged: true} }},
		{verdict.Damaged, "objects_damaged", func(f *Facts) { f.Reports[0].Verified.Bad = late }},
		{verdict.Damaged, "records_corrupt", func(f *Facts) { f.Reports[0].Corrupt = late }},
		{verdict.Damaged, "bucket_wrong", func(f *Facts) { f.Reports[0].Bucket.Wrong = true }},
	} {
		facts := well()
		facts.Risk = &Risk{Setup: BackupSetup{HasStore: true}}
		c.change(facts)
		health := Judge(facts, Sight{all, all})
		var checks []string
		for _, finding := range health.Findings {
			checks = append(checks, finding.Check)
		}
		if health.Risk.State != c.state || strings.Join(checks, " ") != c.check ||
			(health.Status == view.OK) != (c.check == "") {
			t.Errorf("want %s with %q, got %s with %q: %s", c.state, c.check, health.Status, checks, health.Risk.Summary)
		}
	}
}
