//go:build integration

package integration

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
	"github.com/firnlog/firn/broker/record"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/vfs"
	"github.com/firnlog/firn/metastore/image"
	"github.com/firnlog/firn/tiering/erase"
	"github.com/firnlog/firn/tiering/erase/keylist"
	"github.com/firnlog/firn/tiering/objectstore"
	"github.com/firnlog/firn/tiering/segment"
)

// erasedKey is the key that the scenarios erase.
const erasedKey = "forget-me-7f3a"

// erasing is a cluster with a versioned bucket. Topic t has replicas on the nodes 1 to 3, and node 4 is the controller.
type erasing struct {
	*cluster
	kept, doomed []*kgo.Record
	id           kafka.UUID // of the last erasure
}

// keyWatch fails the test if a node logs the key.
type keyWatch struct{ t *testing.T }

func (w keyWatch) Write(line []byte) (int, error) {
	if bytes.Contains(line, []byte(erasedKey)) {
		w.t.Errorf("a node has logged the key: %s", line)
	}
	return len(line), nil
}

// whileErasing runs a scenario on 400 records, of which the last are only local.
func whileErasing(t *testing.T, topic map[string]string, body func(e *erasing), settings ...string) {
	settings = append([]string{"firn.tier.gc.grace.ms=3000", "firn.tier.merge.bytes=0"}, settings...)
	inCluster(t, 1, 0, settings, func(c *cluster) {
		c.voters, c.brokers, c.bucket = []int{4}, []string{address(4)}, objectstore.NewVersionedMemory()
		c.says = io.MultiWriter(c.says, keyWatch{t})
		c.begin(1, 2, 3, 4)
		configs := tiered(topic)
		if topic["local.retention.ms"] == "" {
			configs["local.retention.ms"] = "-2"
		}
		c.createOn([]int{1, 2, 3}, "t", configs)
		e := &erasing{cluster: c}
		e.write(400)
		c.sleep(3 * time.Second)
		body(e)
	})
}

// write produces two batches of records at a time, one of them with the key. The records are a year old.
func (e *erasing) write(count int, options ...kgo.Opt) {
	client := e.client(options...)
	defer client.Close()
	records := numbered("t", 0, len(e.kept)+len(e.doomed), count, 100)
	for i, r := range records {
		if r.Timestamp = time.Now().AddDate(-1, 0, 0); i%40 == 25 {
			r.Key, e.doomed = []byte(erasedKey), append(e.doomed, r)
		} else {
			e.kept = append(e.kept, r)
		}
	}
	for batch := range slices.Chunk(records, 20) {
		e.produce(client, batch...)
	}
}

func (e *erasing) request(format keylist.Format, file string) erase.Request {
	list, proof, err := keylist.Read(strings.NewReader(file), format, nil)
	must(e.t, err)
	return erase.Request{Topic: "t", List: list, Principal: "User:dpo", Digest: proof.Digest}
}

func (e *erasing) tryOrder(request erase.Request) error {
	status, err := e.inspect(4).Eraser().Start(e.context(), request)
	if err == nil {
		e.id = status.ID
	}
	return err
}

func (e *erasing) order() { must(e.t, e.tryOrder(e.request(keylist.Text, erasedKey))) }

func (e *erasing) dryRun(format keylist.Format, file string) erase.Estimate {
	return try(e.inspect(4).Eraser().DryRun(e.context(), e.request(format, file))).orFail(e.t)
}

func (e *erasing) progress() erase.Status {
	img := e.inspect(4).Image()
	order, found := img.Erasure(e.id)
	if !found {
		e.t.Fatal("the metadata lacks the erasure")
	}
	return erase.Describe(img, order)
}

func (e *erasing) awaitStage(stage image.ErasureStage) erase.Status {
	e.t.Helper()
	for begun := time.Now(); e.progress().Stage < stage; time.Sleep(10 * time.Millisecond) {
		if s := e.progress(); time.Since(begun) > 2*time.Minute {
			e.t.Fatalf("the erasure is %v instead of %v: %q", s.Stage, stage, s.Waiting)
		}
	}
	return e.progress()
}

