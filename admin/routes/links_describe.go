package routes

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/firnlog/firn/admin/call"
	"github.com/firnlog/firn/admin/health"
	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/cluster/link"
	"github.com/firnlog/firn/metastore/image"
)

const (
	// The timeouts for getting the links' status from the controller: linkStatusTimeout for API requests, and
	// monitorTimeout for health checks and metrics. Both exceed the controller's own wait for an unresponsive broker,
	// and monitorTimeout is below Prometheus's default scrape timeout.
	linkStatusTimeout, monitorTimeout = 15 * time.Second, 5 * time.Second
)

func sightOf(c *call.Caller) health.Sight {
	return health.Sight{Topic: c.SeesTopic, Group: c.SeesGroup}
}

// Describe returns all links with all their topics and groups, for health and metrics.
func (a *Links) Describe(ctx context.Context) []view.Link {
	all := func(string) bool { return true }
	return a.describeAll(ctx, monitorTimeout, health.Sight{Topic: all, Group: all})
}

func (a *Links) describeAll(ctx context.Context, timeout time.Duration, sees health.Sight) []view.Link {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	statuses, err := a.client().Status(ctx)
	img, all := a.Metadata.Image(), []view.Link{}
	if err != nil {
		statuses = withoutController(img, err)
	}
	for i := range statuses {
		all = append(all, describeLink(img, &statuses[i], sees))
	}
	return all
}

// withDeleted appends an entry for each deleted link whose topics are still read-only. Health checks and metrics omit
// such links, because a deleted link is not a failure.
func withDeleted(all []view.Link, img *image.Image, sees health.Sight) []view.Link {
	deleted := map[string]*link.Status{}
	for topic := range img.TopicInfos() {
		if !topic.Linked() {
			continue
		}
		name := topic.Link.Name
		if _, exists := img.Link(name); exists || slices.ContainsFunc(all, func(l view.Link) bool { return l.Name == name }) {
			continue
		}
		if deleted[name] == nil {
			deleted[name] = &link.Status{
				Link:  image.Link{Name: name, SourceCluster: topic.Link.SourceCluster, Bootstrap: []string{}},
				State: link.Stopped, Progress: unknownProgress(),
				Error: "the link was deleted, so producers of its remaining topics wait. Create a link to continue copying, " +
					"or run `firn link promote " + name + " --now` to allow writes",
			}
		}
		deleted[name].Topics = append(deleted[name].Topics, link.TopicStatus{
			Topic: topic.Name, State: link.Stopped, Stop: image.StopLinkDeleted, Partitions: int(topic.PartitionCount),
			Progress: unknownProgress(), SourceRetentionMs: -1,
		})
	}
	for _, name := range slices.Sorted(maps.Keys(deleted)) {
		shown := describeLink(img, deleted[name], sees)
		for i := range shown.Topics {
			shown.Topics[i].Advice = "" // the link's own error already has the advice
		}
		shown.Deleted = true
		all = append(all, shown)
	}
	return all
}

func unknownProgress() link.Progress {
	return link.Progress{RecordsBehind: -1, SecondsBehind: -1, BytesPerSecond: -1, SecondsLeft: -1}
}

// withoutController builds the links' statuses from this node's metadata when the controller is unreachable. Their
// state and progress are unknown.
func withoutController(img *image.Image, cause error) (all []link.Status) {
	unknown := unknownProgress()
	for _, stored := range img.Links() {
		status := link.Status{
			Link: *stored, State: view.LinkUnknown, Error: "failed to reach the controller: " + cause.Error(), Progress: unknown,
		}
		for _, info := range img.LinkTopics(stored.Name) {
			topic, _ := img.TopicByID(info.ID)
			status.Topics = append(status.Topics, link.TopicStatus{
				Topic: topic.Name, State: view.LinkUnknown, Partitions: len(topic.Partitions), Progress: unknown,
				SourceRetentionMs: -1,
			})
		}
		all = append(all, status)
	}
	return all
}

