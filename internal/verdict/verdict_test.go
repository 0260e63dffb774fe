package verdict

import (
	"slices"
	"strings"
	"testing"
	"time"
)

func TestRecordsThatAwaitTheirUploadLeaveTheStateWhole(t *testing.T) {
	var facts Facts
	facts.AddLoss("a", 10, time.Hour)
	facts.AddLoss("a", 5, time.Second)
	facts.AddLoss("b", 1, time.Minute)
	facts.Add(BackupBehind, Cluster, 1, BackupTolerance)
	facts.Add(ObjectsDamaged, "a", 0, 0)
	if v := Of(&facts, nil); v.State != Whole || len(v.Reasons) != 0 || v.Lost != 16 || v.AgeMs != 3600_000 {
		t.Errorf("the verdict is %+v", v)
	}
}

func TestTheWorstReasonDecidesTheState(t *testing.T) {
	var facts Facts
	for i, step := range []struct{ kind, state, text string }{
		{BackupBehind, Behind, "The restore point is 61 seconds behind."},
		{PartitionsUnchecked, Unknown, "2 partitions could not be checked."},
		{ObjectsDamaged, Damaged, "Missing, corrupt or archived in the bucket: 2 objects."},
	} {
		facts.Add(step.kind, "a", 2, 61*time.Second)
		v := Of(&facts, nil)
		if v.State != step.state || len(v.Reasons) != i+1 || v.Reasons[0].Text != step.text || (v.AgeMs < 0) != (i > 0) {
			t.Errorf("with %s, the verdict is %+v", step.kind, v)
		}
	}
}

func TestRulesAreOrderedAndComplete(t *testing.T) {
	worst := len(States())
	for _, r := range rules() {
		rank := slices.Index(States(), r.state)
		if rank < 1 || rank > worst || strings.Contains(r.text, "{count}") != (r.noun != "") {
			t.Errorf("the rule is %+v", r)
		}
		worst = rank
	}
}

func TestATopicHasItsOwnReasonsAndThoseOfTheCluster(t *testing.T) {
	var facts Facts
	facts.Add(ObjectsDamaged, "a", 1, 0)
	facts.AddLoss("a", 7, -1)
	if a, b := Of(facts.Topic("a"), nil), Of(facts.Topic("b"), nil); a.State != Damaged || a.Lost != 7 || a.AgeMs != -1 ||
		b.State != Whole || b.Lost != 0 || b.AgeMs != 0 {
		t.Errorf("the verdicts are %+v and %+v", a, b)
	}
	facts.AddIf(true, BackupNotTaken)
	if b := Of(facts.Topic("b"), nil); b.State != Behind {
		t.Errorf("without the backup, the verdict is %+v", b)
	}
}

func TestHiddenTopicsAreCountedButNotNamed(t *testing.T) {
	var facts, other Facts
	facts.Add(ObjectsDamaged, "secret", 2, 0)
	facts.Add(ObjectsDamaged, "a", 1, 0)
	other.Add(ObjectsDamaged, "a", 1, 0) // the same object
	facts.MergeProblems(&other)
	reason := Of(&facts, func(topic string) bool { return topic != "secret" }).Reasons[0]
	if !slices.Equal(reason.Topics, []string{"a"}) || !strings.Contains(reason.Text, "3 objects") {
		t.Errorf("the reason is %+v", reason)
	}
}
