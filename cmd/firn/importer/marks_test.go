package importer

import (
	"math"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/firnlog/firn/internal/epochs"
)

func TestAMarkIsLostUnlessItsEpochReachesItsEnd(t *testing.T) {
	m := marks{0: {first: 10, end: 20, epoch: 3}}
	for end, lost := range map[epochs.End]bool{{Epoch: 3, EndOffset: 20}: false, {Epoch: 3, EndOffset: 19}: true, {Epoch: 2, EndOffset: 30}: true} {
		if cause := m.lost(map[int32]epochs.End{0: end}); (cause != "") != lost {
			t.Errorf("%+v: %q", end, cause)
		}
	}
}

func TestMarksKeepTheirFormatAndFitTheMetadata(t *testing.T) {
	const want = `{"version":1,"records":7,"rejected":0,"rejected_bytes":0,"done":true,"marked":7,"marks":[[0,1,5,2],[3,0,3,-1]]}`
	if got := (position{Records: 7, Marked: 7, Done: true}).metadata(marks{0: {1, 5, 2}, 3: {0, 3, -1}}); len(got) != 1 || got[0] != want {
		t.Errorf("got %s", got)
	}
	many, offsets := marks{}, map[int32]kadm.OffsetResponse{}
	for partition := range int32(1000) {
		many[partition] = mark{math.MaxInt64 - 1, math.MaxInt64, math.MaxInt32}
	}
	for n, text := range (position{}).metadata(many) {
		offsets[int32(n)] = (kadm.OffsetResponse{Offset: kadm.Offset{Metadata: text}})
		if len(text) > 1200 {
			t.Errorf("page %d has %d bytes", n, len(text))
		}
	}
	if got, incomplete := parseMarks(offsets); incomplete || !cmp.Equal(got, many, cmp.AllowUnexported(mark{})) {
		t.Errorf("got %d marks, incomplete: %v", len(got), incomplete)
	}
	delete(offsets, 7)
	if _, incomplete := parseMarks(offsets); !incomplete {
		t.Error("a missing page was not noticed")
	}
}
