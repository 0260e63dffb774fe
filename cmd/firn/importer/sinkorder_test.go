//go:build integration

package importer

import (
	"fmt"
	"regexp"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
)

// enveloped returns a file of Aiven's sink whose values are their offsets.
func enveloped(offsets ...int) (text string) {
	for _, offset := range offsets {
		text += fmt.Sprintf(`{"key":"k","value":%d,"offset":%[1]d}`+"\n", offset)
	}
	return text
}

func TestSinkFilesWithOverlappingOffsetsAreRefused(t *testing.T) {
	u := newUser(t)
	lenses := func(offset int) string {
		return fmt.Sprintf(`{"value":%d,"metadata":{"partition":0,"offset":%[1]d}}`+"\n", offset)
	}
	for topic, c := range map[string]struct {
		files map[string]string
		flags string
	}{
		"spread": {files: map[string]string{"a/s-0-0": enveloped(0, 2), "b/s-0-1": enveloped(1)}},
		"twice":  {files: map[string]string{"s-0-0": enveloped(0, 1), "s-0-1": enveloped(1)}},
		"within": {files: map[string]string{"s-0-0": enveloped(0, 2, 1)}},
		"lenses": {files: map[string]string{"s(0_1).json": lenses(1), "s(0_2).json": lenses(0) + lenses(2)}},
		"cells":  {map[string]string{"s-0-0": "YQ==,0\nYQ==,2", "s-0-1": "YQ==,1"}, " --columns value,offset --base64 value"},
		"keyed":  {map[string]string{"a": enveloped(0, 2), "b": enveloped(1)}, " --layout aiven"},
	} {
		for name, content := range c.files {
			save(t, topic+"/"+name, content)
		}
		line := "import " + topic + " " + topic + " --create" + c.flags
		u.firn(line, 1, "would arrive after", "--force")
		u.firn("topic describe "+topic, 1)
		u.firn(line+" --force", 0, "imported 3 records")
	}
}

func TestSinkOffsetsAreComparedWithThoseOfEarlierRuns(t *testing.T) {
	u := newUser(t)
	save(t, "a/s-0-0", enveloped(0, 2))
	save(t, "a/s-1-0", enveloped(0))
	u.firn("import t a --create", 0)
	save(t, "b/s-0-1", enveloped(1, 3))
	for _, files := range []string{"a b", "b", "b --dry-run"} {
		u.firn("import t "+files, 1, "b/s-0-1: its record with offset 1 would arrive after the one with offset 2")
	}
	save(t, "a/s-0-0", enveloped(0, 2, 5))
	save(t, "a/s-1-1", enveloped(1))
	u.firn("import t a", 0, "imported 2 records")
	save(t, "c/other-0-0", enveloped(0))
	u.firn("import t c", 0, "imported 1 record")
	if got := u.firn("consume t -p 0 -o :end", 0); got != "0\n2\n5\n0\n" {
		t.Errorf("partition 0 has %q", got)
	}
}

func TestSinkOffsetsThatOnlyLaterFilesHaveAreChecked(t *testing.T) {
	u := newUser(t)
	save(t, "d/s-0-00000000000000000000", `{"n":0}`)
	save(t, "d/s-0-00000000000000000001", enveloped(1, 2))
	save(t, "d/s-0-00000000000000000002", enveloped(2))
	u.firn("import t d --create", 1, "would arrive after")
	u.has("t", "%v", `{"n":0}`+"\n1\n2\n")
}

func TestSinkOffsetsAreReadFromFilesThatAnEarlierReleaseHasFinished(t *testing.T) {
	s := newSite(t)
	save(t, "d/s-0-0", enveloped(0, 2))
	s.firn("import t d --create", 0)
	group := s.result("t d", 0).Files[0].Group
	offsets, err := s.admin.FetchOffsets(t.Context(), group)
	s.must(err)
	at := offsets["t"][0].Offset
	if !strings.Contains(at.Metadata, `"origins"`) {
		t.Fatalf("the position is %s", at.Metadata)
	}
	at.Metadata = regexp.MustCompile(`,"origins":"[^"]*"`).ReplaceAllString(at.Metadata, "") // as 0.8 writes it
	s.must(s.admin.CommitAllOffsets(t.Context(), group, kadm.Offsets{"t": {0: at}}))
	save(t, "d/s-0-1", enveloped(1))
	s.firn("import t d", 1, "would arrive after the one with offset 2")
}
