package routes

import (
	"cmp"
	"fmt"
	"maps"
	"net/http"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/admin/call"
	"github.com/firnlog/firn/admin/survey"
	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/broker/auth/acl"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/query/records"
	"github.com/firnlog/firn/internal/security/access"
)

func (a *Groups) group(r *http.Request, c *call.Caller) (view.Group, error) {
	look := a.Cluster.Look()
	g, err := describeGroup(r.Context(), c, look.Image, r.PathValue("group"))
	if err != nil {
		return view.Group{}, err
	}
	partitions := slices.AppendSeq(slices.Collect(maps.Keys(g.committed)), maps.Keys(g.owners))
	slices.SortFunc(partitions, kafka.TopicPartition.Compare)
	group := survey.Group{Name: g.name, State: g.state, Type: g.kind, Members: len(g.members)}
	var progress survey.Share
	if g.kind == typeShare {
		progress = look.Share(r.Context(), g.name)
		group.Shares = progress.States
	}
	var topics []kafka.TopicID
	for _, tp := range slices.Compact(partitions) {
		if topic, found := look.Image.Topic(tp.Topic); found {
			topics = append(topics, topic.ID)
		}
		group.Offsets = append(group.Offsets,
			survey.Place{Topic: tp.Topic, Partition: tp.Partition, Offset: g.committed.of(tp)})
	}
	logs := look.Logs(r.Context(), survey.Bounds, slices.Compact(topics)...)
	rows := groupRows(c, look.Image, []survey.Group{group}, logs)
	addAges(r.Context(), look, rows)
	for i, p := range rows[0].partitions {
		rows[0].partitions[i].Member = g.owners[kafka.TopicPartition{Topic: p.Topic, Partition: p.Partition}]
	}
	summary := rows[0].GroupRow
	atLeast := summary.Lag >= 0 && slices.ContainsFunc(rows[0].partitions, func(p view.GroupPartition) bool {
		return p.Lag < 0 && (p.End < 0 || p.End > p.Start)
	})
	summary.AtLeast = summary.AtLeast || atLeast && summary.LagSeconds >= 0
	deletion := c.Change(access.Delete, acl.Group(g.name))
	return view.Group{
		Summary: summary, Coordinator: int32(g.coordinator), Assignor: g.assignor, Members: g.members,
		Partitions: rows[0].partitions, Silent: look.Silent(), Streams: g.streams, LagAtLeast: atLeast,
		Share: g.shareDetails(progress, rows[0].partitions),
		Actions: view.GroupActions{
			Reset: g.ifEmpty(c.Change(access.Read, acl.Group(g.name))), DeleteOffsets: deletion, Delete: g.ifEmpty(deletion),
		},
	}, nil
}

func (a *Groups) remove(r *http.Request, c *call.Caller) (done view.Done, err error) {
	name := r.PathValue("group")
	if err := call.Confirmed(r, name); err != nil {
		return done, err
	}
	coordinator, err := coordinatorOf(c, a.Cluster.Image(), name, access.Delete)
	if err != nil {
		return done, err
	}
	response, err := call.Ask[*kmsg.DeleteGroupsResponse](r.Context(), c, coordinator, 2,
		&kmsg.DeleteGroupsRequest{Groups: []string{name}})
	if err != nil {
		return done, err
	}
	answer, err := call.Only(response.Groups)
	switch err = cmp.Or(err, call.KafkaError(answer.ErrorCode, nil)); kafka.CodeOf(err) {
	case kafka.None:
	case kafka.GroupIDNotFound:
		return done, noGroup(name)
	case kafka.NonEmptyGroup:
		return done, fmt.Errorf(hasMembers+": %w", err)
	default:
		return done, err
	}
	return call.Done("Deleted group %s.", name)
}

// choiceOf parses the topics and partitions selected by the request's ?topic= parameters.
func choiceOf(r *http.Request) (records.PartitionChoice, error) {
	choice, err := records.ParsePartitionChoice(r.URL.Query()["topic"])
	if err != nil {
		return nil, call.Reject(http.StatusBadRequest, "%w", err)
	}
	return choice, nil
}

