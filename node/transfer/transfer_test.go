package transfer

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/firnlog/firn/broker/storage"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/vfs"
	"github.com/firnlog/firn/node/base"
	"github.com/firnlog/firn/node/config"
	"github.com/firnlog/firn/tiering/checkpoint"
	"github.com/firnlog/firn/tiering/objectstore"
	"github.com/firnlog/firn/tiering/objectstore/open"
)

var cluster, ancestor, stranger = kafka.UUID{0xa1}, kafka.UUID{0xb2}, kafka.UUID{0xff}

// world is a node that is stopped, with its history in a folder, and a folder for the copy on a disk of its own.
type world struct {
	t          *testing.T
	disk       *vfs.Mem
	otherDisk  *vfs.Mem
	config     config.Config
	store, far *objectstore.Store
}

func newWorld(t *testing.T) *world {
	t.Helper()
	w := &world{t: t, disk: vfs.NewMem(), otherDisk: vfs.NewMem(), config: config.Defaults()}
	w.config.MetadataDir = "metadata"
	w.must(vfs.MkdirAllDurable(w.disk, w.config.MetadataDir))
	_, err := storage.ClaimDirectory(w.disk, storage.Directory{Path: w.config.MetadataDir},
		storage.Owner{ClusterID: cluster, NodeID: 1})
	w.must(err)
	w.store, w.far = w.open(w.disk, "file:///bucket"), w.open(w.otherDisk, "file:///far")
	return w
}

func (w *world) must(err error) {
	w.t.Helper()
	if err != nil {
		w.t.Fatal(err)
	}
}

func (w *world) open(disk vfs.FS, url string) *objectstore.Store {
	w.t.Helper()
	store, err := open.Store(w.t.Context(), url, objectstore.Dependencies{
		Logger: slog.New(slog.DiscardHandler), Registerer: prometheus.NewRegistry(), FS: disk,
		Rand: rand.New(rand.NewPCG(1, 2)), Policy: objectstore.RetryPolicy{Attempts: 1, AttemptTimeout: time.Minute,
			MinBytesPerSecond: 1, BackoffBase: 1, BackoffMax: 1},
	})
	w.must(err)
	w.t.Cleanup(func() {
		if err := store.Close(); err != nil {
			w.t.Error(err)
		}
	})
	return store
}

func (w *world) put(store *objectstore.Store, key string, size int) {
	w.t.Helper()
	text := strings.NewReader(strings.Repeat(key, size/len(key)+1)[:size])
	w.must(store.Put(w.t.Context(), key, text, int64(size), objectstore.PutOptions{}))
}

// fill puts a history there: of a cluster, of one that it was restored from, and of a stranger.
func (w *world) fill() {
	for i := range 30 {
		w.put(w.store, fmt.Sprintf("%s/%032x/0/seg/%020d.seg", cluster.Hex(), 7, i), 1000+i)
	}
	w.put(w.store, cluster.Hex()+"/meta/ckpt/1.ckpt", 50)
	w.put(w.store, cluster.Hex()+"/meta/shard/1.shard", 60)
	w.put(w.store, ancestor.Hex()+"/seg", wholeBytes+wholeBytes/2)
	w.must(checkpoint.Take(w.t.Context(), w.store, ancestor, cluster, time.Now()))
	w.put(w.store, stranger.Hex()+"/seg", 10)
}

func (w *world) copy(ctx context.Context, progress func(Report)) (Report, error) {
	w.t.Helper()
	source, err := Open(w.disk, w.config)
	w.must(err)
	report, err := source.Copy(ctx, w.store, w.far, progress)
	w.must(source.Close())
	return report, err
}

func silent(Report) {}

// contents are the objects of a store but those of the stranger.
func (w *world) contents(store *objectstore.Store) map[string]string {
	w.t.Helper()
	found := map[string]string{}
	w.must(store.List(w.t.Context(), "", "", func(object objectstore.ObjectInfo) error {
		if strings.HasPrefix(object.Key, stranger.Hex()) {
			return nil
		}
		data := make([]byte, object.Size)
		_, err := store.Get(w.t.Context(), object.Key, 0, data)
		found[object.Key] = string(data)
		return err
	}))
	return found
}

func (w *world) expectCopy() {
	w.t.Helper()
	want, got := w.contents(w.store), w.contents(w.far)
	for key, text := range want {
		if got[key] != text {
			w.t.Errorf("%s has %d bytes and should have %d", key, len(got[key]), len(text))
		}
	}
	if len(got) != len(want) {
		w.t.Errorf("there are %d objects, not %d", len(got), len(want))
	}
}

