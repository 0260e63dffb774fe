package node

import (
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/firnlog/firn/cmd/firn/cli"
	"github.com/firnlog/firn/internal/human"
	"github.com/firnlog/firn/internal/verdict"
)

// status returns the error for exit status 3 unless the restore is whole.
func (r *restoreResult) status() error {
	if r.State == verdict.Whole {
		return nil
	}
	return cli.Partial(fmt.Errorf("the restore's state is %s: see the report", r.State))
}

// readable reports whether the restored records are known to be readable, even if newer ones are lost.
func (r *restoreResult) readable() bool { return r.State == verdict.Whole || r.State == verdict.Behind }

func (r *restoreResult) writeVerdict(w io.Writer) {
	fmt.Fprintf(w, "\nRestore state: %s.\n", r.State)
	for _, reason := range r.Reasons {
		if len(reason.Topics) > 0 {
			reason.Text += " Affected: " + strings.Join(reason.Topics, ", ") + "."
		}
		fmt.Fprintf(w, "- %s\n", reason.Text)
	}
	switch {
	case !r.readable():
	case r.CompleteUntil == "":
		fmt.Fprintln(w, "There is no time up to which every partition is known to be complete: some have no records "+
			"in the bucket.")
	default:
		fmt.Fprintf(w, "Every tiered partition is complete until %s.\n", r.CompleteUntil)
	}
	if r.ObjectsChecked {
		fmt.Fprintln(w, "The names and sizes of all objects were checked, but not their contents.")
	} else {
		fmt.Fprintln(w, "Not all objects were checked. The node verifies them when it starts: see `firn tier verify "+
			"--status`.")
	}
}

func ageText(ms int64) string { return human.Span(time.Duration(ms)*time.Millisecond) + " old" }
