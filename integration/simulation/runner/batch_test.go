package main

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/firnlog/firn/integration/simulation"
)

// runWith runs a batch whose seeds are a function, and returns what it prints, followed by its error.
func runWith(t *testing.T, arguments string, seed func(job) outcome) string {
	t.Helper()
	o, err := parse(append(strings.Fields(arguments), "-directory", t.TempDir()), io.Discard)
	if err != nil {
		t.Fatal(err)
	}
	var out strings.Builder
	b := batch{options: o, out: &out, execute: func(j job) (outcome, error) {
		found := seed(j)
		found.Seed = j.seed
		if j.trace == "" {
			return found, nil
		}
		return found, os.WriteFile(j.trace, append([]byte("start\n"), found.output...), 0o644)
	}}
	if o.breakages != "" {
		err = b.findBreakages(strings.Split(o.breakages, ","))
	} else {
		err = b.run()
	}
	return fmt.Sprint(&out, "error: ", err)
}

func expect(t *testing.T, output string, texts ...string) {
	t.Helper()
	for _, text := range texts {
		if !strings.Contains(output, text) {
			t.Errorf("%q is missing in:\n%s", text, output)
		}
	}
}

func failsIn(check string) outcome {
	return outcome{Result: simulation.Result{Failure: &simulation.Failure{Check: check, Message: "it is wrong"}}}
}

func TestAFailingSeedPrintsItsReplayCommand(t *testing.T) {
	output := runWith(t, "-first 5 -seeds 4 -without a -break no-fence -reduce 0", func(j job) outcome {
		if j.seed == 7 {
			return failsIn("ledgers")
		}
		return outcome{cpu: 4 * time.Second}
	})
	expect(t, output, "seed 7 fails in ledgers: it is wrong", "make simulate FIRST=7 SEEDS=1 WITH=replicas-agree WITHOUT=a BREAK=no-fence TRACE=",
		"3 of 4 seeds pass", "3.0 s of CPU", "error: failing seeds: 7 (ledgers)")
}

func TestTheSummaryAndAFailureNameTheKindsOfSeeds(t *testing.T) {
	output := runWith(t, "-seeds 3 -reduce 0", func(j job) outcome {
		found := outcome{Result: simulation.Result{Kind: simulation.Strict}, cpu: 4 * time.Second}
		if j.seed == 1 {
			found = failsIn("ledgers")
			found.Kind, found.cpu = simulation.Loss, 9*time.Second
		}
		return found
	})
	expect(t, strings.Join(strings.Fields(output), " "), "kind: loss", "2 strict 4.0 s", "1 loss 9.0 s")
}

func TestABatchEndsWithItsBudgetOrItsFailures(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		output := runWith(t, "-for 1m -jobs 2 -replay 0", func(job) outcome {
			time.Sleep(25 * time.Second)
			return outcome{}
		})
		expect(t, output, "6 of 6 seeds pass", "error: <nil>")
	})
	expect(t, runWith(t, "-seeds 9 -jobs 1 -failures 2", func(job) outcome { return failsIn("x") }), "0 of 2 seeds pass")
}

func TestEveryTenthSeedIsReplayed(t *testing.T) {
	var runs atomic.Int64
	output := runWith(t, "-seeds 25", func(j job) (found outcome) {
		if run := runs.Add(1); j.seed == 19 || j.seed == 20 {
			found.output = fmt.Append(nil, run)
		}
		return found
	})
	expect(t, output, "24 of 25 seeds pass, and 2 were replayed", "the traces differ in line 2", "failing seeds: 19 (replay)",
		"19.trace REPLAY=1")
}

func TestAReplayThatDiffersAfterTheLastLineOfTheTraceFails(t *testing.T) {
	runs := 0
	output := runWith(t, "-replay 1", func(job) (found outcome) {
		runs++
		found.Hash = fmt.Sprint(runs)
		return found
	})
	expect(t, output, "end with hashes 1 and 2", "failing seeds: 0 (replay)")
}

