package history

import (
	"context"

	"github.com/firnlog/firn/admin/survey"
	"github.com/firnlog/firn/admin/view"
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
			uploads += float64(logs.Of(topic.ID, int32(i)).Uploads) * hoursOfAMonth
		}
	}
	return a.bill(stored, uploads, nodes)
}

// bill counts at least the given uploads a month as writes. The topics' costs use the rate of the last hour, which may
// exceed the nodes' average since startup, and the total must not be less than its rows.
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
