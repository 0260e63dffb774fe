package export

import (
	"encoding/json"
	"fmt"
	"sync"
	"time"

	"github.com/firnlog/firn/cmd/firn/cli"
	"github.com/firnlog/firn/internal/human"
	"github.com/firnlog/firn/table/export"
)

// The values of --progress.
const (
	progressAuto = "auto"
	progressJSON = "json"
	progressNone = "none"
)

const progressInterval = time.Second

// progress is one line of --progress json.
type progress struct {
	Bytes       int64 `json:"bytes"`
	TotalBytes  int64 `json:"total_bytes"`
	Rows        int64 `json:"rows"`
	Files       int64 `json:"files"`
	SecondsLeft int64 `json:"seconds_left"` // an estimate, or -1 while Bytes is 0
}

func progressOf(counted *export.Progress, elapsed time.Duration) progress {
	p := progress{counted.Done.Load(), counted.Planned.Load(), counted.Rows.Load(), counted.Files.Load(), -1}
	if p.Bytes > 0 {
		p.SecondsLeft = int64(elapsed.Seconds() * float64(p.TotalBytes-p.Bytes) / float64(p.Bytes))
	}
	return p
}

func (p progress) describe(elapsed time.Duration) string {
	line := fmt.Sprintf("%s of %s, %s, %s, %s", human.Bytes(p.Bytes), human.Bytes(p.TotalBytes),
		cli.PerSecond(p.Bytes, elapsed), human.Count(int(p.Rows), "row"), human.Count(int(p.Files), "file"))
	if p.SecondsLeft < 0 {
		return line
	}
	return fmt.Sprintf("%s, %v left", line, time.Duration(p.SecondsLeft)*time.Second)
}

// watchProgress reports the export's progress until stop is called.
func (s *session) watchProgress() (stop func()) {
	s.Progress = export.Progress{}
	var watching sync.WaitGroup
	ended := make(chan struct{})
	if s.flags.progress != progressNone {
		watching.Go(func() { s.watch(ended) })
	}
	return func() {
		close(ended)
		watching.Wait()
	}
}

func (s *session) watch(ended <-chan struct{}) {
	out, begun := s.flags.cmd.ErrOrStderr(), time.Now()
	line := cli.NewProgress(out, begun)
	defer line.End()
	for last := false; !last; {
		select {
		case <-ended:
			last = true
		case <-time.After(progressInterval):
		}
		s.telling.Lock()
		if p := progressOf(&s.Progress, time.Since(begun)); s.flags.progress == progressJSON {
			_ = json.NewEncoder(out).Encode(p) // a failed write to stderr cannot be reported
		} else {
			line.Tick(time.Now(), p.describe)
		}
		s.telling.Unlock()
	}
}
