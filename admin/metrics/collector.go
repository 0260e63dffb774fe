package metrics

import (
	"cmp"
	"log/slog"
	"maps"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/firnlog/firn/broker/group"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/sharestate"
)

// Groups lists the groups that this broker coordinates, and their committed offsets.
type Groups interface {
	EachGroup(visit func(group string, members int)) error
	EachOffset(visit func(group.Committed)) error
}

var _ Groups = (*group.Coordinator)(nil)

// Partitions provides offsets and timestamps from this broker's replicas.
type Partitions interface {
	// Bounds returns the log start offset and the high watermark.
	Bounds(tp kafka.TopicPartition) (start, highWatermark int64, ok bool)
	// TimestampAt returns the timestamp of the batch that contains offset, in Unix milliseconds. If that batch is no
	// longer on local disk, it returns the timestamp of the first local batch.
	TimestampAt(tp kafka.TopicPartition, offset int64) (timestamp int64, ok bool)
}

// Leaders provides the offsets of partitions that other brokers lead.
type Leaders interface {
	// Elsewhere reports whether a partition exists, and this broker does not lead it.
	Elsewhere(tp kafka.TopicPartition) bool
	// Bounds gets the partitions' bounds from their leaders. It omits partitions whose leader does not respond in time.
	Bounds(partitions []kafka.TopicPartition) map[kafka.TopicPartition]Bounds
}

// Bounds are the log start offset and the high watermark of a partition.
type Bounds struct{ Start, HighWatermark int64 }

// Collector exports the lag of the groups that this broker coordinates. It computes the lag on each scrape, so deleted
// groups and topics leave no stale series. For consumer groups, the metrics are:
//
//	kafka_consumergroup_members{consumergroup}
//	kafka_consumergroup_{current_offset,lag,lag_seconds}{consumergroup,topic,partition}
//	kafka_consumergroup_{current_offset_sum,lag_sum,lag_seconds_max}{consumergroup,topic}
//
// Each metric has at most firn.metrics.partitions.max series. Above that limit, the per-partition metrics are omitted,
// and the sums become coarser (see sum). Groups whose names differ only in invalid UTF-8 bytes appear as one, with the
// lowest of their offsets.
type Collector struct {
	// Logger, if set, receives a one-time warning when series are omitted because of the series limit.
	Logger                       *slog.Logger
	warnedOfLag, warnedOfMembers sync.Once

	groups     Groups
	partitions Partitions
	leaders    Leaders
	maxSeries  int

	members, offset, offsetSum, lag, lagSum, seconds, maxSeconds *prometheus.Desc

	mu sync.Mutex // guards the fields below
	// unread caches the timestamp of each group's first unconsumed record, so that an idle group causes no reads.
	unread map[groupPartition]unreadSince
	// known holds the partition bounds from the previous scrape, as a fallback for leaders that do not respond.
	known map[kafka.TopicPartition]Bounds
}

type groupPartition struct {
	group string
	kafka.TopicPartition
}

// position is a committed offset, or the start offset of a share group with its state.
type position struct {
	offset int64
	share  *sharestate.State
}

// unreadSince is the offset and timestamp of a group's first unconsumed record in a partition.
type unreadSince struct{ offset, timestamp int64 }

// NewCollector returns a Collector for consumer groups. Each metric has at most maxSeries series.
func NewCollector(groups Groups, partitions Partitions, leaders Leaders, maxSeries int) *Collector {
	description := func(name, help string, labels ...string) *prometheus.Desc {
		return prometheus.NewDesc("kafka_consumergroup_"+name, help, append([]string{"consumergroup"}, labels...), nil)
	}
	return &Collector{
		groups: groups, partitions: partitions, leaders: leaders, maxSeries: maxSeries,
		members:   description("members", "Number of members in the group."),
		offset:    description("current_offset", "Committed offset of the group.", "topic", "partition"),
		offsetSum: description("current_offset_sum", "Sum of the committed offsets over the topic's partitions.", "topic"),
		lag:       description("lag", "Consumer lag: the high watermark minus the committed offset.", "topic", "partition"),
		lagSum:    description("lag_sum", "Sum of the lag over the topic's partitions.", "topic"),
		seconds: description("lag_seconds", "Age of the first record that the group has not consumed, based on the "+
			"record's timestamp.",
			"topic", "partition"),
		maxSeconds: description("lag_seconds_max", "Largest lag in seconds over the topic's partitions.", "topic"),
	}
}

