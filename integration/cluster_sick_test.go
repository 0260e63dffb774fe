//go:build integration

package integration

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"path"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	pebblevfs "github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/broker/record"
	"github.com/firnlog/firn/internal/vfs"
	"github.com/firnlog/firn/metastore/command"
)

// failOver is how soon writes must resume while a node is sick.
const failOver = 15 * time.Second

// hungDisks say which syncs of a node do not return for now.
type hungDisks struct{ logs, metadata atomic.Bool }

func (h *hungDisks) set(logs, metadata bool) {
	h.logs.Store(logs)
	h.metadata.Store(metadata)
}

// wrap makes the disks hang on demand. Of Pebble's files only write-ahead logs do; see logSyncs.
func (h *hungDisks) wrap(files vfs.FS, metadata pebblevfs.FS) (vfs.FS, pebblevfs.FS) {
	wait := func(hung *atomic.Bool) {
		for hung.Load() {
			time.Sleep(100 * time.Millisecond)
		}
	}
	files = vfs.NewSlowSync(files, func() time.Duration { wait(&h.logs); return 0 })
	return files, errorfs.Wrap(metadata, errorfs.InjectorFunc(func(op errorfs.Op) error {
		syncs := op.Kind == errorfs.OpFileSync || op.Kind == errorfs.OpFileSyncData || op.Kind == errorfs.OpFileSyncTo
		if syncs && path.Ext(op.Path) == ".log" {
			wait(&h.metadata)
		}
		return nil
	}))
}

// inSickCluster runs three nodes whose disks can hang.
func inSickCluster(t *testing.T, level int16, body func(c *cluster)) {
	t.Helper()
	inCluster(t, 1, 3, nil, func(c *cluster) {
		c.logSyncs = time.Millisecond
		for id := 1; id <= 3; id++ {
			c.member(id).hung = &hungDisks{}
			defer c.member(id).hung.set(false, false)
		}
		c.beginAt(level, 1, 2, 3)
		body(c)
	})
}

// ledOn creates the topic t with three replicas, led by a node.
func (c *cluster) ledOn(leader int, settings ...string) {
	c.t.Helper()
	values := map[string]string{"min.insync.replicas": "2"}
	for _, setting := range settings {
		key, value, _ := strings.Cut(setting, "=")
		values[key] = value
	}
	c.createOn(append([]int{leader}, c.others(leader)...), "t", values)
	c.inSync("t")
}

func (c *cluster) expectReadyz(id int, query string, want int, words string) {
	c.t.Helper()
	if status, body := c.get(id, "/readyz"+query); status != want || !strings.Contains(body, words) {
		c.t.Errorf("/readyz%s of node %d is %d %q, want %d with %q", query, id, status, body, want, words)
	}
}

// expectFinding checks that the health by one node has a finding about another.
func (c *cluster) expectFinding(by int, check string, about int) {
	c.t.Helper()
	health := shown[view.Health](c, by, view.PathHealth)
	if !slices.ContainsFunc(health.Findings, func(f view.HealthFinding) bool {
		return f.Check == check && slices.Contains(f.Brokers, int32(about))
	}) {
		c.t.Errorf("node %d does not find %s of node %d: %+v", by, check, about, health.Findings)
	}
}

// keepsWriting sends records for a while, and checks that none of them waits for longer than a fail-over may take.
func (l *load) keepsWriting(c *cluster, lasts time.Duration) {
	c.t.Helper()
	for end := time.Now().Add(lasts); time.Now().Before(end); c.sleep(500 * time.Millisecond) {
		begun := time.Now()
		l.sendSome("t")
		l.wait()
		if took := time.Since(begun); took > failOver {
			c.t.Fatalf("acks=all took %v", took)
		} else if took > time.Second {
			c.t.Logf("acks=all took %v", took)
		}
	}
}

// sickFault makes a node sick, or healthy again.
type sickFault struct {
	name, check, notReady string
	set                   func(c *cluster, id int, sick bool)
	settings              []string
}

