package demo

import (
	"fmt"
	"io"
	"time"

	"github.com/vbauerster/mpb/v8"
	"github.com/vbauerster/mpb/v8/decor"
)

// display prints the demo's messages and, on a terminal, its progress bars.
type display struct {
	out      io.Writer
	terminal bool
}

// say prints one line of text.
func (d *display) say(format string, args ...any) { fmt.Fprintf(d.out, format+"\n", args...) }

// phase is a group of progress bars that are shown together.
type phase struct {
	progress *mpb.Progress // nil without a terminal
	bars     []*mpb.Bar
}

const (
	barWidth    = 40
	refreshRate = 100 * time.Millisecond
)

func (d *display) begin() *phase {
	if !d.terminal {
		return &phase{}
	}
	progress := mpb.New(mpb.WithOutput(d.out), mpb.WithWidth(barWidth), mpb.WithRefreshRate(refreshRate))
	return &phase{progress: progress}
}

// bar adds a progress bar that counts up to total events.
func (p *phase) bar(name string, total int) *bar {
	if p.progress == nil {
		return &bar{}
	}
	shown := p.progress.AddBar(int64(total),
		mpb.PrependDecorators(decor.Name(name, decor.WCSyncSpaceR)),
		mpb.AppendDecorators(decor.CountersNoUnit("%6d of %d events")))
	p.bars = append(p.bars, shown)
	return &bar{shown: shown}
}

// end draws the bars one last time, including unfinished ones, and releases the terminal.
func (p *phase) end() {
	if p.progress == nil {
		return
	}
	for _, shown := range p.bars {
		shown.Abort(false)
	}
	p.progress.Wait()
}

// bar is a progress bar. Its methods do nothing without a terminal.
type bar struct{ shown *mpb.Bar }

func (b *bar) set(events int64) {
	if b.shown != nil {
		b.shown.SetCurrent(events)
	}
}
