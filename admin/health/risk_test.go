package health

import (
	"fmt"
	"strings"
	"testing"
	"time"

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
		{Risk{Setup: store, Unchecked: 2}, -1, "is unknown: 2 partitions could not be checked."},
		{Risk{Setup: store, Unchecked: 1, Oldest: time.Hour, Topic: "a"}, -1, "of the last 60 minutes (topic a)."},
		{Risk{Setup: store, Untiered: 2}, 0, "Not counted: 2 topics without tiered storage, which would come back empty."},
		{Risk{Setup: store, Uncovered: 1}, 0, "The backup leaves out 1 tiered topic."},
		{Risk{}, 0, "the bucket would be lost with the data directory."},
	} {
		if got := c.risk.View(all); got.AgeMs != c.ageMs || !strings.HasSuffix(got.Summary, c.ends) {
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
