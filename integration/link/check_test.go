//go:build integration

package link

import (
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/internal/settings"
	"github.com/firnlog/firn/metastore/image"
	"github.com/firnlog/firn/tiering/objectstore"
)

func checkFrom(address string) view.LinkOptions { return view.LinkOptions{From: []string{address}} }

// expectFindings checks a link on the last node. Each finding is "SEVERITY CODE NAME...".
func (c *cluster) expectFindings(name string, options view.LinkOptions, want ...string) (report view.LinkCheck) {
	c.Helper()
	request, err := json.Marshal(options)
	_, response := c.nodes[len(c.nodes)-1].HTTP(http.MethodPost, view.PathLinks+"/"+name+"/check", string(request))
	c.Must(err, json.Unmarshal([]byte(response), &report))
	var got []string
	for _, f := range report.Findings {
		got = append(got, strings.Join(append([]string{f.Severity, f.Code}, f.Names...), " "))
	}
	if !slices.Equal(got, want) {
		c.Errorf("got the findings %q, want %q:\n%s", got, want, response)
	}
	return report
}

// fillForCheck creates topics with two records each, and a group.
func (c *cluster) fillForCheck(topics ...string) {
	for _, topic := range topics {
		c.Create(topic, 1)
		c.Write(topic, 0, "a b")
	}
	c.Commit("readers", topics[0], 0, 1)
}

func TestCheckCountsWhatALinkCopiesAndChangesNothing(t *testing.T) {
	run(t, func(w *world) {
		w.target.expectFindings("old", checkFrom(sourceAddress), "warning no-groups", "warning no-topics")
		w.source.fillForCheck("orders", "excluded")
		w.source.Create("empty", 3)
		w.source.begin("writer", "orders", "c")
		options := view.LinkOptions{From: w.source.Seeds, Exclude: "ex.*"}
		r := w.target.expectFindings("old", options, "info open-transactions orders-0", "info topics empty orders")
		stored, err := w.source.batches("orders", 0)
		w.Must(err)
		w.Equal("the counts", []any{r.Source, r.Brokers, r.Topics, r.Partitions, r.Groups, r.Records, r.Bytes},
			[]any{w.source.Image().ClusterID, 1, 2, 4, 1, 3, len(slices.Concat(stored...))})
		w.Equal("topics and links", len(w.target.Topics())+len(w.target.Image().Links()), 0)
	})
}

func TestCheckReportsALinkThatCannotBeCreated(t *testing.T) {
	run(t, func(w *world) {
		w.source.fillForCheck("orders")
		w.target.expectFindings("old", checkFrom("source1:1"), "error source")
		w.target.expectFindings("old", checkFrom("target1:9092"), "error source")
		w.target.expectFindings("old", view.LinkOptions{From: w.source.Seeds, Keep: true}, "error options")
		w.link()
		w.awaitCopied("orders")
		w.target.expectFindings("old", checkFrom(sourceAddress), "info topics orders")
		w.target.expectFindings("old", checkFrom("source1:1"), "error options")
		copies := view.LinkOptions{From: w.target.Seeds, Groups: "none"}
		w.source.expectFindings("back", copies, "error ring orders", "warning no-groups")
		other := w.newCluster("other", 1, objectstore.NewMemory()).start()
		other.expectFindings("old", copies, "warning no-groups", "warning skipped orders")
	})
}

func TestCheckNamesTopicsThatExistHere(t *testing.T) {
	run(t, func(w *world) {
		w.MayEndWith("link_stopped", "link_topics_skipped")
		w.source.fillForCheck("used", "empty", "a.b", "_schemas")
		w.target.fillForCheck("used", "a_b", "_schemas")
		w.target.Create("empty", 1)
		conflicts := []string{"error name-in-use used", "error schemas _schemas"}
		w.target.expectFindings("old", checkFrom(sourceAddress), append(conflicts, "error skipped a.b", "info topics empty")...)
		w.link(func(l *image.Link) { l.Exclude = "a.b" })
		w.awaitStates("empty=following")
		w.source.DeleteTopic("empty")
		w.target.expectFindings("old", view.LinkOptions{}, append(conflicts, "error skipped empty")...)
	})
}

func TestCheckFindsSettingsThatWouldDeleteRecords(t *testing.T) {
	runWith(t, layout{target: []string{"log.retention.ms=1000", withBucket}}, func(w *world) {
		w.source.fillForCheck("age", "compacted", "new", "size", "young")
		w.target.Create("age", 1, "retention.ms=2000")
		w.target.Create("young", 1, "retention.ms=3600000")
		w.target.Create("size", 1, "retention.bytes=10")
		w.target.Create("compacted", 1, "cleanup.policy=compact")
		time.Sleep(3 * time.Second)
		const topics = "info topics age compacted new size young"
		w.target.expectFindings("old", checkFrom(sourceAddress), "error retention age compacted size", topics)
		w.target.expectFindings("old", view.LinkOptions{From: w.source.Seeds, Keep: true}, topics)
	})
}

