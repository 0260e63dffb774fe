package cli

import (
	"fmt"
	"io"
	"os"
	"time"

	"github.com/mattn/go-isatty"

	"github.com/firnlog/firn/internal/human"
)

// IsTerminal reports whether w is a terminal. Only terminals get colours and progress lines.
func IsTerminal(w io.Writer) bool {
	file, ok := w.(*os.File)
	return ok && (isatty.IsTerminal(file.Fd()) || isatty.IsCygwinTerminal(file.Fd()))
}

// HasColours reports whether w supports colours and NO_COLOR (https://no-color.org) does not disable them.
func HasColours(w io.Writer) bool {
	return IsTerminal(w) && os.Getenv("NO_COLOR") == "" && os.Getenv("TERM") != "dumb"
}

// ANSI colour escape sequences.
const (
	colourError = "\x1b[31m"
	ColourKey   = "\x1b[36m"
	ColourEnd   = "\x1b[0m"
)

const (
	// progressDelay is the time before the progress line first appears.
	progressDelay = time.Second
	// progressInterval is the minimum time between updates of the progress line, which keeps it readable.
	progressInterval = 250 * time.Millisecond
	// clearLine is the escape sequence that moves the cursor to the start of its line and erases the line.
	clearLine = "\r\x1b[K"
)

// Progress is a progress line on a terminal. It is not safe for concurrent use. A nil *Progress prints nothing.
type Progress struct {
	out   io.Writer
	began time.Time
	next  time.Time // the earliest time of the next update
	shown bool
}

// NewProgress returns a progress line, or nil unless out is a terminal that can redraw it.
func NewProgress(out io.Writer, now time.Time) *Progress {
	if !IsTerminal(out) || os.Getenv("TERM") == "dumb" {
		return nil
	}
	return &Progress{out: out, began: now, next: now.Add(progressDelay)}
}

// Tick prints the line that describe returns, at most once per progressInterval.
func (p *Progress) Tick(now time.Time, describe func(elapsed time.Duration) string) {
	if p == nil || now.Before(p.next) {
		return
	}
	p.next, p.shown = now.Add(progressInterval), true
	fmt.Fprint(p.out, clearLine+describe(now.Sub(p.began)))
}

// End clears the line.
func (p *Progress) End() {
	if p != nil && p.shown {
		fmt.Fprint(p.out, clearLine)
		p.shown = false
	}
}

// PerSecond formats a throughput, such as 1.5 MiB/s.
func PerSecond(bytes int64, elapsed time.Duration) string {
	return human.Bytes(int64(float64(bytes)/max(elapsed.Seconds(), 1e-3))) + "/s"
}
