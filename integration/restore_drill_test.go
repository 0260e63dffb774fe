//go:build integration

package integration

import (
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/firnlog/firn"
	"github.com/firnlog/firn/integration/machine"
	"github.com/firnlog/firn/integration/testbed"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/node/restore"
	"github.com/firnlog/firn/tiering/objectstore"
)

// drill is a running cluster with an uploaded record, and an empty machine with the same bucket.
type drill struct {
	*testbed.World
	bucket              *objectstore.Memory
	production, scratch *testbed.Host
}

func inDrill(t *testing.T, settings []string, body func(*drill)) {
	synctest.Test(t, func(t *testing.T) {
		d := &drill{World: testbed.NewWorld(t), bucket: objectstore.NewMemory()}
		d.production = d.NewHost("production", d.bucket, append(settings, "firn.tier.roll.ms=1000")...)
		d.scratch = d.NewHost("scratch", d.bucket)
		d.production.Start()
		d.production.Create("t", 1, "remote.storage.enable=true")
		d.upload("a", 1)
		body(d)
	})
}

func (d *drill) upload(word string, end int) {
	d.Helper()
	d.production.Write("t", 0, word)
	time.Sleep(20 * time.Second)
	topic, _ := d.production.Image().Topic("t")
	d.Equal("remote end", topic.Partitions[0].Tier.End, end)
}

func (d *drill) keys() (keys []string) {
	d.Must(d.bucket.List(d.Ctx(), "", "", func(object objectstore.ObjectInfo) error {
		keys = append(keys, object.Key)
		return nil
	}))
	return keys
}

func (d *drill) restore(host *testbed.Host, options firn.RestoreOptions) (successor kafka.UUID, log string, err error) {
	var logged strings.Builder
	config, deps := host.Setup()
	deps.Logger = slog.New(slog.NewTextHandler(&logged, &slog.HandlerOptions{Level: slog.LevelWarn}))
	report, err := firn.Restore(d.Ctx(), config, deps, options)
	if err == nil {
		successor, err = firn.ParseClusterID(report.Cluster)
	}
	return successor, logged.String(), err
}

func (d *drill) takeBack(successor kafka.UUID, execute bool) error {
	config, deps := d.production.Setup()
	_, err := restore.Adopt(d.Ctx(), config, deps, restore.AdoptOptions{TakeBack: successor, Execute: execute})
	return err
}

func (d *drill) fails(err error, words string) {
	d.Helper()
	if err == nil || !strings.Contains(err.Error(), words) {
		d.Fatalf("got %v, want an error with %q", err, words)
	}
}

func TestRestoreRefusesWhileTheClusterResponds(t *testing.T) {
	inDrill(t, nil, func(d *drill) {
		before, first := d.keys(), d.production.Image().ClusterID
		_, _, err := d.restore(d.scratch, firn.RestoreOptions{})
		d.fails(err, "is still running")
		d.Equal("keys", d.keys(), before)
		d.upload("b", 2)

		d.production.Crash(machine.LoseNothing)
		successor, _, err := d.restore(d.scratch, firn.RestoreOptions{})
		d.Must(err)
		d.scratch.Start()
		time.Sleep(10 * time.Second)
		_, _, err = d.restore(d.NewHost("third", d.bucket), firn.RestoreOptions{Cluster: first, TakeOver: successor})
		d.fails(err, successor.Hex()+" is still running")
	})
}

func TestRestoreIgnoresAnotherClusterAtTheSameAddress(t *testing.T) {
	for _, level := range []string{"6", "10"} { // the lower one does not compare the cluster id
		inDrill(t, nil, func(d *drill) {
			d.production.Stop()
			d.NewHost("production", objectstore.NewMemory(), "firn.initial.version="+level).Start()
			_, log, err := d.restore(d.scratch, firn.RestoreOptions{})
			d.Must(err)
			d.Equal("warned", strings.Contains(log, "may still be running"), false)
		})
	}
}

func TestRestoreBelowLevel10WarnsAndIsFinal(t *testing.T) {
	inDrill(t, []string{"firn.initial.version=9"}, func(d *drill) {
		d.production.Stop()
		successor, log, err := d.restore(d.scratch, firn.RestoreOptions{})
		d.Must(err)
		d.Equal("warned", strings.Contains(log, "no addresses"), true)
		d.fails(d.takeBack(successor, true), "does not show whether")
	})
}

