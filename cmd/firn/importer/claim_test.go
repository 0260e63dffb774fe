//go:build integration

package importer

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
)

// meanwhile makes the user's next command pause at its first rejected row, while during runs.
func (u *user) meanwhile(during func(other *user)) {
	u.onMessage = func(text string) {
		if strings.Contains(text, ": rejected line") {
			u.onMessage = nil
			during(&user{T: u.T})
		}
	}
}

func TestClaimFencesARunWhoseOpenTransactionHasOneOfTheFiles(t *testing.T) {
	u := newUser(t)
	early := saveNumbered(t, "d", 0, 2*pageFiles)
	save(t, "bad", "{}\n{\n")
	// The first run has committed nothing, and the second shares neither its first file nor its current one.
	u.meanwhile(func(other *user) { other.firn("import t d/100.json", 0, "imported 1 record") })
	u.firn("import t d bad --create", 1, "another producer has taken over")
	u.firn("import t d bad", 3, "imported 120 records", "1 in earlier runs")
	u.has("t", "%v", `{"n":100}`+"\n"+strings.Replace(early, `{"n":100}`+"\n", "", 1)+"{}\n")
}

func TestClaimContinuesTheFileOfARunWithOtherArguments(t *testing.T) {
	u := newUser(t)
	good := numbers(t, "a", func(n int) string { return map[int]string{15_000: "{"}[n] })
	save(t, "b", "{}\n")
	u.meanwhile(func(other *user) { other.firn("import t a b", 3, "a: resuming") })
	u.firn("import t a --create --transaction-size 200k", 1, "another producer has taken over")
	u.has("t", "%v", good+"{}\n")
}

func TestClaimLeavesRunsWithOtherFilesAlone(t *testing.T) {
	u := newUser(t)
	saveNumbered(t, "d", 0, 3)
	save(t, "bad", "{}\n{\n")
	u.firn("import t d/0.json --create", 0)
	u.meanwhile(func(other *user) { other.firn("import t d/0.json d/2.json", 0, "imported 1 record") })
	u.firn("import t d/0.json d/1.json bad", 3, "imported 2 records")
}

func TestClaimLetsRunsStartTogether(t *testing.T) {
	const runs, files = 6, 30
	for topic, overlap := range map[string]bool{"apart": false, "overlapping": true} {
		u := newUser(t)
		u.firn("topic create "+topic, 0)
		var want string
		statuses, said := make([]int, runs), make([]string, runs)
		for n := range runs {
			want += saveNumbered(t, fmt.Sprint("d/", n), n*files, (n+1)*files)
		}
		var running sync.WaitGroup
		for n := range runs {
			line := fmt.Sprintf("import %s d/%d --transaction-size 1", topic, n)
			if overlap {
				line += fmt.Sprint(" d/", (n+1)%runs)
			}
			running.Go(func() { _, said[n], statuses[n] = (&user{T: t}).try(line) })
		}
		running.Wait()
		if !slices.Contains(statuses, 0) || !overlap && slices.Max(statuses) > 0 {
			t.Errorf("%s: the statuses are %v:\n%s", topic, statuses, strings.Join(said, "\n"))
		}
		u.firn("import "+topic+" d", 0)
		got := u.firn("consume "+topic+" --isolation read_committed -o :end", 0)
		if !slices.Equal(slices.Sorted(strings.Lines(got)), slices.Sorted(strings.Lines(want))) {
			t.Errorf("%s has %d rows, want each of %d once", topic, strings.Count(got, "\n"), runs*files)
		}
	}
}
