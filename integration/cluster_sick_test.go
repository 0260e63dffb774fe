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
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/broker/record"
	"github.com/firnlog/firn/integration/machine"
	"github.com/firnlog/firn/integration/testbed"
	"github.com/firnlog/firn/metastore/command"
)

// failOver is how soon writes must resume while a node is sick.
const failOver = 15 * time.Second

// inSickCluster runs three nodes whose disks can hang.
func inSickCluster(t *testing.T, level int16, body func(c *testbed.Cluster)) {
	t.Helper()
	testbed.InCluster(t, 1, 3, nil, func(c *testbed.Cluster) {
		c.LogSyncs = time.Millisecond
		for id := 1; id <= 3; id++ {
			c.Member(id).Hung = &testbed.HungDisks{}
			defer c.Member(id).Hung.Set(false, false)
		}
		c.BeginAt(level, 1, 2, 3)
		body(c)
	})
}

// ledOn creates the topic t with three replicas, led by a node.
func ledOn(c *testbed.Cluster, leader int, settings ...string) {
	c.Helper()
	values := map[string]string{"min.insync.replicas": "2"}
	for _, setting := range settings {
		key, value, _ := strings.Cut(setting, "=")
		values[key] = value
	}
	c.CreateOn(append([]int{leader}, c.Others(leader)...), "t", values)
	c.AwaitInSync("t")
}

func expectReadyz(c *testbed.Cluster, id int, query string, want int, words string) {
	c.Helper()
	if status, body := c.Get(id, "/readyz"+query); status != want || !strings.Contains(body, words) {
		c.Errorf("/readyz%s of node %d is %d %q, want %d with %q", query, id, status, body, want, words)
	}
}

// expectFinding checks that the health by one node has a finding about another.
func expectFinding(c *testbed.Cluster, by int, check string, about int) {
	c.Helper()
	health := testbed.GetJSON[view.Health](c, by, view.PathHealth)
	if !slices.ContainsFunc(health.Findings, func(f view.HealthFinding) bool {
		return f.Check == check && slices.Contains(f.Brokers, int32(about))
	}) {
		c.Errorf("node %d does not find %s of node %d: %+v", by, check, about, health.Findings)
	}
}

// keepsWriting sends records for a while, and checks that none of them waits for longer than a failover may take.
func (l *load) keepsWriting(c *testbed.Cluster, lasts time.Duration) {
	c.Helper()
	for end := time.Now().Add(lasts); time.Now().Before(end); c.Sleep(500 * time.Millisecond) {
		begun := time.Now()
		l.sendSome("t")
		l.wait()
		if took := time.Since(begun); took > failOver {
			c.Fatalf("acks=all took %v", took)
		} else if took > time.Second {
			c.Logf("acks=all took %v", took)
		}
	}
}

// sickFault makes a node sick, or healthy again.
type sickFault struct {
	name, check, notReady string
	set                   func(c *testbed.Cluster, id int, sick bool)
	settings              []string
}

func diskFaults() []sickFault {
	hang := func(logs, metadata bool) func(*testbed.Cluster, int, bool) {
		return func(c *testbed.Cluster, id int, sick bool) { c.Members[id].Hung.Set(logs && sick, metadata && sick) }
	}
	return []sickFault{
		{"log disk hangs", "nodes_disk_slow", "hangs", hang(true, false), nil},
		{"appends hang", "nodes_disk_slow", "hangs", hang(true, false), []string{"flush.messages=1"}},
		{"metadata disk hangs", "nodes_disk_slow", "hangs", hang(false, true), nil},
		{"both disks hang", "nodes_disk_slow", "hangs", hang(true, true), nil},
		{"log disk is very slow", "nodes_disk_slow", "hangs", func(c *testbed.Cluster, id int, sick bool) {
			slow(c, id, map[bool]time.Duration{true: 7 * time.Second}[sick])
		}, nil},
		{"disk is full", "nodes_disk_full", "full", func(c *testbed.Cluster, id int, sick bool) {
			c.Members[id].Disks.Files.SetFreeBytes(map[bool]int64{true: 30_000, false: 1 << 40}[sick])
		}, nil},
	}
}

// survives has a fault strike a node under load, and checks everything that the others and the node itself owe.
func survives(c *testbed.Cluster, fault sickFault, leader, sick int) {
	c.Helper()
	ledOn(c, leader, fault.settings...)
	load, other := newLoad(c, "t"), c.Others(sick)[0]
	load.keepsWriting(c, 2*time.Second)
	fault.set(c, sick, true)
	load.keepsWriting(c, 20*time.Second)
	for range 5 { // it does not come and go
		load.keepsWriting(c, 5*time.Second)
		p := c.Operator(other).Describe("t").Partitions[0]
		if int(p.Leader) == sick || len(p.ISR) != 2 || slices.Contains(p.ISR, int32(sick)) {
			c.Fatalf("node %d is sick, but %d leads and the ISR is %v", sick, p.Leader, p.ISR)
		}
	}
	if c.ControllerOf(other) == sick && fault.check != "brokers_unreachable" {
		c.Errorf("node %d is sick and still the controller", sick)
	}
	producer := dialBroker(c, sick)
	if named := producer.leader(); named == sick {
		c.Errorf("node %d still names itself as the leader", sick)
	}
	if err := producer.produce("t"); !errors.Is(err, kerr.NotLeaderForPartition) {
		c.Errorf("node %d responds to a producer with %v", sick, err)
	}
	expectReadyz(c, sick, "", http.StatusServiceUnavailable, fault.notReady)
	expectReadyz(c, other, "", http.StatusOK, "ready")
	expectFinding(c, other, fault.check, sick)

	fault.set(c, sick, false)
	load.keepsWriting(c, 25*time.Second)
	expectReadyz(c, sick, "", http.StatusOK, "ready")
	expectSameLogs(c, "t", 1)
	records := c.Read("t", 0, 0)
	load.ledger.check(c.T, 0, records)
	expectOnceInOrder(c.T, records, load.sent)
}