func TestACopyHasTheHistoryOfTheNodeAndNoOther(t *testing.T) {
	w := newWorld(t)
	w.fill()
	report, err := w.copy(t.Context(), silent)
	if err != nil || report.Running || report.Copied != 34 || report.Present != 0 {
		t.Errorf("%+v, %v", report, err)
	}
	w.expectCopy()
	if _, err := w.far.Stat(t.Context(), stranger.Hex()+"/seg"); !errors.Is(err, objectstore.ErrNotFound) {
		t.Errorf("what another cluster has was copied: %v", err)
	}
	w.put(w.store, cluster.Hex()+"/meta/ckpt/2.ckpt", 50)
	w.put(w.far, cluster.Hex()+"/meta/shard/1.shard", 59) // as if it had been damaged
	report, err = w.copy(t.Context(), silent)
	if err != nil || report.Copied != 2 || report.Present != 33 {
		t.Errorf("the second copy: %+v, %v", report, err)
	}
	w.expectCopy()
}

// Whatever a copy has done when it is interrupted, no checkpoint is there without the objects that it names.
func TestAnInterruptedCopyGoesOn(t *testing.T) {
	w := newWorld(t)
	w.fill()
	const more = 4 * objectstore.MaxRequests // the copies in flight may succeed after an interrupt
	for i := range more {
		w.put(w.store, fmt.Sprintf("%s/more/%d", cluster.Hex(), i), 1)
	}
	for round := int64(1); ; round++ {
		ctx, interrupt := context.WithCancel(t.Context())
		report, err := w.copy(ctx, func(r Report) {
			if r.Copied == 50 {
				interrupt()
			}
		})
		interrupt()
		there := w.contents(w.far)
		if _, found := there[cluster.Hex()+"/meta/ckpt/1.ckpt"]; found && len(there) < 33+more {
			t.Errorf("there is a checkpoint, and only %d objects", len(there))
		}
		if err == nil {
			if round < 3 || report.Present < 50*(round-1) {
				t.Errorf("it was done in round %d: %+v", round, report)
			}
			break
		}
		if !errors.Is(err, context.Canceled) {
			t.Fatal(err)
		}
	}
	w.expectCopy()
}

func TestACopyOfANodeThatRunsSaysSo(t *testing.T) {
	w := newWorld(t)
	w.fill()
	lock, err := w.disk.Lock("metadata/" + base.LockName)
	w.must(err)
	report, err := w.copy(t.Context(), silent)
	if err != nil || !report.Running {
		t.Errorf("%+v, %v", report, err)
	}
	w.must(lock.Close())
	source, err := Open(w.disk, w.config)
	w.must(err)
	if _, err := w.disk.Lock("metadata/" + base.LockName); !errors.Is(err, vfs.ErrLocked) {
		t.Errorf("the node could start meanwhile: %v", err)
	}
	w.must(source.Close())
}

func TestWhatCannotBeCopiedIsRefused(t *testing.T) {
	for name, test := range map[string]struct {
		spoil func(w *world)
		says  string
	}{
		"the store of the node": {func(w *world) { w.far = w.store }, "is already this node's object store"},
		"the data of another cluster": {func(w *world) { w.put(w.far, stranger.Hex()+"/seg", 10) },
			"contains the data of another cluster, " + stranger.Hex()},
		"a store that several nodes use": {func(w *world) { w.put(w.far, cluster.Hex()+"/marker", 10) },
			"several nodes already use file:///far"},
		"the history of several nodes": {func(w *world) { w.put(w.store, cluster.Hex()+"/marker", 10) },
			"several nodes have data in file:///bucket"},
		"a cluster that was taken over": {func(w *world) {
			w.must(checkpoint.Take(t.Context(), w.store, cluster, stranger, time.Now()))
		}, "has taken over this node's remote data"},
		"a full disk": {func(w *world) { w.otherDisk.SetFreeBytes(10_000) }, "no space left in file:///far"},
	} {
		w := newWorld(t)
		w.fill()
		test.spoil(w)
		if _, err := w.copy(t.Context(), silent); err == nil || !strings.Contains(err.Error(), test.says) {
			t.Errorf("%s: %v", name, err)
		}
	}
	if _, err := Open(vfs.NewMem(), config.Defaults()); err == nil || !strings.Contains(err.Error(), "no node found in") {
		t.Errorf("no node: %v", err)
	}
}

// firn.export.table and garbage collection, verification, firn tier copy: they ignore the warehouse.
func TestACopyLeavesTheWarehouseWhereItIs(t *testing.T) {
	const key = "lake/web/flights/metadata/v1.metadata.json"
	w := newWorld(t)
	w.fill()
	w.put(w.store, key, 10)
	_, err := w.copy(t.Context(), silent)
	w.must(err)
	if old, copied := w.contents(w.store)[key], w.contents(w.far)[key]; old == "" || copied != "" {
		t.Errorf("the old store has %q, and the new one %q", old, copied)
	}
}