func TestTakeBackUndoesARestoreThatNeverStarted(t *testing.T) {
	inDrill(t, nil, func(d *drill) {
		before := d.keys()
		successor, _, err := d.restore(d.scratch, firn.RestoreOptions{Force: true})
		d.Must(err)
		time.Sleep(10 * time.Second)
		d.upload("b", 1)
		claimed := d.keys()
		d.fails(d.takeBack(d.production.Image().ClusterID, true), "was taken over by")
		d.Must(d.takeBack(successor, false))
		d.Equal("keys without --execute", d.keys(), claimed)
		d.Must(d.takeBack(successor, true))
		config, deps := d.scratch.Setup()
		d.Equal("keys", d.keys(), before)
		_, err = firn.Start(d.Ctx(), config, deps)
		d.fails(err, "--take-back")
		d.upload("c", 3)
	})
}

func TestRestoredNodeRecordsItsStartBeforeItServes(t *testing.T) {
	inDrill(t, nil, func(d *drill) {
		d.production.Stop()
		successor, _, err := d.restore(d.scratch, firn.RestoreOptions{})
		d.Must(err)
		const outage = 20 * time.Second
		startDuringOutage := func() (waited bool) {
			d.scratch.Bucket.SetRules(objectstore.Rule{
				When: objectstore.KeyContains("/owner/outcome"), Then: objectstore.Refuse(),
			})
			defer time.AfterFunc(outage, func() { d.scratch.Bucket.SetRules() }).Stop()
			begun := time.Now()
			d.scratch.Start()
			return time.Since(begun) >= outage
		}
		d.Equal("the first start waits", startDuringOutage(), true)
		d.scratch.Crash(machine.LoseAllUnsynced)
		d.fails(d.takeBack(successor, true), "has started")
		d.Equal("the second start waits", startDuringOutage(), false)
	})
}

// undoneRestore restores onto the scratch machine, and takes that back without emptying its directories.
func (d *drill) undoneRestore() {
	d.Helper()
	successor, _, err := d.restore(d.scratch, firn.RestoreOptions{Force: true})
	d.Must(err)
	d.Must(d.takeBack(successor, true))
}

func TestAdoptRejectsTheDirectoriesOfAnUndoneRestore(t *testing.T) {
	inDrill(t, nil, func(d *drill) {
		d.undoneRestore()
		before := d.keys()
		config, deps := d.scratch.Setup()
		_, err := restore.Adopt(d.Ctx(), config, deps, restore.AdoptOptions{Execute: true})
		d.Equal("keys", d.keys(), before)
		d.fails(err, "--take-back")
		d.upload("b", 2)
	})
}

func TestUndoneRestoreDoesNotStartAfterAnotherRestore(t *testing.T) {
	inDrill(t, nil, func(d *drill) {
		d.production.Stop()
		d.undoneRestore()
		_, _, err := d.restore(d.NewHost("third", d.bucket), firn.RestoreOptions{})
		d.Must(err)
		before := d.keys()
		config, deps := d.scratch.Setup()
		node, err := firn.Start(d.Ctx(), config, deps)
		if err == nil {
			d.Must(node.Stop(d.Ctx()))
		}
		d.fails(err, "--take-back")
		d.Equal("keys", d.keys(), before)
	})
}

func TestAdoptLeavesTheBucketOfARunningPredecessor(t *testing.T) {
	inDrill(t, nil, func(d *drill) {
		copied, before := objectstore.NewMemory(), d.keys()
		for _, key := range before {
			data := make([]byte, testbed.Try(d.bucket.Stat(d.Ctx(), key)).OrFail(d.T).Size)
			testbed.Try(d.bucket.Get(d.Ctx(), key, 0, data)).OrFail(d.T)
			testbed.Try(copied.PutIfAbsent(d.Ctx(), key, data)).OrFail(d.T)
		}
		clone := d.NewHost("clone", copied)
		_, _, err := d.restore(clone, firn.RestoreOptions{})
		d.fails(err, "is a copy")
		clone.RestoreWith(firn.RestoreOptions{Force: true})
		clone.Stop()

		config, deps := clone.Setup()
		deps.Bucket = d.bucket
		_, err = restore.Adopt(d.Ctx(), config, deps, restore.AdoptOptions{Execute: true})
		d.fails(err, "is still running")
		d.Equal("keys", d.keys(), before)
		d.production.Stop()
		_, err = restore.Adopt(d.Ctx(), config, deps, restore.AdoptOptions{Execute: true})
		d.Must(err)
	})
}
