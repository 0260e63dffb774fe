//go:build integration

package integration

import (
	"io"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/firnlog/firn/integration/testbed"
)

// warnings keeps what nodes log that an operator should look at, or that is not true.
type warnings struct {
	all io.Writer

	mu   sync.Mutex // guards the field below
	text strings.Builder
}

// Write takes a line of one of the nodes.
func (w *warnings) Write(line []byte) (int, error) {
	if text := string(line); !strings.Contains(text, "level=INFO") || strings.Contains(text, "found no clean shutdown marker") {
		w.mu.Lock()
		w.text.Write(line)
		w.mu.Unlock()
	}
	return w.all.Write(line)
}

// take gives what has come since it was asked last.
func (w *warnings) take() string {
	w.mu.Lock()
	defer w.mu.Unlock()
	defer w.text.Reset()
	return w.text.String()
}

// expect checks that something has been warned of.
func (w *warnings) expect(t *testing.T, words ...string) {
	t.Helper()
	text := w.take()
	for _, word := range words {
		if !strings.Contains(text, word) {
			t.Errorf("nobody has warned: %s", word)
		}
	}
}

// What happens each time that nodes start and join is no warning.
func TestNodesThatComeAndGoWarnOfNothing(t *testing.T) {
	testbed.InCluster(t, 9, 3, nil, func(c *testbed.Cluster) {
		heard := &warnings{all: c.Logs}
		c.Logs = heard
		for _, step := range []struct {
			name string
			do   func()
		}{
			{"three nodes begin a cluster", func() { c.Begin(1, 2, 3); c.Create(1, "events") }},
			{"a broker joins", func() { c.Begin(4) }},
			{"a node restarts", func() { c.Restart(c.Others(c.Controller())[0]) }},
		} {
			step.do()
			c.Sleep(10 * time.Second)
			if text := heard.take(); text != "" {
				t.Errorf("%s:\n%s", step.name, text)
			}
		}
	})
}
