//go:build integration

package simulation

import (
	"encoding/json"
	"fmt"
	"hash/crc32"
	"io"
	"os"
	"sync"
	"time"

	"github.com/firnlog/firn/metastore"
)

// trace records what happens in a run. Two runs of one seed must write the same trace. Each line has the fake
// time and a hash of all earlier lines and of all bytes on the network, the disks and the bucket until then.
//
// The work that a run does must not depend on which files it writes, since even taking a lock may change its course.
type trace struct {
	begun     time.Time
	file, log *os.File // may be nil; the log has the trace together with the logs of nodes and clients
	// onApplied is called with mu held for each command that a node applies. Checkers add to it while configuring.
	onApplied []func(*node, metastore.AppliedCommand)

	mu       sync.Mutex // guards the fields below
	hash     uint32
	tail     []string     // the last lines of the log
	commands [1024]string // the last applied ones, by index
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

// mix adds bytes to the hash.
func (t *trace) mix(data []byte) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.hash = crc32.Update(t.hash, crc32.IEEETable, data)
}

// applied records a metadata command. Its content is left out if another node has just applied it.
func (t *trace) applied(n *node, applied metastore.AppliedCommand) {
	text := fmt.Sprintf("applies %d %v", applied.Index, applied.Command.Type())
	t.mu.Lock()
	last := &t.commands[applied.Index%uint64(len(t.commands))]
	known := *last == text
	*last = text
	for _, watch := range t.onApplied {
		watch(n, applied)
	}
	t.mu.Unlock()
	if !known {
		content, _ := json.Marshal(applied.Command) // fmt would print the addresses of pointers
		text += fmt.Sprintf(" %.6000s", content)
	}
	if applied.Err != nil {
		text += fmt.Sprint(", rejected: ", applied.Err)
	}
	t.event(n.host(), text)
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
