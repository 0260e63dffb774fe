package routes

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/admin/call"
	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/broker/auth/acl"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/limit"
	"github.com/firnlog/firn/internal/query/records"
	"github.com/firnlog/firn/internal/security/access"
	"github.com/firnlog/firn/metastore/image"
)

// destination is the target of an offset reset: a position in the log (to), a shift from the group's committed offsets
// (shift), or the committed offsets of another group (other).
type destination struct {
	to    *records.OffsetRange
	shift int64
	other string
}

func parseDestination(query url.Values, now time.Time) (d destination, err error) {
	given := slices.DeleteFunc([]string{"to", "shift", "group"}, func(name string) bool { return query.Get(name) == "" })
	if len(given) != 1 {
		return d, call.Reject(http.StatusBadRequest, "the reset needs exactly one target: pass ?to=, ?shift= or ?group=")
	}
	switch text := query.Get(given[0]); given[0] {
	case "group":
		d.other = text
	case "shift":
		if d.shift, err = strconv.ParseInt(text, 10, 64); err != nil {
			return d, call.Reject(http.StatusBadRequest, "shift=%q is not a number of offsets", text)
		}
	default:
		to, err := records.ParseOffsetRange(text, now)
		switch {
		case err != nil:
			return d, call.Reject(http.StatusBadRequest, "%w", err)
		case to.Bounded:
			return d, call.Reject(http.StatusBadRequest, "to=%q is a range: pass the single position at which the group "+
				"should resume", text)
		case to.From.Kind == records.AtTimestamp && to.From.Value < 0:
			return d, call.Reject(http.StatusBadRequest, "times before 1970 are not indexed: use `firn group seek`, which "+
				"scans for them")
		}
		d.to = &to
	}
	return d, nil
}

func (a *Groups) plan(r *http.Request, c *call.Caller) (plan view.ResetPlan, err error) {
	ctx, img := r.Context(), a.Cluster.Image()
	where, wrong := parseDestination(r.URL.Query(), time.Now())
	choice, err := choiceOf(r)
	if err = cmp.Or(wrong, err); err != nil {
		return plan, err
	}
	g, err := describeGroup(ctx, c, img, r.PathValue("group"))
	model := g
	if err == nil && where.other != "" {
		model, err = describeGroup(ctx, c, img, where.other)
	}
	if err != nil {
		return plan, err
	}
	targets := model.committed.chosen(choice)
	if len(choice) > 0 && where.other == "" {
		if targets, err = existing(c, img, choice); err != nil {
			return plan, err
		}
	}
	if len(targets) == 0 {
		return plan, call.Reject(http.StatusConflict, "group %q has no matching committed offsets: pass ?topic=", model.name)
	}
	bounds, err := boundsOf(ctx, c, img, targets, where.to)
	if err != nil {
		return plan, err
	}
	plan.Reset = g.ifEmpty(c.Change(access.Read, acl.Group(g.name)))
	for _, tp := range targets {
		to := where.to
		if to == nil {
			if model.committed.of(tp) < 0 {
				return plan, call.Reject(http.StatusConflict, "the group has no committed offset in %s to shift: pass ?to=", tp)
			}
			to = new(records.Shifted(model.committed.of(tp), where.shift))
		}
		span := to.Resolve(*bounds[tp])
		plan.Partitions = append(plan.Partitions, view.PlannedOffset{
			Topic: tp.Topic, Partition: tp.Partition, Committed: g.committed.of(tp), Offset: span.Start,
			Lag: bounds[tp].End - span.Start, Note: span.Note,
		})
		if plan.Reset.Allowed {
			plan.Reset = c.Change(access.Read, acl.Topic(tp.Topic))
		}
	}
	return plan, nil
}

// existing returns the selected partitions, sorted. It fails if one does not exist.
func existing(c *call.Caller, img *image.Image, choice records.PartitionChoice) ([]kafka.TopicPartition, error) {
	var all []kafka.TopicPartition
	for _, name := range slices.Sorted(maps.Keys(choice)) {
		topic, err := c.Topic(img, name, access.Describe)
		if err != nil {
			return nil, err
		}
		count := len(topic.Partitions)
		if highest := slices.Max(append([]int32{0}, choice[name]...)); int(highest) >= count {
			return nil, call.Reject(http.StatusNotFound, "%w", records.NoPartition(name, highest, count))
		}
		for partition := range int32(count) {
			if choice.Has(name, partition) {
				all = append(all, kafka.TopicPartition{Topic: name, Partition: partition})
			}
		}
	}
	return all, nil
}

