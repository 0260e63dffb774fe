// Package history serves the routes about tiered storage: how far each partition is uploaded, what the remote segments
// cost and what a shorter retention would save, verification, packing, garbage collection and pins. A node adds the
// routes to its HTTP listener. Prices come from firn.console.prices.
package history

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"github.com/firnlog/firn/admin/call"
	"github.com/firnlog/firn/admin/survey"
	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/broker/auth/acl"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/security/access"
	"github.com/firnlog/firn/internal/settings"
	"github.com/firnlog/firn/internal/verdict"
	"github.com/firnlog/firn/metastore/image"
	"github.com/firnlog/firn/tiering/manifest"
)

// API serves view.PathHistory.
type API struct {
	Cluster   survey.Cluster
	CatchUp   func(context.Context) error
	Manifests *manifest.Manifests
	// Layers returns the broker settings from which topics inherit their defaults.
	Layers func(*image.Image) settings.BrokerLayers
	Prices *settings.Prices // nil if no prices are configured
	Tier   *Tier
	Pins   *Pins
}

// Routes returns the routes under view.PathHistory.
func (a *API) Routes() []call.Route {
	return []call.Route{
		{
			Pattern: "GET " + view.PathHistory, Handler: call.JSON(a.list),
			Needs: "Describe on the cluster",
			Description: "Returns the size and [cost](#cost-model) of tiered topics as a [History]. `sort`: `name`, " +
				"`remote_bytes`, `local_bytes`, `upload_lag`, `cost`.",
		},
		{
			Pattern: "GET " + view.PathHistory + "/{topic}", Handler: call.JSON(a.topic),
			Needs: "Read on the topic",
			Description: "Returns a [TopicHistory], with the savings from a retention of 1, 7, 30, 90 and 365 days, and of " +
				"`retention.ms` if given. A long history is [estimated](#cost-model).",
		},
		{
			Pattern: "POST " + view.PathHistory + "/{topic}/seal", Handler: call.JSON(a.seal),
			Needs:       "Alter on the cluster, Describe on the topic",
			Description: "Seals the active segments, so that they are uploaded.",
		},
	}
}

// row is a topic with its tiered storage usage.
type row struct {
	view.HistoryRow
	topic *image.Topic
}

func isTiered(topic *image.Topic) bool {
	return slices.ContainsFunc(topic.Partitions, func(p *image.Partition) bool { return p.Tier != nil })
}

func (a *API) list(r *http.Request, c *call.Caller) (shown view.History, err error) {
	if err := c.Need(access.Describe, acl.Cluster()); err != nil {
		return shown, err
	}
	look, fits := a.Cluster.Look(), call.Search(r)
	awaitRisk := a.Tier.gatherRisk(r.Context(), kafka.TopicID{})
	logs, risk := look.AllLogs(r.Context(), survey.Uploads), awaitRisk()
	shown.Risk = risk.View(c.SeesTopic)
	var rows []*row
	indexes := a.Tier.askCoverage(r.Context())
	for topic := range look.Image.Topics() {
		switch {
		case topic.Internal || topic.Attached() || !fits(topic.Name) || !c.SeesTopic(topic.Name):
		case !isTiered(topic):
			shown.Untiered++
		default:
			rows = append(rows, a.rowOf(topic, logs, risk, indexes))
			add(&shown.Total, rows[len(rows)-1].Use)
		}
	}
	slices.SortFunc(rows, func(a, b *row) int { return strings.Compare(a.Name, b.Name) })
	rows, shown.Page, err = call.List(r, rows, call.Orders[*row]{
		"name":         call.ByText(func(t *row) string { return t.Name }),
		"remote_bytes": call.ByNumber(func(t *row) int64 { return t.Use.RemoteBytes }),
		"local_bytes":  call.ByNumber(func(t *row) int64 { return t.Use.LocalBytes }),
		"upload_lag":   call.ByNumber(func(t *row) int64 { return t.Use.UploadLagBytes }),
		"cost":         call.ByNumber(func(t *row) float64 { return t.Use.Cost }),
	}, "name")
	if err != nil {
		return shown, err
	}
	topics := make([]kafka.TopicID, len(rows))
	for i, one := range rows {
		topics[i] = one.topic.ID
	}
	if shown.VerifiedAt, err = a.complete(r.Context(), rows, look.Logs(r.Context(), survey.Times, topics...)); err != nil {
		return shown, err
	}
	shown.Topics = make([]view.HistoryRow, len(rows))
	for i, one := range rows {
		shown.Topics[i] = one.HistoryRow
	}
	nodes := look.Nodes(r.Context())
	for _, node := range nodes {
		shown.Requests.Writes += node.StoreWrites * hoursOfAMonth
		shown.Requests.Reads += node.StoreReads * hoursOfAMonth
		shown.Requests.Early = shown.Requests.Early || node.StoreEarly
	}
	shown.Requests.Cost = a.cost(0, shown.Requests.Writes, shown.Requests.Reads)
	shown.Total.Cost = a.cost(shown.Total.RemoteBytes+shown.Total.IndexBytes, shown.Total.Uploads, 0)
	shown.Bill = a.gatherBill(r.Context(), look.Image, logs, shown.Risk, nodes, indexes)
	shown.Prices, shown.Silent, shown.Actions = (*view.Prices)(a.Prices), look.Silent(), actions(c)
	return shown, nil
}