// NewShareCollector is like NewCollector for share groups, whose metrics are named kafka_sharegroup_*.
func NewShareCollector(groups Groups, partitions Partitions, leaders Leaders, maxSeries int) *Collector {
	description := func(name, help string, labels ...string) *prometheus.Desc {
		return prometheus.NewDesc("kafka_sharegroup_"+name, help, append([]string{"sharegroup"}, labels...), nil)
	}
	return &Collector{
		groups: groups, partitions: partitions, leaders: leaders, maxSeries: maxSeries,
		members:    description("members", "Number of members in the share group."),
		offset:     description("start_offset", "First offset that the group has not finished.", "topic", "partition"),
		offsetSum:  description("start_offset_sum", "Sum of the start offsets over the topic's partitions.", "topic"),
		lag:        description("lag", "Unfinished offsets below the high watermark.", "topic", "partition"),
		lagSum:     description("lag_sum", "Sum of the lag over the topic's partitions.", "topic"),
		seconds:    description("lag_seconds", "Age of the oldest unfinished record.", "topic", "partition"),
		maxSeconds: description("lag_seconds_max", "Largest lag in seconds over the topic's partitions.", "topic"),
	}
}

// Describe implements prometheus.Collector.
func (c *Collector) Describe(descriptions chan<- *prometheus.Desc) {
	for _, description := range []*prometheus.Desc{
		c.members, c.offset, c.offsetSum, c.lag, c.lagSum, c.seconds, c.maxSeconds,
	} {
		descriptions <- description
	}
}

// Collect implements prometheus.Collector.
func (c *Collector) Collect(metrics chan<- prometheus.Metric) {
	gauge := func(description *prometheus.Desc, value float64, labels ...string) {
		metrics <- prometheus.MustNewConstMetric(description, prometheus.GaugeValue, value, labels...)
	}
	lags := c.measure(time.Now())
	sums := c.sum(lags)
	for key, sum := range sums {
		gauge(c.offsetSum, float64(sum.offset), key.group, key.topic)
		gauge(c.lagSum, float64(sum.lag), key.group, key.topic)
		if sum.aged {
			gauge(c.maxSeconds, sum.age.Seconds(), key.group, key.topic)
		}
	}
	for group, count := range c.countMembers(sums) {
		gauge(c.members, float64(count), group)
	}
	if len(lags) > c.maxSeries {
		return
	}
	for at, lag := range lags {
		partition := strconv.Itoa(int(at.Partition))
		gauge(c.offset, float64(lag.offset), at.group, at.Topic, partition)
		gauge(c.lag, float64(lag.lag), at.group, at.Topic, partition)
		if lag.aged {
			gauge(c.seconds, lag.age.Seconds(), at.group, at.Topic, partition)
		}
	}
}

// allTopics is the topic label of a sum over a group's topics. It is not a valid topic name.
const allTopics = "*"

// sum totals the lag by group and topic. If that would exceed maxSeries, it returns one total per group instead, for at
// most the maxSeries groups with the largest lag.
func (c *Collector) sum(lags map[groupPartition]topicLag) map[groupTopic]topicLag {
	byTopic, byGroup := map[groupTopic]topicLag{}, map[groupTopic]topicLag{}
	for at, lag := range lags {
		one, all := groupTopic{at.group, at.Topic}, groupTopic{at.group, allTopics}
		byTopic[one], byGroup[all] = byTopic[one].plus(lag), byGroup[all].plus(lag)
	}
	if len(byTopic) <= c.maxSeries {
		return byTopic
	}
	c.warn(&c.warnedOfLag, "lag metrics are summed for each group, and limited to the groups with the largest lag",
		len(byTopic))
	ranked := slices.SortedFunc(maps.Keys(byGroup), func(a, b groupTopic) int {
		return cmp.Or(cmp.Compare(byGroup[b].lag, byGroup[a].lag), cmp.Compare(a.group, b.group))
	})
	for _, key := range ranked[min(len(ranked), c.maxSeries):] {
		delete(byGroup, key)
	}
	return byGroup
}

// countMembers returns the member count of each group. If there are more than maxSeries groups, it returns only the
// groups in sums.
func (c *Collector) countMembers(sums map[groupTopic]topicLag) map[string]int {
	members := map[string]int{}
	if err := c.groups.EachGroup(func(group string, count int) { members[kafka.Text(group)] += count }); err != nil {
		return nil
	}
	if len(members) <= c.maxSeries {
		return members
	}
	c.warn(&c.warnedOfMembers, "member metrics are limited to the groups that have lag metrics", len(members))
	kept := map[string]int{}
	for key := range sums {
		if count, found := members[key.group]; found {
			kept[key.group] = count
		}
	}
	return kept
}

