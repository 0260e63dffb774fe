package routes

import (
	"context"
	"errors"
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
	"github.com/firnlog/firn/internal/limit"
	"github.com/firnlog/firn/internal/query/records"
	"github.com/firnlog/firn/internal/removal"
	"github.com/firnlog/firn/internal/security/access"
	"github.com/firnlog/firn/internal/settings"
	"github.com/firnlog/firn/metastore/image"
)

// countsAtOnce limits the partitions whose records are counted at a time. Each may need a read from the bucket.
const countsAtOnce = 8

// previewSettings is `firn topic alter --dry-run`.
func (a *Topics) previewSettings(r *http.Request, c *call.Caller) (shown view.SettingsPreview, err error) {
	asked, err := readSettingsChange(r, c)
	if err != nil {
		return shown, err
	}
	for name, value := range asked.Set {
		if asked.Set[name], err = settings.Typed(name, value); err != nil {
			return shown, call.Reject(http.StatusBadRequest, "%w", err)
		}
	}
	if err := sendChange(r, c, asked, true); err != nil {
		return shown, err
	}
	look := a.Cluster.Look()
	topic, err := c.Topic(look.Image, r.PathValue("topic"), access.DescribeConfigs)
	if err != nil {
		return shown, err
	}
	layers, overrides := topic.Inherited(a.Layers(look.Image)), map[string]string{}
	maps.Copy(overrides, topic.Configs)
	maps.Copy(overrides, asked.Set)
	maps.DeleteFunc(overrides, func(name, _ string) bool { return slices.Contains(asked.Reset, name) })
	before, after := valuesOf(topic.Configs, layers), valuesOf(overrides, layers)
	logs := look.Logs(r.Context(), survey.Bounds, topic.ID)
	shown = view.SettingsPreview{Change: asked, Warnings: []string{}}
	if limits := removal.Tightened(before, after); limits.Any() {
		undo := removal.UndoImpossible
		if settings.UndoOf(topic.Name, overrides, layers.Lookup).On() {
			undo = removal.UndoPossible
		}
		shown.Warnings = append(shown.Warnings, a.countRemoved(r.Context(), c, topic, logs, limits).
			Warnings(topic.Name, limits, true, removal.RevertAdvice(topic.Name, before, after, undo))...)
	}
	if removal.StartsCompaction(before, after) && sums(topic, logs).Offsets != 0 {
		shown.Warnings = append(shown.Warnings, removal.Compaction)
	}
	shown.Removes = len(shown.Warnings) > 0
	for _, name := range slices.Sorted(maps.Keys(asked.Set)) {
		if note := settings.WhyNoEffect(name, after, len(topic.Partitions[0].Replicas)); note != "" {
			shown.Warnings = append(shown.Warnings, note)
		}
	}
	return shown, nil
}

// valuesOf returns the value that each setting has in a topic with the given overrides.
func valuesOf(overrides map[string]string, layers settings.BrokerLayers) map[string]string {
	values := map[string]string{}
	for _, entry := range settings.DescribeTopic(overrides, layers) {
		values[entry.Name] = textOf(entry.Value)
	}
	return values
}

func (a *Topics) countRemoved(ctx context.Context, c *call.Caller, topic *image.Topic, logs *survey.Logs,
	limits removal.Limits,
) (sum removal.Count) {
	if may := c.Look(access.Describe, acl.Topic(topic.Name)); !may.Allowed {
		return removal.Count{Err: errors.New(may.Why)}
	}
	ctx, cancel := context.WithTimeout(ctx, removal.Timeout)
	defer cancel()
	kept, numbers := limits.Kept(), make([]int32, len(topic.Partitions))
	for i := range numbers {
		numbers[i] = int32(i)
	}
	count := func(ctx context.Context, number int32) (removal.Count, error) {
		p, log := topic.Partitions[number], logs.Of(topic.ID, number)
		if log.End < 0 {
			return removal.Count{}, fmt.Errorf("the leader of partition %d has not responded", number)
		}
		one := &removal.Partition{
			Topic: topic.Name, Number: number, Leader: leader{c, p.Leader}, Size: log.Bytes,
			Bounds: records.PartitionBounds{LogStart: log.Start, End: log.End},
		}
		if p.Tier != nil && log.LocalStart > log.Start {
			one.Size = removal.TieredSize(max(p.Tier.Bytes, a.PlainBytes(log.ID, p.Tier)), log.Bytes, log.LocalStart,
				p.Tier.End, log.End)
		}
		if kept.From.Kind == records.AtTimestamp {
			if err := lookUp(ctx, one, kept.From.Value); err != nil {
				return removal.Count{}, fmt.Errorf("partition %d: %w", number, err)
			}
		}
		return limits.Count(ctx, kept, one), nil
	}
	for one, err := range limit.Ordered(ctx, limit.Window[int32]{Items: countsAtOnce}, limit.Each(numbers), count) {
		if err != nil {
			return removal.Count{Err: err}
		}
		sum = sum.Add(one)
	}
	return sum
}

// lookUp finds the first record of a partition from sinceMs on. Unlike the command, it reads no records. If retention
// does not keep the one that it finds, the count is therefore a lower bound.
func lookUp(ctx context.Context, p *removal.Partition, sinceMs int64) error {
	asked := kmsg.NewListOffsetsRequestTopicPartition()
	asked.Partition, asked.Timestamp = p.Number, sinceMs
	found, err := removal.ListOffset(ctx, p.Leader, p.Topic, asked)
	if err != nil {
		return err
	}
	p.Bounds.FromTime = p.Bounds.End
	if found.Offset >= 0 {
		p.Bounds.FromTime = min(found.Offset, p.Bounds.End)
	}
	p.FirstKept = func(keeps func(int64) bool) (int64, error) {
		if !keeps(found.Timestamp) {
			return found.Offset, errors.New("the following records were not read")
		}
		return found.Offset, nil
	}
	return nil
}

// leader sends ListOffsets requests to a broker, on behalf of a caller.
type leader struct {
	caller *call.Caller
	id     kafka.BrokerID
}

// Request implements kmsg.Requestor.
func (l leader) Request(ctx context.Context, request kmsg.Request) (kmsg.Response, error) {
	return call.Ask[kmsg.Response](ctx, l.caller, l.id, 7, request)
}
