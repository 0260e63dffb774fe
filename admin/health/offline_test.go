package health

import (
	"strings"
	"testing"

	"github.com/firnlog/firn/metastore/image"
)

func TestAnUncleanElectionIsAdvisedOnlyAfterASearchOfAllDisks(t *testing.T) {
	for want, change := range map[string]func(*Facts){
		"--unclean` elects another replica": func(*Facts) {},
		"Start or repair broker 3,":         func(f *Facts) { f.Reports = f.Reports[:2] },
		"Start or repair broker 2,":         func(f *Facts) { f.Reports[1].Search = nil }, // its disk is too slow to search
		"Start or repair broker 1,":         func(f *Facts) { f.Reports[0].Disks[0].Failed = true },
		"broker 2 and are not served (/d/a-0)": func(f *Facts) {
			f.Reports[1].Search.Found = []Trouble{{Name: "a", Count: 1, Reason: "/d/a-0"}}
		},
	} {
		facts := well()
		facts.topic("a", 1, leaderless)
		for i := range facts.Reports {
			facts.Reports[i].Search = &Search{}
		}
		change(facts)
		sees := func(string) bool { return true }
		advice := Judge(facts, Sight{Topic: sees, Group: sees}).Findings[0].Advice
		if !strings.Contains(advice, want) || strings.Contains(advice, "--unclean") != strings.Contains(want, "--unclean") {
			t.Errorf("want %q in: %s", want, advice)
		}
	}
}

func TestAdviceForOfflineLogsPromisesARepairOnlyWithAnotherReplica(t *testing.T) {
	const manual, automatic = "There is no other replica from which to repair topic single.", "A replicated log is repaired"
	for _, c := range []struct {
		offline         []Trouble
		first, excluded string
	}{
		{trouble("single"), manual, automatic},
		{trouble("orders"), automatic, "no other replica"},
		{trouble("deleted"), automatic, "no other replica"},
		{append(trouble("orders"), trouble("single")...), manual, ""},
	} {
		facts := well()
		facts.topic("single", 2, func(p *image.Partition) {
			p.Leader, p.Replicas, p.ISR, p.MinISR = 2, brokers{2}, brokers{2}, 1
		})
		facts.Reports[1].Offline = c.offline
		advice := judged(facts).Findings[0].Advice
		if !strings.HasPrefix(advice, c.first) || c.excluded != "" && strings.Contains(advice, c.excluded) ||
			c.excluded == "" && !strings.Contains(advice, automatic) {
			t.Errorf("the advice for %v is: %s", c.offline, advice)
		}
	}
}