func (c *Collector) warn(once *sync.Once, message string, series int) {
	if c.Logger != nil && c.maxSeries > 0 {
		once.Do(func() {
			c.Logger.Warn(message+"; raise firn.metrics.partitions.max to get all", "series", series, "limit", c.maxSeries)
		})
	}
}

type groupTopic struct{ group, topic string }

// topicLag is the lag in one partition, or the aggregate for a topic.
type topicLag struct {
	offset, lag int64
	age         time.Duration // age of the first unconsumed record; 0 if there is none
	aged        bool          // the age is known
}

func (t topicLag) plus(other topicLag) topicLag {
	return topicLag{offset: t.offset + other.offset, lag: t.lag + other.lag, age: max(t.age, other.age),
		aged: t.aged || other.aged}
}

// measure computes the lag for every committed offset. It reads committed offsets before end offsets, so that a fast
// consumer never appears ahead of the log.
func (c *Collector) measure(now time.Time) map[groupPartition]topicLag {
	committed := map[groupPartition]position{}
	err := c.groups.EachOffset(func(one group.Committed) {
		if kafka.IsImportPosition(one.Group) {
			return
		}
		at := groupPartition{kafka.Text(one.Group), one.TopicPartition}
		if known, ok := committed[at]; !ok || one.Offset < known.offset {
			committed[at] = position{one.Offset, one.Share}
		}
	})
	if err != nil {
		return nil // the coordinator has just changed; do not report partial data
	}
	bounds, elsewhere := c.ask(committed)
	c.mu.Lock()
	defer c.mu.Unlock()
	c.complete(bounds, elsewhere)
	lags := make(map[groupPartition]topicLag, len(committed))
	unread := make(map[groupPartition]unreadSince)
	for at, one := range committed {
		log, ok := bounds[at.TopicPartition]
		if !ok {
			continue // no bounds: the topic is being deleted, its log is offline, or its leader has not responded
		}
		// Records that retention has deleted do not count as lag.
		first := max(one.offset, log.Start)
		lag := topicLag{offset: one.offset, lag: max(log.HighWatermark-first, 0), aged: true}
		if one.share != nil {
			lag.lag = one.share.Lag(log.Start, log.HighWatermark)
		}
		if lag.lag > 0 {
			var since unreadSince
			if since, lag.aged = c.unreadSince(at, first); lag.aged {
				unread[at] = since
				lag.age = max(now.Sub(time.UnixMilli(since.timestamp)), 0)
			}
		}
		lags[at] = lag
	}
	c.unread = unread
	return lags
}

// ask gets the bounds of the partitions in committed from their leaders, which may be this broker. elsewhere lists the
// partitions that this broker does not lead.
func (c *Collector) ask(committed map[groupPartition]position) (
	bounds map[kafka.TopicPartition]Bounds, elsewhere []kafka.TopicPartition,
) {
	wanted := map[kafka.TopicPartition]bool{}
	for at := range committed {
		wanted[at.TopicPartition] = true
	}
	bounds = make(map[kafka.TopicPartition]Bounds, len(wanted))
	for tp := range wanted {
		if c.leaders.Elsewhere(tp) {
			elsewhere = append(elsewhere, tp)
		} else if start, highWatermark, ok := c.partitions.Bounds(tp); ok {
			bounds[tp] = Bounds{start, highWatermark}
		}
	}
	maps.Copy(bounds, c.leaders.Bounds(elsewhere))
	return bounds, elsewhere
}

// complete fills in the partitions whose leader did not respond, from the local replica or the last scrape. The caller
// holds mu.
func (c *Collector) complete(bounds map[kafka.TopicPartition]Bounds, elsewhere []kafka.TopicPartition) {
	for _, tp := range elsewhere {
		if _, told := bounds[tp]; told {
			continue
		}
		last, known := c.known[tp]
		if start, highWatermark, here := c.partitions.Bounds(tp); here || known {
			bounds[tp] = Bounds{max(start, last.Start), max(highWatermark, last.HighWatermark)}
		}
	}
	c.known = bounds
}

// unreadSince returns the timestamp at offset, the group's first unconsumed offset, from the cache if possible. The
// caller holds c.mu.
func (c *Collector) unreadSince(at groupPartition, offset int64) (since unreadSince, ok bool) {
	if known, ok := c.unread[at]; ok && known.offset == offset {
		return known, true
	}
	timestamp, ok := c.partitions.TimestampAt(at.TopicPartition, offset)
	return unreadSince{offset, timestamp}, ok && timestamp >= 0
}