func TestCheckComparesTheHistoryWithTheDisks(t *testing.T) {
	for want, settings := range map[string][]string{"warning disk orders,info topics orders": nil, "info topics orders": {withBucket}} {
		runWith(t, layout{target: settings}, func(w *world) {
			w.source.fillForCheck("orders")
			w.target.Disks.Files.SetFreeBytes(10 << 30)
			rewrite(w, func(_ *kmsg.ListOffsetsRequest, response *kmsg.ListOffsetsResponse) {
				response.Topics[0].Partitions[0].Offset *= 1e9
			})
			w.target.expectFindings("old", checkFrom(sourceAddress), strings.Split(want, ",")...)
		})
	}
}

func TestCheckAsksEveryBrokerToReachTheSource(t *testing.T) {
	runWith(t, layout{targetNodes: 3}, func(w *world) {
		w.source.fillForCheck("orders")
		w.Network.Partition("source1", "target2")
		w.target.nodes[0].Stop()
		w.target.expectFindings("old", checkFrom(sourceAddress), "error brokers broker 2", "warning not-checked broker 1", "info topics orders")
	})
}

func TestCheckNamesMissingPermissions(t *testing.T) {
	authorizer := []string{"authorizer.class.name=" + settings.StandardAuthorizer, "allow.everyone.if.no.acl.found=true"}
	runWith(t, layout{source: authorizer}, func(w *world) {
		w.source.fillForCheck("orders")
		w.source.Create("empty", 1)
		admin := w.source.Admin()
		allowOnly := func(resources *kadm.ACLBuilder, operation kadm.ACLOperation) {
			_, err := admin.CreateACLs(w.Ctx(), resources.Allow("User:*").Operations(operation).ResourcePatternType(kadm.ACLPatternLiteral))
			w.Must(err)
		}
		_, err := admin.AlterUserSCRAMs(w.Ctx(), nil, []kadm.UpsertSCRAM{{User: "app", Mechanism: kadm.ScramSha256, Iterations: 4096, Password: "x"}})
		w.Must(err)
		allowOnly(kadm.NewACLs().Topics("orders", "empty"), kadm.OpDescribe)
		allowOnly(kadm.NewACLs().Groups("readers"), kadm.OpDescribeConfigs)
		w.target.expectFindings("old", checkFrom(sourceAddress), "error config-permission empty orders", "error group-permission readers",
			"error read-permission empty orders", "warning acls", "warning users app", "info topics empty orders")
		allowOnly(kadm.NewACLs().Clusters(), kadm.OpCreate)
		w.target.expectFindings("old", view.LinkOptions{From: w.source.Seeds, Topics: "none", ACLs: true, Quotas: true}, "error acls",
			"error quotas", "warning no-authorizer", "warning no-groups", "warning no-topics", "info not-checked users")
	})
}

func TestCheckWarnsOfProducerIDsThatCanCollide(t *testing.T) {
	run(t, func(w *world) {
		other := w.newCluster("other", 1, objectstore.NewMemory()).start()
		other.fillForCheck("payments")
		w.link(func(l *image.Link) { l.Bootstrap = other.Seeds })
		w.source.fillForCheck("orders")
		id := w.target.Image().NextProducerID
		w.target.fillForCheck("own")
		rewrite(w, func(_ *kmsg.DescribeProducersRequest, response *kmsg.DescribeProducersResponse) {
			response.Topics[0].Partitions[0].ActiveProducers[0].ProducerID = id + 5
		})
		w.target.expectFindings("second", checkFrom(sourceAddress), fmt.Sprintf("warning producer-ids own (producer id %d)", id),
			"warning several-sources old", "info topics orders")
	})
}

func TestCheckReportsWhatTheCopyWouldLack(t *testing.T) {
	run(t, func(w *world) {
		w.source.fillForCheck("corrupt", "offline")
		rewrite(w, func(_ *kmsg.FetchRequest, response *kmsg.FetchResponse) {
			p := &response.Topics[0].Partitions[0]
			p.RecordBatches[len(p.RecordBatches)-1]++
			if response.Topics[0].Topic == "offline" {
				p.ErrorCode = kerr.KafkaStorageError.Code
			}
		})
		rewrite(w, func(_ *kmsg.MetadataRequest, response *kmsg.MetadataResponse) {
			for i := range response.Topics {
				response.Topics[i].TopicID, response.Topics[i].Partitions[0].Replicas = [16]byte{}, []int32{1, 2, 3}
			}
		})
		rewrite(w, func(_ *kmsg.DescribeConfigsRequest, response *kmsg.DescribeConfigsResponse) {
			response.Resources[0].Configs[0] = kmsg.DescribeConfigsResponseResourceConfig{
				Name: "vendor.setting", Value: new("1"), Source: kmsg.ConfigSourceDynamicTopicConfig,
			}
		})
		rewrite(w, func(_ *kmsg.ListGroupsRequest, response *kmsg.ListGroupsResponse) {
			response.Groups = append(response.Groups, kmsg.ListGroupsResponseGroup{Group: "workers", GroupType: "share"})
		})
		w.target.expectFindings("old", checkFrom(sourceAddress), "error corrupt corrupt", "error unavailable offline", "warning old-source",
			"warning replicas corrupt offline", "warning settings corrupt", "warning share-groups workers", "info topics corrupt offline")
	})
}
