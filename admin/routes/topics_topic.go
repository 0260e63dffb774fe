package routes

import (
	"net/http"

	"github.com/firnlog/firn/admin/call"
	"github.com/firnlog/firn/admin/survey"
	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/broker/auth/acl"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/security/access"
	"github.com/firnlog/firn/internal/settings"
	"github.com/firnlog/firn/metastore/image"
)

// found holds the brokers' reports about one topic.
type found struct {
	topic   *image.Topic
	summary view.TopicRow
	groups  []survey.Group
	logs    *survey.Logs
	silent  []int32
	// deletable is the cluster's value of delete.topic.enable.
	deletable bool
}

func (a *Topics) find(r *http.Request, c *call.Caller, depth survey.Depth) (f found, err error) {
	look := a.Cluster.Look()
	if f.topic, err = c.Topic(look.Image, r.PathValue("topic"), access.Describe); err != nil {
		return f, err
	}
	f.groups = look.Groups(r.Context(), f.topic.Name)
	f.logs = look.Logs(r.Context(), depth, f.topic.ID)
	f.summary = topicRows(c, []*image.Topic{f.topic}, f.groups, f.logs)[0].complete(a.Layers(look.Image))
	f.silent = look.Silent()
	f.deletable = settings.AgreedOr(a.Layers(look.Image), "delete.topic.enable", a.DeleteEnable)
	return f, nil
}

func (a *Topics) topic(r *http.Request, c *call.Caller) (view.Topic, error) {
	f, err := a.find(r, c, survey.Times)
	if err != nil {
		return view.Topic{}, err
	}
	shown := view.Topic{
		Summary: f.summary, TopicID: f.topic.ID.String(), Oldest: -1, Newest: -1, Silent: f.silent,
		Actions: actions(c, &f.summary, f.deletable), Table: a.tableOf(r.Context(), c, f.topic),
	}
	if source, found := a.Cluster.Image().Attachment(f.topic.Source); found {
		shown.Source = &view.TopicSource{Cluster: source.Cluster.Hex(), Topic: source.SourceName(f.topic.Name)}
		may, no := &shown.Actions, view.Action{Why: "the topic is attached from another cluster, and is read-only"}
		may.Produce, may.AddPartitions, may.Compact, may.Delete = no, no, no, no
	}
	if f.topic.Linked() {
		no := view.Action{Why: "the topic is a copy, and is read-only until `firn link promote " + f.topic.Link.Name + "`"}
		shown.Actions.Produce, shown.Actions.AddPartitions = no, no
	}
	for i, p := range f.topic.Partitions {
		log := f.logs.Of(f.topic.ID, int32(i))
		partition := view.TopicPartition{
			Partition: int32(i), Leader: int32(p.Leader),
			Replicas: kafka.BrokerNumbers(p.Replicas), ISR: kafka.BrokerNumbers(p.ISR),
			Start: log.Start, LocalStart: log.LocalStart, End: log.End, LocalBytes: log.Bytes,
		}
		if p.Tier != nil {
			partition.RemoteBytes = p.Tier.Bytes
		}
		shown.Partitions = append(shown.Partitions, partition)
		shown.Oldest, shown.Newest = survey.Earlier(shown.Oldest, log.Oldest), max(shown.Newest, log.Newest)
	}
	return shown, nil
}

const internalTopic = "this is an internal topic, in which the brokers store groups or transactions"

func actions(c *call.Caller, topic *view.TopicRow, deletable bool) view.TopicActions {
	it := acl.Topic(topic.Name)
	deletion := c.Change(access.Delete, acl.Cluster())
	if !deletion.Allowed {
		deletion = c.Change(access.Delete, it)
	}
	deletion = call.Unless(deletion, !deletable, "delete.topic.enable is false")
	return view.TopicActions{
		Read: c.Look(access.Read, it), SeeSettings: c.Look(access.DescribeConfigs, it),
		SeeACLs: c.Look(access.Describe, acl.Cluster()), AlterSettings: c.Change(access.AlterConfigs, it),
		Produce:       call.Unless(c.Change(access.Write, it), topic.Internal, internalTopic),
		AddPartitions: call.Unless(c.Change(access.Alter, it), topic.Internal, internalTopic),
		Delete:        call.Unless(deletion, topic.Internal, internalTopic),
		Compact: call.Unless(c.Change(access.Alter, acl.Cluster()), !topic.Compacted,
			"the topic's cleanup.policy does not include compact"),
	}
}

func (a *Topics) loss(r *http.Request, c *call.Caller) (view.TopicLoss, error) {
	f, err := a.find(r, c, survey.Bounds)
	shown := view.TopicLoss{Summary: f.summary, Readers: []string{}, Silent: f.silent}
	img := a.Cluster.Image()
	if topic, found := img.Topic(f.summary.Name); found {
		_, shown.Undo = settings.UndoOfDeletion(topic.Name, topic.Configs, a.Layers(img).Lookup,
			topic.HasRemoteSegments())
		shown.Undo = shown.Undo || topic.HiddenDueMs() > img.ElapsedMs
	}
	for _, group := range f.groups {
		if group.Members > 0 && c.SeesGroup(group.Name) {
			shown.Readers = append(shown.Readers, group.Name)
		}
	}
	return shown, err
}