func TestAReductionKeepsThePartsThatTheSameCheckNeeds(t *testing.T) {
	for _, c := range []struct {
		parts int
		want  string
	}{{20, "with 3 of its 20 parts: p3, p8, p15\n"}, {5000, "of its 5000 parts"}} {
		runs := 0
		output := runWith(t, "-jobs 1", func(j job) outcome {
			runs++
			without := map[string]bool{}
			for name := range strings.SplitSeq(j.without, ",") {
				without[name] = true
			}
			found := failsIn("ledgers")
			if without["p3"] || without["p15"] {
				found = outcome{}
			} else if without["p8"] {
				found = failsIn("health")
			}
			for i := range c.parts {
				if name := fmt.Sprint("p", i); !without[name] {
					found.Parts = append(found.Parts, name)
				}
			}
			return found
		})
		expect(t, output, c.want)
		if runs > 1+reductionRuns {
			t.Errorf("the reduction took %d runs", runs-1)
		}
	}
}

func TestAReductionDoesNotTakeAnotherCrashForTheSame(t *testing.T) {
	output := runWith(t, "-jobs 1", func(j job) outcome {
		found := failsIn(crashed)
		found.Failure.Message = fmt.Sprint("panic: index out of range ", len(j.without))
		if strings.Contains(j.without, "cluster") {
			found.Failure.Message = "panic: nil pointer"
		}
		found.Parts = slices.DeleteFunc([]string{"cluster", "kill"}, func(p string) bool { return strings.Contains(j.without, p) })
		return found
	})
	expect(t, output, "with 1 of its 2 parts: cluster\n")
}

func TestARarePathThatNoSeedReachesFailsTheBatchOnRequest(t *testing.T) {
	seed := func(j job) outcome {
		return outcome{Result: simulation.Result{Reached: map[string]int{"sometimes": int(j.seed % 2), "never": 0}}}
	}
	expect(t, runWith(t, "-seeds 5", seed), "1 of 2 rare paths", "error: <nil>")
	expect(t, runWith(t, "-seeds 5 -reach", seed), "2  sometimes", "error: rare paths that were never reached: never")
}

func TestCoverageIsTheUnionOfTheSeeds(t *testing.T) {
	output := runWith(t, "-seeds 2 -cover", func(j job) outcome {
		profile := "mode: set\n"
		for _, name := range coveredPackages() {
			file := modulePath + name + "/a.go"
			profile += fmt.Sprintf("%s:1.1,2.2 2 %d\n%[1]s:3.1,4.2 1 %[3]d\n%[1]s:5.1,6.2 1 0\n", file, j.seed, 1-j.seed)
		}
		return outcome{profile: []byte(profile + modulePath + "retention/b.go:1.1,2.2 1 0\n")}
	})
	expect(t, output, "75.0 %  metastore", "60.0 %  retention", "error: the coverage of retention is below 75 %")
}

// findsIn returns the failure that a breakage must cause.
func findsIn(rule string) outcome {
	found := failsIn(breakages()[rule].part)
	found.Failure.Message = "so " + breakages()[rule].says
	return found
}

func TestABreakageCountsAsFoundOnlyIfItCausesTheFailureOfItsCheck(t *testing.T) {
	output := runWith(t, "-seeds 6 -jobs 1 -breakages epoch-twice,expire-early", func(j job) outcome {
		found := findsIn("epoch-twice")
		switch {
		case j.seed == 0: // with and without the breakage
		case j.breakage == "":
			return outcome{}
		case j.seed == 1:
			return failsIn(timedOut)
		case j.seed == 2:
			found.Failure.Check = "ledgers"
		case j.seed == 3:
			found.Failure.Message = "another check of the same part"
		}
		return found
	})
	expect(t, output, "epoch-twice: seed 2 fails in another check, of ledgers",
		"epoch-twice is found after 5 seeds: seed 4 fails", "error: none of 6 seeds finds expire-early")
}

func TestExemptionsAreCountedOverAllSeeds(t *testing.T) {
	output := runWith(t, "-seeds 3", func(j job) (found outcome) {
		found.Excused = map[string]int{"slow-reader": 1}
		if j.seed == 0 {
			found.Excused["lost-record"] = 70
		}
		return found
	})
	expect(t, strings.Join(strings.Fields(output), " "), "2 of", "times 3 3 slow-reader limit: a reader",
		"1 70 lost-record", "No seed has needed: unclean-election, ")
}

