//go:build integration

package integration

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// partition is the first one of a topic.
func (c *cluster) partition(topic string) kadm.PartitionDetail {
	c.t.Helper()
	return c.partitionsBy(c.running()[0], topic)[0]
}

// awaitISR waits until just these replicas of a topic's first partition are in sync, and one of them leads.
func (c *cluster) awaitISR(topic string, ids ...int32) {
	c.t.Helper()
	c.within(time.Minute, fmt.Sprintf("%v of %s are in sync", ids, topic), func() bool {
		p := c.partition(topic)
		return p.Leader >= 0 && slices.Equal(slices.Sorted(slices.Values(p.ISR)), ids)
	})
}

// inPair plays a scenario in which brokers 2 and 3 have the topic "t", and node 1 keeps the metadata. Broker 2 leads.
func inPair(t *testing.T, minimum string, body func(c *cluster)) {
	t.Helper()
	inCluster(t, 1, 1, nil, func(c *cluster) {
		c.begin(1)
		c.begin(2, 3)
		c.createOn([]int{2, 3}, "t", map[string]string{"min.insync.replicas": minimum, "remote.storage.enable": "false"})
		body(c)
	})
}

// History 6: all stop in order, and lose power at the next start while they wait for each other. They still count as
// clean: two of them go on, where witnesses would wait for the third.
func TestACleanStopOutlastsAStartThatIsCutShort(t *testing.T) {
	inReplicated(t, 1, func(c *cluster) {
		c.createReplicated("t", 1)
		sent := c.batches("t", 0, 0, 100)
		c.cut(1) // so that nobody hands anything over
		c.cut(2)
		c.stop(1, 2, 3)
		c.heal()
		for id := 1; id <= 3; id++ {
			c.start(id)
			c.sleep(5 * time.Second)
			c.crash(loseAllUnsynced, id)
		}
		c.begin(1, 2)
		c.awaitISR("t", 1, 2)
		expectSame(t, c.read("t", 0, 0), sent)
	})
}

// History 7: all are killed. They have leaders within seconds, and nobody has left an ISR.
func TestAllNodesAreKilled(t *testing.T) {
	inReplicated(t, 1, func(c *cluster) {
		c.createReplicated("t", 1)
		sent := c.batches("t", 0, 0, 100)
		c.crash(loseNothing, 1, 2, 3)
		killed := time.Now()
		c.begin(1, 2, 3)
		c.awaitISR("t", 1, 2, 3)
		if took := time.Since(killed); took > 8*time.Second {
			t.Errorf("the partition is whole after %v", took)
		}
		expectSame(t, c.read("t", 0, 0), sent)
		if joined := c.total("isrexpands_total"); joined != 0 {
			t.Errorf("%v replicas had left", joined)
		}
	})
}

// History 8: three racks lose power, and only one disk happens to have the last records. Its broker leads, whichever
// has led before and whichever comes back last.
func TestTheLongestLogLeadsAfterAPowerCutOfAll(t *testing.T) {
	for seed := range 9 {
		lucky, last := 1+seed%3, 1+seed/3
		t.Run(fmt.Sprintf("%d has most, %d comes last", lucky, last), func(t *testing.T) {
			inCluster(t, uint64(seed), 3, nil, func(c *cluster) {
				for id := 1; id <= 3; id++ {
					c.member(id).settings = []string{fmt.Sprint("broker.rack=", id)}
				}
				c.begin(1, 2, 3)
				c.createReplicated("t", 1)
				sent := c.batches("t", 0, 0, 100)
				c.sleep(2 * time.Second)
				sent = append(sent, c.batches("t", 0, 100, 40)...)
				early := c.others(last)
				c.crash(loseAllUnsynced, c.others(lucky)...)
				c.crash(loseNothing, lucky)
				c.members[lucky].powerCuts++
				if len(c.logOf(lucky, "t", 0)) <= len(c.logOf(lucky%3+1, "t", 0)) {
					t.Fatal("nobody has lost anything")
				}
				c.start(early...)
				c.sleep(time.Duration(seed%2) * 15 * time.Second)
				c.begin(last)
				c.ready()
				c.inSync("t")
				expectSame(t, c.read("t", 0, 0), sent)
			})
		})
	}
}