func (e *erasing) expectBlocked(words string) {
	e.t.Helper()
	e.sleep(40 * time.Second)
	if s := e.progress(); s.Receipt != nil || !s.Blocked || !strings.Contains(fmt.Sprint(s.Waiting), words) {
		e.t.Fatalf("the erasure is %v (blocked: %t) with %q, want %q", s.Stage, s.Blocked, s.Waiting, words)
	}
}

// expectErased waits until the erasure is done. At that moment, no copy may be left.
func (e *erasing) expectErased() *erase.Receipt {
	e.t.Helper()
	receipt := e.awaitStage(image.ErasureDone).Receipt
	if found := e.copies(); len(found) > 0 {
		e.t.Fatalf("the erasure is done, but the key is in %q", found)
	}
	for key := range e.bucket.AllVersions() {
		if strings.Contains(key, "/erasing/") {
			e.t.Errorf("%s is left", key)
		}
	}
	return receipt
}

func (e *erasing) expectKept(topic string) {
	e.t.Helper()
	read := e.everything(topic, 0, kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	expectSame(e.t, slices.DeleteFunc(read, func(r *kgo.Record) bool { return r.Attrs.IsControl() }), e.kept)
}

// copies returns the object versions, and the files of running nodes as a power loss would leave them, with the key.
func (e *erasing) copies() (found []string) {
	for key, data := range e.bucket.AllVersions() {
		if hasErasedKey(e.unpacked(data)) {
			found = append(found, key)
		}
	}
	for _, id := range e.running() {
		disks := e.members[id].disks
		for _, files := range []vfs.FS{disks.Files, disks.Clone(loseAllUnsynced, e.random).Files} {
			for todo := []string{dataDir}; len(todo) > 0; todo = todo[1:] {
				names, _ := files.List(todo[0])
				for _, name := range names {
					todo = append(todo, path.Join(todo[0], name))
				}
				if data, _ := vfs.ReadFile(files, todo[0]); hasErasedKey(data) {
					found = append(found, host(id)+":"+todo[0])
				}
			}
		}
	}
	return found
}

// unpacked returns the batches of a segment object, and other objects as they are.
func (e *erasing) unpacked(object []byte) []byte {
	tail, err := segment.Verify(e.context(), bytes.NewReader(object), int64(len(object)))
	if err != nil {
		return object
	}
	plain := segment.NewCodec(nil).Data(e.context(), bytes.NewReader(object), tail)
	return try(io.ReadAll(io.NewSectionReader(plain, 0, tail.DataBytes))).orFail(e.t)
}

func hasErasedKey(data []byte) bool {
	var records record.Iterator
	for batch, rest, err := record.Next(data); err == nil; batch, rest, err = record.Next(rest) {
		for _ = records.Reset(batch); records.Next(); {
			if string(records.Record().Key) == erasedKey {
				return true
			}
		}
	}
	return bytes.Contains(data, []byte(erasedKey))
}

func (e *erasing) segmentKeys() []string { return e.objects(e.historyOf("t") + "0/seg/") }

func (e *erasing) object(key string) []byte {
	data := make([]byte, try(e.bucket.Stat(e.context(), key)).orFail(e.t).Size)
	try(e.bucket.Get(e.context(), key, 0, data)).orFail(e.t)
	return data
}

func (e *erasing) putObject(key string, data []byte) {
	must(e.t, e.bucket.Put(e.context(), key, bytes.NewReader(data), int64(len(data)), objectstore.PutOptions{}))
}

// loseAndRestore replaces the cluster with node 4, restored from the bucket.
func (e *erasing) loseAndRestore(options firn.RestoreOptions) {
	e.crash(loseAllUnsynced, e.running()...)
	e.wipe(1, 2, 3, 4)
	e.restore(4, options)
	e.begin(4)
}

// segmentPuts matches the uploads of remote segments.
func segmentPuts() objectstore.Predicate {
	return objectstore.And(objectstore.On(objectstore.OpPut), objectstore.KeyContains("/seg/"))
}
