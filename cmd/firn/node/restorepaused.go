package node

import (
	"fmt"
	"io"
	"strings"

	"github.com/firnlog/firn/internal/settings"
)

// writePaused lists what the restored cluster does not continue by itself, and how to resume it.
func (r *restoreResult) writePaused(w io.Writer) {
	paused := r.Paused
	if paused == nil {
		return
	}
	fmt.Fprintln(w)
	if r.Drill {
		fmt.Fprintln(w, "This is a drill: the restored cluster takes over this object store, and writes to nothing else.")
	}
	if len(paused.Links) > 0 {
		fmt.Fprintf(w, "Paused links: %s. `firn link resume NAME` resumes one.\n", strings.Join(paused.Links, ", "))
	}
	if !paused.Exports {
		return
	}
	tables := "none so far"
	if len(paused.Tables) > 0 {
		tables = strings.Join(paused.Tables, ", ")
	}
	fmt.Fprintf(w, "Paused tables, with their erasures: %s.\n"+
		"Resume them only if this cluster replaces the old one, or has its own warehouse and catalog:\n  %s\n",
		tables, settings.ResumeExports)
}
