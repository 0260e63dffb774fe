//go:build integration

package overlay

import (
	"encoding/json"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

// buildProgram builds testdata/program with the overlay, and returns a function that runs one of its tests.
func buildProgram(t *testing.T) func(test string, schedule Schedule, environment ...string) string {
	var toolchain Toolchain
	document, err := exec.Command("go", "env", "-json", "GOVERSION", "GOROOT", "GOMODCACHE").Output()
	if err = errors.Join(err, json.Unmarshal(document, &toolchain)); err != nil {
		t.Fatal(err)
	}
	index, err := Write(toolchain, t.TempDir())
	if errors.Is(err, ErrUnfit) && os.Getenv("FIRN_CI") == "" {
		t.Skip(err)
	} else if err != nil {
		t.Fatal(err)
	}
	program := filepath.Join(t.TempDir(), "program")
	build := exec.Command("go", "test", "-c", "-vet=off", "-overlay", index, "-o", program, "./testdata/program")
	if output, err := build.CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, output)
	}
	return func(test string, schedule Schedule, environment ...string) string {
		command := exec.Command(program, "-test.run", test, "-test.timeout", "2m")
		command.Env = append(schedule.Environment(), environment...)
		output, _ := command.CombinedOutput() // which says whether the test has passed
		return string(output)
	}
}

func TestAProgramWithTheOverlay(t *testing.T) {
	run := buildProgram(t)
	t.Run("follows its schedule, however often the collector runs", func(t *testing.T) {
		seen := map[string]bool{}
		for _, schedule := range []Schedule{{Seed: 1}, {Seed: 2}, {Seed: 1, Shuffle: 100}, {Seed: 1, Yield: 100}} {
			first, second := run("TestOrder", schedule, "GOGC=400"), run("TestOrder", schedule, "GOGC=20")
			if first != second || !strings.Contains(first, "PASS") || seen[first] {
				t.Errorf("%+v prints %q and %q; other schedules have printed %v", schedule, first, second, seen)
			}
			seen[first] = true
		}
	})
	t.Run("needs each patch", func(t *testing.T) {
		for _, patch := range []Patch{Turns, Random, Pointers, Channels, Pools, Finalizers} {
			schedule := Schedule{Seed: 1, Off: patch}
			if first := run("TestOrder", schedule, "GOGC=400"); first == run("TestOrder", schedule, "GOGC=20") {
				t.Errorf("without patch %d both runs print %q", patch, first)
			}
		}
	})
	t.Run("does not see the machine or the working directory", func(t *testing.T) {
		if output := run("TestMachine", Schedule{}); output != "simulation <nil>\n/simulation/data <nil>\nPASS\n" {
			t.Error(output)
		}
	})
	t.Run("lets time pass while the holder of a mutex sleeps", func(t *testing.T) {
		if output := run("TestHolderSleeps", Schedule{}); output != "PASS\n" {
			t.Error(output)
		}
	})
	t.Run("reports a deadlock on a mutex", func(t *testing.T) {
		if output := run("TestDeadlock", Schedule{}); !strings.Contains(output, "all goroutines in bubble are blocked") {
			t.Error(output)
		}
	})
}
