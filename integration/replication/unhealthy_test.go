//go:build integration

package replication

import (
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/integration/machine"
	"github.com/firnlog/firn/integration/testbed"
)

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
			c.SlowSyncs(id, map[bool]time.Duration{true: 7 * time.Second}[sick])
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
	load, other := c.NewLoad(), c.Others(sick)[0]
	load.KeepsWriting(c, 2*time.Second)
	fault.set(c, sick, true)
	load.KeepsWriting(c, 20*time.Second)
	for range 5 { // it does not come and go
		load.KeepsWriting(c, 5*time.Second)
		p := c.Operator(other).Describe("t").Partitions[0]
		if int(p.Leader) == sick || len(p.ISR) != 2 || slices.Contains(p.ISR, int32(sick)) {
			c.Fatalf("node %d is sick, but %d leads and the ISR is %v", sick, p.Leader, p.ISR)
		}
	}
	if c.ControllerOf(other) == sick && fault.check != "brokers_unreachable" {
		c.Errorf("node %d is sick and still the controller", sick)
	}
	producer := c.DialBroker(sick)
	if named := producer.Leader(); named == sick {
		c.Errorf("node %d still names itself as the leader", sick)
	}
	if err := producer.Produce("t"); !errors.Is(err, kerr.NotLeaderForPartition) {
		c.Errorf("node %d responds to a producer with %v", sick, err)
	}
	expectReadyz(c, sick, "", http.StatusServiceUnavailable, fault.notReady)
	expectReadyz(c, other, "", http.StatusOK, "ready")
	expectFinding(c, other, fault.check, sick)

	fault.set(c, sick, false)
	load.KeepsWriting(c, 25*time.Second)
	expectReadyz(c, sick, "", http.StatusOK, "ready")
	c.ExpectSameLogs("t", 1)
	records := c.Read("t", 0, 0)
	load.Ledger.Check(c.T, 0, records)
	testbed.ExpectOnceInOrder(c.T, records, load.Sent)
}

