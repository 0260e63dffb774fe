//go:build integration && linux

package faults

import (
	"bufio"
	"bytes"
	"context"
	"fmt"
	"io"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/firnlog/firn/integration/process"
)

// client returns the command of client.py on the clients' host.
func (c *cluster) client(command, topic string, settings ...string) *exec.Cmd {
	python := process.Program(c.t, "FIRN_PYTHON", filepath.Join("..", "..", ".cache", "python", "bin", "python"))
	line := slices.Concat(on(clientHost), []string{python, "client.py", command, c.brokers(), topic, fmt.Sprint(nodeCount)},
		settings)
	return exec.Command(line[0], line[1:]...)
}

// producer is an idempotent librdkafka producer that writes 20 records a second to each partition of its topic.
type producer struct {
	topic  string
	cmd    *exec.Cmd
	stdin  io.Closer
	stderr bytes.Buffer
	done   chan struct{} // closed when its output has ended

	mu       sync.Mutex // guards the fields below
	acks     [nodeCount][]ack
	failures []string
}

type ack struct {
	record
	at time.Time
}

type record struct{ number, offset int }

func (c *cluster) startProducer(topic string, settings ...string) *producer {
	p := &producer{topic: topic, cmd: c.client("produce", topic, settings...), done: make(chan struct{})}
	stdin, err := p.cmd.StdinPipe()
	must(c.t, err)
	stdout, err := p.cmd.StdoutPipe()
	must(c.t, err)
	p.stdin, p.cmd.Stderr = stdin, &p.stderr
	must(c.t, p.cmd.Start())
	go p.read(stdout)
	c.t.Cleanup(func() {
		p.cmd.Process.Kill()
		<-p.done
		p.cmd.Wait()
		if c.t.Failed() {
			c.t.Logf("log of the producer of %s:\n%s", topic, p.stderr.String())
		}
	})
	return p
}

func (p *producer) read(stdout io.Reader) {
	defer close(p.done)
	for lines := bufio.NewScanner(stdout); lines.Scan(); {
		partition, a := 0, ack{at: time.Now()}
		_, err := fmt.Sscanf(lines.Text(), "acked %d %d %d", &partition, &a.number, &a.offset)
		p.mu.Lock()
		if err == nil {
			p.acks[partition] = append(p.acks[partition], a)
		} else {
			p.failures = append(p.failures, lines.Text())
		}
		p.mu.Unlock()
	}
}

// awaitProgress waits for a new acknowledgement in each partition.
func (p *producer) awaitProgress(t *testing.T) {
	t.Helper()
	since := time.Now()
	process.Eventually(t, "each partition of "+p.topic+" acknowledges", func(context.Context) bool {
		p.mu.Lock()
		defer p.mu.Unlock()
		return !slices.ContainsFunc(p.acks[:], func(acks []ack) bool {
			return len(acks) == 0 || acks[len(acks)-1].at.Before(since)
		})
	})
}

// longestPause returns the longest time since a moment in which some partition acknowledged nothing.
func (p *producer) longestPause(since time.Time) (longest time.Duration) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, acks := range p.acks {
		last := since
		for _, a := range acks {
			if a.at.After(last) {
				longest, last = max(longest, a.at.Sub(last)), a.at
			}
		}
		longest = max(longest, time.Since(last))
	}
	return longest
}

// checkRecords stops a producer and reads its topic. Each record must be there once, in order, at the offset that was
// acknowledged.
func (c *cluster) checkRecords(p *producer) {
	t := c.t
	must(t, p.stdin.Close())
	<-p.done
	if err := p.cmd.Wait(); err != nil || len(p.failures) > 0 {
		t.Errorf("the producer of %s failed: %v; %d records: %q", p.topic, err, len(p.failures),
			p.failures[:min(5, len(p.failures))])
	}
	consumer := c.client("consume", p.topic)
	consumer.Stderr = t.Output()
	output, err := consumer.Output()
	must(t, err)
	var stored [nodeCount][]record
	for line := range strings.Lines(string(output)) {
		partition, r := 0, record{}
		_, err := fmt.Sscan(line, &partition, &r.number, &r.offset)
		must(t, err)
		stored[partition] = append(stored[partition], r)
	}
	for partition, acks := range p.acks {
		if len(stored[partition]) != len(acks) {
			t.Errorf("%s-%d has %d records, and %d were acknowledged", p.topic, partition, len(stored[partition]), len(acks))
		}
		for i, r := range stored[partition][:min(len(acks), len(stored[partition]))] {
			// librdkafka does not learn the offsets of records whose acknowledgement it infers from a later one.
			if a := acks[i]; r.number != i || a.number != i || a.offset >= 0 && a.offset != r.offset {
				t.Errorf("record %d of %s-%d is %+v, and %+v was acknowledged", i, p.topic, partition, r, a.record)
				break
			}
		}
	}
	t.Logf("%s: read %d records", p.topic, strings.Count(string(output), "\n"))
}
