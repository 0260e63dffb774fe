package routes

import (
	"cmp"
	"net/http"
	"slices"
	"strings"

	"github.com/firnlog/firn/admin/call"
	"github.com/firnlog/firn/admin/survey"
	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/security/access"
	"github.com/firnlog/firn/internal/settings"
	"github.com/firnlog/firn/metastore/image"
)

// groupsShown is the number of groups listed in a topic's row.
const groupsShown = 3

// topicRow is a topic with its sort keys.
type topicRow struct {
	view.TopicRow
	topic      *image.Topic
	lags       []view.GroupLag // sorted by group name
	highestLag int64
}

func (a *Topics) list(r *http.Request, c *call.Caller) (view.Topics, error) {
	look, fits, internal := a.Cluster.Look(), call.Search(r), r.URL.Query().Get("internal")
	if internal != "" && internal != "true" && internal != "false" {
		return view.Topics{}, call.Reject(http.StatusBadRequest, "internal=%q must be true or false", internal)
	}
	shown := view.Topics{Topics: []view.TopicRow{}, Create: c.ChangeSome(access.Create, access.Topic)}
	var topics []*image.Topic
	for topic := range look.Image.Topics() {
		if !fits(topic.Name) || !c.SeesTopic(topic.Name) {
			continue
		}
		if topic.Internal {
			shown.Internal++
		}
		if !topic.Internal || internal == "true" {
			topics = append(topics, topic)
		}
	}
	slices.SortFunc(topics, func(a, b *image.Topic) int { return strings.Compare(a.Name, b.Name) })
	groups := look.Offsets(r.Context())
	rows := topicRows(c, topics, groups, look.AllLogs(r.Context(), survey.Bounds))
	rows, page, err := call.List(r, rows, call.Orders[*topicRow]{
		"name":         call.ByText(func(t *topicRow) string { return t.Name }),
		"partitions":   call.ByNumber(func(t *topicRow) int { return t.Partitions }),
		"rate":         call.ByNumber(func(t *topicRow) float64 { return t.Rate }),
		"local_bytes":  call.ByNumber(func(t *topicRow) int64 { return t.LocalBytes }),
		"remote_bytes": call.ByNumber(func(t *topicRow) int64 { return t.RemoteBytes }),
		"lag":          call.ByNumber(func(t *topicRow) int64 { return t.highestLag }),
	}, "name")
	layers := a.Layers(look.Image)
	for _, one := range rows {
		shown.Topics = append(shown.Topics, one.complete(layers))
	}
	shown.Page, shown.Silent = page, look.Silent()
	return shown, err
}

// topicRows returns one row per topic, with totals over its partitions and the lag of each group that the caller may
// see.
func topicRows(c *call.Caller, topics []*image.Topic, groups []survey.Group, logs *survey.Logs) []*topicRow {
	all, rows := make([]topicRow, len(topics)), make([]*topicRow, len(topics))
	byName := make(map[string]*topicRow, len(topics))
	for i, topic := range topics {
		all[i] = topicRow{TopicRow: sums(topic, logs), topic: topic}
		rows[i], byName[topic.Name] = &all[i], &all[i]
	}
	for _, group := range groups {
		if !c.SeesGroup(group.Name) {
			continue
		}
		for _, at := range group.Offsets {
			one := byName[at.Topic]
			if one == nil {
				continue
			}
			if len(one.lags) == 0 || one.lags[len(one.lags)-1].Group != group.Name {
				one.lags = append(one.lags, view.GroupLag{Group: group.Name})
			}
			last := &one.lags[len(one.lags)-1]
			last.Lag = survey.Sum(last.Lag, group.Lag(at, logs.Of(one.topic.ID, at.Partition)))
			one.highestLag = max(one.highestLag, last.Lag)
		}
	}
	return rows
}

func sums(topic *image.Topic, logs *survey.Logs) view.TopicRow {
	sum := view.TopicRow{
		Name: topic.Name, Internal: topic.Internal, Partitions: len(topic.Partitions), Rate: logs.Rate(topic.ID),
		Attached: topic.Attached(),
	}
	if topic.Linked() {
		sum.Link = topic.Link.Name
	}
	for i, p := range topic.Partitions {
		if i == 0 {
			sum.Replicas = len(p.Replicas)
		}
		if p.Leader == kafka.NoBroker {
			sum.Offline++
		}
		if p.Tier != nil {
			sum.RemoteBytes += p.Tier.Bytes
		}
		log := logs.Of(topic.ID, int32(i))
		sum.Offsets, sum.LocalBytes = survey.Sum(sum.Offsets, log.Lag(0)), survey.Sum(sum.LocalBytes, log.Bytes)
	}
	if sum.Offsets < 0 {
		sum.Rate = -1
	}
	return sum
}

// complete returns the row for display, with the topic's settings and its most lagging groups filled in. These are
// computed only for the requested page.
func (t *topicRow) complete(layers settings.BrokerLayers) view.TopicRow {
	shown := t.TopicRow
	if config, err := settings.ResolveTopic(t.topic.Configs, layers.Lookup); err == nil {
		shown.Tiered, shown.Compacted = config.RemoteStorageEnable, config.CleanupCompact
	}
	slices.SortStableFunc(t.lags, func(a, b view.GroupLag) int { return cmp.Compare(b.Lag, a.Lag) })
	shown.GroupCount, shown.Groups = len(t.lags), append([]view.GroupLag{}, t.lags[:min(len(t.lags), groupsShown)]...)
	return shown
}
