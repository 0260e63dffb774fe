//go:build integration

package process

import (
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/admin/view"
)

var eraseRounds = flag.Int("erase-rounds", 1, "how many persons are erased; from the second on, a node is killed in every state")

const shortGrace = "firn.tier.gc.grace.ms=1000"

// erasureProof is a cluster whose topic "people" has an upsert table with decoded keys.
type erasureProof struct {
	*work
	s3      *S3
	replica *Node
	lines   []string // what kcat must print
	killed  []*Node
}

// markerOf sorts after the other keys, so it is a bound in the table's statistics.
func markerOf(person int) string { return fmt.Sprintf("zMARKER%02d", person) }

func connectKey(name string) string { return `{"schema":{"type":"string"},"payload":"` + name + `"}` }

// Erasure and versioned bucket, kill -9, read replica, restore: no file, log or object version has the records, and all
// others are unchanged.
func TestErasureLeavesNoMarkerInAnyFile(t *testing.T) {
	t.Parallel()
	if _, err := exec.LookPath("kcat"); err != nil {
		Missing(t, "kcat", err)
	}
	s3 := ServeVersionedS3(t, testBucket)
	store := s3.URL(testBucket, s3Folder)
	cluster := serveClusterWith(t, 3, s3.Environment(), append(replicaSettings(), "firn.object.store="+store,
		"remote.log.manager.task.interval.ms=200", "firn.tier.checkpoint.interval.ms=1000", shortGrace, quickBackup))
	p := &erasureProof{work: &work{t: t, cluster: cluster, topics: []string{"people"}}, s3: s3}
	p.client = cluster.Nodes[0].Client(kgo.SeedBrokers(cluster.Addresses()...))
	cluster.Nodes[0].createReplicated("people", 2, 3, "internal.segment.bytes=100000", "retention.ms=-1", "local.retention.ms=-2",
		"firn.export.schema=connect", "firn.export.mode=upsert", "firn.export.interval.ms=1000")
	p.awaitInSync()
	p.produce()
	cluster.Nodes[0].CLI("topic", "alter", "people", "-c", "firn.export.table=crm.people").Output(t)
	p.awaitTable()
	p.replica = Serve(t, Options{Env: s3.Environment(), Set: []string{"firn.attach=" + store, "firn.attach.poll.ms=200"}})
	Eventually(t, "the read replica serves the marker", func(context.Context) bool {
		return strings.Contains(strings.Join(p.read(p.replica), ""), markerOf(0))
	})
	p.checkMarkerIsEverywhere()

	for person := range *eraseRounds {
		p.erase(person)
		marker := markerOf(person)
		if left := filesWith(t, marker, append([]string{s3.Dir, s3.Versions}, cluster.dirs...)...); len(left) > 0 {
			t.Fatalf("after the erasure, %s is in %v", marker, left)
		}
		p.lines = slices.DeleteFunc(p.lines, func(line string) bool { return strings.Contains(line, marker) })
		p.checkRecords("the cluster", cluster.Nodes[0])
		Eventually(t, "the read replica has only the other records", func(context.Context) bool {
			return slices.Equal(p.read(p.replica), p.lines) && len(filesWith(t, marker, p.replica.Dir)) == 0
		})
		p.awaitTable()
	}
	for _, node := range slices.Concat(p.killed, cluster.Nodes, []*Node{p.replica}) {
		node.Kill()
		if strings.Contains(node.Log(), "MARKER") {
			t.Errorf("the node in %s has logged a key", node.Dir)
		}
	}
	dir := t.TempDir()
	Command{Path: Firn(t), Env: s3.Environment(), Args: []string{"restore", "--data-dir", dir, "--store", store}}.Output(t)
	p.checkRecords("the restored node", Serve(t, Options{Dir: dir, Env: s3.Environment(), Set: []string{"firn.object.store=" + store}}))
}

// produce gives each person rows and dead letters: within batches, at their ends, and as the last batches of the logs.
func (p *erasureProof) produce() {
	for partition, codec := range []kgo.CompressionCodec{kgo.NoCompression(), kgo.ZstdCompression()} {
		client := p.cluster.Nodes[0].Client(kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerBatchCompression(codec))
		var records []*kgo.Record
		for i := range 2000 + *eraseRounds {
			name := fmt.Sprint("person", partition, "-", i)
			if i%25 == 24 {
				name = markerOf(i / 25 % *eraseRounds)
			} else if i >= 2000 {
				name = markerOf(i - 2000)
			}
			value := `{"schema":{"type":"struct","fields":[{"field":"name","type":"string"}]},"payload":{"name":"` + name + `"}}`
			if i%7 == 6 {
				value = "torn " + name
			}
			records = append(records, &kgo.Record{Topic: "people", Partition: int32(partition), Key: []byte(connectKey(name)), Value: []byte(value)})
		}
		for batch := range slices.Chunk(records, 100) {
			orFail(p.t, client.ProduceSync(p.t.Context(), batch...).FirstErr())
		}
		for _, r := range records {
			p.lines = append(p.lines, fmt.Sprintf("%d %d %d %s %s\n", r.Partition, r.Offset, r.Timestamp.UnixMilli(), r.Key, r.Value))
		}
	}
	slices.Sort(p.lines)
}

