//go:build integration

package simulation

import (
	"encoding/json"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"
	"testing/cryptotest"
	"testing/synctest"
)

var (
	seedFlag    = flag.Uint64("seed", 0, "the seed to run")
	withoutFlag = flag.String("without", "", "parts to leave out, separated by commas")
	withFlag    = flag.String("with", "", "parts to draw in any case, separated by commas")
	traceFlag   = flag.String("trace", "", "a file for the trace")
	logFlag     = flag.String("log", "", "a file for the trace together with the logs of nodes and clients")
	resultFlag  = flag.String("result", "", "a file for the result, as JSON")
	minimalFlag = flag.Bool("minimal", false, "draw only the parts of every run, and those in -with")
	overlayFlag = flag.Bool("overlay", false, "the runtime has the overlay, so the seed replays exactly")
)

// TestSeed runs one seed. `make simulate` runs many, each in a process of its own. Without -seed, as under
// `make scenarios`, it runs a small plan: a failure of a full one could not be replayed there.
func TestSeed(t *testing.T) {
	p := plan{seed: *seedFlag, with: names(*withFlag), without: names(*withoutFlag), overlay: *overlayFlag}
	p.minimal = *minimalFlag
	if !given("seed") {
		p.minimal, p.with = true, append(p.with, "tiered-storage", "kill")
	}
	if err := p.validate(); err != nil {
		t.Fatal(err)
	}
	if p.overlay {
		// The overlay keeps the number of processors at one.
		runtime.GOMAXPROCS(2)
		if runtime.GOMAXPROCS(0) != 1 {
			t.Fatal("-overlay needs a binary that is built with the runtime overlay, and FIRN_SCHEDULE: use make simulate")
		}
	} else {
		t.Log("without the runtime overlay this seed may not replay: use make simulate")
	}
	cryptotest.SetGlobalRandom(t, p.seed)
	trace, log := create(t, *traceFlag), create(t, *logFlag)
	// Workloads keep real files in the working directory, whose name the overlay makes constant.
	if *resultFlag == "" {
		t.Chdir(t.TempDir())
	} else { // the runner removes that directory after a failure, too
		t.Chdir(filepath.Dir(*resultFlag))
		*resultFlag = filepath.Base(*resultFlag)
	}
	synctest.Test(t, func(t *testing.T) {
		s := newSimulation(p, newTrace(trace, log))
		// A failed cluster may be unable to stop, and the bubble would then panic. So the process ends here.
		s.exit = func(result Result) {
			s.trace.printTail(os.Stdout)
			fmt.Printf("seed %d fails in %s: %s\n", p.seed, result.Failure.Check, result.Failure.Message)
			if err := save(result); err != nil {
				fmt.Println(err)
			}
			os.Exit(1)
		}
		if err := save(s.result(nil)); err != nil { // after a crash, the runner still needs the parts
			t.Fatal(err)
		}
		s.run()
		if err := save(s.result(nil)); err != nil {
			t.Fatal(err)
		}
	})
}

func given(name string) (found bool) {
	flag.Visit(func(f *flag.Flag) { found = found || f.Name == name })
	return found
}

func names(list string) []string {
	return slices.DeleteFunc(strings.Split(list, ","), func(name string) bool { return name == "" })
}

// create returns nil if there is no name.
func create(t *testing.T, name string) *os.File {
	t.Helper()
	if name == "" {
		return nil
	}
	file, err := os.Create(name)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { file.Close() })
	return file
}

func save(result Result) error {
	document, err := json.Marshal(result)
	if err != nil || *resultFlag == "" {
		return err
	}
	return os.WriteFile(*resultFlag, document, 0o644)
}
