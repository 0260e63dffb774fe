//go:build integration

package erasure

import (
	"bytes"
	"fmt"
	"io"
	"path"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn"
	"github.com/firnlog/firn/integration/machine"
	"github.com/firnlog/firn/integration/testbed"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/vfs"
	"github.com/firnlog/firn/metastore/image"
	"github.com/firnlog/firn/tiering/erase"
	"github.com/firnlog/firn/tiering/erase/keylist"
	"github.com/firnlog/firn/tiering/objectstore"
)

// erasing is a cluster with a versioned bucket. Topic t has replicas on the nodes 1 to 3, and node 4 is the controller.
type erasing struct {
	*testbed.Cluster
	kept, doomed []*kgo.Record
	id           kafka.UUID // of the last erasure
}

// keyWatch fails the test if a node logs the key.
type keyWatch struct{ t *testing.T }

func (w keyWatch) Write(line []byte) (int, error) {
	if bytes.Contains(line, []byte(testbed.ErasedKey)) {
		w.t.Errorf("a node has logged the key: %s", line)
	}
	return len(line), nil
}

// whileErasing runs a scenario on 400 records, of which the last are only local.
func whileErasing(t *testing.T, topic map[string]string, body func(e *erasing), settings ...string) {
	settings = append([]string{"firn.tier.gc.grace.ms=3000", "firn.tier.merge.bytes=0"}, settings...)
	testbed.InCluster(t, 1, 0, settings, func(c *testbed.Cluster) {
		c.Voters, c.Brokers, c.Bucket = []int{4}, []string{testbed.Address(4)}, objectstore.NewVersionedMemory()
		c.Logs = io.MultiWriter(c.Logs, keyWatch{t})
		c.Begin(1, 2, 3, 4)
		configs := testbed.Tiered(topic)
		if topic["local.retention.ms"] == "" {
			configs["local.retention.ms"] = "-2"
		}
		c.CreateOn([]int{1, 2, 3}, "t", configs)
		e := &erasing{Cluster: c}
		e.write(400)
		c.Sleep(8 * time.Second) // uploads wait for a restore point
		body(e)
	})
}

// write produces two batches of records at a time, one of them with the key. The records are a year old.
func (e *erasing) write(count int, options ...kgo.Opt) {
	client := e.Client(options...)
	defer client.Close()
	records := testbed.Numbered("t", 0, len(e.kept)+len(e.doomed), count, 100)
	for i, r := range records {
		r.Timestamp = time.Now().AddDate(-1, 0, 0)
		if i%40 == 25 {
			r.Key, e.doomed = []byte(testbed.ErasedKey), append(e.doomed, r)
		} else {
			e.kept = append(e.kept, r)
		}
	}
	for batch := range slices.Chunk(records, 20) {
		e.Produce(client, batch...)
	}
}

func (e *erasing) request(format keylist.Format, file string) erase.Request {
	list, proof, err := keylist.Read(strings.NewReader(file), format, nil)
	e.Must(err)
	return erase.Request{Topic: "t", List: list, Principal: "User:dpo", Digest: proof.Digest}
}

func (e *erasing) tryOrder(request erase.Request) error {
	status, err := e.Inspect(4).Eraser().Start(e.Ctx(), request)
	if err == nil {
		e.id = status.ID
	}
	return err
}

func (e *erasing) order() { e.Must(e.tryOrder(e.request(keylist.Text, testbed.ErasedKey))) }

func (e *erasing) dryRun(format keylist.Format, file string) erase.Estimate {
	return testbed.Try(e.Inspect(4).Eraser().DryRun(e.Ctx(), e.request(format, file))).OrFail(e.T).Found
}

func (e *erasing) progress() erase.Status {
	img := e.Inspect(4).Image()
	order, found := img.Erasure(e.id)
	if !found {
		e.Fatal("the metadata lacks the erasure")
	}
	return erase.Describe(img, order)
}

func (e *erasing) awaitStage(stage image.ErasureStage) erase.Status {
	e.Helper()
	for begun := time.Now(); e.progress().Stage < stage; time.Sleep(10 * time.Millisecond) {
		if s := e.progress(); time.Since(begun) > 2*time.Minute {
			e.Fatalf("the erasure is %v instead of %v: %q", s.Stage, stage, s.Waiting)
		}
	}
	return e.progress()
}

func (e *erasing) expectBlocked(words string) {
	e.Helper()
	e.Sleep(40 * time.Second)
	if s := e.progress(); s.Receipt != nil || !s.Blocked || !strings.Contains(fmt.Sprint(s.Waiting), words) {
		e.Fatalf("the erasure is %v (blocked: %t) with %q, want %q", s.Stage, s.Blocked, s.Waiting, words)
	}
}

// expectErased waits until the erasure is done. At that moment, no copy may be left.
func (e *erasing) expectErased() *erase.Receipt {
	e.Helper()
	receipt := e.awaitStage(image.ErasureDone).Receipt
	if found := e.copies(); len(found) > 0 {
		e.Fatalf("the erasure is done, but the key is in %q", found)
	}
	for key := range e.Bucket.AllVersions() {
		if strings.Contains(key, "/erasing/") {
			e.Errorf("%s is left", key)
		}
	}
	return receipt
}

func (e *erasing) expectKept(topic string) {
	e.Helper()
	read := e.ReadAll(topic, 0, kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	testbed.ExpectSame(e.T, slices.DeleteFunc(read, func(r *kgo.Record) bool { return r.Attrs.IsControl() }), e.kept)
}

// copies returns the object versions, and the files of running nodes as a power loss would leave them, with the key.
func (e *erasing) copies() (found []string) {
	for key, data := range e.Bucket.AllVersions() {
		if testbed.HasErasedKey(e.Unpacked(data)) {
			found = append(found, key)
		}
	}
	for _, id := range e.Running() {
		disks := e.Members[id].Disks
		for _, files := range []vfs.FS{disks.Files, disks.Clone(machine.LoseAllUnsynced, e.Random).Files} {
			for todo := []string{machine.DataDir}; len(todo) > 0; todo = todo[1:] {
				names, _ := files.List(todo[0])
				for _, name := range names {
					todo = append(todo, path.Join(todo[0], name))
				}
				if data, _ := vfs.ReadFile(files, todo[0]); testbed.HasErasedKey(data) {
					found = append(found, testbed.HostName(id)+":"+todo[0])
				}
			}
		}
	}
	return found
}

func (e *erasing) segmentKeys() []string { return e.Objects(e.PrefixOf("t") + "0/seg/") }

func (e *erasing) object(key string) []byte {
	data := make([]byte, testbed.Try(e.Bucket.Stat(e.Ctx(), key)).OrFail(e.T).Size)
	testbed.Try(e.Bucket.Get(e.Ctx(), key, 0, data)).OrFail(e.T)
	return data
}

// loseAndRestore replaces the cluster with node 4, restored from the bucket.
func (e *erasing) loseAndRestore(options firn.RestoreOptions) {
	e.Crash(machine.LoseAllUnsynced, e.Running()...)
	e.Wipe(1, 2, 3, 4)
	e.Restore(4, options)
	e.Begin(4)
}
