package node

import (
	"fmt"
	"io"
	"strings"
	"testing"

	"github.com/firnlog/firn"
	"github.com/firnlog/firn/node/restore"
)

func TestRefusalKeepsItsLines(t *testing.T) {
	var out strings.Builder
	if err := explainRefusal(&out, io.EOF); err != io.EOF || out.Len() > 0 {
		t.Errorf("another error becomes %v, and prints %q", err, out.String())
	}
	err := explainRefusal(&out, fmt.Errorf("%w:\n  - a reason\n  --at TIME", restore.ErrNeedsConsent))
	if want := "the restore needs consent:\n  - a reason\n  --at TIME\n"; err == nil || out.String() != want {
		t.Errorf("printed %q, and returned %v", out.String(), err)
	}
}

func TestDryRunPrintsTheTimesForAt(t *testing.T) {
	var out strings.Builder
	report := restoreResult{DryRun: true, Times: []firn.RestoreTime{
		{At: "2027-01-04T10:00:05.000Z", Kind: "restore_point"}, {At: "2027-01-04T10:00:00.250Z", Kind: "checkpoint"},
	}}
	err := report.WriteText(&out)
	want := "  2027-01-04T10:00:05.000Z  restore point\n  2027-01-04T10:00:00.250Z  checkpoint\n"
	if err != nil || !strings.Contains(out.String(), want) {
		t.Errorf("%v:\n%s", err, out.String())
	}
}
