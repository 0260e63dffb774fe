package testbed

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/firnlog/firn/internal/network"
)

// ClientHost is the host on which clients run.
const ClientHost = "client"

// World is a test with its network and hosts.
type World struct {
	*testing.T
	Network *network.Memory
	Hosts   []*Host
	Logs    io.Writer // gets the logs of nodes that start later
	// DefaultTimers leaves the intervals of background work at their defaults, unless a host sets them.
	DefaultTimers bool

	latency  time.Duration // between two hosts
	patience time.Duration // of Ctx
	logLevel slog.Level
	provoked []string // names of health checks
}

// NewWorld must be called in a bubble. The nodes stop when the test ends.
func NewWorld(t *testing.T) *World {
	seedTest(t, 1)
	w := &World{
		T: t, Network: network.NewMemory(), Logs: t.Output(),
		latency: time.Millisecond, patience: time.Minute, logLevel: slog.LevelWarn,
	}
	t.Cleanup(func() { OnAll(w.Hosts, (*Host).Stop) })
	return w
}

// OnAll acts on hosts concurrently, as starting a quorum requires.
func OnAll(hosts []*Host, do func(*Host)) {
	var all sync.WaitGroup
	for _, h := range hosts {
		all.Go(func() { do(h) })
	}
	all.Wait()
}

// Dial connects from the host of the clients.
func (w *World) Dial(ctx context.Context, _, address string) (net.Conn, error) {
	return w.Network.Host(ClientHost).Dial(ctx, address)
}

// Ctx returns a context for one step of a test. It ends after a minute, or after ten in the world of NewClients.
func (w *World) Ctx() context.Context {
	ctx, cancel := context.WithTimeout(context.Background(), w.patience)
	w.Cleanup(cancel)
	return ctx
}

// Must ends the test on any error.
func (w *World) Must(errs ...error) {
	w.Helper()
	if err := errors.Join(errs...); err != nil {
		w.Fatal(err)
	}
}

// Equal compares the printed forms of two values.
func (w *World) Equal(what string, got, want any) {
	w.Helper()
	if fmt.Sprint(got) != fmt.Sprint(want) {
		w.Fatalf("%s: got %v, want %v", what, got, want)
	}
}

// Takes returns how long some background work needs: with shortened timers, or with the defaults.
func (w *World) Takes(shortened, byDefault time.Duration) time.Duration {
	if w.DefaultTimers {
		return byDefault
	}
	return shortened
}

// Eventually is Equal for a value that may take two minutes to get there, or ten with default timers.
func (w *World) Eventually(what string, get func() any, want any) {
	w.Helper()
	got, patience := get(), w.Takes(2*time.Minute, 10*time.Minute)
	for start := time.Now(); fmt.Sprint(got) != fmt.Sprint(want) && time.Since(start) < patience; got = get() {
		<-time.After(250 * time.Millisecond)
	}
	w.Equal(what, got, want)
}

// Rejected checks that err wraps code and contains text.
func (w *World) Rejected(err, code error, text string) {
	w.Helper()
	if !errors.Is(err, code) || !strings.Contains(err.Error(), text) {
		w.Errorf("got %v, want %v with %q", err, code, text)
	}
}
