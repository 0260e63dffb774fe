package node

import (
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/firnlog/firn/cmd/firn/cli"
	"github.com/firnlog/firn/node/restore"
)

// explainRefusal prints the reasons and options of a restore that needs consent, which do not fit on the one line of an
// error, and returns a short error. It returns any other error unchanged.
func explainRefusal(w io.Writer, err error) error {
	if !errors.Is(err, restore.ErrNeedsConsent) {
		return err
	}
	for line := range strings.SplitSeq(err.Error(), "\n") {
		fmt.Fprintln(w, cli.Printable(line))
	}
	return errors.New("nothing was restored: wait, repair the bucket, or add one of the flags above")
}

// writeTimes lists the values for --at.
func (r *restoreResult) writeTimes(w io.Writer) {
	if len(r.Times) < 2 {
		return
	}
	fmt.Fprintln(w, "\nTimes for --at, which also accepts those in between. Add it to a dry run to check that state:")
	for _, t := range r.Times {
		fmt.Fprintf(w, "  %s  %s\n", t.At, strings.ReplaceAll(t.Kind, "_", " "))
	}
}
