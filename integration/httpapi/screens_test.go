//go:build integration

package httpapi

import (
	"fmt"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/integration/machine"
	"github.com/firnlog/firn/integration/testbed"
)

func TestSumsAreUnknownWithoutEveryLeader(t *testing.T) {
	testbed.InReplicated(t, 1, func(c *testbed.Cluster) {
		c.CreateTopic("orders", 3, testbed.Tiered(nil))
		for partition := range int32(3) {
			sendAged(c, "orders", partition, 10)
		}
		c.CommitOffsets("billing", "orders", 2, 2, 2)
		c.Sleep(2 * time.Minute)
		v := c.NewVisitor(c.CoordinatorOf("billing"))
		c.Crash(machine.LoseAllUnsynced, c.Others(v.Node)...)

		topic, use := testbed.Sees[view.Topics](v, "/topics").Topics[0], testbed.Sees[view.History](v, "/history").Total
		group, restore := testbed.Sees[view.Groups](v, "/groups").Groups[0], testbed.Sees[view.RestorePreview](v, "/restore")
		for name, sum := range map[string]int64{
			"offsets": topic.Offsets, "size": topic.LocalBytes, "rate": int64(topic.Rate), "topic's lag": topic.Groups[0].Lag,
			"local size": use.LocalBytes, "size to upload": use.UploadLagBytes, "group's lag": group.Lag,
			"loss": restore.Lost, "topic's loss": restore.Topics[0].Lost,
		} {
			testbed.ExpectEqual(c.T, name, sum, -1)
		}
		testbed.ExpectEqual(c.T, "the lag in time is a bound", group.AtLeast, true)
	})
}

func TestLagInTimeIsThatOfTheRecordWithinItsBatch(t *testing.T) {
	testbed.InCluster(t, 1, 1, nil, func(c *testbed.Cluster) {
		c.Begin(1)
		c.CreateTopic("imported", 1, nil)
		sent := testbed.Numbered("imported", 0, 0, 10, 10)
		for i, record := range sent {
			record.Timestamp = time.Now().Add(time.Duration(i-10) * time.Hour)
		}
		client := c.Client(kgo.ManualFlushing())
		for _, record := range sent {
			client.Produce(c.Ctx(), record, nil)
		}
		c.Must(client.Flush(c.Ctx()))
		c.CommitOffsets("late", "imported", 7)
		group := testbed.Sees[view.Group](c.NewVisitor(1), "/groups/late").Summary
		testbed.ExpectEqual(c.T, "lag", fmt.Sprintf("%.1f h, %t", group.LagSeconds/3600, group.AtLeast), "3.0 h, false")
	})
}

func TestSettingsPreviewSaysWhatAChangeRemoves(t *testing.T) {
	testbed.InReplicated(t, 1, func(c *testbed.Cluster) {
		c.CreateTopic("orders", 3, map[string]string{"retention.ms": "-1", "remote.storage.enable": "false"})
		for partition := range int32(3) {
			sendAged(c, "orders", partition, 10)
		}
		const path = "/topics/orders/settings"
		v := c.NewVisitor(1)
		set := func(name, value string) view.SettingsChange {
			return view.SettingsChange{Set: map[string]string{name: value}}
		}
		preview := func(change view.SettingsChange, status int, words ...string) {
			c.Helper()
			v.Call("POST "+path+"/preview", change, status, words...)
		}
		preview(set("retention.ms", "3d"), 200, `"259200000"`, `"removes":false,"warnings":[]`)
		preview(view.SettingsChange{Reset: []string{"retention.ms"}}, 200, `"removes":false`)
		preview(set("retention.ms", "30"), 200, `"removes":true`, "about 30 of 30 records", "-c retention.ms=-1",
			"cannot be brought back")
		preview(set("retention.ms", "4m30s"), 200, "about 18 of 30 records", "whole segments")
		preview(set("retention.bytes", "1"), 200, `"removes":true`, "beyond 1 B in a partition")
		preview(set("cleanup.policy", "compact"), 200, `"removes":true`, "records without keys")
		preview(set("local.retention.ms", "1h"), 200, `"removes":false`, "no effect")
		preview(set("retention.ms", "604800"), 400, "write 7d")
		preview(set("retention.ms", "-5"), 400, "retention.ms")
		c.ExpectSetting("orders", "retention.ms", "-1", 1)

		v.Call("PATCH "+path, set("retention.ms", "3x"), 400, "not a valid time")
		v.Call("PATCH "+path, set("retention.ms", "3d"), 200, `"259200000"`)
		v.Call("POST /topics", view.NewTopic{Name: "new", Settings: map[string]string{"retention.ms": "1h"}}, 200)
		c.ExpectSetting("new", "retention.ms", "3600000", 1)

		c.Crash(machine.LoseAllUnsynced, c.Others(c.Controller())[0])
		v.Node = c.Controller()
		preview(set("retention.ms", "1d"), 200, `"removes":true`, "failed to count them")
	})
}