func describeLink(img *image.Image, s *link.Status, sees health.Sight) view.Link {
	shown := view.Link{
		Name: s.Link.Name, Source: s.Link.SourceCluster, Options: optionsOf(&s.Link), State: string(s.State),
		Reason: withoutLinkCode(s.Error), Progress: view.LinkProgress(s.Progress), ContactAt: s.ContactAt,
		ThrottledMs: s.Throttled.Milliseconds(),
		Topics: visible(s.Topics, func(t link.TopicStatus) (view.LinkTopic, bool) {
			return view.LinkTopic{
				Topic: t.Topic, State: string(t.State), Reason: withoutLinkCode(t.Reason), Advice: advice(img, &t),
				Partitions: t.Partitions, Progress: view.LinkProgress(t.Progress), SourceRetentionMs: t.SourceRetentionMs,
				WrittenAtSource: t.WrittenAtSource,
			}, sees.Topic(t.Topic)
		}),
		Skipped: visible(s.Skipped, func(t link.Skipped) (view.LinkSkipped, bool) {
			skipped := view.LinkSkipped{Topic: t.Topic, Reason: withoutLinkCode(t.Reason), Deliberate: t.Deliberate}
			return skipped, sees.Topic(t.Topic)
		}),
		Groups: visible(s.Groups, func(g link.Group) (view.LinkGroup, bool) {
			topic := func(name string) (string, bool) { return name, sees.Topic(name) }
			return view.LinkGroup{
				Group: g.Group, Active: sideOf(g), WaitsFor: visible(g.WaitsFor, topic),
				SecondsBehind: int64(g.Behind.Seconds()), HeldBy: visible(g.HeldBy, topic),
			}, sees.Group(g.Group)
		}),
		Transactions: visible(s.Transactions, func(t link.Transaction) (view.LinkTransaction, bool) {
			return describeTransaction(t), sees.Topic(t.Topic)
		}),
		Events: visible(s.Events, func(e link.Event) (view.LinkEvent, bool) {
			return view.LinkEvent{
				Kind: e.Kind, Topic: e.Topic, Partition: e.Partition, StartOffset: e.Start, EndOffset: e.End, At: e.At,
			}, sees.Topic(e.Topic)
		}),
		Warnings: visible(s.Warnings, func(w link.Warning) (string, bool) {
			if w.Topic == "" {
				return withoutLinkCode(w.Text), true
			}
			return "topic " + w.Topic + ": " + withoutLinkCode(w.Text), sees.Topic(w.Topic)
		}),
	}
	shown.Summary = shown.Summarize()
	return shown
}

// visible converts the items that the caller may see. The result is never nil.
func visible[T, V any](items []T, convert func(T) (shown V, allowed bool)) []V {
	all := []V{}
	for _, item := range items {
		if shown, allowed := convert(item); allowed {
			all = append(all, shown)
		}
	}
	return all
}

func sideOf(g link.Group) string {
	switch {
	case !g.Here && !g.ActiveHere:
		return view.LinkGroupAtSource
	case g.ActiveAtSource:
		return view.LinkGroupOnBoth
	}
	return view.LinkGroupHere
}

func describeTransaction(t link.Transaction) view.LinkTransaction {
	return view.LinkTransaction{
		Topic: t.Topic, Partition: t.Partition, ProducerID: t.ProducerID, Offset: t.FirstOffset, WrittenAt: t.Timestamp,
	}
}

// advice returns the suggested next step for a topic that the link has stopped copying, or "" for any other topic.
func advice(img *image.Image, t *link.TopicStatus) string {
	topic, _ := img.TopicInfo(t.Topic)
	if t.State != link.Stopped || topic.Link == nil {
		return ""
	}
	arguments := topic.Link.Name + " " + topic.Name
	keep := "To keep the copy and open it for writes, run `firn link promote " + arguments + " --now`."
	switch {
	case t.Stop == image.StopCorrupt:
		return "Elect a healthy replica at the source, then run `firn link resume " + arguments + "`. " + keep
	case t.Stop == image.StopRenamed || t.Stop == image.StopLinkDeleted || img.Forbids(topic, image.CopyAgain):
		return keep
	case t.Stop == image.StopGone:
		return keep + " If the source has a new topic of this name, `firn link resume " + arguments +
			" --copy-anew` replaces the copy. Otherwise you can delete it."
	}
	return "To replace the copy, run `firn link resume " + arguments + " --copy-anew`. Its groups then return to " +
		"their offsets at the source. " + keep
}
