//go:build integration && linux

package tables

import (
	"encoding/csv"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/firnlog/firn/integration/launch"
	"github.com/firnlog/firn/integration/process"
)

func TestPrintedCommandWritesTheFileThatAnExportRefuses(t *testing.T) {
	s := withFirn(t)
	s.sh(`firn topic create t -p 1; printf '%s\n' a '{"b":1,"c":2}' d | firn produce t`)
	advised := func(to string) string {
		refusal := s.sh("firn export t -o 1 -p 0 -b $FIRN_BROKERS --to " + to + " 2>&1 && exit 1; test ! -e " + to)
		command := regexp.MustCompile("`(firn consume [^`]*)`").FindStringSubmatch(refusal)
		if command == nil || !strings.Contains(command[1], s.broker.Address) {
			t.Fatalf("no command in %s", refusal)
		}
		return s.sh(command[1] + "; cat " + to)
	}
	if rows := must(csv.NewReader(strings.NewReader(advised(`"it's.CSV"`))).ReadAll()); len(rows) != 3 ||
		rows[1][5] != `{"b":1,"c":2}` {
		t.Errorf("the CSV file has %q", rows)
	}
	for _, to := range []string{"rows.json", "rows.jsonl"} {
		if text := advised(to); strings.Count(text, `"topic":"t"`) != 2 {
			t.Errorf("%s has %s", to, text)
		}
	}
	s.sh("firn export t --to dir.csv/; firn export t --to dir.csv; firn export t --to x.parquet; ls dir.csv/*.parquet x.parquet/*.parquet")
}

// The test's broker takes the place of the default address.
func TestPrintedStepsOfTheDemoRun(t *testing.T) {
	first := withFirn(t)
	printed := first.sh(`firn demo --dir "it's kept/data"`)
	first.broker.Kill()
	var commands []string
	_, steps, _ := strings.Cut(printed, "Next steps")
	for _, line := range regexp.MustCompile(`(?m)^  (.*)$`).FindAllStringSubmatch(steps, -1) {
		if !strings.HasPrefix(line[1], "http://") {
			commands = append(commands, line[1])
		}
	}
	dir := first.sh(`firn() { test $# = 3 -a "$1 $2" = "serve --data-dir" && cd "$3" && printf %s "$PWD"; }; ` + commands[0])
	s := newSite(t, must(launch.Firn{Binary: process.Firn(t), Dir: filepath.Dir(dir), CPU: launch.AnyCPU}.Start(t.Context())))
	python := filepath.Dir(process.Program(t, "FIRN_PYTHON", "../../.cache/python/bin/python"))
	script := strings.ReplaceAll(strings.Join(commands[1:], "\n"), "127.0.0.1:9092", s.broker.Address)
	if output := s.sh("PATH=" + python + ":$PATH\n" + script); strings.Count(output, "hello") != 3 {
		t.Errorf("kcat and firn printed %s", output)
	}
	query := regexp.MustCompile(`(?s)select carrier.*?;`).FindString(printed)
	s.judge("finds_rows", query)
}