// chosen returns the selected partitions that have an offset, sorted.
func (o offsets) chosen(choice records.PartitionChoice) []kafka.TopicPartition {
	return slices.DeleteFunc(slices.SortedFunc(maps.Keys(o), kafka.TopicPartition.Compare),
		func(tp kafka.TopicPartition) bool { return !choice.Has(tp.Topic, tp.Partition) })
}

func (a *Groups) removeOffsets(r *http.Request, c *call.Caller) (done view.Done, err error) {
	choice, err := choiceOf(r)
	if err == nil && len(choice) == 0 {
		err = call.Reject(http.StatusBadRequest, "no topic given: pass ?topic=NAME or NAME:PARTITION,…")
	}
	if err != nil {
		return done, err
	}
	g, err := describeGroup(r.Context(), c, a.Cluster.Image(), r.PathValue("group"))
	if err != nil {
		return done, err
	}
	request := &kmsg.OffsetDeleteRequest{Group: g.name}
	for _, name := range slices.Sorted(maps.Keys(choice)) {
		topic := kmsg.OffsetDeleteRequestTopic{Topic: name}
		for _, tp := range g.committed.chosen(records.PartitionChoice{name: choice[name]}) {
			topic.Partitions = append(topic.Partitions, kmsg.OffsetDeleteRequestTopicPartition{Partition: tp.Partition})
		}
		if err := c.Need(access.Read, acl.Topic(name)); err != nil {
			return done, err
		}
		if len(topic.Partitions) < max(len(choice[name]), 1) {
			return done, call.Reject(http.StatusNotFound, "group %q has no matching committed offset in topic %q", g.name, name)
		}
		request.Topics = append(request.Topics, topic)
	}
	if g.kind == typeShare {
		return g.removeShareOffsets(r.Context(), c, choice)
	}
	response, err := call.Ask[*kmsg.OffsetDeleteResponse](r.Context(), c, g.coordinator, 0, request)
	if err != nil {
		return done, err
	}
	result := outcome{failure: call.KafkaError(response.ErrorCode, nil)}
	for _, topic := range response.Topics {
		for _, p := range topic.Partitions {
			result.note(topic.Topic, p.Partition, p.ErrorCode)
		}
	}
	if err := result.settle(c, "offsets deleted", g.name); err != nil {
		return done, err
	}
	return call.Done("Offsets deleted from group %s: %d.", g.name, result.changed)
}

// outcome is the result of a coordinator request for several partitions.
type outcome struct {
	changed int
	topics  []string // the topics of the changed partitions
	failure error    // the first error
}

func (o *outcome) note(topic string, partition int32, code int16) {
	if code == 0 {
		o.changed, o.topics = o.changed+1, slices.Compact(append(o.topics, topic))
		return
	}
	err := error(kafka.Errno(code))
	switch kafka.Errno(code) {
	case kafka.UnknownMemberID: // returned for a non-member's commit to an active group
		err = fmt.Errorf(hasMembers+": %w", err)
	case kafka.GroupSubscribedToTopic:
		err = fmt.Errorf("the group is subscribed to the topic: stop its members first: %w", err)
	}
	o.failure = cmp.Or(o.failure, fmt.Errorf("%s partition %d: %w", topic, partition, err))
}

// settle writes an audit line if any partition changed. It returns an error if any partition failed or none changed.
func (o *outcome) settle(c *call.Caller, what, group string) error {
	if o.changed == 0 {
		return cmp.Or[error](o.failure, kafka.RequestTimedOut) // a timed-out response lists no partitions
	}
	c.Audit(what, "group", group, "topics", o.topics, "partitions", o.changed)
	if o.failure != nil {
		return fmt.Errorf("succeeded for %d partitions, but failed for %w", o.changed, o.failure)
	}
	return nil
}
