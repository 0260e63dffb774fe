//go:build integration

package main

import (
	"bytes"
	"context"
	"fmt"
	"log/slog"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/spf13/cobra"
	"golang.org/x/sync/errgroup"

	node "github.com/firnlog/firn"
)

const (
	// examplesAtOnce is the number of commands whose examples run side by side. Most of them wait for timers.
	examplesAtOnce = 8
	// exampleTimeout ends an example that hangs.
	exampleTimeout = 3 * time.Minute
)

var (
	// foreignPlace matches an address, a URL or an absolute path. An example with one needs a stand-in.
	foreignPlace = regexp.MustCompile(`[\w.-]+:\d{4,5}\b|\w+://[^$]|[ =]/\w| (-b|--(to-)?brokers|--from) [a-z]`)
	// endless matches the examples that run until they are interrupted.
	endless = regexp.MustCompile(`^firn (serve|dev)\b| --follow\b| --every `)
	// foundNothing matches the output of an example that has succeeded without any data.
	foundNothing = regexp.MustCompile(`(?im)^0$|^\w+ 0 (records|rows)\b`)
)

// TestTheExamplesOfEveryCommandRunAgainstTheDemo pastes each command's examples into a shell, in their order, beside a
// broker with its own copy of the demo's data. exampleNeeds has what they need beyond that.
func TestTheExamplesOfEveryCommandRunAgainstTheDemo(t *testing.T) {
	demo, programs := filepath.Join(t.TempDir(), "demo"), examplePrograms(t)
	if got := firn(t, "", "demo", "--dir", demo); got.status != 0 {
		t.Fatalf("firn demo: %+v", got)
	}
	commands := map[string][]string{}
	for _, cmd := range withDescendants(rootCommand()) {
		if cmd.Example != "" {
			commands[strings.TrimPrefix(cmd.CommandPath(), "firn ")] = examplesOf(cmd)
		}
	}
	checkExampleTables(t, commands)

	var group errgroup.Group
	group.SetLimit(examplesAtOnce)
	runOn := func(name string, need exampleNeed, run func(*exampleSite)) {
		group.Go(func() error {
			t.Run(name, func(t *testing.T) { run(newExampleSite(t, demo, programs, need)) })
			return nil
		})
	}
	runOn("four brokers", exampleNeed{prepare: startFourBrokers}, func(site *exampleSite) {
		for _, name := range onFourBrokers {
			site.runAll(exampleNeeds[name], commands[name])
		}
	})
	for _, name := range slices.Sorted(maps.Keys(commands)) {
		need, examples := exampleNeeds[name], commands[name]
		if slices.Contains(onFourBrokers, name) {
			continue
		}
		if !need.alternatives {
			runOn(name, need, func(site *exampleSite) { site.runAll(need, examples) })
			continue
		}
		for i := range examples { // a repeated name would put a # into the directory, and so into its URL
			runOn(fmt.Sprint(name, " ", i+1), need, func(site *exampleSite) { site.runAll(need, examples[i:i+1]) })
		}
	}
	_ = group.Wait()
}

// examplesOf returns the command lines of a command's help, with continued lines joined.
func examplesOf(cmd *cobra.Command) (examples []string) {
	for line := range strings.Lines(regexp.MustCompile(`\\\n *`).ReplaceAllString(cmd.Example, "")) {
		examples = append(examples, strings.TrimSpace(line))
	}
	return examples
}

// checkExampleTables fails for each row that no example uses.
func checkExampleTables(t *testing.T, commands map[string][]string) {
	all := slices.Concat(slices.Collect(maps.Values(commands))...)
	for example := range examplesNotRun {
		if !slices.Contains(all, example) {
			t.Errorf("examplesNotRun lists %q, which is not an example", example)
		}
	}
	checkReplacements := func(pairs, examples []string) {
		for pair := range slices.Chunk(pairs, 2) {
			if !strings.Contains(strings.Join(examples, "\n"), pair[0]) {
				t.Errorf("no example has %q, which the test replaces", pair[0])
			}
		}
	}
	checkReplacements(exampleStandIns, all)
	for _, name := range slices.AppendSeq(slices.Clone(onFourBrokers), maps.Keys(exampleNeeds)) {
		if commands[name] == nil {
			t.Errorf("the test prepares examples of `firn %s`, which has none", name)
		}
		checkReplacements(exampleNeeds[name].replace, commands[name])
	}
	t.Logf("%d commands have %d examples, of which %d are only parsed", len(commands), len(all), len(examplesNotRun))
}

// examplePrograms returns a directory with firn, which is this binary, and with a stand-in for Kafka's tool.
func examplePrograms(t *testing.T) string {
	dir := t.TempDir()
	self, err := os.Executable()
	mustSucceed(t, err)
	mustSucceed(t, os.Symlink(self, filepath.Join(dir, "firn")))
	script := "#!/bin/sh\ncat <<'END'\n" + readText(t, metadataDump) + "\nEND\n"
	mustSucceed(t, os.WriteFile(filepath.Join(dir, "kafka-dump-log.sh"), []byte(script), 0o700))
	return dir
}

