package testbed

import (
	"io"
	"log/slog"
	"slices"
	"strings"
	"sync"

	"github.com/firnlog/firn"
	"github.com/firnlog/firn/integration/machine"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/vfs"
	"github.com/firnlog/firn/metastore/image"
	"github.com/firnlog/firn/node"
	"github.com/firnlog/firn/tiering/objectstore"
	"github.com/firnlog/firn/tiering/objectstore/objectstoretest"
)

// Host is a machine for one node. Changes of its fields apply at the next start.
type Host struct {
	*World
	Name     string
	Settings []string // KEY=VALUE; the last one wins
	Seeds    []string // the bootstrap servers of its clients
	Disks    *machine.Disks
	Bucket   *objectstoretest.Faulty  // its object store
	Equip    func(*firn.Dependencies) // may be nil
	Process  *Process                 // nil while it is down

	defaults func() []string // Settings override them
	log      logBuffer
}

// NewHost adds a host with empty disks, and does not start it.
func (w *World) NewHost(name string, bucket objectstore.Bucket, settings ...string) *Host {
	h := &Host{
		World: w, Name: name, Settings: settings, Seeds: []string{name + ":9092"},
		Disks: machine.NewDisks(), Bucket: objectstoretest.NewFaulty(bucket, nil),
	}
	h.defaults = h.defaultSettings
	w.Network.Delay(name, ClientHost, w.latency)
	for _, other := range w.Hosts {
		w.Network.Delay(name, other.Name, w.latency)
	}
	w.Hosts = append(w.Hosts, h)
	return h
}

// defaultSettings returns the settings of a host that is not in a Cluster.
func (h *Host) defaultSettings() []string {
	settings := []string{"offsets.topic.num.partitions=1", "transaction.state.log.num.partitions=1"}
	if h.DefaultTimers {
		return settings
	}
	return append(settings, "group.initial.rebalance.delay.ms=0", "firn.attach.poll.ms=1000",
		"log.retention.check.interval.ms=1000", "remote.log.manager.task.interval.ms=1000", "firn.tier.gc.grace.ms=30000",
		"firn.tier.checkpoint.interval.ms=1000", "firn.tier.merge.bytes=0")
}

// Config returns the configuration for the next start.
func (h *Host) Config() firn.Config {
	h.Helper()
	common := []string{
		"listeners=PLAINTEXT://" + h.Name + ":9092", "firn.http.listener=" + h.Name + ":9644", "firn.http.write=true",
		"firn.data.dir=" + machine.DataDir, "firn.log.dirs.reserve.bytes=65536",
	}
	return Try(firn.LoadConfig(firn.Sources{Set: slices.Concat(common, h.defaults(), h.Settings)})).OrFail(h.T)
}

func (h *Host) dependencies(log io.Writer) firn.Dependencies {
	handler := slog.NewTextHandler(io.MultiWriter(log, &h.log), &slog.HandlerOptions{Level: h.logLevel})
	dependencies := firn.Dependencies{
		Logger: slog.New(handler).With("on", h.Name), Network: h.Network.Host(h.Name), Bucket: h.Bucket,
		FS: vfs.NewGated(h.Disks.Files, &h.Disks.Gate), PebbleFS: h.Disks.Metadata(),
	}
	if h.Equip != nil {
		h.Equip(&dependencies)
	}
	return dependencies
}

// Setup returns the arguments of firn.Restore and firn.Recover.
func (h *Host) Setup() (firn.Config, firn.Dependencies) { return h.Config(), h.dependencies(h.Logs) }

// Restore restores a cluster from the host's bucket, and starts it.
func (h *Host) Restore(cluster kafka.UUID) {
	h.Helper()
	h.RestoreWith(firn.RestoreOptions{Cluster: cluster})
}

// RestoreWith is Restore with options.
func (h *Host) RestoreWith(options firn.RestoreOptions) {
	h.Helper()
	config, dependencies := h.Setup()
	report, err := firn.Restore(h.Ctx(), config, dependencies, options)
	h.Must(err)
	h.Equal("groups that were not restored", len(report.NotCommitted), 0)
	h.Start()
}

// Inspect returns the view of the running node.
func (h *Host) Inspect() node.Inspector { return node.Inspect(h.Node()) }

// Image returns the metadata of the running node.
func (h *Host) Image() *image.Image { return h.Inspect().Image() }

// Logged reports whether the host has logged a text. Outside a Cluster, it logs only warnings and errors.
func (h *Host) Logged(text string) bool {
	h.log.mu.Lock()
	defer h.log.mu.Unlock()
	return strings.Contains(h.log.text.String(), text)
}

type logBuffer struct {
	mu   sync.Mutex
	text strings.Builder
}

func (b *logBuffer) Write(line []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.text.Write(line)
}
