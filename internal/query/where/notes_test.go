package where

import (
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
)

func TestOnlyWhatIsSuspiciousGetsANote(t *testing.T) {
	const has, lacks, null, tombstone = `{"a":1}`, `{"b":1}`, `{"a":null}`, ""
	times := func(count int, values ...string) []string { return slices.Repeat(values, count) }
	for _, c := range []struct {
		name, expression string
		topics           [][]string // named x, y and z
		want             string
	}{
		{"null and optional fields", `a > 0`, [][]string{{has, null}, times(50, has, lacks, lacks), times(50, null)}, ""},
		{"a rare field", `a > 0`, [][]string{slices.Concat(times(500, lacks), []string{has}, times(500, lacks))}, ""},
		{"tombstones", `a > 0`, [][]string{slices.Concat(times(50, has), times(50, tombstone)), {tombstone}}, ""},
		{"a guard", `has(a) && a > 0`, [][]string{{has}, {lacks}, slices.Concat(times(50, has), times(50, lacks))}, ""},
		{"a field for each topic", `a > 0 || b > 0`, [][]string{{has}, {lacks, `{"b":0}`}}, ""},
		{"a chosen topic", `record.topic == "x" && a > 0`, [][]string{{has}, {lacks}}, ""},
		{"topics without the field", `a > 0`, [][]string{{lacks}, {has}, {lacks, lacks}},
			"topic x: nothing matched, and no record has the field a (1 checked)\n" +
				"topic z: nothing matched, and no record has the field a (2 checked)"},
		{"an old name", `a > 0`, [][]string{slices.Concat(times(20, has), times(5, lacks, has), times(90, lacks))},
			"topic x: the field a is missing from the 90 records after offset 29 of partition 0, which did not match; " +
				"check whether it was renamed"},
		{"a new name", `a > 0`, [][]string{{has}, slices.Concat(times(90, lacks), times(10, has))},
			"topic y: the field a is missing from the 90 records before offset 90 of partition 0, which did not match; " +
				"check whether it was renamed"},
	} {
		var tally Tally
		alone := compiled(t, c.expression, Options{})
		for i, values := range c.topics {
			worker := compiled(t, c.expression, Options{})
			for offset, value := range values {
				record := &kgo.Record{Topic: "xyz"[i : i+1], Offset: int64(offset)}
				if value != tombstone {
					record.Value = []byte(value)
				}
				_, err := alone.Match(record)
				must(t, err)
				_, err = worker.MatchInto(&tally, record)
				must(t, err)
			}
		}
		added, _ := tally.Take()
		again, _ := tally.Take()
		if got := strings.Join(alone.Notes(), "\n"); got != c.want || !slices.Equal(added, alone.Notes()) || again != nil {
			t.Errorf("%s: %q, and in a tally %q, then %q", c.name, got, added, again)
		}
	}
}

func TestProblemsNameTheirTopics(t *testing.T) {
	e := compiled(t, `typo == 1 || a == 1`, Options{})
	for _, record := range []*kgo.Record{{Topic: "y", Value: []byte(`{"a":2}`)}, {Topic: "x", Value: []byte(`{"a":""}`)}} {
		_, err := e.Match(record)
		must(t, err)
	}
	got := strings.Join(append(e.Problems(), e.Notes()...), "\n")
	if !strings.HasPrefix(got, "topics x, y: no record has the field typo (2 checked)") || strings.Count(got, "\n") != 1 ||
		!strings.Contains(got, "first at partition 0 offset 0 of topic x: a == 1") {
		t.Error(got)
	}
}
