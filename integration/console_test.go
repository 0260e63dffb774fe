package integration

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/integration/testbed"
)

// A group's offsets for one topic can be deleted, unless members consume it.
func TestConsoleDeletesOffsetsOfOneTopic(t *testing.T) {
	testbed.InReplicated(t, 1, func(c *testbed.Cluster) {
		t := c.T
		c.CreateTopic("read", 2, nil)
		c.CreateTopic("left", 1, nil)
		c.ProduceBatches("read", 0, 0, 20)
		for _, kind := range []string{"classic", "consumer"} {
			c.CommitOffsets(kind, "read", 1)
			c.CommitOffsets(kind, "left", 0)
			options := []kgo.Opt{kgo.ConsumerGroup(kind), kgo.ConsumeTopics("read"), kgo.DisableAutoCommit()}
			if kind == "consumer" {
				options = append(options, kgo.ServerSideBalancer(), kgo.Balancers(kgo.StickyBalancer()))
			}
			reader, v, path := c.Client(options...), c.NewVisitor(c.Others(c.CoordinatorOf(kind))[0]), "/groups/"+kind
			testbed.Must(t, reader.PollFetches(c.Ctx()).Err())
			group := testbed.Sees[view.Group](v, path)
			if last := group.Partitions[len(group.Partitions)-1]; group.Summary.Type != kind || len(group.Members) != 1 ||
				group.Members[0].Partitions != 2 || last.Member != group.Members[0].ID || last.Committed != -1 ||
				group.Actions.Reset.Allowed || group.Actions.Delete.Allowed || group.Summary.Topics != 2 {
				t.Errorf("%+v", group)
			}
			plan := testbed.Sees[view.ResetPlan](v, path+"/reset?to=start")
			v.Call("POST "+path+"/reset", view.Reset{Partitions: plan.Partitions}, 409, "members")
			v.Call("DELETE "+path+"?confirm="+kind, nil, 409, "members")
			v.Call("DELETE "+path+"/offsets?topic=read", nil, 409, "GROUP_SUBSCRIBED_TO_TOPIC")
			v.Call("DELETE "+path+"/offsets", nil, 400)
			v.Call("DELETE "+path+"/offsets?topic=left", nil, 200)
			v.Call("DELETE "+path+"/offsets?topic=left", nil, 404)
			testbed.ExpectEqual(t, "topics that are left", testbed.Sees[view.Group](v, path).Summary.Topics, 1)
			reader.Close()
			v.Call("DELETE "+path, nil, 400, "confirm")
			v.Call("DELETE "+path+"?confirm="+kind, nil, 200)
			v.Call("GET "+path, nil, 404)
		}
	})
}

func TestGroupLagIsALowerBoundIfRecordsHaveNoCommittedOffset(t *testing.T) {
	testbed.InReplicated(t, 1, func(c *testbed.Cluster) {
		c.CreateTopic("read", 2, nil)
		c.ProduceBatches("read", 0, 0, 20)
		c.CommitOffsets("g", "read", 1)
		reader := c.Client(kgo.ConsumerGroup("g"), kgo.ConsumeTopics("read"), kgo.DisableAutoCommit())
		defer reader.Close()
		testbed.Must(c.T, reader.PollFetches(c.Ctx()).Err())
		for _, bound := range []bool{false, true} {
			group := testbed.Sees[view.Group](c.NewVisitor(1), "/groups/g")
			if group.Summary.Lag != 19 || group.LagAtLeast != bound || group.Summary.AtLeast != bound {
				c.Errorf("want a lower bound %t: %+v", bound, group)
			}
			c.ProduceBatches("read", 1, 0, 5)
		}
	})
}

func TestConsoleManagesUsersAndQuotas(t *testing.T) {
	testbed.InCluster(t, 1, 1, nil, func(c *testbed.Cluster) {
		c.Begin(1)
		v := c.NewVisitor(1)
		v.Call("PUT /users/alice", view.UserChange{Password: "hush", Mechanisms: []string{"SCRAM-SHA-512"}}, 200)
		v.Call("GET /users", nil, 200, `"name":"alice"`, `["SCRAM-SHA-512"]`)
		v.Call("DELETE /users/alice", nil, 400, "confirm")
		v.Call("DELETE /users/alice?confirm=alice", nil, 200)
		v.Call("GET /users", nil, 200, `"users":[]`)

		v.Call("PUT /quotas", view.Quota{User: "bob", Key: "speed", Value: 1}, 400)
		v.Call("PUT /quotas", view.Quota{User: "bob", Key: "producer_byte_rate", Value: 4096}, 200)
		v.Call("GET /quotas", nil, 200, `"bob"`, "4096")
	})
}