func diskFaults() []sickFault {
	hang := func(logs, metadata bool) func(*cluster, int, bool) {
		return func(c *cluster, id int, sick bool) { c.members[id].hung.set(logs && sick, metadata && sick) }
	}
	return []sickFault{
		{"log disk hangs", "nodes_disk_slow", "hangs", hang(true, false), nil},
		{"appends hang", "nodes_disk_slow", "hangs", hang(true, false), []string{"flush.messages=1"}},
		{"metadata disk hangs", "nodes_disk_slow", "hangs", hang(false, true), nil},
		{"both disks hang", "nodes_disk_slow", "hangs", hang(true, true), nil},
		{"log disk is very slow", "nodes_disk_slow", "hangs", func(c *cluster, id int, sick bool) {
			c.slow(id, map[bool]time.Duration{true: 7 * time.Second}[sick])
		}, nil},
		{"disk is full", "nodes_disk_full", "full", func(c *cluster, id int, sick bool) {
			c.members[id].disks.Files.SetFreeBytes(map[bool]int64{true: 30_000, false: 1 << 40}[sick])
		}, nil},
	}
}

// survives has a fault strike a node under load, and checks everything that the others and the node itself owe.
func (c *cluster) survives(fault sickFault, leader, sick int) {
	c.t.Helper()
	c.ledOn(leader, fault.settings...)
	load, other := c.load("t"), c.others(sick)[0]
	load.keepsWriting(c, 2*time.Second)
	fault.set(c, sick, true)
	load.keepsWriting(c, 20*time.Second)
	for range 5 { // it does not come and go
		load.keepsWriting(c, 5*time.Second)
		p := c.operator(other).describe("t").Partitions[0]
		if int(p.Leader) == sick || len(p.ISR) != 2 || slices.Contains(p.ISR, int32(sick)) {
			c.t.Fatalf("node %d is sick, but %d leads and the ISR is %v", sick, p.Leader, p.ISR)
		}
	}
	if c.controllerOf(other) == sick && fault.check != "brokers_unreachable" {
		c.t.Errorf("node %d is sick and still the controller", sick)
	}
	producer := c.dialBroker(sick)
	if named := producer.leader(); named == sick {
		c.t.Errorf("node %d still names itself as the leader", sick)
	}
	if err := producer.produce("t"); !errors.Is(err, kerr.NotLeaderForPartition) {
		c.t.Errorf("node %d responds to a producer with %v", sick, err)
	}
	c.expectReadyz(sick, "", http.StatusServiceUnavailable, fault.notReady)
	c.expectReadyz(other, "", http.StatusOK, "ready")
	c.expectFinding(other, fault.check, sick)

	fault.set(c, sick, false)
	load.keepsWriting(c, 25*time.Second)
	c.expectReadyz(sick, "", http.StatusOK, "ready")
	c.expectSameLogs("t", 1)
	records := c.read("t", 0, 0)
	load.ledger.check(c.t, 0, records)
	expectOnceInOrder(c.t, records, load.sent)
}

// inEachRole has a fault strike a leader that is the controller, one that is not, and a follower.
func inEachRole(t *testing.T, fault sickFault, roles ...string) {
	for _, role := range roles {
		t.Run(fault.name+" on "+role, func(t *testing.T) {
			inSickCluster(t, command.Level2, func(c *cluster) {
				controller := c.controller()
				others := c.others(controller)
				switch role {
				case "controller":
					c.survives(fault, controller, controller)
				case "leader":
					c.survives(fault, others[0], others[0])
				default:
					c.survives(fault, others[0], others[1])
				}
			})
		})
	}
}

func TestANodeWhoseDiskHangsHandsOverAndReturns(t *testing.T) {
	for _, fault := range diskFaults() {
		if fault.check == "nodes_disk_slow" {
			inEachRole(t, fault, "controller", "leader", "follower")
		}
	}
}

func TestANodeWhoseDiskIsFullHandsOverAndReturns(t *testing.T) {
	faults := diskFaults()
	inEachRole(t, faults[len(faults)-1], "controller", "leader", "follower")
}

