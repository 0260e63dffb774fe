package testbed

import (
	"context"
	"io"
	"log/slog"
	"math/rand/v2"
	"strings"
	"sync"
	"time"

	"github.com/firnlog/firn"
	"github.com/firnlog/firn/integration/machine"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/image"
	"github.com/firnlog/firn/node"
	"github.com/firnlog/firn/tiering/objectstore"
)

// Host is a machine for one node. Changes of its fields apply at the next start.
type Host struct {
	*World
	Name     string
	Settings []string // KEY=VALUE; the last one wins
	Seeds    []string // the bootstrap servers of its clients
	Disks    *machine.Disks
	Bucket   *objectstore.Faulty      // its object store
	Equip    func(*firn.Dependencies) // may be nil
	Node     *firn.Node               // nil while it is down

	log logBuffer
}

// NewHost adds a host with empty disks, and does not start it.
func (w *World) NewHost(name string, bucket objectstore.Bucket, settings ...string) *Host {
	h := &Host{
		World: w, Name: name, Settings: settings, Seeds: []string{name + ":9092"},
		Disks: machine.NewDisks(), Bucket: objectstore.NewFaulty(bucket, nil),
	}
	w.Network.Delay(name, "client", time.Millisecond)
	for _, other := range w.Hosts {
		w.Network.Delay(name, other.Name, time.Millisecond)
	}
	w.Hosts = append(w.Hosts, h)
	return h
}

// Setup returns the arguments of firn.Start and firn.Restore.
func (h *Host) Setup() (firn.Config, firn.Dependencies) {
	common := []string{
		"listeners=PLAINTEXT://" + h.Name + ":9092", "firn.http.listener=" + h.Name + ":9644", "firn.http.write=true",
		"firn.data.dir=" + machine.DataDir, "firn.log.dirs.reserve.bytes=65536", "offsets.topic.num.partitions=1",
		"transaction.state.log.num.partitions=1",
	}
	if !h.DefaultTimers {
		common = append(common, "group.initial.rebalance.delay.ms=0", "firn.attach.poll.ms=1000",
			"log.retention.check.interval.ms=1000", "remote.log.manager.task.interval.ms=1000", "firn.tier.gc.grace.ms=30000",
			"firn.tier.checkpoint.interval.ms=1000", "firn.tier.merge.bytes=0")
	}
	config, err := firn.LoadConfig(firn.Sources{Set: append(common, h.Settings...)})
	h.Must(err)
	handler := slog.NewTextHandler(io.MultiWriter(h.Output(), &h.log), &slog.HandlerOptions{Level: slog.LevelWarn})
	dependencies := firn.Dependencies{
		Logger: slog.New(handler).With("host", h.Name),
		FS:     h.Disks.Files, PebbleFS: h.Disks.Metadata(), Network: h.Network.Host(h.Name), Bucket: h.Bucket,
	}
	if h.Equip != nil {
		h.Equip(&dependencies)
	}
	return config, dependencies
}

// Start starts the node and waits until it serves.
func (h *Host) Start() {
	h.Helper()
	config, dependencies := h.Setup()
	var err error
	h.Node, err = firn.Start(h.Ctx(), config, dependencies)
	h.Must(err)
}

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

// Stop shuts the node down, if it runs.
func (h *Host) Stop() {
	if h.Node != nil {
		_ = h.Node.Stop(context.Background()) // it may have lost its controller
		h.Node = nil
	}
}

// Crash ends the node without a shutdown that its peers, disks or bucket could see. It clears the bucket's rules.
func (h *Host) Crash(loss machine.Loss) {
	h.Network.Kill(h.Name)
	h.Bucket.SetRules(objectstore.Rule{When: objectstore.Always(), Then: objectstore.Refuse()})
	h.Disks = h.Disks.Clone(loss, rand.New(rand.NewPCG(1, 2)))
	h.Stop()
	h.Bucket.SetRules()
}

// NewEpoch raises the leader epochs of a single node, by a restart without a clean shutdown.
func (h *Host) NewEpoch() {
	h.Crash(machine.LoseNothing)
	h.Start()
}

// Inspect returns the view of the running node.
func (h *Host) Inspect() node.Inspector { return node.Inspect(h.Node) }

// Image returns the metadata of the running node.
func (h *Host) Image() *image.Image { return h.Inspect().Image() }

// Logged reports whether a warning or an error of the host has contained a text.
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