// inEachRole has a fault strike a leader that is the controller, one that is not, and a follower.
func inEachRole(t *testing.T, fault sickFault, roles ...string) {
	for _, role := range roles {
		t.Run(fault.name+" on "+role, func(t *testing.T) {
			inSickCluster(t, command.Level2, func(c *testbed.Cluster) {
				controller := c.Controller()
				others := c.Others(controller)
				switch role {
				case "controller":
					survives(c, fault, controller, controller)
				case "leader":
					survives(c, fault, others[0], others[0])
				default:
					survives(c, fault, others[0], others[1])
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
	inSickCluster(t, command.Level1, func(c *testbed.Cluster) {
		hung := c.Controller()
		other := c.Others(hung)[0]
		c.Sleep(5 * time.Second) // until nothing is written any more
		c.Members[hung].Hung.Set(false, true)
		c.Sleep(failOver)
		if c.ControllerOf(other) == hung || !c.TryCreate(other, "new") {
			t.Errorf("node %d is still the controller", hung)
		}
		expectReadyz(c, hung, "", http.StatusServiceUnavailable, "hangs")
		expectFinding(c, other, "nodes_disk_slow", hung)
	})
}

func TestIfAllReplicasAreSickTheLeaderStaysAndIsReady(t *testing.T) {
	inSickCluster(t, command.Level2, func(c *testbed.Cluster) {
		ledOn(c, 1)
		load := newLoad(c, "t")
		for id := 1; id <= 3; id++ {
			slow(c, id, 7*time.Second)
			defer slow(c, id, 0)
		}
		load.keepsWriting(c, 20*time.Second)
		before := c.Operator(1).Describe("t").Partitions[0]
		load.keepsWriting(c, time.Minute)
		after := c.Operator(1).Describe("t").Partitions[0]
		if after.Leader < 0 || after.LeaderEpoch != before.LeaderEpoch || len(after.ISR) < 2 {
			t.Fatalf("the partition went from %+v to %+v", before, after)
		}
		expectReadyz(c, int(after.Leader), "", http.StatusOK, "ready")
		expectFinding(c, 1, "nodes_disk_slow", int(after.Leader))
	})
}

func TestASickNodeKeepsThePartitionsThatOnlyItHas(t *testing.T) {
	inSickCluster(t, command.Level2, func(c *testbed.Cluster) {
		c.CreateOn([]int{1}, "t", nil)
		sent := c.ProduceBatches("t", 0, 0, 10)
		c.Members[1].Disks.Files.SetFreeBytes(30_000)
		c.Sleep(time.Minute)
		testbed.ExpectSame(t, c.Read("t", 0, 0), sent)
		expectFinding(c, 2, "nodes_disk_full", 1)
	})
}

// brokerConn is one connection for all requests, as librdkafka, kafka-python and the Java client have it.
type brokerConn struct {
	c    *testbed.Cluster
	conn net.Conn
}

func dialBroker(c *testbed.Cluster, id int) *brokerConn {
	conn := testbed.Try(c.Network.Host(testbed.ClientHost).Dial(c.Ctx(), testbed.Address(id))).OrFail(c.T)
	c.Cleanup(func() { _ = conn.Close() })
	return &brokerConn{c, conn}
}

// exchange sends a request in a version without tagged fields.
func (b *brokerConn) exchange(request kmsg.Request, version int16) kmsg.Response {
	t := b.c.T
	t.Helper()
	request.SetVersion(version)
	testbed.Must(t, b.conn.SetDeadline(time.Now().Add(failOver)))
	testbed.Try(b.conn.Write(kmsg.NewRequestFormatter().AppendRequest(nil, request, 1))).OrFail(t)
	var size int32
	testbed.Must(t, binary.Read(b.conn, binary.BigEndian, &size))
	var body bytes.Buffer
	testbed.Try(io.CopyN(&body, b.conn, int64(size))).OrFail(t)
	response := request.ResponseKind()
	testbed.Must(t, response.ReadFrom(body.Bytes()[4:]))
	return response
}

// leader returns who leads the topic t.
func (b *brokerConn) leader() int {
	b.c.Helper()
	request := &kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{{Topic: kmsg.StringPtr("t")}}}
	return int(b.exchange(request, 8).(*kmsg.MetadataResponse).Topics[0].Partitions[0].Leader)
}

// produce sends a record with acks=all.
func (b *brokerConn) produce(topic string) error {
	b.c.Helper()
	builder := record.NewBuilder(record.PlainProducer())
	builder.Append(time.Now().UnixMilli(), nil, []byte("probe"))
	request := &kmsg.ProduceRequest{Acks: -1, TimeoutMillis: 30_000, Topics: []kmsg.ProduceRequestTopic{{
		Topic: topic, Partitions: []kmsg.ProduceRequestTopicPartition{{Records: builder.Build()}},
	}}}
	return kerr.ErrorForCode(b.exchange(request, 8).(*kmsg.ProduceResponse).Topics[0].Partitions[0].ErrorCode)
}

func TestALeaderThatIsCutOffSendsProducersElsewhere(t *testing.T) {
	for _, role := range []string{"controller", "leader"} {
		for name, cut := range map[string]func(*testbed.Cluster, int){
			"both ways": func(c *testbed.Cluster, id int) { c.Cut(id) }, "outbound": silence, "inbound": deafen,
		} {
			t.Run(fmt.Sprint(role, " ", name), func(t *testing.T) {
				inSickCluster(t, command.Level2, func(c *testbed.Cluster) {
					lost := c.Controller()
					if role == "leader" {
						lost = c.Others(lost)[0]
					}
					ledOn(c, lost)
					c.CreateOn([]int{lost}, "alone", nil)
					producer, consumer := dialBroker(c, lost), dialBroker(c, lost)
					testbed.Must(t, producer.produce("t"))
					cut(c, lost)
					if err := producer.produce("t"); !errors.Is(err, kerr.NotLeaderForPartition) { // within failOver
						t.Fatalf("the request that waits gets %v", err)
					}
					c.Sleep(2 * time.Second)
					if next := producer.leader(); next == lost || dialBroker(c, next).produce("t") != nil {
						t.Errorf("the producer is sent to node %d, which does not accept its records", next)
					}
					if named := consumer.leader(); named != lost {
						t.Errorf("a consumer is sent to node %d, which may be down", named)
					}
					if err := producer.produce("alone"); err != nil {
						t.Errorf("a partition with one replica: %v", err)
					}
					expectReadyz(c, lost, "", http.StatusServiceUnavailable, "isolated")
					expectFinding(c, lost, "brokers_isolated", lost)
					c.Heal()
					expectSameLogs(c, "t", 1)
					c.Sleep(5 * time.Second)
					expectReadyz(c, lost, "", http.StatusOK, "ready")
				})
			})
		}
	}
}

func TestALeaderThatItsFollowersCannotReachIsReplaced(t *testing.T) {
	for name, ports := range map[string][]string{"broker port": {"9092"}, "all ports": {"9092", "9093"}} {
		block := func(c *testbed.Cluster, id int, sick bool) {
			for _, port := range ports {
				c.Firewall.Block(testbed.HostName(id)+":"+port, sick)
			}
		}
		inEachRole(t, sickFault{name + " blocked", "brokers_unreachable", "cannot reach", block, nil}, "controller", "leader")
	}
}

func TestBrokersThatHaveOnlyLostTheirControllersGoOn(t *testing.T) {
	testbed.InCluster(t, 1, 1, nil, func(c *testbed.Cluster) {
		c.ControllersOnly([]int{1}, 2, 3, 4)
		c.Begin(1, 2, 3, 4)
		c.CreateOn([]int{2, 3, 4}, "t", map[string]string{"min.insync.replicas": "2"})
		producer := dialBroker(c, 2)
		c.Sleep(time.Second)
		c.Crash(machine.LoseAllUnsynced, 1)
		for range 30 {
			c.Sleep(2 * time.Second)
			testbed.Must(t, producer.produce("t"))
			for id := 2; id <= 4; id++ {
				expectReadyz(c, id, "", http.StatusOK, "ready")
			}
		}
	})
}

func TestReadyzWaitsOnceForReplicasToBeInSync(t *testing.T) {
	const inSync = "?replicas=in-sync"
	testbed.InCluster(t, 1, 1, nil, func(c *testbed.Cluster) {
		c.Begin(1, 2, 3)
		ledOn(c, 2)
		c.Stop(3)
		c.ProduceBatches("t", 0, 0, 10)
		c.Network.Partition(testbed.HostName(2), testbed.HostName(3))
		c.Begin(3)
		c.Sleep(time.Minute)
		expectReadyz(c, 3, "", http.StatusOK, "ready")
		expectReadyz(c, 3, inSync, http.StatusServiceUnavailable, "1 of its replicas")
		expectReadyz(c, 3, "?replicas=all", http.StatusBadRequest, "in-sync")
		c.Heal()
		c.AwaitInSync("t")
		expectReadyz(c, 3, inSync, http.StatusOK, "ready")
		c.Network.Partition(testbed.HostName(2), testbed.HostName(3))
		c.ProduceBatches("t", 0, 10, 10)
		c.AwaitISR("t", 1, 2)
		expectReadyz(c, 3, inSync, http.StatusOK, "ready")
	})
}
