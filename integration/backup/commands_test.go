//go:build integration

package backup

import (
	"bytes"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/firnlog/firn"
	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/cmd/firn/logfiles"
	"github.com/firnlog/firn/integration/testbed"
	"github.com/firnlog/firn/internal/vfs"
	"github.com/firnlog/firn/node/transfer"
	"github.com/firnlog/firn/tiering/objectstore"
	"github.com/firnlog/firn/tiering/objectstore/open"
)

func contents(c *testbed.Cluster, bucket objectstore.Bucket, key string) []byte {
	data := make([]byte, testbed.Try(bucket.Stat(c.Ctx(), key)).OrFail(c.T).Size)
	testbed.Try(bucket.Get(c.Ctx(), key, 0, data)).OrFail(c.T)
	return data
}

func keysIn(c *testbed.Cluster, bucket objectstore.Bucket, prefix string) []string {
	return c.Keys(bucket, strings.HasPrefix, prefix)
}

func mirror(c *testbed.Cluster, from, to objectstore.Bucket) {
	for _, key := range keysIn(c, from, "") {
		testbed.Try(to.PutIfAbsent(c.Ctx(), key, contents(c, from, key))).OrFail(c.T)
	}
}

func directoryStore(c *testbed.Cluster, url string) *objectstore.Store {
	store := testbed.Try(open.Store(c.Ctx(), url, objectstore.Dependencies{
		Logger: slog.New(slog.DiscardHandler), Registerer: prometheus.NewRegistry(), FS: vfs.NewMem(),
		Rand: rand.New(rand.NewPCG(1, 2)),
	})).OrFail(c.T)
	c.Cleanup(func() { c.Must(store.Close()) })
	return store
}

func TestCopyTakesTheRestorePointsLast(t *testing.T) {
	inCluster(t, 1, nil, func(c *testbed.Cluster) {
		create(c, "t", 1)
		for i, word := range []string{"a", "b", "c"} {
			write(c, c.Client(), "t", 0, word)
			c.CommitOffsets("g", "t", int64(i+1))
			c.Sleep(aPoint)
		}
		from, to := directoryStore(c, "file:///from"), directoryStore(c, "file:///to")
		mirror(c, c.Bucket, from)
		points, prefix := objects(c, "points"), c.ClusterID().Hex()+"/backup/points/"
		others := len(c.Objects(c.ClusterID().Hex())) - len(points)
		source := testbed.Try(transfer.Open(c.Members[1].Disks.Files, c.Members[1].Config())).OrFail(c.T)
		report := testbed.Try(source.Copy(c.Ctx(), from, to, func(r transfer.Report) {
			if r.Copied == 1 { // as the running node would
				c.Must(from.Delete(c.Ctx(), points[0]))
			}
			if r.Copied <= int64(others) && len(keysIn(c, to, prefix)) > 0 {
				c.Errorf("the copy has a restore point after %d of %d other objects", r.Copied, others)
			}
		})).OrFail(c.T)
		c.Must(source.Close())
		testbed.ExpectEqual(c.T, "copied objects", int(report.Copied), others+len(points)-1)

		loseAllDisks(c)
		c.Must(c.Bucket.Delete(c.Ctx(), c.Objects("")...))
		mirror(c, to, c.Bucket)
		expectExact(c, restore(c, firn.RestoreOptions{}))
		testbed.ExpectEqual(c.T, "records", committed(c, "t", 0), "a b c")
		c.ExpectOffset("g", "t", 3)
	})
}

// verify runs a verification on a broker, and lists its findings.
func verify(c *testbed.Cluster, broker int, depth string) (findings string) {
	c.Helper()
	c.Member(broker).Post(view.PathVerify+"?depth="+depth, "")
	var v view.Verification
	c.Within(time.Minute, "the verification ends", func() bool {
		v = testbed.GetJSON[view.Verification](c, broker, fmt.Sprint(view.PathVerify, "?broker=", broker))
		return !v.Running
	})
	for _, f := range v.Findings {
		findings += f.Kind + " " + f.Key
	}
	return findings
}

