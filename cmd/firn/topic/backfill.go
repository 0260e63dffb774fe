package topic

import (
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/cmd/firn/cli"
	"github.com/firnlog/firn/internal/human"
	"github.com/firnlog/firn/internal/settings"
)

// warnOfBackfill says how much the brokers will download for each topic to which the change adds a term of firn.index.
// Call it before making the change.
func (c Change) warnOfBackfill(client *cli.Session, server *cli.HTTPFlag, names []string, warnings Warnings) {
	value := c.Values[settings.Index]
	if value == nil {
		return
	}
	client = client.Within(countTimeout)
	defer client.Cancel(nil)
	topics, _ := DescribeSettings(client, client, names, []string{settings.Index, remoteStorage}) // the change fails too
	topics = slices.DeleteFunc(topics, func(topic kmsg.DescribeConfigsResponseResource) bool {
		return !addsTerm(topic.Configs, settings.ParseList(*value))
	})
	if len(topics) == 0 {
		return
	}
	var status view.TierStatus
	err := server.Get(client.Ctx, view.PathTier, &status)
	for _, topic := range topics {
		name, bytes := topic.ResourceName, int64(0)
		for _, p := range status.Partitions {
			if p.Topic == name {
				bytes += p.Bytes
			}
		}
		if err != nil {
			warnings[name] = append(warnings[name], fmt.Sprintf("indexing downloads all remote segments once; failed to "+
				"get their size: %v", err))
		} else if bytes > 0 {
			warnings[name] = append(warnings[name], fmt.Sprintf("indexing downloads up to %s of remote segments once, in "+
				"the background; `firn tier status %s` shows the progress", human.Bytes(bytes), name))
		}
	}
}

// addsTerm reports whether a topic is tiered, and its firn.index lacks one of the terms.
func addsTerm(configs []kmsg.DescribeConfigsResponseResourceConfig, terms []string) bool {
	before := map[string]string{}
	for i := range configs {
		if configs[i].Value != nil {
			before[configs[i].Name] = *configs[i].Value
		}
	}
	indexed := settings.IndexTerms(before)
	return settings.IsTiered(before) && slices.ContainsFunc(terms, func(term string) bool {
		return !slices.Contains(indexed, term)
	})
}
