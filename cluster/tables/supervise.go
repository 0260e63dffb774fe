package tables

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/firnlog/firn/internal/duplex"
	"github.com/firnlog/firn/internal/retry"
)

const (
	// stagger is the delay between the starts of two tables, which also spreads out their later runs.
	stagger = 50 * time.Millisecond
	// A table that was being exported during repeated crashes of the export process may be their cause. Its start is
	// delayed randomly, so that the other tables can finish their runs. The maximum delay is suspectWindow, doubled for
	// each crash up to maxSuspectDoublings times (about half an hour).
	suspectWindow, maxSuspectDoublings = 2 * time.Second, 10
)

var (
	errEmbedded = errors.New("a node that is embedded in another program cannot export tables: use `firn serve`")
	// errNoTable is the cause with which a job is cancelled when its topic is deleted or no longer sets firn.export.table.
	errNoTable = errors.New("the topic has no table any more")
)

// supervise runs one export process. It returns nil once the process is no longer needed.
func (m *Manager) supervise(ctx context.Context) error {
	if m.options.Launch == nil {
		return errEmbedded
	}
	stream, wait, err := m.options.Launch()
	if err != nil {
		return fmt.Errorf("start the export process: %w", err)
	}
	conn := duplex.New(m.options.Heavy.Conn(stream))
	m.serve(conn)
	var running sync.WaitGroup
	connected, disconnect := context.WithCancel(ctx)
	running.Go(func() { conn.Run(connected) })
	died := false
	for !died && m.startJobs(ctx, conn, &running) {
		select {
		case <-m.changed:
		case <-conn.Closed():
			died = true
		}
	}
	disconnect()
	running.Wait()
	err = wait()
	if died {
		return fmt.Errorf("the export process has ended: %w", cmp.Or(err, errors.New("it was stopped")))
	}
	return nil
}

// startJobs starts a job in the export process for each task that has none. It reports whether there are any tasks.
func (m *Manager) startJobs(ctx context.Context, conn *duplex.Conn, running *sync.WaitGroup) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	var next time.Duration
	for _, t := range m.tasks {
		if t.job != 0 {
			continue
		}
		m.lastJob++
		job := Job{ID: m.lastJob, Table: t.table, Config: m.options.Config.of(t.table), Erasure: t.erasure}
		delay := next % t.table.Interval
		next += stagger
		if t.crashes > 1 {
			delay += time.Duration(m.options.Rand.Int64N(int64(suspectWindow << min(t.crashes, maxSuspectDoublings))))
		}
		wanted, cancel := context.WithCancelCause(ctx)
		t.job, t.cancel, m.jobs[job.ID] = job.ID, cancel, t
		running.Go(func() {
			defer cancel(nil)
			if retry.SleepUntil(wanted, delay, conn.Closed()) == nil {
				_, _ = KeepCall.Call(wanted, conn, job) // blocks while the job runs
			}
			if errors.Is(context.Cause(wanted), errNoTable) {
				m.unpin(ctx, job.Table)
			}
		})
	}
	return len(m.tasks) > 0
}

// unpin releases the pin of a table whose export has ended.
func (m *Manager) unpin(ctx context.Context, table Table) {
	ctx, cancel := context.WithTimeout(ctx, pinTimeout)
	defer cancel()
	if _, err := m.options.Pin(ctx, table.TopicID, nil); err != nil {
		m.options.Logger.Warn("failed to end a table's pin; it expires with its lease", "topic", table.Topic, "err", err)
	}
}