// The removed replica may have had the last records alone, so only the operator can decide to go on without it.
func TestAPowerCutOfAllWaitsForARemovedDirectory(t *testing.T) {
	inReplicated(t, 1, func(c *cluster) {
		c.createReplicated("t", 1)
		sent := c.batches("t", 0, 0, 100)
		c.sleep(5 * time.Second)
		c.crash(loseAllUnsynced, 1, 2, 3)
		must(t, c.members[3].disks.Files.RemoveAll(c.folderOf(3, "t", 0)))
		c.begin(1, 2, 3)
		c.sleep(5 * time.Minute)
		if p := c.partition("t"); p.Leader >= 0 {
			t.Fatalf("the partition is %+v", p)
		}
		c.expectHealth(1, "partitions_offline", "logs_offline")
		must(t, c.elect(kadm.ElectLiveReplica, "t"))
		c.sleep(2 * time.Minute)
		c.inSync("t")
		expectSame(t, c.read("t", 0, 0), sent)
	})
}

// Where all lose power and everything that they can, what was acknowledged more than a second before is still there.
func TestAPowerCutOfAllCostsASecondAtMost(t *testing.T) {
	inReplicated(t, 1, func(c *cluster) {
		c.createReplicated("t", 1)
		const perSecond = 10
		client, sent := c.client(), numbered("t", 0, 0, 47, 100)
		for _, record := range sent {
			c.produce(client, record)
			c.sleep(time.Second / perSecond)
		}
		c.crash(loseAllUnsynced, 1, 2, 3)
		c.begin(1, 2, 3)
		c.inSync("t")
		left := c.read("t", 0, 0)
		if lost := len(sent) - len(left); lost > perSecond {
			t.Errorf("%d records are lost, of %d a second", lost, perSecond)
		}
		expectSame(t, left, sent[:len(left)])
	})
}

// History 8, transactions: the power cut takes a marker, or all that the coordinator knew. The transaction ends as far
// as that is known, and readers of committed records get past it.
func TestTransactionsEndAfterAPowerCutOfAll(t *testing.T) {
	for _, tc := range []struct {
		name    string
		flushed string // the topic that loses nothing
		end     func(*cluster, *kgo.Client)
		want    []string
	}{
		{"a commit marker is lost", "__transaction_state", endLater(kgo.TryCommit), []string{"in", "behind"}},
		{"an abort marker is lost", "__transaction_state", endLater(kgo.TryAbort), []string{"behind"}},
		{"the coordinator forgets", "t", func(*cluster, *kgo.Client) {}, []string{"behind"}},
	} {
		t.Run(tc.name, func(t *testing.T) {
			inReplicated(t, 1, func(c *cluster) {
				c.createReplicated("t", 1)
				producer := c.client(kgo.TransactionalID("id"), kgo.TransactionTimeout(15*time.Minute))
				must(t, producer.BeginTransaction())
				must(t, identify(producer))
				c.configure(1, tc.flushed, "flush.messages=1")
				c.sleep(2 * time.Second)
				c.produce(producer, &kgo.Record{Topic: "t", Value: []byte("in")})
				tc.end(c, producer)
				c.crash(loseAllUnsynced, 1, 2, 3)
				heard := &warnings{all: c.says}
				c.says = heard
				c.begin(1, 2, 3)
				c.inSync("t")
				c.produce(c.client(), &kgo.Record{Topic: "t", Value: []byte("behind")})
				c.sleep(30 * time.Second)
				heard.expect(t, "partition leader is completing a hanging transaction")
				if got := c.committed("t"); !slices.Equal(got, tc.want) {
					t.Errorf("committed are %q, want %q", got, tc.want)
				}
			})
		})
	}
}

// endLater ends a transaction when its records are on the disks. Its partition's leader has asked about it by then.
func endLater(how kgo.TransactionEndTry) func(*cluster, *kgo.Client) {
	return func(c *cluster, producer *kgo.Client) {
		c.sleep(20 * time.Second)
		must(c.t, producer.EndTransaction(c.context(), how))
		c.sleep(100 * time.Millisecond)
	}
}

// The controller loses power and leads again. Brokers without a controller listener have opened connections for it, which
// it has forgotten without a word. They open others, and hear what it decides.
func TestBrokersHearFromAControllerThatHasLostPower(t *testing.T) {
	inPair(t, "1", func(c *cluster) {
		c.sleep(time.Second)
		c.crash(loseSome, 1)
		c.begin(1)
		c.create(1, "later")
		c.sleep(15 * time.Second)
		if !c.has(2, "later") {
			t.Error("broker 2 does not know the topic")
		}
	})
}
