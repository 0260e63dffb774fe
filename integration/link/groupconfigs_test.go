//go:build integration

package link

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/metastore/image"
)

// configureGroup sets KEY=VALUE, and deletes a KEY without a value.
func (c *cluster) configureGroup(group string, settings ...string) {
	c.Helper()
	resource := kmsg.IncrementalAlterConfigsRequestResource{ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: group}
	for _, setting := range settings {
		name, value, set := strings.Cut(setting, "=")
		config := kmsg.IncrementalAlterConfigsRequestResourceConfig{Name: name, Value: &value}
		if !set {
			config.Op = kmsg.IncrementalAlterConfigOpDelete
		}
		resource.Configs = append(resource.Configs, config)
	}
	request := kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{resource}}
	response, err := request.RequestWith(c.Ctx(), c.Client())
	c.Must(err)
	c.Must(kerr.ErrorForCode(response.Resources[0].ErrorCode))
}

func (w *world) awaitGroupSettings(group, want string) {
	w.Helper()
	w.Eventually("the settings of "+group, func() any { return w.target.Image().GroupConfig(group) }, "map["+want+"]")
}

func TestGroupSettingsFollowTheSourceUntilTheGroupIsUsedHere(t *testing.T) {
	run(t, func(w *world) {
		w.source.configureGroup("workers", "share.auto.offset.reset=earliest", "share.delivery.count.limit=3",
			"share.isolation.level=read_committed")
		w.source.configureGroup("excluded", "share.auto.offset.reset=earliest")
		w.linkSixOrders(func(l *image.Link) { l.Groups = "workers|late" })
		w.source.configureGroup("workers", "share.delivery.count.limit=4", "share.isolation.level")
		w.awaitGroupSettings("workers", "share.auto.offset.reset:earliest share.delivery.count.limit:4")
		w.Equal("records", w.target.takeShared("workers"), "0:a 1:b 2:c 3:d 4:e 5:f")

		w.target.configureGroup("workers", "share.delivery.count.limit=6")
		time.Sleep(twoGroupPolls)
		w.source.configureGroup("late", "streams.num.standby.replicas=1")
		w.promote()
		w.awaitGroupSettings("workers", "share.auto.offset.reset:earliest share.delivery.count.limit:6")
		w.awaitGroupSettings("late", "streams.num.standby.replicas:1")
		w.awaitGroupSettings("excluded", "")
	})
}

func TestGroupSettingsThatCannotBeCopiedAreReported(t *testing.T) {
	runWith(t, layout{source: []string{"group.share.max.delivery.count.limit=20"}}, func(w *world) {
		rewrite(w, func(_ *kmsg.ListConfigResourcesRequest, response *kmsg.ListConfigResourcesResponse) {
			response.ErrorCode, response.ConfigResources = kerr.ClusterAuthorizationFailed.Code, nil
		})
		w.linkSixOrders()
		w.source.setShareStart("workers", 1)
		w.source.configureGroup("workers", "share.auto.offset.reset=earliest", "share.delivery.count.limit=20")
		w.awaitGroupSettings("workers", "share.auto.offset.reset:earliest")
		w.Eventually("a warning", func() any { return strings.Contains(fmt.Sprint(w.status().Warnings), "count.limit") }, true)
		w.target.expectFindings("old", view.LinkOptions{}, "warning group-settings workers", "warning share-groups workers",
			"info topics orders")
		rewrite(w, func(_ *kmsg.DescribeConfigsRequest, response *kmsg.DescribeConfigsResponse) {
			if first := &response.Resources[0]; first.ResourceType == kmsg.ConfigResourceTypeGroupConfig {
				first.ErrorCode, first.Configs = kerr.GroupAuthorizationFailed.Code, nil
			}
		})
		w.target.expectFindings("old", view.LinkOptions{}, "warning group-settings workers", "warning share-groups workers",
			"info topics orders")
		w.expectWarning(w.promote(), "lacks DescribeConfigs")
		w.awaitGroupSettings("workers", "share.auto.offset.reset:earliest")
	})
}