func (a *API) rowOf(topic *image.Topic, logs *survey.Logs, risk *survey.Risk, indexes coverages) *row {
	use := view.HistoryUse{IndexBytes: indexes.bytesOf(topic)}
	for i, p := range topic.Partitions {
		tp, log := kafka.TopicIDPartition{ID: topic.ID, Partition: int32(i)}, logs.Of(topic.ID, int32(i))
		one := view.HistoryUse{LocalBytes: log.Bytes, UploadLagBytes: log.UploadLagBytes, Uploads: a.uploads(tp, logs)}
		if log.Bytes < 0 {
			one.UploadLagBytes = -1
		}
		if p.Tier != nil {
			one.RemoteBytes, one.Objects = p.Tier.Bytes, p.Tier.Segments
			one.PlainBytes = a.Tier.PlainBytes(tp, p.Tier)
		}
		add(&use, one)
	}
	use.Cost = a.cost(use.RemoteBytes+use.IndexBytes, use.Uploads, 0)
	return &row{
		HistoryRow: view.HistoryRow{
			Name: topic.Name, Use: use, Oldest: -1, LocalFrom: -1, RemoteUntil: -1, Newest: -1,
			AtRiskMs: risk.TopicAgeMs(topic), State: risk.TopicState(topic.Name),
			Findings: risk.Facts.Count(verdict.ObjectsDamaged, topic.Name),
		},
		topic: topic,
	}
}

func add(sum *view.HistoryUse, use view.HistoryUse) {
	sum.RemoteBytes += use.RemoteBytes
	sum.IndexBytes += use.IndexBytes
	sum.PlainBytes += use.PlainBytes
	sum.LocalBytes = survey.Sum(sum.LocalBytes, use.LocalBytes)
	sum.UploadLagBytes = survey.Sum(sum.UploadLagBytes, use.UploadLagBytes)
	sum.Objects += use.Objects
	sum.Uploads += use.Uploads
}

