//go:build integration

package quorum

import (
	"fmt"
	"net/http"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sr"

	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/integration/machine"
	"github.com/firnlog/firn/integration/testbed"
	"github.com/firnlog/firn/internal/testing/defect"
)

// Controller and hung disk: elections continue for the other brokers.
//
//suite:compat
func TestControllerElectsLeadersWhileItsLogDiskHangs(t *testing.T) {
	testbed.InCluster(t, 1, 3, nil, func(c *testbed.Cluster) {
		c.LogSyncs = time.Millisecond
		c.Begin(1, 2, 3, 4, 5)
		controller := c.Controller()
		others := c.Others(controller, 4, 5)
		c.CreateOn([]int{5, others[0], others[1]}, "t", map[string]string{"min.insync.replicas": "2"})
		c.ProduceBatches("t", 0, 0, 20)
		const hangs = 5 * time.Minute
		c.SlowSyncs(controller, hangs)
		defer c.Sleep(hangs)
		defer c.SlowSyncs(controller, 0)
		ctx, cancel := testbed.RequestContext()
		defer cancel()
		_, _ = kadm.NewClient(c.ClientOf(5)).CreateTopics(ctx, 5, 3, nil, "new") // the controller's broker has to make a log
		c.Crash(machine.LoseNothing, 4)                                          // the registrar proposes one more command, and waits
		c.Sleep(20 * time.Second)
		c.Crash(machine.LoseNothing, 5)
		c.Sleep(3 * time.Minute)
		if p := c.Operator(others[0]).Describe("t").Partitions[0]; p.Leader == 5 {
			t.Errorf("three minutes after broker 5 was killed, broker %d leads and %v are in sync", p.Leader, p.ISR)
		}
	})
}

//suite:release
func TestControllerElectsLeadersWhileOpeningItsLogs(t *testing.T) {
	testbed.InCluster(t, 1, 3, nil, func(c *testbed.Cluster) {
		c.LogSyncs = time.Millisecond
		c.Begin(1, 2, 3)
		const takes = 2 * time.Minute // as the recovery of large logs does
		for range 20 {
			killed := c.Controller()
			others := c.Others(killed)
			topic := "t" + time.Now().Format("150405")
			c.CreateOn([]int{killed, others[0], others[1]}, topic, map[string]string{"min.insync.replicas": "2"})
			c.ProduceBatches(topic, 0, 0, 20)
			c.Crash(machine.LoseNothing, killed)
			c.SlowSyncs(killed, takes)
			c.Start(killed) // at once, as systemd does
			c.Sleep(takes / 2)
			p := c.PartitionsBy(others[0], topic)[0]
			c.SlowSyncs(killed, 0)
			c.Sleep(takes)
			c.Ready()
			if p.Leader == int32(killed) {
				t.Fatalf("a minute after node %d was killed it still opens its logs, and nobody has taken over: %+v", killed, p)
			}
			c.AwaitInSync(topic)
		}
	})
}

// A node that opens its logs votes, and may be elected. It serves no admin requests yet, so it must not stay controller,
// also if it is elected again soon after it has handed over.
func TestControllerCreatesTopicsWhileVoterOpensItsLogs(t *testing.T) {
	testbed.InCluster(t, 1, 3, nil, func(c *testbed.Cluster) {
		c.Begin(1, 2, 3)
		c.CreateReplicated("t", 1)
		c.ProduceBatches("t", 0, 0, 20)
		c.Crash(machine.LoseNothing, 3)
		hung := &testbed.HungDisks{}
		hung.Set(true, false)
		defer hung.Set(false, false)
		c.Member(3).Hung = hung
		c.Start(3)
		createTopicsWithoutNode3(c)
	})
}

// The logs are open, and the registration waits for the log of a new replica.
func TestControllerCreatesTopicsWhileRegisteringVoterHangs(t *testing.T) {
	testbed.WithHangingDisks(t, func(c *testbed.Cluster) {
		c.Crash(machine.LoseNothing, 3)
		c.Sleep(time.Minute)
		c.CreateOn([]int{1, 2, 3}, "t", nil)
		c.Member(3).Hung.Set(true, false)
		c.Start(3)
		createTopicsWithoutNode3(c)
	})
}

