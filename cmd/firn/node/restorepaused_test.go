package node

import (
	"strings"
	"testing"

	"github.com/firnlog/firn"
)

func TestARestoreReportsWhatIsPaused(t *testing.T) {
	var out strings.Builder
	(&restoreResult{}).writePaused(&out)
	(&restoreResult{Paused: &firn.RestorePaused{Links: []string{"east"}}}).writePaused(&out)
	(&restoreResult{Drill: true, Paused: &firn.RestorePaused{
		Exports: true, Tables: []string{"web.a", "web.b"},
	}}).writePaused(&out)
	want := "\nPaused links: east. `firn link resume NAME` resumes one.\n" + `
This is a drill: the restored cluster takes over this object store, and writes to nothing else.
Paused tables, with their erasures: web.a, web.b.
Resume them only if this cluster replaces the old one, or has its own warehouse and catalog:
  firn broker config --delete firn.export.paused
`
	if out.String() != want {
		t.Errorf("got:\n%s\nwant:\n%s", out.String(), want)
	}
}