func TestAnIdleControllerWhoseMetadataDiskHangsIsReplacedAtLevel1(t *testing.T) {
	inSickCluster(t, command.Level1, func(c *cluster) {
		hung := c.controller()
		other := c.others(hung)[0]
		c.sleep(5 * time.Second) // until nothing is written any more
		c.members[hung].hung.set(false, true)
		c.sleep(failOver)
		if c.controllerOf(other) == hung || !c.tryCreate(other, "new") {
			t.Errorf("node %d is still the controller", hung)
		}
		c.expectReadyz(hung, "", http.StatusServiceUnavailable, "hangs")
		c.expectFinding(other, "nodes_disk_slow", hung)
	})
}

func TestIfAllReplicasAreSickTheLeaderStaysAndIsReady(t *testing.T) {
	inSickCluster(t, command.Level2, func(c *cluster) {
		c.ledOn(1)
		load := c.load("t")
		for id := 1; id <= 3; id++ {
			c.slow(id, 7*time.Second)
			defer c.slow(id, 0)
		}
		load.keepsWriting(c, 20*time.Second)
		before := c.operator(1).describe("t").Partitions[0]
		load.keepsWriting(c, time.Minute)
		after := c.operator(1).describe("t").Partitions[0]
		if after.Leader < 0 || after.LeaderEpoch != before.LeaderEpoch || len(after.ISR) < 2 {
			t.Fatalf("the partition went from %+v to %+v", before, after)
		}
		c.expectReadyz(int(after.Leader), "", http.StatusOK, "ready")
		c.expectFinding(1, "nodes_disk_slow", int(after.Leader))
	})
}

func TestASickNodeKeepsThePartitionsThatOnlyItHas(t *testing.T) {
	inSickCluster(t, command.Level2, func(c *cluster) {
		c.createOn([]int{1}, "t", nil)
		sent := c.batches("t", 0, 0, 10)
		c.members[1].disks.Files.SetFreeBytes(30_000)
		c.sleep(time.Minute)
		expectSame(t, c.read("t", 0, 0), sent)
		c.expectFinding(2, "nodes_disk_full", 1)
	})
}

// brokerConn is one connection for all requests, as librdkafka, kafka-python and the Java client have it.
type brokerConn struct {
	c    *cluster
	conn net.Conn
}

func (c *cluster) dialBroker(id int) *brokerConn {
	conn := try(c.network.Host(c.clientHost).Dial(c.context(), address(id))).orFail(c.t)
	c.t.Cleanup(func() { _ = conn.Close() })
	return &brokerConn{c, conn}
}

// exchange sends a request in a version without tagged fields.
func (b *brokerConn) exchange(request kmsg.Request, version int16) kmsg.Response {
	t := b.c.t
	t.Helper()
	request.SetVersion(version)
	must(t, b.conn.SetDeadline(time.Now().Add(failOver)))
	try(b.conn.Write(kmsg.NewRequestFormatter().AppendRequest(nil, request, 1))).orFail(t)
	var size int32
	must(t, binary.Read(b.conn, binary.BigEndian, &size))
	var body bytes.Buffer
	try(io.CopyN(&body, b.conn, int64(size))).orFail(t)
	response := request.ResponseKind()
	must(t, response.ReadFrom(body.Bytes()[4:]))
	return response
}

// leader returns who leads the topic t.
func (b *brokerConn) leader() int {
	b.c.t.Helper()
	request := &kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{{Topic: kmsg.StringPtr("t")}}}
	return int(b.exchange(request, 8).(*kmsg.MetadataResponse).Topics[0].Partitions[0].Leader)
}

// produce sends a record with acks=all.
func (b *brokerConn) produce(topic string) error {
	b.c.t.Helper()
	builder := record.NewBuilder(record.PlainProducer())
	builder.Append(time.Now().UnixMilli(), nil, []byte("probe"))
	request := &kmsg.ProduceRequest{Acks: -1, TimeoutMillis: 30_000, Topics: []kmsg.ProduceRequestTopic{{
		Topic: topic, Partitions: []kmsg.ProduceRequestTopicPartition{{Records: builder.Build()}},
	}}}
	return kerr.ErrorForCode(b.exchange(request, 8).(*kmsg.ProduceResponse).Topics[0].Partitions[0].ErrorCode)
}

