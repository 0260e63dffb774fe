package history

import (
	"context"
	"time"

	"github.com/firnlog/firn/admin/survey"
	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
)

// gatherBill returns the cluster's monthly bill, or nil if no prices are configured. risk may be nil.
func (a *API) gatherBill(ctx context.Context, img *image.Image, logs *survey.Logs, risk *view.Risk,
	nodes []survey.Node, indexes coverages,
) *view.Bill {
	if a.Prices == nil {
		return nil
	}
	if controller, ok := a.Tier.Nodes.DedicatedController(ctx); ok { // it writes the checkpoints and restore points
		nodes = append(nodes, controller)
	}
	stored := segmentBytes(img)
	if risk != nil {
		stored += max(risk.Backup.Bytes, 0)
	}
	var uploads float64
	for topic := range img.Topics() {
		stored += indexes.bytesOf(topic)
		for i := range topic.Partitions {
			uploads += a.uploads(kafka.TopicIDPartition{ID: topic.ID, Partition: int32(i)}, logs)
		}
	}
	return a.bill(stored, uploads, nodes)
}

// uploads returns a partition's uploads in a month.
func (a *API) uploads(tp kafka.TopicIDPartition, logs *survey.Logs) float64 {
	lastHour := logs.Of(tp.ID, tp.Partition).Uploads
	if lastHour == 0 {
		return 0
	}
	overview, _ := a.Manifests.Overview(tp) // after an error, the partition has no earlier uploads
	return projectUploads(lastHour, overview.Ranges, time.Now())
}

// projectUploads returns the uploads of a month that begins with the last hour. The other hours repeat it only up to
// the average of the earlier remote segments, so that a backfill counts once.
func projectUploads(lastHour int64, remote []command.Summary, now time.Time) float64 {
	var usual float64
	if len(remote) > 0 {
		earlier := -lastHour
		for _, s := range remote {
			earlier += s.Segments
		}
		hours := now.Sub(time.UnixMilli(remote[0].FirstAppendedAt)).Hours() - 1
		usual = max(float64(earlier), 0) / max(hours, 1)
		if remote[0].FirstAppendedAt < 0 { // the segments are so old that they lack the time
			usual = float64(lastHour)
		}
	}
	return float64(lastHour) + min(usual, float64(lastHour))*(hoursOfAMonth-1)
}

// bill counts at least the given uploads a month as writes. They may exceed the nodes' own figures, as after a restart,
// and the total must not be less than its rows.
func (a *API) bill(storedBytes int64, uploads float64, nodes []survey.Node) *view.Bill {
	bill := &view.Bill{Bytes: storedBytes}
	for _, node := range nodes {
		bill.Writes += node.StoreWrites * hoursOfAMonth
		bill.Reads += node.StoreReads * hoursOfAMonth
		bill.MinimumTime += a.cost(int64(node.DeletedBytesBilled), 0, 0)
	}
	bill.Writes = max(bill.Writes, uploads)
	bill.Storage, bill.Requests = a.cost(storedBytes, 0, 0), a.cost(0, bill.Writes, bill.Reads)
	bill.Total = bill.Storage + bill.Requests + bill.MinimumTime
	return bill
}

// segmentBytes returns the size of the cluster's own remote segments, including those that are kept for an undo.
func segmentBytes(img *image.Image) (bytes int64) {
	add := func(topic *image.Topic) {
		for _, p := range topic.Partitions {
			if p.Tier != nil && !topic.Attached() {
				bytes += p.Tier.Bytes
			}
		}
	}
	for topic := range img.Topics() {
		add(topic)
	}
	for deleted := range img.DeletedTopics() {
		add(deleted.Topic)
	}
	return bytes
}
