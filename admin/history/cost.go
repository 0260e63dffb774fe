package history

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/firnlog/firn/admin/call"
	"github.com/firnlog/firn/admin/survey"
	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/broker/auth/acl"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/limit"
	"github.com/firnlog/firn/internal/security/access"
	"github.com/firnlog/firn/internal/settings"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
	"github.com/firnlog/firn/retention"
)

const (
	hoursOfAMonth = survey.HoursOfAMonth
	dayMs         = 24 * 60 * 60 * 1000
)

// cost returns the monthly cost of the given stored bytes and monthly request counts, or −1 if no prices are
// configured.
func (a *API) cost(bytes int64, writes, reads float64) float64 {
	if a.Prices == nil {
		return -1
	}
	return float64(bytes)/(1<<30)*a.Prices.GBMonth + (writes*a.Prices.Writes+reads*a.Prices.Reads)/1000
}

func (a *API) topic(r *http.Request, c *call.Caller) (shown view.TopicHistory, err error) {
	ctx, look := r.Context(), a.Cluster.Look()
	// The same permission as for listing the topic's objects.
	topic, err := c.Topic(look.Image, r.PathValue("topic"), access.Read)
	if err != nil {
		return shown, err
	}
	config, err := settings.ResolveTopic(topic.Configs, a.Layers(look.Image).Lookup)
	if err != nil {
		return shown, err
	}
	savings, err := retentions(r, config.RetentionMs)
	if err != nil {
		return shown, err
	}
	if !config.CleanupDelete { // without cleanup.policy=delete, a shorter retention saves nothing
		savings = nil
	}
	awaitRisk := a.Tier.gatherRisk(ctx, topic.ID)
	logs := look.Logs(ctx, survey.Times, topic.ID)
	summary := a.rowOf(topic, logs, awaitRisk(), a.Tier.askCoverage(ctx))
	if _, err := a.complete(ctx, []*row{summary}, logs); err != nil {
		return shown, err
	}
	sums, err := a.sumUp(ctx, topic, limits{now: time.Now().UnixMilli(), retentions: savings})
	if err != nil {
		return shown, call.Reject(http.StatusServiceUnavailable, "%w", err)
	}
	shown = view.TopicHistory{
		Summary: summary.HistoryRow, RetentionMs: config.RetentionMs, Months: []view.HistoryMonth{}, Savings: sums.savings,
		Prices: (*view.Prices)(a.Prices), Silent: look.Silent(), Actions: actions(c), Estimated: sums.estimated,
		Pin: call.Unless(c.Look(access.Read, acl.Topic(topic.Name)), !isTiered(topic), notTiered),
	}
	shown.Actions.Seal = call.Unless(shown.Actions.Seal, !config.RemoteStorageEnable, notTiered)
	for _, number := range slices.Sorted(maps.Keys(sums.months)) {
		month := sums.months[number]
		month.Month = number.String()
		month.Cost = a.cost(month.Bytes, 0, 0)
		shown.Months = append(shown.Months, month)
	}
	for i, saving := range shown.Savings {
		shown.Savings[i].Cost = a.cost(saving.Bytes, 0, 0)
	}
	return shown, nil
}

// retentions returns the retention times for which to estimate savings, longest first. They are the common values that
// are shorter than present (the topic's current retention.ms), plus the value of ?retention.ms= if given.
func retentions(r *http.Request, present int64) ([]int64, error) {
	all := slices.DeleteFunc([]int64{dayMs, 7 * dayMs, 30 * dayMs, 90 * dayMs, 365 * dayMs},
		func(ms int64) bool { return present != retention.Unlimited && ms >= present })
	if text := r.URL.Query().Get("retention.ms"); text != "" {
		ms, err := strconv.ParseInt(text, 10, 64)
		if err != nil || ms < 0 {
			return nil, call.Reject(http.StatusBadRequest, "retention.ms=%q is not a non-negative integer", text)
		}
		all = append(all, ms)
	}
	slices.Sort(all)
	all = slices.Compact(all)
	slices.Reverse(all)
	return all, nil
}

// sumUp totals the remote segments of a topic. If the topic is so large that its partitions are sampled, or an exact
// result would require loading more than maxItems manifest items, it returns an estimate from the metadata.
func (a *API) sumUp(ctx context.Context, topic *image.Topic, l limits) (*tally, error) {
	exact, estimate, sampled := newTally(l), newTally(l), sample(topic.Partitions)
	var (
		sealed []kafka.TopicIDPartition // partitions whose manifest must be read from the bucket
		items  []command.Summary
		needed int64
	)
	for _, i := range sampled.partitions {
		tp := kafka.TopicIDPartition{ID: topic.ID, Partition: i}
		tier, read, err := a.Tier.Summaries(tp, items)
		if err = cmp.Or(err, ctx.Err()); err != nil {
			return nil, err
		}
		items = read
		if tier == nil { // the partition's tier state was removed meanwhile
			continue
		}
		estimate.addTopLevel(tier, items)
		more := l.from(tier.VisibleStart()).itemsToOpen(tier.Start, items)
		if more > 0 || slices.ContainsFunc(items, mayBeMisdated) {
			sealed, needed = append(sealed, tp), needed+int64(len(items))+more
		} else {
			exact.addTopLevel(tier, items)
		}
	}
	if sampled.partial {
		estimate.scale(sampled.objects, sampled.bytes)
		return estimate, nil
	}
	if needed > maxItems {
		return estimate, nil
	}
	var loaded atomic.Int64
	dating, cancel := context.WithTimeout(ctx, tallyNewestTimeout)
	defer cancel()
	expand := func(ctx context.Context, tp kafka.TopicIDPartition) (expanded, error) {
		var items []command.Item
		tree, err := a.Manifests.Get(ctx, tp)
		if err == nil {
			items, err = l.from(tree.VisibleStart).expand(ctx, tree, tree.Start, tree.Items(), &loaded)
		}
		if err != nil {
			return expanded{}, fmt.Errorf("read the manifest of partition %d: %w", tp.Partition, err)
		}
		return dateAll(dating, tree, items), nil
	}
	window := limit.Window[kafka.TopicIDPartition]{Items: parallelReads}
	for items, err := range limit.Ordered(ctx, window, limit.Each(sealed), expand) {
		if errors.Is(err, errTooManyItems) {
			return estimate, nil
		}
		if err != nil {
			return nil, err
		}
		exact.addExpanded(items)
	}
	return exact, nil
}