func TestALeaderThatIsCutOffSendsProducersElsewhere(t *testing.T) {
	for _, role := range []string{"controller", "leader"} {
		for name, cut := range map[string]func(*cluster, int){
			"both ways": func(c *cluster, id int) { c.cut(id) }, "outbound": (*cluster).silence, "inbound": (*cluster).deafen,
		} {
			t.Run(fmt.Sprint(role, " ", name), func(t *testing.T) {
				inSickCluster(t, command.Level2, func(c *cluster) {
					lost := c.controller()
					if role == "leader" {
						lost = c.others(lost)[0]
					}
					c.ledOn(lost)
					c.createOn([]int{lost}, "alone", nil)
					producer, consumer := c.dialBroker(lost), c.dialBroker(lost)
					must(t, producer.produce("t"))
					cut(c, lost)
					if err := producer.produce("t"); !errors.Is(err, kerr.NotLeaderForPartition) { // within failOver
						t.Fatalf("the request that waits gets %v", err)
					}
					c.sleep(2 * time.Second)
					if next := producer.leader(); next == lost || c.dialBroker(next).produce("t") != nil {
						t.Errorf("the producer is sent to node %d, which does not accept its records", next)
					}
					if named := consumer.leader(); named != lost {
						t.Errorf("a consumer is sent to node %d, which may be down", named)
					}
					if err := producer.produce("alone"); err != nil {
						t.Errorf("a partition with one replica: %v", err)
					}
					c.expectReadyz(lost, "", http.StatusServiceUnavailable, "isolated")
					c.expectFinding(lost, "brokers_isolated", lost)
					c.heal()
					c.expectSameLogs("t", 1)
					c.sleep(5 * time.Second)
					c.expectReadyz(lost, "", http.StatusOK, "ready")
				})
			})
		}
	}
}

func TestALeaderThatItsFollowersCannotReachIsReplaced(t *testing.T) {
	for name, ports := range map[string][]string{"broker port": {"9092"}, "all ports": {"9092", "9093"}} {
		block := func(c *cluster, id int, sick bool) {
			for _, port := range ports {
				c.firewall.block(host(id)+":"+port, sick)
			}
		}
		inEachRole(t, sickFault{name + " blocked", "brokers_unreachable", "cannot reach", block, nil}, "controller", "leader")
	}
}

func TestBrokersThatHaveOnlyLostTheirControllersGoOn(t *testing.T) {
	inCluster(t, 1, 1, nil, func(c *cluster) {
		c.controllersOnly([]int{1}, 2, 3, 4)
		c.begin(1, 2, 3, 4)
		c.createOn([]int{2, 3, 4}, "t", map[string]string{"min.insync.replicas": "2"})
		producer := c.dialBroker(2)
		c.sleep(time.Second)
		c.crash(loseAllUnsynced, 1)
		for range 30 {
			c.sleep(2 * time.Second)
			must(t, producer.produce("t"))
			for id := 2; id <= 4; id++ {
				c.expectReadyz(id, "", http.StatusOK, "ready")
			}
		}
	})
}

func TestReadyzWaitsOnceForReplicasToBeInSync(t *testing.T) {
	const inSync = "?replicas=in-sync"
	inCluster(t, 1, 1, nil, func(c *cluster) {
		c.begin(1, 2, 3)
		c.ledOn(2)
		c.stop(3)
		c.batches("t", 0, 0, 10)
		c.network.Partition(host(2), host(3))
		c.begin(3)
		c.sleep(time.Minute)
		c.expectReadyz(3, "", http.StatusOK, "ready")
		c.expectReadyz(3, inSync, http.StatusServiceUnavailable, "1 of its replicas")
		c.expectReadyz(3, "?replicas=all", http.StatusBadRequest, "in-sync")
		c.heal()
		c.inSync("t")
		c.expectReadyz(3, inSync, http.StatusOK, "ready")
		c.network.Partition(host(2), host(3))
		c.batches("t", 0, 10, 10)
		c.awaitISR("t", 1, 2)
		c.expectReadyz(3, inSync, http.StatusOK, "ready")
	})
}
