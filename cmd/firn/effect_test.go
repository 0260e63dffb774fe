package main

import (
	"fmt"
	"os"
	"strings"
	"testing"
)

func TestEffectlessSettingsAreReportedWhenSetAndDescribed(t *testing.T) {
	t.Parallel()
	var s shell
	s.broker, s.http = startNode(t)
	const untiered = "local.retention.ms has no effect, because the topic is not tiered"
	s.expectWarning(t, "topic create orders -c local.retention.ms=1d --dry-run", untiered)
	s.expectWarning(t, "topic create orders -c retention.ms=7d -c local.retention.ms=1d", "topic orders: "+untiered)
	for _, format := range []string{"text", "json"} {
		if got := s.ok(t, "", "topic describe orders -f "+format); !strings.Contains(got, untiered) {
			t.Errorf("no note in:\n%s", got)
		}
	}
	for _, test := range [][]string{
		{"topic alter orders -c segment.ms=1d"},
		{"topic alter orders -c local.retention.ms=2d", untiered},
		{"topic alter orders -c delete.retention.ms=1d --dry-run", "delete.retention.ms has no effect"},
		{"topic alter orders -c min.insync.replicas=2 --dry-run", "acts as 1"},
		{"topic alter orders -c cleanup.policy=compact --dry-run", "retention.ms deletes no records"},
		{"topic alter orders -c cleanup.policy=compact --delete retention.ms -c delete.retention.ms=1d --dry-run"},
		{"topic alter orders -c firn.hold=true --dry-run"},
		{"topic alter orders -c remote.storage.enable=true -c local.retention.ms=1d"},
		{"topic alter orders --delete retention", "did you mean retention.ms?"},
		{"broker config -c num.io.threads=9", "num.io.threads has no effect"},
	} {
		s.expectWarning(t, test[0], test[1:]...)
	}
	if got := s.ok(t, "", "topic describe orders"); strings.Contains(got, "no effect") {
		t.Errorf("a note about a tiered topic:\n%s", got)
	}
	if got := firn(t, "id\n1\n", s.args("import rows - --input-format csv --create -c local.retention.ms=1d")...); got.status != 0 ||
		!strings.Contains(got.err, untiered) {
		t.Errorf("import: %+v", got)
	}
}

func TestEffectOfTheEverydayGuidesFirstCommandIsATieredTopic(t *testing.T) {
	t.Parallel()
	guide, err := os.ReadFile("../../docs/guides/everyday.md")
	if err != nil {
		t.Fatal(err)
	}
	_, command, _ := strings.Cut(string(guide), "\n$ firn ")
	command, _, _ = strings.Cut(command, "\n")
	var s shell
	s.broker, s.http = startNode(t)
	s.expectWarning(t, command)
	s.ok(t, "a\n", "produce orders -p 0")
	if got := s.ok(t, "", fmt.Sprint("tier upload orders --http ", s.http)); !strings.Contains(got, "uploaded") {
		t.Errorf("after firn %s:\n%s", command, got)
	}
}
