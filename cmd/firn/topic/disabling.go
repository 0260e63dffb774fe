package topic

import (
	"fmt"

	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/cmd/firn/cli"
	"github.com/firnlog/firn/internal/human"
	"github.com/firnlog/firn/internal/removal"
	"github.com/firnlog/firn/internal/settings"
)

// warnOfDisabling warns if the change disables tiered storage for a topic that keeps records which its leaders' disks
// lack, as after an erasure. It skips topics whose oldest records the change removes, because Change.Warnings covers
// those. Call it before making the change.
func (c Change) warnOfDisabling(client *cli.Session, server *cli.HTTPFlag, names []string, warnings Warnings) {
	if !c.touches(remoteStorage) {
		return
	}
	client = client.Within(countTimeout)
	defer client.Cancel(nil)
	topics, _ := DescribeSettings(client, client, names, removal.Settings()) // Change.Warnings reports the failure
	remoteOnly := map[string]int{}
	for _, topic := range topics {
		before, after := c.apply(topic.Configs)
		if settings.IsTiered(before) && !settings.IsTiered(after) && !removal.Tightened(before, after).Any() {
			remoteOnly[topic.ResourceName] = 0
		}
	}
	var status view.TierStatus
	if len(remoteOnly) == 0 || server.Get(client.Ctx, view.PathTier, &status) != nil {
		return // health reports a lack of room too
	}
	for _, p := range status.Partitions {
		if _, disabled := remoteOnly[p.Topic]; disabled && p.Segments > 0 && p.LocalStart > p.LogStart {
			remoteOnly[p.Topic]++
		}
	}
	for name, partitions := range remoteOnly {
		if partitions > 0 {
			warnings[name] = append(warnings[name], fmt.Sprintf("in %s, the leader's disk lacks the oldest records, which "+
				"every replica will copy; without room for them, the bucket is needed until they expire "+
				"or `firn tier drop %s` deletes them", human.Count(partitions, "partition"), name))
		}
	}
}