// The special ListOffsets timestamps that select the end and the start of a log.
const latest, earliest = -1, -2

// boundsOf asks the leaders for the start and end offset of each partition and, if the target is a timestamp, for the
// offset at that time. partitions must be sorted.
func boundsOf(ctx context.Context, c *call.Caller, img *image.Image, partitions []kafka.TopicPartition,
	to *records.OffsetRange,
) (map[kafka.TopicPartition]*records.PartitionBounds, error) {
	led := map[kafka.BrokerID][]kafka.TopicPartition{}
	for _, tp := range partitions {
		p, found := img.Partition(tp)
		if !found {
			return nil, call.Reject(http.StatusNotFound, "partition %s does not exist", tp)
		}
		led[p.Leader] = append(led[p.Leader], tp)
	}
	timestamps := []int64{latest, earliest}
	if to != nil && to.From.Kind == records.AtTimestamp {
		timestamps = append(timestamps, to.From.Value)
	}
	type answers = [3]offsets // one result for each element of timestamps
	ask := func(ctx context.Context, leader kafka.BrokerID) (answers, error) {
		found, asked := answers{{}, {}, {}}, led[leader]
		for i, timestamp := range timestamps {
			if err := listOffsets(ctx, c, leader, offsetsRequest(asked, timestamp), found[i]); err != nil {
				return found, fmt.Errorf("list the offsets of %s: %w", asked[0], err)
			}
		}
		return found, nil
	}
	listed, leaders := answers{{}, {}, {}}, slices.Sorted(maps.Keys(led))
	window := limit.Window[kafka.BrokerID]{Items: len(leaders)}
	for found, err := range limit.Ordered(ctx, window, limit.Each(leaders), ask) {
		if err != nil {
			return nil, err
		}
		for i := range listed {
			maps.Copy(listed[i], found[i])
		}
	}
	bounds := map[kafka.TopicPartition]*records.PartitionBounds{}
	for _, tp := range partitions {
		found := &records.PartitionBounds{End: listed[0].of(tp), LogStart: listed[1].of(tp), FromTime: listed[2].of(tp)}
		if found.End < 0 || found.LogStart < 0 {
			return nil, fmt.Errorf("the leader of %s does not know its offsets yet: %w", tp, kafka.OffsetNotAvailable)
		}
		if found.FromTime < 0 { // no record at or after the timestamp
			found.FromTime = found.End
		}
		bounds[tp] = found
	}
	return bounds, nil
}

func offsetsRequest(partitions []kafka.TopicPartition, timestamp int64) *kmsg.ListOffsetsRequest {
	request := kmsg.NewPtrListOffsetsRequest()
	for i, tp := range partitions {
		if i == 0 || partitions[i-1].Topic != tp.Topic {
			request.Topics = append(request.Topics, kmsg.ListOffsetsRequestTopic{Topic: tp.Topic})
		}
		topic := &request.Topics[len(request.Topics)-1]
		topic.Partitions = append(topic.Partitions,
			kmsg.ListOffsetsRequestTopicPartition{Partition: tp.Partition, CurrentLeaderEpoch: -1, Timestamp: timestamp})
	}
	return request
}

func listOffsets(ctx context.Context, c *call.Caller, leader kafka.BrokerID, request kmsg.Request, into offsets) error {
	response, err := call.Ask[*kmsg.ListOffsetsResponse](ctx, c, leader, 7, request)
	if err != nil {
		return err
	}
	for _, topic := range response.Topics {
		for _, p := range topic.Partitions {
			err = cmp.Or(err, call.KafkaError(p.ErrorCode, nil))
			into[kafka.TopicPartition{Topic: topic.Topic, Partition: p.Partition}] = p.Offset
		}
	}
	return err
}