func TestABreakageDrawsItsPartsInTheIntactRunToo(t *testing.T) {
	var jobs []string
	output := runWith(t, "-jobs 1 -with link-now -without kill -breakages link-promotes-early", func(j job) outcome {
		jobs = append(jobs, j.with+" "+j.without)
		if j.breakage != "" {
			return findsIn(j.breakage)
		}
		return outcome{}
	})
	if want := "link-now,link kill,link-standby,disasters"; !slices.Equal(jobs, []string{want, want}) {
		t.Errorf("the runs have the parts %q, want %q twice", jobs, want)
	}
	expect(t, output, "WITH=link-now,link WITHOUT=kill,link-standby,disasters BREAK=link-promotes-early")
}

func TestEachBreakageNamesACheckThatExists(t *testing.T) {
	read := func(pattern string) (source string) {
		files, _ := filepath.Glob(pattern) // the pattern is valid
		for _, file := range files {
			text, err := os.ReadFile(file)
			if err != nil {
				t.Fatal(err)
			}
			source += string(text)
		}
		return source
	}
	rows, source := breakages(), read("../*_test.go")
	rules := regexp.MustCompile(`chosen == "(.*)"`).FindAllStringSubmatch(read("../../../internal/breakage/*.go"), -1)
	for _, match := range rules {
		rule, row := match[1], rows[match[1]]
		if strings.Contains(read("../../long.mk"), "SCRIPTED_BREAKAGE := "+rule+"\n") {
			continue // a scenario test finds it
		}
		if row.says == "" || !strings.Contains(source, row.says) {
			t.Errorf("%s needs a row with words from the message of a check, and has %q", rule, row.says)
		}
		for _, part := range strings.Split(row.part+","+row.with+","+row.without, ",") {
			if part != "" && part != allOthers && !strings.Contains(source, fmt.Sprintf("{name: %q", part)) {
				t.Errorf("%s names the unknown part %s", rule, part)
			}
		}
		delete(rows, rule)
	}
	if len(rows) > 0 {
		t.Errorf("these rows have no rule in internal/breakage: %v", rows)
	}
}

func TestAProcessThatEndsWithoutAReportIsClassified(t *testing.T) {
	for output, want := range map[string]simulation.Failure{
		"--- FAIL\npanic: deadlock: all blocked [recovered, repanicked]\n": {Check: deadlocked, Message: "panic: deadlock: all blocked"},
		"panic: test timed out after 5m0s\ndeadlock.go":                    {Check: timedOut, Message: "panic: test timed out after 5m0s"},
		"fatal error: concurrent map writes\n":                             {Check: crashed, Message: "fatal error: concurrent map writes"},
		"":                                                                 {Check: crashed, Message: "signal: killed"},
	} {
		if got := classify([]byte(output), errors.New("signal: killed"), false); *got != want {
			t.Errorf("%q: got %v, want %v", output, *got, want)
		}
	}
}

func TestBadFlagsAreRejected(t *testing.T) {
	for _, arguments := range []string{
		"-jobs 0", "-for -1s", "-seeds 2 -trace t", "-for 1m -log l", "-seeds many", "-breakages=",
	} {
		if _, err := parse(strings.Fields(arguments), io.Discard); err == nil {
			t.Errorf("%s is accepted", arguments)
		}
	}
}

// The go command is a script that reports another release, and builds a binary that passes unless it gets the overlay.
func TestAnotherGoReleaseRunsWithoutTheOverlay(t *testing.T) {
	directory := t.TempDir()
	scripts := map[string]string{
		"go":   `case "$*" in env*) echo '{"GOVERSION":"go1.99.0"}';; *-overlay*) exit 1;; esac`,
		"test": `for a; do case $a in -result=*) echo '{}' >"${a#*=}";; -overlay=true) exit 1;; esac; done`,
	}
	for name, script := range scripts {
		if err := os.WriteFile(filepath.Join(directory, name), []byte("#!/bin/sh\n"+script), 0o755); err != nil {
			t.Fatal(err)
		}
	}
	var out strings.Builder
	arguments := []string{"-directory", directory, "-go", filepath.Join(directory, "go")}
	t.Setenv("FIRN_CI", "1")
	expect(t, fmt.Sprint("in CI: ", run(arguments, io.Discard)), "this is go1.99.0")
	t.Setenv("FIRN_CI", "")
	if err := run(slices.Concat(arguments, []string{"-replay", "1"}), &out); err != nil {
		t.Fatal(err)
	}
	expect(t, out.String(), "this is go1.99.0", "may not replay", "1 of 1 seeds pass, and 0 were replayed")
}