func mustSucceed(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// exampleSite is a working directory with the demo's data in firn-data, and the environment of a shell in it.
type exampleSite struct {
	t   *testing.T
	dir string
	env map[string]string
}

func newExampleSite(t *testing.T, demo, programs string, need exampleNeed) *exampleSite {
	s := &exampleSite{t: t, dir: t.TempDir()}
	// The ports of all sites differ from the demo's own, at which a restore looks for a running cluster.
	port := freeRange(t, 1)
	s.env = map[string]string{
		"PATH": programs + ":" + os.Getenv("PATH"), "HOME": s.dir, "TMPDIR": t.TempDir(), exampleMode: "run",
		"FIRN_BROKERS": fmt.Sprint("127.0.0.1:", port), "STORE": "file://" + s.dir + "/firn-data/bucket",
	}
	s.env["DEMO"], s.env["OTHER"] = s.env["FIRN_BROKERS"], s.env["FIRN_BROKERS"]
	mustSucceed(t, os.CopyFS(filepath.Join(s.dir, "firn-data"), os.DirFS(demo)))
	mustSucceed(t, os.CopyFS(s.dir, os.DirFS("testdata/examples")))
	if !need.stopped {
		s.startBroker("firn-data", s.env["DEMO"], need.settings...)
	}
	if need.prepare != nil {
		need.prepare(s)
	}
	return s
}

// startBroker starts a broker like that of `firn demo --keep`, with shorter timers and smaller internal topics.
func (s *exampleSite) startBroker(dir, address string, settings ...string) {
	cfg, err := node.LoadConfig(node.Sources{DataDir: filepath.Join(s.dir, dir), Set: append([]string{
		"listeners=PLAINTEXT://" + address, "firn.http.listener=127.0.0.1:0", "firn.registry.listener=127.0.0.1:0",
		"firn.backup.interval.ms=1000", "firn.tier.checkpoint.interval.ms=1000", "log.retention.check.interval.ms=250",
		"firn.link.poll.ms=100", "group.initial.rebalance.delay.ms=0", "offsets.topic.num.partitions=1",
		"transaction.state.log.num.partitions=1", "share.coordinator.state.topic.num.partitions=1",
	}, settings...)})
	mustSucceed(s.t, err)
	running, err := node.Start(s.t.Context(), cfg, node.Dependencies{LogLevel: new(slog.LevelVar)})
	mustSucceed(s.t, err)
	s.t.Cleanup(func() { mustSucceed(s.t, running.Stop(context.Background())) })
}

func (s *exampleSite) runAll(need exampleNeed, examples []string) {
	for _, line := range need.given {
		s.shell(line, "")
	}
	standIns := strings.NewReplacer(slices.Concat(need.replace, exampleStandIns)...)
	for _, example := range examples {
		if examplesNotRun[example] != "" {
			s.shell(exampleMode+"=parse "+example, "")
			continue
		}
		line, until := standIns.Replace(example), ""
		if place := foreignPlace.FindString(line); place != "" {
			s.t.Fatalf("%s\nhas no stand-in for %q: add it to exampleStandIns", example, place)
		}
		if endless.MatchString(line) {
			if line, until = "exec "+line, need.until; until == "" {
				s.t.Fatalf("%s\nruns until it is interrupted: set until in exampleNeeds", example)
			}
		}
		if out := s.shell(line, until); foundNothing.MatchString(out) || out == "" && !strings.Contains(line, ">") {
			s.t.Errorf("%s\nshows nothing of the demo:\n%s", example, out)
		}
	}
}

// shell runs a line that must succeed, and returns its output. If until is set, it interrupts the line at that text.
func (s *exampleSite) shell(line, until string) string {
	ctx, cancel := context.WithTimeout(s.t.Context(), exampleTimeout)
	defer cancel()
	cmd := exec.CommandContext(ctx, "bash", "--norc", "-o", "pipefail", "-c", line)
	out := &watchedOutput{until: until, seen: sync.OnceFunc(func() { _ = cmd.Process.Signal(os.Interrupt) })}
	cmd.Dir, cmd.Stdin, cmd.Stdout, cmd.Stderr = s.dir, strings.NewReader("a password\n"), out, out
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) }
	for name, value := range s.env {
		cmd.Env = append(cmd.Env, name+"="+value)
	}
	began := time.Now()
	err := cmd.Run()
	text := out.text.String()
	s.t.Logf("%s (%.1f s)\n%s", line, time.Since(began).Seconds(), text[max(0, len(text)-1000):])
	if err != nil || !strings.Contains(text, until) {
		s.t.Fatalf("%s\nfailed or ended early: %v", line, err)
	}
	return text
}

// watchedOutput collects output, and calls seen once it has the text until.
type watchedOutput struct {
	text  bytes.Buffer
	until string
	seen  func()
}

func (w *watchedOutput) Write(data []byte) (int, error) {
	w.text.Write(data)
	if w.until != "" && bytes.Contains(w.text.Bytes(), []byte(w.until)) {
		w.seen()
	}
	return len(data), nil
}
