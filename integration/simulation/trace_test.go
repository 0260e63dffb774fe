package simulation

import (
	"fmt"
	"hash/crc32"
	"io"
	"os"
	"sync"
	"time"
)

// trace records what happens in a run. Two runs of one seed must write the same trace.
type trace struct {
	begun     time.Time
	file, log *os.File // may be nil; the log has the trace together with the logs of nodes and clients

	mu   sync.Mutex // guards the fields below
	hash uint32
	tail []string // the last lines of the log
}

func newTrace(file, log *os.File) *trace { return &trace{begun: time.Now(), file: file, log: log} }

func (t *trace) elapsed() time.Duration { return time.Since(t.begun) }

func (t *trace) event(source, text string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	line := fmt.Sprintf("%11.6f %08x %s: %s\n", t.elapsed().Seconds(), t.hash, source, text)
	t.hash = crc32.Update(t.hash, crc32.IEEETable, []byte(line))
	if t.file != nil {
		t.file.WriteString(line)
	}
	t.keep(line)
}

// logf adds a line to the log only.
func (t *trace) logf(source, format string, args ...any) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.keep(fmt.Sprintf("%11.6f %8s %s\n", t.elapsed().Seconds(), source, fmt.Sprintf(format, args...)))
}

const tailLines = 40

func (t *trace) keep(line string) {
	if t.log != nil {
		t.log.WriteString(line)
	}
	t.tail = append(t.tail[max(0, len(t.tail)-tailLines+1):], line)
}

func (t *trace) printTail(to io.Writer) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, line := range t.tail {
		io.WriteString(to, line)
	}
}

func (t *trace) sum() string {
	t.mu.Lock()
	defer t.mu.Unlock()
	return fmt.Sprintf("%08x", t.hash)
}
