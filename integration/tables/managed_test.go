//go:build integration && linux

package tables

import (
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/integration/launch"
	"github.com/firnlog/firn/integration/process"
)

// managed runs a function of iceberg/managed.py.
func (s *site) managed(args ...string) {
	s.Helper()
	s.env = append(s.env, "PYTHONPYCACHEPREFIX="+filepath.Join(icebergHome(s.T), "compiled"))
	s.run(filepath.Join(icebergHome(s.T), "bin", "python"), append([]string{must(filepath.Abs("iceberg/managed.py"))}, args...)...)
}

func withSettings(t *testing.T, settings ...string) *site {
	return newSite(t, must(launch.Firn{
		Binary: process.Firn(t), Dir: t.TempDir(), CPU: launch.AnyCPU, Env: launch.S3Environment(),
		Settings: append(append(settings, "firn.log.dirs.reserve.bytes=0"), smallCluster...),
	}.Start(t.Context())))
}

func TestManagedTablesThroughTheReadOnlyCatalog(t *testing.T) {
	s := withSettings(t, "firn.export.warehouse=file://"+filepath.Join(t.TempDir(), "ware house"))
	s.flights("-p 2")
	if s.broker.Child() != 0 {
		t.Error("a node without tables has a child process")
	}
	s.managed("catalog", s.broker.HTTP, must(filepath.Abs("../../docs/guides/managed-tables.md")))
	if nice := 20 - must(syscall.Getpriority(syscall.PRIO_PROCESS, s.broker.Child())); nice < 10 {
		t.Errorf("the export process has niceness %d", nice)
	}
	s.sh("firn topic alter flights -c firn.export.table=")
	s.await("the end of the export process", func() bool { return s.broker.Child() == 0 })
}

func TestManagedTablesInAnotherCatalog(t *testing.T) {
	file := filepath.Join(t.TempDir(), "catalog.properties")
	withSettings(t, "firn.export.catalog="+file).managed("external", file)
}

// firn.export.table and schema registry: the table has the types of the schemas, and gains the fields of new versions.
// An unknown id is a dead letter.
func TestManagedTablesWithTheClustersRegistry(t *testing.T) {
	s := withSettings(t, "firn.registry.listener=127.0.0.1:0")
	s.managed("typed", s.broker.HTTP)
}

func TestManagedTablesOnS3(t *testing.T) {
	store := launch.S3URL((&site{T: t, dir: t.TempDir()}).startS3(), "firn")
	s := withSettings(t, "firn.object.store="+store, "firn.backup.interval.ms=0") // uploads do not wait
	s.flights("-p 2 -c segment.bytes=1048576 -c segment.ms=9000000000000")
	s.await("an upload", func() bool { return sum(s.admin.ListLatestRemoteOffsets(t.Context(), "flights")) > 0 })
	s.managed("in_bucket", s.broker.HTTP, store)
	if strings.Contains(s.broker.Tail(), "through the brokers") {
		t.Error(s.broker.Tail())
	}
}

func TestManagedTablesSurviveKills(t *testing.T) { killExporters(t, 2) }

// killExporters kills the export process and the node of a table in turn, each time soon after a plan was begun.
func killExporters(t *testing.T, kills int) {
	bucket, specs, nodes := t.TempDir(), [3]launch.Firn{}, [3]*launch.Broker{}
	start := func(i int) {
		nodes[i] = must(specs[i].Start(t.Context()))
		t.Cleanup(nodes[i].Kill)
	}
	var starting sync.WaitGroup
	for i, member := range must(launch.Members(t.Context(), 3)) {
		specs[i] = launch.Firn{Binary: process.Firn(t), Dir: t.TempDir(), CPU: launch.AnyCPU, Member: member, Settings: []string{
			"firn.log.dirs.reserve.bytes=0", "firn.object.store=file://" + bucket, "firn.tier.roll.ms=2000",
			"default.replication.factor=3", "min.insync.replicas=2", "firn.backup.interval.ms=0",
		}}
		starting.Go(func() { start(i) })
	}
	starting.Wait()
	s, random := newSite(t, nodes[0]), rand.New(rand.NewPCG(1, 1))
	s.sh("for mode in append upsert; do firn topic create $mode -p 3 -c firn.export.table=web.$mode " +
		"-c firn.export.mode=$mode -c firn.export.interval.ms=1000; done")
	for kill := range kills {
		topic := []string{"append", "upsert", "upsert", "append"}[kill%4]
		claim := func() string {
			text, _ := os.ReadFile(filepath.Join(bucket, "lake/web", topic, "_firn/running.json"))
			return string(text)
		}
		victim, child, before := 0, 0, claim()
		s.await("a run", func() bool {
			s.produceKeys(random, "append", "upsert")
			if now := claim(); now != before && now != "" {
				for victim = range nodes {
					if child = nodes[victim].Child(); strings.Contains(now, fmt.Sprintf(`"pid":%d,`, child)) {
						return true
					}
				}
			}
			return false
		})
		<-time.After(time.Duration(random.IntN(20)) * time.Millisecond)
		if kill%2 == 0 {
			syscall.Kill(child, syscall.SIGKILL)
			continue
		}
		nodes[victim].Kill()
		s.await("the end of the dead node's export process", func() bool {
			status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", child))
			return err != nil || strings.Contains(string(status), "zombie")
		})
		s.produceKeys(random, "append", "upsert")
		start(victim)
	}
	s.managed("both_modes", nodes[0].HTTP)
}

// produceKeys writes some values and tombstones.
func (s *site) produceKeys(random *rand.Rand, topics ...string) {
	var records []*kgo.Record
	for i := range 40 {
		key := random.Int32N(500)
		record := &kgo.Record{Topic: topics[i%len(topics)], Partition: key % 3, Key: fmt.Append(nil, key)}
		if random.IntN(5) > 0 {
			record.Value = fmt.Append(nil, random.Int())
		}
		records = append(records, record)
	}
	s.check(s.client.ProduceSync(s.Context(), records...).FirstErr())
}