// inEachRole has a fault strike a leader that is the controller, one that is not, and a follower.
func inEachRole(t *testing.T, fault sickFault, roles ...string) {
	for _, role := range roles {
		t.Run(fault.name+" on "+role, func(t *testing.T) {
			testbed.WithHangingDisks(t, func(c *testbed.Cluster) {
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

//suite:compat
func TestUnhealthyNodeWithHungDiskHandsOverAndReturns(t *testing.T) {
	for _, fault := range diskFaults() {
		if fault.check == "nodes_disk_slow" {
			inEachRole(t, fault, "controller", "leader", "follower")
		}
	}
}

func TestUnhealthyNodeWithFullDiskHandsOverAndReturns(t *testing.T) {
	faults := diskFaults()
	inEachRole(t, faults[len(faults)-1], "controller", "leader", "follower")
}

func TestUnhealthyIdleControllerIsReplaced(t *testing.T) {
	testbed.WithHangingDisks(t, func(c *testbed.Cluster) {
		hung := c.Controller()
		other := c.Others(hung)[0]
		c.Sleep(5 * time.Second) // until nothing is written any more
		c.Members[hung].Hung.Set(false, true)
		c.Sleep(testbed.FailoverLimit)
		if c.ControllerOf(other) == hung || !c.TryCreate(other, "new") {
			t.Errorf("node %d is still the controller", hung)
		}
		expectReadyz(c, hung, "", http.StatusServiceUnavailable, "hangs")
		expectFinding(c, other, "nodes_disk_slow", hung)
	})
}

func TestUnhealthyLeaderStaysIfAllReplicasAreUnhealthy(t *testing.T) {
	testbed.WithHangingDisksInRacks(t, func(c *testbed.Cluster) {
		ledOn(c, 1)
		load := c.NewLoad()
		for id := 1; id <= 3; id++ {
			c.SlowSyncs(id, 7*time.Second)
			defer c.SlowSyncs(id, 0)
		}
		load.KeepsWriting(c, 20*time.Second)
		before := c.Operator(1).Describe("t").Partitions[0]
		load.KeepsWriting(c, time.Minute)
		after := c.Operator(1).Describe("t").Partitions[0]
		if after.Leader < 0 || after.LeaderEpoch != before.LeaderEpoch || len(after.ISR) < 2 {
			t.Fatalf("the partition went from %+v to %+v", before, after)
		}
		expectReadyz(c, int(after.Leader), "", http.StatusOK, "ready")
		expectFinding(c, 1, "nodes_disk_slow", int(after.Leader))
	})
}

func TestUnhealthyNodeKeepsUnreplicatedPartitions(t *testing.T) {
	testbed.WithHangingDisks(t, func(c *testbed.Cluster) {
		c.CreateOn([]int{1}, "t", nil)
		sent := c.ProduceBatches("t", 0, 0, 10)
		c.Members[1].Disks.Files.SetFreeBytes(30_000)
		c.Sleep(time.Minute)
		testbed.ExpectSame(t, c.Read("t", 0, 0), sent)
		expectFinding(c, 2, "nodes_disk_full", 1)
	})
}

func TestIsolatedLeaderRedirectsProducers(t *testing.T) {
	for _, role := range []string{"controller", "leader"} {
		for name, cut := range map[string]func(*testbed.Cluster, int){
			"both ways": func(c *testbed.Cluster, id int) { c.Cut(id) }, "outbound": (*testbed.Cluster).DropOutgoing, "inbound": (*testbed.Cluster).DropIncoming,
		} {
			t.Run(fmt.Sprint(role, " ", name), func(t *testing.T) {
				testbed.WithHangingDisks(t, func(c *testbed.Cluster) {
					lost := c.Controller()
					if role == "leader" {
						lost = c.Others(lost)[0]
					}
					ledOn(c, lost)
					c.CreateOn([]int{lost}, "alone", nil)
					producer, consumer := c.DialBroker(lost), c.DialBroker(lost)
					testbed.Must(t, producer.Produce("t"))
					cut(c, lost)
					if err := producer.Produce("t"); !errors.Is(err, kerr.NotLeaderForPartition) { // within failOver
						t.Fatalf("the request that waits gets %v", err)
					}
					c.Sleep(2 * time.Second)
					if next := producer.Leader(); next == lost || c.DialBroker(next).Produce("t") != nil {
						t.Errorf("the producer is sent to node %d, which does not accept its records", next)
					}
					if named := consumer.Leader(); named != lost {
						t.Errorf("a consumer is sent to node %d, which may be down", named)
					}
					if err := producer.Produce("alone"); err != nil {
						t.Errorf("a partition with one replica: %v", err)
					}
					expectReadyz(c, lost, "", http.StatusServiceUnavailable, "isolated")
					expectFinding(c, lost, "brokers_isolated", lost)
					c.Heal()
					c.ExpectSameLogs("t", 1)
					c.Sleep(5 * time.Second)
					expectReadyz(c, lost, "", http.StatusOK, "ready")
				})
			})
		}
	}
}

//suite:compat
func TestIsolatedLeaderIsReplacedIfFollowersCannotReachIt(t *testing.T) {
	for name, ports := range map[string][]string{"broker port": {"9092"}, "all ports": {"9092", "9093"}} {
		block := func(c *testbed.Cluster, id int, sick bool) {
			for _, port := range ports {
				c.Firewall.Block(testbed.HostName(id)+":"+port, sick)
			}
		}
		inEachRole(t, sickFault{name + " blocked", "brokers_unreachable", "cannot reach", block, nil}, "controller", "leader")
	}
}

func TestIsolatedBrokersContinueWithoutControllers(t *testing.T) {
	testbed.InCluster(t, 1, 1, nil, func(c *testbed.Cluster) {
		c.ControllersOnly([]int{1}, 2, 3, 4)
		c.Begin(1, 2, 3, 4)
		c.CreateOn([]int{2, 3, 4}, "t", map[string]string{"min.insync.replicas": "2"})
		producer := c.DialBroker(2)
		c.Sleep(time.Second)
		c.Crash(machine.LoseAllUnsynced, 1)
		for range 30 {
			c.Sleep(2 * time.Second)
			testbed.Must(t, producer.Produce("t"))
			for id := 2; id <= 4; id++ {
				expectReadyz(c, id, "", http.StatusOK, "ready")
			}
		}
	})
}

// The follower has crashed and is not fenced yet when the leader's disk stalls. The leader has every record throughout.
func TestUnhealthyLeaderDoesNotYieldToCrashedFollower(t *testing.T) {
	testbed.InCluster(t, 1, 1, nil, func(c *testbed.Cluster) {
		c.Begin(1, 2, 3)
		c.CreateOn([]int{2, 3}, "t", map[string]string{"remote.storage.enable": "false"})
		sent := c.ProduceBatches("t", 0, 0, 100)
		c.Crash(machine.LoseSome, 3) // for good
		c.Members[2].Disks.Files.SetFreeBytes(30_000)
		c.Sleep(5 * time.Second)
		c.Members[2].Disks.Files.SetFreeBytes(1 << 40)
		c.Sleep(10 * time.Minute)
		if p := c.Partition("t"); p.Leader != 2 {
			t.Fatalf("broker 2 has never stopped and is healthy again, and the partition is %+v", p)
		}
		testbed.ExpectSame(t, c.Read("t", 0, 0), sent)
	})
}

func TestUnhealthyVotersKeepLeaderIfAllAreFull(t *testing.T) {
	testbed.InCluster(t, 1, 3, []string{reserveOf8MiB}, func(c *testbed.Cluster) {
		c.Begin(1, 2, 3)
		c.Sleep(5 * time.Second)
		for id := 1; id <= 3; id++ {
			c.Members[id].Disks.Files.SetFreeBytes(6 << 20)
		}
		c.Sleep(20 * time.Second)
		if n := electionsIn(c, 5*time.Minute, 1); n > 0 {
			t.Errorf("%d elections in five minutes", n)
		}
	})
}

func TestUnhealthyVotersYieldToHealthyOne(t *testing.T) {
	testbed.InCluster(t, 1, 3, []string{reserveOf8MiB}, func(c *testbed.Cluster) {
		c.Begin(1, 2, 3)
		c.Sleep(5 * time.Second)
		first := c.Controller()
		next := first%3 + 1
		healthy := next%3 + 1
		c.Members[next].Disks.Files.SetFreeBytes(6 << 20)
		c.Members[first].Disks.Files.SetFreeBytes(6 << 20)
		c.Sleep(20 * time.Second)
		if leader := c.ControllerOf(healthy); leader != healthy {
			t.Errorf("node %d is the controller, and only node %d is healthy", leader, healthy)
		}
	})
}

// The metadata does not show that a dedicated controller is healthy again.
func TestUnhealthyDedicatedControllerYieldsOnceAnotherHasRecovered(t *testing.T) {
	testbed.InCluster(t, 1, 3, []string{reserveOf8MiB}, func(c *testbed.Cluster) {
		c.ControllersOnly([]int{1, 2, 3}, 4)
		c.Begin(1, 2, 3, 4)
		c.Sleep(5 * time.Second)
		for id := 1; id <= 3; id++ {
			c.Members[id].Disks.Files.SetFreeBytes(6 << 20)
		}
		c.Sleep(40 * time.Second) // the leadership has been with each of them
		healthy := c.ControllerOf(4)%3 + 1
		c.Members[healthy].Disks.Files.SetFreeBytes(1 << 40)
		c.Sleep(time.Minute)
		if leader := c.ControllerOf(4); leader != healthy {
			t.Errorf("node %d is the controller, and only node %d is healthy", leader, healthy)
		}
	})
}

// A job that got an outdated offset would repeat the work that it has committed with the next coordinator.
func TestIsolatedCoordinatorRejectsRequestsForStableOffsets(t *testing.T) {
	testbed.InCluster(t, 1, 3, nil, func(c *testbed.Cluster) {
		c.Begin(c.Voters...)
		c.CreateOn([]int{1}, "t", nil)
		c.CommitOffsets("g", "t", 0)
		c.Sleep(5 * time.Second)
		old := c.CoordinatorOf("g")
		fetch := func(stable bool) error {
			client := c.ClientOf(old)
			defer client.Close()
			request := &kmsg.OffsetFetchRequest{
				RequireStable: stable, Groups: []kmsg.OffsetFetchRequestGroup{{Group: "g", MemberEpoch: -1}},
			}
			response := testbed.Try(request.RequestWith(c.Ctx(), client.SeedBrokers()[0])).OrFail(c.T)
			return kerr.ErrorForCode(response.Groups[0].ErrorCode)
		}
		expectRejection := func(when string) {
			c.Sleep(15 * time.Second)
			if err := fetch(true); !errors.Is(err, kerr.NotCoordinator) {
				t.Errorf("%s, the request for stable offsets returned %v", when, err)
			}
			c.Must(fetch(false))
		}

		others := c.Others(old)
		c.Crash(machine.LoseNothing, others...)
		expectRejection("while the other nodes are down")
		c.Start(others...)
		c.Sleep(15 * time.Second)
		c.Equal("coordinator", c.CoordinatorOf("g"), old)
		c.Must(fetch(true))

		c.Cut(old)
		expectRejection("while the node is cut off")
	})
}
