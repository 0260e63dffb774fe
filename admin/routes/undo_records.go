package routes

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"net/http"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/admin/call"
	"github.com/firnlog/firn/admin/hidden"
	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/cluster/tables"
	"github.com/firnlog/firn/internal/settings"
	"github.com/firnlog/firn/metastore/image"
)

// sizesTimeout limits the manifest reads that determine the sizes of hidden ranges, so that the ranges can be listed
// even while the bucket is unreachable.
const sizesTimeout = 3 * time.Second

func (a *Undo) describeRanges(ctx context.Context, ranges []hidden.Range) []view.HiddenRecords {
	ctx, cancel := context.WithTimeout(ctx, sizesTimeout)
	defer cancel()
	shown, sizes := make([]view.HiddenRecords, len(ranges)), a.Records.Sizes(ctx, ranges)
	for i, one := range ranges {
		shown[i] = view.HiddenRecords{
			Topic: one.Topic, TopicID: one.TopicID.String(), Partition: one.Partition, From: one.From, To: one.To,
			Bytes: sizes[i], LeftMs: one.LeftMs, Held: one.Held,
		}
	}
	return shown
}

func (a *Undo) undoRecords(r *http.Request, c *call.Caller) (undone view.UndoneRecords, err error) {
	var asked view.UndoRecords
	ctx := r.Context()
	img, err := a.begin(r, &asked)
	if err != nil {
		return undone, err
	}
	name := r.PathValue("topic")
	topic, err := call.FindTopic(img, name)
	if err != nil && len(deletedNamed(img, name)) > 0 {
		err = call.Reject(http.StatusNotFound, "topic %q is deleted: `firn undo topic %s` brings it back", name, name)
	}
	if err != nil {
		return undone, err
	}
	if len(hidden.Of(topic, a.Metadata.ElapsedMs())) == 0 { // check before changing any setting
		return undone, call.Reject(http.StatusNotFound, "topic %q has no hidden records: see `firn undo list`", topic.Name)
	}
	if err := changeSettings(ctx, c, topic.Name, asked.Settings); err != nil {
		return undone, err
	}
	shown, err := a.Records.Show(ctx, topic)
	if err != nil {
		return undone, withStatus(err)
	}
	c.Audit("hidden records brought back", "topic", topic.Name, "id", topic.ID.String(), "partitions", len(shown.Ranges))
	undone = view.UndoneRecords{
		Records: a.describeRanges(ctx, shown.Ranges), HiddenAgain: a.describeRanges(ctx, shown.HiddenAgain),
		Skipped: []view.SkippedRange{}, GroupsUnknown: shown.GroupsUnknown,
	}
	for _, skip := range shown.Skipped {
		if c.SeesGroup(skip.Group) {
			undone.Skipped = append(undone.Skipped,
				view.SkippedRange{Group: skip.Group, Partition: skip.Partition, From: skip.From, To: skip.To})
		}
	}
	undone.TableGaps, undone.TableUnknown = a.tableGaps(ctx, img, topic, shown.Ranges)
	return undone, nil
}

// tableGaps returns the parts of ranges that the topic's Iceberg table has skipped: the offsets below the table's start
// or last gap. unknown is true if the result may be incomplete, because the table's start is not known or a legal hold
// has kept records past their undo period.
func (a *Undo) tableGaps(ctx context.Context, img *image.Image, topic *image.Topic, ranges []hidden.Range) (
	gaps []view.TableGap, unknown bool,
) {
	gaps = []view.TableGap{}
	status, has := tables.Describe(ctx, a.Records.Brokers, img, topic)
	for _, r := range ranges {
		if to := min(r.To, status.Start[r.Partition]); r.LeftMs == 0 {
			unknown = true
		} else if r.From < to {
			gaps = append(gaps, view.TableGap{Table: status.Table, Partition: r.Partition, From: r.From, To: to})
		}
	}
	return gaps, has && (unknown || status.Start == nil)
}

// changeSettings applies settings to a topic, with the caller's permissions.
func changeSettings(ctx context.Context, c *call.Caller, topic string, values map[string]string) error {
	if len(values) == 0 {
		return nil
	}
	if err := settings.PlainNumbers(values); err != nil {
		return err
	}
	resource := kmsg.IncrementalAlterConfigsRequestResource{
		ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: topic,
	}
	for _, name := range slices.Sorted(maps.Keys(values)) {
		resource.Configs = append(resource.Configs, kmsg.IncrementalAlterConfigsRequestResourceConfig{
			Name: name, Op: kmsg.IncrementalAlterConfigOpSet, Value: new(values[name]),
		})
	}
	response, err := call.Ask[*kmsg.IncrementalAlterConfigsResponse](ctx, c, c.Here(), 1,
		&kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{resource}})
	if err != nil {
		return err
	}
	answer, err := call.Only(response.Resources)
	return cmp.Or(err, call.KafkaError(answer.ErrorCode, answer.ErrorMessage))
}

func (a *Undo) dropRecords(ctx context.Context, c *call.Caller, topic *image.Topic) ([]view.HiddenRecords, error) {
	// Describe the ranges first, because their sizes cannot be read after the drop.
	shown := a.describeRanges(ctx, hidden.Droppable(topic, a.Metadata.ElapsedMs()))
	if _, err := a.Records.Drop(ctx, topic); err != nil {
		return nil, withStatus(err)
	}
	c.Audit("hidden records dropped", "topic", topic.Name, "id", topic.ID.String())
	for i := range shown {
		shown[i].LeftMs = 0
	}
	return shown, nil
}

func withStatus(err error) error {
	switch {
	case errors.Is(err, hidden.ErrNothingHidden):
		return call.Reject(http.StatusNotFound, "%w", err)
	case errors.Is(err, hidden.ErrRetention):
		return call.Reject(http.StatusConflict, "%w", err)
	}
	return err
}
