package history

import (
	"context"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strconv"
	"time"

	"github.com/firnlog/firn/admin/call"
	"github.com/firnlog/firn/admin/survey"
	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/broker/auth/acl"
	"github.com/firnlog/firn/internal/access"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/settings"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/retention"
)

const (
	// hoursOfAMonth is how price lists count.
	hoursOfAMonth = 730
	dayMs         = 24 * 60 * 60 * 1000
)

// cost is that of a month; −1 without prices.
func (a *API) cost(bytes int64, writes, reads float64) float64 {
	if a.Prices == nil {
		return -1
	}
	return float64(bytes)/(1<<30)*a.Prices.GBMonth + (writes*a.Prices.Writes+reads*a.Prices.Reads)/1000
}

func (a *API) topic(r *http.Request, c *call.Caller) (shown view.TopicHistory, err error) {
	ctx, look := r.Context(), a.Cluster.Look()
	topic, err := c.Topic(look.Image, r.PathValue("topic"), access.Read) // as for the list of its objects
	if err != nil {
		return shown, err
	}
	config, err := settings.ResolveTopic(topic.Configs, a.Layers(look.Image).Lookup)
	if err != nil {
		return shown, err
	}
	sums := &tally{now: time.Now().UnixMilli(), months: map[string]view.HistoryMonth{}}
	if sums.savings, err = retentions(r, config.RetentionMs); err != nil {
		return shown, err
	}
	if !config.CleanupDelete { // nothing expires
		sums.savings = []view.Saving{}
	}
	logs := look.Logs(ctx, survey.Times, topic.ID)
	summary := a.rowOf(topic, logs)
	if _, err := a.complete(ctx, []*row{summary}, logs); err != nil {
		return shown, err
	}
	for i, p := range topic.Partitions {
		if p.Tier == nil {
			continue
		}
		tree, err := a.Manifests.Get(ctx, kafka.TopicIDPartition{ID: topic.ID, Partition: int32(i)})
		if err == nil {
			err = sums.addLog(ctx, tree, tree.Start, tree.Items())
		}
		if err != nil {
			return shown, call.Reject(http.StatusServiceUnavailable, "read the manifest of partition %d: %w", i, err)
		}
	}
	shown = view.TopicHistory{
		Summary: summary.HistoryRow, RetentionMs: config.RetentionMs, Months: []view.HistoryMonth{}, Savings: sums.savings,
		Prices: (*view.Prices)(a.Prices), Silent: look.Silent(), Actions: actions(c),
		Pin: call.Unless(c.Look(access.Read, acl.Topic(topic.Name)), !isTiered(topic), notTiered),
	}
	shown.Actions.Seal = call.Unless(shown.Actions.Seal, !config.RemoteStorageEnable, notTiered)
	for _, name := range slices.Sorted(maps.Keys(sums.months)) {
		month := sums.months[name]
		month.Cost = a.cost(month.Bytes, 0, 0)
		shown.Months = append(shown.Months, month)
	}
	for i, saving := range shown.Savings {
		shown.Savings[i].Cost = a.cost(saving.Bytes, 0, 0)
	}
	return shown, nil
}

// retentions are the usual ones below that of a topic, and the one that a request asks for; the longest first.
func retentions(r *http.Request, present int64) ([]view.Saving, error) {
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
	savings := []view.Saving{}
	for _, ms := range slices.Backward(slices.Compact(all)) {
		savings = append(savings, view.Saving{RetentionMs: ms})
	}
	return savings, nil
}

// opener reads sealed parts of a manifest (manifest.Tree).
type opener interface {
	Open(ctx context.Context, reference command.Reference) ([]command.Item, error)
}

// tally adds up the objects of a topic by month, and by what retentions would remove.
type tally struct {
	now     int64
	months  map[string]view.HistoryMonth
	savings []view.Saving
	// stopped are the retentions that have met an object of this log which stays: those behind it do, too.
	stopped []bool
}

func (t *tally) addLog(ctx context.Context, tree opener, start int64, items []command.Item) error {
	t.stopped = make([]bool, len(t.savings))
	return t.add(ctx, tree, start, items)
}

// add opens only those sealed parts whose objects do not all count alike.
func (t *tally) add(ctx context.Context, tree opener, start int64, items []command.Item) error {
	for _, item := range items {
		s := item.Summary()
		if s.EndOffset <= start {
			continue
		}
		reference, sealed := item.(command.Reference)
		if !sealed || s.BaseOffset >= start && t.alike(&s) {
			t.count(&s)
			continue
		}
		below, err := tree.Open(ctx, reference)
		if err == nil {
			err = t.add(ctx, tree, start, below)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (t *tally) alike(s *command.Summary) bool {
	if s.MinTimestamp < 0 || s.FirstAppendedAt < 0 || monthOf(s.MinTimestamp) != monthOf(s.MaxTimestamp) {
		return false
	}
	oldest := retention.Segment{MaxTimestamp: s.MinTimestamp, LastAppendedAt: s.FirstAppendedAt}
	return !slices.ContainsFunc(t.savings, func(saving view.Saving) bool {
		return oldest.Expired(saving.RetentionMs, t.now) != youngest(s).Expired(saving.RetentionMs, t.now)
	})
}

func youngest(s *command.Summary) retention.Segment {
	return retention.Segment{MaxTimestamp: s.MaxTimestamp, LastAppendedAt: s.LastAppendedAt}
}

func (t *tally) count(s *command.Summary) {
	name := monthOf(s.MaxTimestamp)
	if s.MaxTimestamp < 0 {
		name = monthOf(s.LastAppendedAt)
	}
	month := t.months[name]
	month.Month, month.Objects, month.Bytes = name, month.Objects+s.Segments, month.Bytes+s.ObjectBytes
	month.PlainBytes += s.DataBytes
	t.months[name] = month
	for i := range t.savings {
		saving := &t.savings[i]
		if t.stopped[i] = t.stopped[i] || !youngest(s).Expired(saving.RetentionMs, t.now); !t.stopped[i] {
			saving.Objects, saving.Bytes = saving.Objects+s.Segments, saving.Bytes+s.ObjectBytes
		}
	}
}

// lastMonthMs is in December 9999. Clients may send any timestamp.
const lastMonthMs = 253_402_000_000_000

func monthOf(ms int64) string {
	year, month, _ := time.UnixMilli(min(max(ms, 0), lastMonthMs)).UTC().Date()
	return fmt.Sprintf("%d-%02d", year, month)
}