// complete fills in the pins, verification results and record timestamps of the rows on the displayed page. It returns
// the end time of the last verification if that ran to completion, covered all topics and checked at least one object.
// Otherwise it returns 0.
func (a *API) complete(ctx context.Context, rows []*row, logs *survey.Logs) (verifiedAt int64, err error) {
	pins, err := a.Pins.list()
	if err != nil {
		return 0, fmt.Errorf("list the pins: %w", err)
	}
	last, err := a.Tier.verification(ctx, kafka.NoBroker)
	if err != nil {
		return 0, fmt.Errorf("request the last verification: %w", err)
	}
	if !last.Running && last.Error == "" && last.Objects > 0 {
		verifiedAt = last.EndedAt
	}
	pinned, found := map[string]int{}, map[string]int{}
	for _, pin := range pins {
		pinned[pin.TopicID]++
	}
	for _, finding := range last.Findings {
		if !finding.Resolved {
			found[finding.Topic]++
		}
	}
	unlisted := -int64(len(last.Findings))
	for _, count := range last.Found {
		unlisted += count
	}
	for _, one := range rows {
		one.Pins, one.Findings = pinned[one.topic.ID.String()], max(one.Findings, found[one.Name])
		named := len(last.Topics) == 0 || slices.Contains(last.Topics, one.Name)
		known := unlisted <= 0 || one.Findings > 0 // otherwise the unlisted findings may be in this topic
		if named && known && verifiedAt != 0 && a.hadObjects(one.topic, last.StartedAt) {
			one.VerifiedAt = verifiedAt
		}
		for i := range one.topic.Partitions {
			log := logs.Of(one.topic.ID, int32(i))
			one.Oldest, one.LocalFrom = survey.Earlier(one.Oldest, log.Oldest), survey.Earlier(one.LocalFrom, log.LocalFrom)
			one.RemoteUntil, one.Newest = max(one.RemoteUntil, log.RemoteUntil), max(one.Newest, log.Newest)
		}
	}
	if len(last.Topics) > 0 {
		return 0, nil
	}
	return verifiedAt, nil
}

// hadObjects reports whether the topic has remote records that were appended at or before the given Unix time in
// milliseconds. If not, a verification started at that time cannot have covered the topic.
func (a *API) hadObjects(topic *image.Topic, at int64) bool {
	for i := range topic.Partitions {
		overview, _ := a.Manifests.Overview(kafka.TopicIDPartition{ID: topic.ID, Partition: int32(i)})
		if len(overview.Ranges) > 0 && overview.Ranges[0].FirstAppendedAt <= at { // Ranges is empty after an error
			return true
		}
	}
	return false
}

func actions(c *call.Caller) view.HistoryActions {
	change := c.Change(access.Alter, acl.Cluster())
	return view.HistoryActions{Seal: change, Verify: change}
}

const notTiered = "the topic does not use tiered storage: set remote.storage.enable=true"

func errAttached(topic string) error {
	return call.Reject(http.StatusConflict, "topic %s is attached from another cluster: send this request there", topic)
}

func (a *API) seal(r *http.Request, c *call.Caller) (done view.Done, err error) {
	if err := c.Need(access.Alter, acl.Cluster()); err != nil {
		return done, err
	}
	// Stale metadata could send the request to a former leader, which would seal nothing.
	if err := a.CatchUp(r.Context()); err != nil {
		return done, err
	}
	look := a.Cluster.Look()
	topic, err := c.Topic(look.Image, r.PathValue("topic"), access.Describe)
	if err != nil {
		return done, err
	}
	config, err := settings.ResolveTopic(topic.Configs, a.Layers(look.Image).Lookup)
	switch {
	case err != nil:
		return done, err
	case topic.Attached():
		return done, errAttached(topic.Name)
	case !config.RemoteStorageEnable:
		return done, call.Reject(http.StatusConflict, notTiered)
	case config.RemoteCopyDisable:
		return done, call.Reject(http.StatusConflict, "uploads are disabled because remote.log.copy.disable is true")
	}
	sealed, err := look.Seal(r.Context(), topic)
	c.Audit("segments sealed", "topic", topic.Name, "segments", sealed)
	if err == nil && slices.ContainsFunc(topic.Partitions, func(p *image.Partition) bool { return p.Leader < 0 }) {
		err = kafka.LeaderNotAvailable
	}
	if err != nil {
		return done, fmt.Errorf("sealed %d segments, but failed for some partitions: %w", sealed, err)
	}
	return call.Done("Segments of topic %s sealed for upload: %d.", topic.Name, sealed)
}