func (p *erasureProof) read(node *Node) []string {
	kcat := Command{Path: "kcat", Args: []string{"-C", "-e", "-q", "-b", node.Kafka, "-t", "people", "-f", `%p %o %T %k %s\n`}}
	return slices.Sorted(strings.Lines(kcat.Run(p.t).Stdout))
}

func (p *erasureProof) checkRecords(name string, node *Node) {
	p.t.Helper()
	if got := p.read(node); !slices.Equal(got, p.lines) {
		p.t.Fatalf("%s has %d records, which differ from the %d that were not erased", name, len(got), len(p.lines))
	}
}

func (p *erasureProof) awaitTable() {
	p.t.Helper()
	keys := map[string]bool{}
	for _, line := range p.lines {
		if !strings.Contains(line, "torn") {
			keys[strings.Fields(line)[3]] = true
		}
	}
	rows := len(keys)
	Eventually(p.t, fmt.Sprintf("the table has %d rows", rows), func(context.Context) bool {
		_, metadata := p.cluster.Nodes[0].Get("/iceberg/v1/namespaces/crm/tables/people")
		return strings.Contains(metadata, fmt.Sprintf(`"total-records":"%d"`, rows))
	})
}

// checkMarkerIsEverywhere proves that the search works. It first gives a live object an old version.
func (p *erasureProof) checkMarkerIsEverywhere() {
	inBucket := filesWith(p.t, markerOf(0), p.s3.Dir)
	for _, format := range []string{"packed segment", "parquet", "avro", "plain"} {
		if len(inBucket[format]) == 0 && (format != "avro" || *eraseRounds == 1) { // only the last marker is a bound
			p.t.Fatalf("before the erasure, no %s object has the marker: %v", format, inBucket)
		}
	}
	path := inBucket["packed segment"][0]
	data, err := os.ReadFile(path)
	orFail(p.t, err)
	p.s3.put(p.t, strings.TrimPrefix(path, filepath.Join(p.s3.Dir, testBucket)+"/"), string(data))
	for _, dir := range append([]string{p.s3.Versions}, p.cluster.dirs...) {
		if len(filesWith(p.t, markerOf(0), dir)) == 0 {
			p.t.Fatalf("before the erasure, %s does not have the marker", dir)
		}
	}
}

// erase kills the leader, which also exports the table, and the controller in turn while it erases a person.
func (p *erasureProof) erase(person int) {
	var status view.Erasure
	order := p.cluster.Nodes[0].CLI("erase", "people", "--keys", "-", "-f", "json")
	order.Stdin = connectKey(markerOf(person)) + "\r\n"
	orFail(p.t, json.Unmarshal([]byte(order.Output(p.t)), &status))
	for turn := person; status.State != view.ErasureDone; {
		state := status.State
		if person > 0 || state == "rewriting" || state == "collecting" {
			victim := p.find([]string{"leader", "controller"}[turn%2])
			p.t.Logf("killing node %d in state %s", victim+1, state)
			p.killed, turn = append(p.killed, p.cluster.Nodes[victim]), turn+1
			p.cluster.Nodes[victim].Kill()
			p.cluster.Start(victim)
		}
		var last string
		Eventually(p.t, "the erasure leaves the state "+state, func(context.Context) bool {
			if _, body := p.cluster.Nodes[0].Get(view.PathErasures + "/" + status.ID); body != last {
				p.t.Log(body)
				last = body
			}
			return json.Unmarshal([]byte(last), &status) == nil && status.State != state
		})
	}
	p.awaitInSync()
	records := strings.Count(strings.Join(p.lines, ""), connectKey(markerOf(person)))
	rows := 1 + strings.Count(strings.Join(p.lines, ""), "torn "+markerOf(person)) // with the dead letters
	if r := status.Receipt; status.Records != int64(records) || r.TableRows != int64(rows) || len(r.Brokers) != 3 {
		p.t.Errorf("%d records with the receipt %+v, want %d records and %d rows", status.Records, r, records, rows)
	}
}
