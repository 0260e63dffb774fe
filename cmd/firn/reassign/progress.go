package reassign

import (
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/firnlog/firn/cluster/balance"
	"github.com/firnlog/firn/cmd/firn/cli"
	"github.com/firnlog/firn/internal/human"
)

const (
	// measureInterval is how often the brokers are polled for the bytes copied.
	measureInterval = time.Second
	// lineInterval is how often progress is printed if the output is not a terminal.
	lineInterval = 5 * time.Second
	// stallWarningAfter is how long moves may make no progress before a warning is printed.
	stallWarningAfter = time.Minute
	barWidth          = 20
)

// progress prints the progress of moves: as a bar on a terminal, and otherwise as periodic lines.
type progress struct {
	out      io.Writer
	terminal *cli.Progress // draws the bar; nil if out is not a terminal or TERM is dumb
	moves    int
	bytes    int64

	moved                              int
	copied                             int64
	begun, measured, printed, advanced time.Time
}

func newProgress(out io.Writer, all []balance.Move) *progress {
	now := time.Now()
	return &progress{
		out: out, terminal: cli.NewProgress(out, now), moves: len(all), bytes: balance.Bytes(all...),
		begun: now, measured: now, printed: now, advanced: now,
	}
}

// tell updates the progress output. It calls copied at most once per measureInterval.
func (p *progress) tell(moved int, copied func() int64) {
	now := time.Now()
	if p.moves == 0 || now.Sub(p.measured) < measureInterval {
		return
	}
	bytes := copied()
	if moved > p.moved || bytes > p.copied {
		p.advanced = now
	}
	p.moved, p.copied, p.measured = moved, max(bytes, p.copied), now
	if now.Sub(p.advanced) >= stallWarningAfter {
		p.end()
		p.advanced = now
		fmt.Fprintln(p.out, "note: no reassignment has made progress for a minute. A broker may be down (`firn broker "+
			"list`), or the partitions receive data faster than the throttle allows")
	}
	switch {
	case p.terminal != nil:
		p.terminal.Tick(now, func(elapsed time.Duration) string { return p.bar() + " " + p.describe(elapsed) })
	case now.Sub(p.printed) >= lineInterval:
		p.printed = now
		fmt.Fprintln(p.out, p.describe(now.Sub(p.begun)))
	}
}

func (p *progress) end() { p.terminal.End() }

// share returns the completed fraction of the work: by bytes, or by moves if there is nothing to copy.
func (p *progress) share() float64 {
	if p.bytes == 0 {
		return float64(p.moved) / float64(p.moves)
	}
	return float64(p.copied) / float64(p.bytes)
}

func (p *progress) bar() string {
	full := min(int(p.share()*barWidth), barWidth)
	return "[" + strings.Repeat("#", full) + strings.Repeat("-", barWidth-full) + "]"
}

func (p *progress) describe(elapsed time.Duration) string {
	line := fmt.Sprintf("%d of %d moved, %s of %s", p.moved, p.moves, human.Bytes(p.copied), human.Bytes(p.bytes))
	if share := p.share(); share > 0.001 && share < 1 {
		line += fmt.Sprintf(", %v left", time.Duration(float64(elapsed)*(1-share)/share).Round(time.Second))
	}
	return line
}
