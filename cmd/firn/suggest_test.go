package main

import (
	"strings"
	"testing"

	"github.com/firnlog/firn/cmd/firn/cli"
)

func TestSuggestionsForGuessedCommandsAndFlags(t *testing.T) {
	for line, want := range map[string]string{
		"tier cost":                  "did you mean usage?",
		"tail":                       "did you mean consume?",
		"tail orders -n 5":           "did you mean consume?",
		"run":                        "did you mean serve?",
		"load":                       "did you mean import?",
		"ls":                         "did you mean `firn topic list` or `firn group list`?",
		"health":                     "did you mean `firn cluster health`?",
		"status":                     "did you mean `firn cluster status`?",
		"group reset":                "did you mean seek?",
		"topic show x -b localhost":  "did you mean describe?",
		"topic rm x":                 "did you mean delete?",
		"tier list":                  "did you mean ls?",
		"user create":                "did you mean add?",
		"topics":                     "did you mean topic?",
		"topic desc":                 "did you mean describe?",
		"create topic x":             "did you mean `firn topic create`?",
		"list-groups":                "did you mean `firn group list`?",
		"show group g":               "did you mean `firn group describe`?",
		"topic consume x":            "did you mean `firn consume`?",
		"topic tail x":               "did you mean `firn consume`?",
		"broker health":              "did you mean `firn cluster health`?",
		"cluster drain":              "did you mean `firn broker drain`?",
		"cluster config":             "did you mean `firn broker config`?",
		"debug bundle":               "did you mean diagnose?",
		"context":                    "did you mean profile?",
		"group list --details":       "did you mean --lag?",
		"topic list --long":          "did you mean --details?",
		"xyz":                        `unknown command "xyz"`,
		"consume x --sinse -1h":      "did you mean --since?", //nolint:misspell // the typo under test
		"consume x -since -1h":       "did you mean --since?",
		"consume x --max-messages 1": "did you mean --num?",
		"consume x --beginning":      "did you mean --from-beginning?",
		"consume --topic x":          "the topic is an argument: firn consume TOPIC…",
		"topic --list":               "did you mean `firn topic list`?",
		"topic list --broker-list x": "did you mean --brokers?",
		"topic create x --set a=1":   "did you mean --config?",
		"topic list --if-not-exists": "it is a flag of `firn topic create`",
		"config --log.dirs=x":        "did you mean --set log.dirs=VALUE?",
		"topic list --nonsense":      "unknown flag: --nonsense",
		"topic list -Q":              "in -Q",
	} {
		got := firn(t, "", strings.Fields(line)...)
		if got.status != cli.ExitUsage || !strings.Contains(got.err, want+" (see firn") {
			t.Errorf("firn %s: status %d, %q, want %q", line, got.status, got.err, want)
		}
	}
}
