package cli

import (
	"fmt"
	"io"
	"time"

	"github.com/spf13/pflag"

	"github.com/firnlog/firn/internal/query/records"
)

// WindowFlags are the flags that select records by their timestamps.
type WindowFlags struct {
	Since, Until, MaxLateness string

	flags *pflag.FlagSet
}

// Add defines the flags.
func (f *WindowFlags) Add(flags *pflag.FlagSet) {
	f.flags = flags
	flags.StringVar(&f.Since, "since", "",
		"select only records with a timestamp at or after this `time`, in any order of arrival:\n"+records.TimeHelp)
	flags.StringVar(&f.Until, "until", "",
		"select only records with a timestamp before this `time`, or this long after --since, such as 1h")
	flags.StringVar(&f.MaxLateness, "max-lateness", "",
		"assume that no record arrives more than this `duration` out of order, so that reading can stop after --until")
}

// Window parses the flags into a time window. Relative times are based on now, and warnings are written to stderr.
func (f *WindowFlags) Window(now time.Time, stderr io.Writer) (records.Window, error) {
	for _, name := range []string{"since", "until"} { // an unset shell variable must not select everything
		if f.flags != nil && f.flags.Changed(name) && f.flags.Lookup(name).Value.String() == "" {
			return records.Window{}, fmt.Errorf("--%s is empty: try %s", name, records.TimeHelp)
		}
	}
	window, err := records.ParseWindow(f.Since, f.Until, f.MaxLateness, now)
	for _, note := range window.Notes() {
		fmt.Fprintf(stderr, "firn: %s\n", note)
	}
	return window, err
}

// NoteTimeRange prints a warning if offsets ends at a timestamp, because -o @FROM:TO misses records that arrive out of
// timestamp order.
func NoteTimeRange(stderr io.Writer, offsets records.OffsetRange) {
	if offsets.To.Kind == records.AtTimestamp {
		fmt.Fprintln(stderr, "firn: -o @FROM:TO stops at the first record at or after TO, and misses later arrivals: "+
			"--since and --until select exactly")
	}
}
