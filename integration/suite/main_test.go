package main

import (
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

const slowFile = `//go:build integration

package p

func TestMain() {}
func TestPlain() {}
func Testament() {}

// It takes long.
//
//suite:release
func TestLong() {}

//suite:gate
//suite:race
func TestEarly() {}

//suite:compat
func FuzzLater() {}
`

// binary stands in for a test binary. It prints what it gets, and fails TestPlain.
const binary = `echo "$* schedule=$FIRN_SCHEDULE"; case "$*" in *'^TestPlain$'*) exit 1; esac`

// runIn runs the command in a package with these slow tests, beside a quick one and a long one.
func runIn(t *testing.T, slow, flags string) (string, error) {
	t.Helper()
	root := t.TempDir()
	directory := filepath.Join(root, "p")
	if err := os.Mkdir(directory, 0o755); err != nil {
		t.Fatal(err)
	}
	t.Chdir(directory)
	for name, text := range map[string]string{
		"slow_test.go":  slow,
		"quick_test.go": "package p\nfunc TestQuick() {}",
		"long_test.go":  "//go:build integration && long\n\npackage p\nfunc TestByHand() {}",
	} {
		if err := os.WriteFile(name, []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	t.Setenv("FIRN_SCHEDULE", "")
	t.Setenv("FIRN_SEEDS", "")
	var out strings.Builder
	err := run(append(strings.Fields(flags), "-root", root, "sh", "-c", binary, "p.test"), &out)
	return out.String(), err
}

func TestEachSlowTestBelongsToOneSuite(t *testing.T) {
	for flags, want := range map[string]string{
		"":                   "-test.run=^(TestPlain|TestLong|TestEarly|FuzzLater)$ ",
		"-suite gate":        "-test.run=^(TestEarly)$ ",
		"-suite compat":      "-test.run=^(TestPlain|FuzzLater)$ ",
		"-suite release":     "-test.run=^(TestLong)$ ",
		"-suite race":        "-test.run=^(TestEarly)$ ",
		"-tests Long|Early$": "-test.run=^(TestLong|TestEarly)$ ",
		"-tests Quick":       "no tests to run",
	} {
		if out, err := runIn(t, slowFile, flags); err != nil || !strings.Contains(out, want) {
			t.Errorf("%q: got %q, %v, want %q", flags, out, err, want)
		}
	}
}

func TestFailedScenarioPrintsItsCommandAndTheOthersStillRun(t *testing.T) {
	log := filepath.Join(t.TempDir(), "cpu")
	t.Setenv("FIRN_SEED", "3")
	out, err := runIn(t, slowFile, "-fake-time -suite gate -schedule 7 -cpu-log "+log)
	if err == nil || err.Error() != "1 of 2 tests failed" {
		t.Errorf("got %v", err)
	}
	const command = "FIRN_SEED=3 make scenarios PACKAGES=./p TESTS='^TestPlain$' SCHEDULE=7\n"
	if !strings.Contains(out, "schedule=7") || !strings.HasSuffix(out, command) {
		t.Errorf("got %q, want the output of schedule 7, and %q", out, command)
	}
	times, err := os.ReadFile(log)
	if err != nil || !strings.HasSuffix(string(times), " s  p TestEarly\n") {
		t.Errorf("the CPU log has %q, %v", times, err)
	}
}

func TestChoiceWithoutATestIsRejected(t *testing.T) {
	directory := t.TempDir()
	for name, text := range map[string]string{"slow_test.go": slowFile, "quick_test.go": "package p\nfunc TestQuick() {}"} {
		if err := os.WriteFile(filepath.Join(directory, name), []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	for name, c := range map[string]struct {
		arguments []string
		accepted  bool
	}{
		"one of two packages has tests": {[]string{t.TempDir(), directory}, true},
		"two patterns match":            {[]string{"-tests=Plain Long", directory}, true},
		"one of two is misspelled":      {[]string{"-tests=Plain Lung", directory}, false},
		"the test is quick":             {[]string{"-tests=Quick", directory}, false},
		"the test is in another suite":  {[]string{"-tests=Long", "-suite=gate", directory}, false},
		"it names a subtest":            {[]string{"-tests=Long|Plain/case", directory}, false},
		"there is no package":           {nil, false},
	} {
		if err := run(append([]string{"-check"}, c.arguments...), io.Discard); (err == nil) != c.accepted {
			t.Errorf("%s: got %v", name, err)
		}
	}
}

func TestMisspelledSuiteIsRejected(t *testing.T) {
	if _, err := runIn(t, strings.Replace(slowFile, ":release", ":later", 1), ""); err == nil {
		t.Error("a test belongs to no suite")
	}
	if _, err := runIn(t, slowFile, "-suite later"); err == nil {
		t.Error("no test ran, without an error")
	}
}
