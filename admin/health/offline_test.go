package health

import (
	"strings"
	"testing"
)

func TestAnUncleanElectionIsAdvisedOnlyAfterASearchOfAllDisks(t *testing.T) {
	for want, change := range map[string]func(*Facts){
		"unclean.leader.election.enable=true": func(*Facts) {},
		"Start or repair broker 3,":           func(f *Facts) { f.Reports = f.Reports[:2] },
		"Start or repair broker 2,":           func(f *Facts) { f.Reports[1].Search = nil }, // an older release
		"Start or repair broker 1,":           func(f *Facts) { f.Reports[0].Disks[0].Failed = true },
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
		if !strings.Contains(advice, want) || strings.Contains(advice, "enable=true") != strings.Contains(want, "enable=true") {
			t.Errorf("want %q in: %s", want, advice)
		}
	}
}