// createTopicsWithoutNode3 creates a topic after each of ten elections between node 3 and one other.
func createTopicsWithoutNode3(c *testbed.Cluster) {
	for round := range 10 {
		c.Sleep(10 * time.Second)
		c.Create(1, fmt.Sprint("new-", round))
		controller := c.ControllerOf(1)
		c.Crash(machine.LoseNothing, controller)
		c.Sleep(10 * time.Second)
		c.Begin(controller)
	}
}

func TestControllerTimeoutGivesCreateTopicsRetriableError(t *testing.T) {
	testbed.InCluster(t, 1, 3, nil, func(c *testbed.Cluster) {
		c.Begin(1, 2, 3)
		controller := c.Controller()
		broker := c.ClientOf(c.Others(controller)[0], kgo.RequestRetries(0)).SeedBrokers()[0]
		create := func(name string) error {
			request := kmsg.NewPtrCreateTopicsRequest()
			request.Topics = []kmsg.CreateTopicsRequestTopic{{Topic: name, NumPartitions: 1, ReplicationFactor: 1}}
			return kerr.ErrorForCode(testbed.Try(request.RequestWith(c.Ctx(), broker)).OrFail(t).Topics[0].ErrorCode)
		}
		testbed.Must(t, create("before"))
		c.Cut(controller)
		began := time.Now()
		if err := create("during"); err != kerr.RequestTimedOut || time.Since(began) > 15*time.Second {
			t.Errorf("%v after %v", err, time.Since(began))
		}
		testbed.Must(t, create("during"))
		c.Heal()
	})
}

// Like a process that was paused, the controller has not noticed yet that it has lost its majority.
func TestControllerInIsolationDoesNotDecideHTTPRequests(t *testing.T) {
	for path, method := range map[string]string{
		view.PathLinks + "/l/pause":                                http.MethodPost,
		view.PathHistory + "/t/seal":                               http.MethodPost,
		view.PathAttachments + "/0123456789abcdef0123456789abcdef": http.MethodDelete,
	} {
		testbed.WithHangingDisks(t, func(c *testbed.Cluster) {
			former := c.Controller()
			c.Cut(former)
			if status, body := c.HTTP(former, method, path, "{}"); status < http.StatusInternalServerError {
				t.Errorf("%s %s returned %d: %s", method, path, status, body)
			}
			c.Heal()
		})
	}
}

func TestRegistryLeaderInIsolationDoesNotAcknowledgeDeletedSchema(t *testing.T) {
	if defect.Expect(t, "a repeated registration does not ask the controller, so that producers start without one",
		`the registration returned id 1, but the subject stays deleted`) {
		return
	}
	testbed.InCluster(t, 1, 3, nil, func(c *testbed.Cluster) {
		c.ServeRegistry(1, 2, 3)
		c.Begin(1, 2, 3)
		c.RegistersAs(1, "s", 1)
		c.AwaitInSync("_schemas")
		former := int(c.Operator(1).Describe("_schemas").Partitions[0].Leader)
		other := c.Others(former)[0]
		c.Cut(former)
		defer c.Heal()
		c.Sleep(time.Minute)
		testbed.Try(c.RegistryAt(other).DeleteSubject(c.Ctx(), "s", sr.SoftDelete)).OrFail(c.T)
		if id, err := c.TryRegister(former, "s"); err == nil {
			t.Errorf("the registration returned id %d, but the subject stays deleted", id)
		}
	})
}

// The free space of the controller says nothing about the brokers that get the partitions.
func TestControllerWithFullDiskCreatesTopicsOnOtherBrokers(t *testing.T) {
	testbed.InCluster(t, 1, 1, nil, func(c *testbed.Cluster) {
		c.Begin(1, 2, 3)
		c.Member(1).Disks.Files.SetFreeBytes(1 << 10)
		c.CreateOn([]int{2, 3}, "t", nil)
		c.ProduceBatches("t", 0, 0, 1)
	})
}