func TestVerificationHasADamagedBackupCopiedAgain(t *testing.T) {
	remove := func(c *testbed.Cluster, key string) { c.Must(c.Bucket.Delete(c.Ctx(), key)) }
	cut := func(c *testbed.Cluster, key string) { c.PutObject(key, contents(c, c.Bucket, key)[1:]) }
	flip := func(c *testbed.Cluster, key string) {
		data := contents(c, c.Bucket, key)
		data[10] ^= 1
		c.PutObject(key, data)
	}
	inCluster(t, 3, nil, func(c *testbed.Cluster) {
		create(c, "t", 1)
		write(c, c.Client(), "t", 0, "a b")
		c.CommitOffsets("g", "t", 1)
		c.Sleep(aPoint)
		broker := c.Others(c.Controller())[0]
		for _, test := range []struct {
			folder, depth, kind string
			damage              func(*testbed.Cluster, string)
		}{
			{"records", "listing", "missing", remove}, {"records", "listing", "damaged", cut},
			{"records", "data", "damaged", flip}, {"offsets", "data", "damaged", flip},
			{"points", "listing", "missing", remove}, {"points", "listing", "damaged", flip},
		} {
			testbed.ExpectEqual(c.T, "findings before the damage", verify(c, broker, "data"), "")
			keys := objects(c, test.folder)
			key := keys[len(keys)-1]
			test.damage(c, key)
			if test.depth == "data" {
				testbed.ExpectEqual(c.T, "findings without reading", verify(c, broker, "tails"), "")
			}
			testbed.ExpectEqual(c.T, "findings", verify(c, broker, test.depth), test.kind+" "+key)
			c.Sleep(aPoint)
		}
		loseAllDisks(c)
		expectExact(c, restore(c, firn.RestoreOptions{}))
		testbed.ExpectEqual(c.T, "records", committed(c, "t", 0), "a b")
		c.ExpectOffset("g", "t", 1)
	})
}

func TestLogCommandsDescribeAndVerifyTheBackup(t *testing.T) {
	dir := t.TempDir()
	var object string
	inCluster(t, 1, nil, func(c *testbed.Cluster) {
		create(c, "t", 1)
		write(c, c.Client(), "t", 0, "a b c")
		c.Sleep(aPoint)
		loseAllDisks(c)
		c.Restore(1, firn.RestoreOptions{})
		for _, key := range objects(c, "") {
			c.Must(os.MkdirAll(filepath.Join(dir, filepath.Dir(key)), 0o700))
			c.Must(os.WriteFile(filepath.Join(dir, key), contents(c, c.Bucket, key), 0o600))
		}
		object = filepath.Join(dir, objects(c, "records")[0])
	})
	run := func(args ...string) (string, error) {
		var out bytes.Buffer
		cmd := logfiles.Command()
		cmd.SetOut(&out)
		cmd.SetErr(&out)
		cmd.SetArgs(args)
		err := cmd.ExecuteContext(t.Context())
		return out.String(), err
	}
	testbed.ExpectWords(t, testbed.Try(run("dump", dir)).OrFail(t), "Restore point: ", "backup/restored takenAt",
		"endOffset: 3 lastStableOffset: 3", "Backup object: "+object+" parts: 1", "baseOffset: 0 endOffset: 3 dataBytes")
	testbed.ExpectWords(t, testbed.Try(run("dump", object, "-f", "json")).OrFail(t), `"type":"backupPart"`)
	testbed.Try(run("verify", dir)).OrFail(t)
	data := testbed.Try(os.ReadFile(object)).OrFail(t)
	data[10] ^= 1
	testbed.Must(t, os.WriteFile(object, data, 0o600))
	if out, err := run("verify", dir); err == nil || !strings.Contains(out, object) {
		t.Errorf("the verification of a corrupt object prints %q, and returns %v", out, err)
	}
}
