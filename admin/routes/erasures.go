package routes

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"time"

	"github.com/firnlog/firn/admin/call"
	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/cluster/tables"
	"github.com/firnlog/firn/internal/limit"
	"github.com/firnlog/firn/internal/rpc"
	"github.com/firnlog/firn/metastore/image"
	"github.com/firnlog/firn/tiering/erase"
)

const (
	// maxOrders limits concurrent erasure requests, including dry runs. Building the largest key list takes about 150 MB.
	maxOrders = 2
	// uploadTimeout limits the time to receive a file of keys.
	uploadTimeout = 10 * time.Minute
)

// ErasureMetadata is the cluster's metadata.
type ErasureMetadata interface {
	Image() *image.Image
	CatchUp(ctx context.Context) error
}

// Erasures serves view.PathErasures.
//
// Its routes start an erasure of records and report its progress, and it provides the erasure metrics. Record keys are
// hashed as they arrive, and never stored or logged.
type Erasures struct {
	Metadata ErasureMetadata
	Eraser   *erase.Eraser
	Tables   *tables.Manager
	Brokers  rpc.Brokers
}

// Routes returns the erasure routes.
func (a *Erasures) Routes() []call.Route {
	orders := limit.NewGate(maxOrders)
	return []call.Route{
		{
			Pattern: "GET " + view.PathErasures, Permission: call.DescribeCluster, Handler: call.JSON(a.list),
			Description: "Returns the [Erasures] of the topics with Describe.",
		},
		{
			Pattern: "GET " + view.PathErasures + "/{id}", Permission: call.DescribeCluster, Handler: call.JSON(a.one),
			Description: "Returns an [Erasure] of a topic with Describe.",
		},
		{
			Pattern: "POST " + view.PathErase + "/{topic}", Permission: call.AlterCluster,
			Handler: withFile(orders, call.UntimedJSON(a.orderOne)), StreamsBody: true,
			Description: "Starts an [Erasure]. The body is a file with one key, value or `partition:offset` on each line. " +
				"`format`: `offsets`, or as in `--key-encoding`. With `field` or `header`, which may be repeated, the lines " +
				"are their values, and `undecodable` is `erase` or `keep`. `unrelated_field`, `erase_shared=true` and " +
				"`allow_no_match=true` are as the flags of `firn erase`. It also needs Delete on the topic. " +
				"With `resume=true`, " +
				"the body is a line with an earlier order's salt and then its file, which replaces a lost key list. " +
				"With `all_rows=true`, the topic's table loses every row at the offsets, also those of other records. " +
				"The status is 409 if the order is [refused](erasure.md#refusals).",
		},
		{
			Pattern: "POST " + view.PathErasureDryRun + "/{topic}", Permission: call.AlterCluster,
			Handler: withFile(orders, call.UntimedJSON(a.dryRunOne)), StreamsBody: true,
			Description: "Takes the body and parameters of an erasure, reads the whole topic and returns an " +
				"[ErasureEstimate]. It also needs Delete on the topic.",
		},
		{
			Pattern: "POST " + view.PathErase, Permission: call.AlterCluster,
			Handler: withFile(orders, call.UntimedJSON(a.order)), StreamsBody: true,
			Description: "Takes the body and parameters of an erasure and up to 32 of `topic`, and returns an " +
				"[ErasureOrder]. It starts nothing if one topic is refused. It also needs Delete on the topics.",
		},
		{
			Pattern: "POST " + view.PathErasureDryRun, Permission: call.AlterCluster,
			Handler: withFile(orders, call.UntimedJSON(a.dryRun)), StreamsBody: true,
			Description: "Takes the same, reads the topics and returns their [ErasureEstimates]. It also needs Delete on " +
				"the topics.",
		},
	}
}

// withFile wraps a handler that receives a file of keys. It limits concurrent requests, and extends the listener's
// timeouts, which are too short for a large file.
func withFile(orders *limit.Gate, handler call.Handler) call.Handler {
	return func(w http.ResponseWriter, r *http.Request, c *call.Caller) error {
		if !orders.TryEnter() {
			return call.Reject(http.StatusServiceUnavailable, "this node is busy with %d other files of keys: retry later",
				maxOrders)
		}
		defer orders.Leave()
		// If these fail, the listener's timeouts apply.
		_ = http.NewResponseController(w).SetReadDeadline(time.Now().Add(uploadTimeout))
		_ = http.NewResponseController(w).SetWriteDeadline(time.Time{})
		return handler(w, r, c)
	}
}

// explain gives a refusal its status, and names the topic if the request has several.
func (u *upload) explain(topic string, err error) error {
	if len(u.requests) > 1 {
		err = fmt.Errorf("topic %s: %w", topic, err)
	}
	if erase.IsRefusal(err) {
		return call.Reject(http.StatusConflict, "%w", err)
	}
	return err
}

// order examines all topics before it starts the first erasure.
func (a *Erasures) order(r *http.Request, c *call.Caller) (order view.ErasureOrder, _ error) {
	u, err := a.read(r, c, true)
	if err != nil {
		return order, err
	}
	examined := make([]*erase.Examined, len(u.requests))
	for i := 0; i < len(examined) && !u.resume; i++ {
		if examined[i], err = a.Eraser.Examine(r.Context(), u.requests[i]); err != nil {
			return order, u.explain(u.requests[i].Topic, err)
		}
	}
	if !u.resume {
		if err := erase.CheckMatches(examined...); err != nil {
			return order, call.Reject(http.StatusConflict, "%w", err)
		}
	}
	for i, request := range u.requests {
		var status erase.Status
		if u.resume {
			status, err = a.Eraser.Resume(r.Context(), request)
		} else {
			request = examined[i].Request
			status, err = a.Eraser.Order(r.Context(), examined[i])
		}
		if err != nil && i == 0 {
			return order, u.explain(request.Topic, err)
		} else if err != nil { // the response must have the salt of the earlier ones
			order.Failures = append(order.Failures, u.explain(request.Topic, err).Error())
			continue
		}
		shown := show(status, c.SeesTopic)
		shown.Salt, shown.Notes = u.salt, a.Eraser.Notes(a.Metadata.Image(), status.TopicID, request)
		order.Erasures = append(order.Erasures, shown)
		c.Audit("erasure ordered", "topic", shown.Topic, "id", shown.ID, "entries", shown.Entries)
	}
	return order, nil
}

func (a *Erasures) orderOne(r *http.Request, c *call.Caller) (view.Erasure, error) {
	order, err := a.order(r, c)
	if err != nil {
		return view.Erasure{}, err
	}
	return order.Erasures[0], nil
}

func (a *Erasures) dryRun(r *http.Request, c *call.Caller) (all view.ErasureEstimates, _ error) {
	u, err := a.read(r, c, false)
	if err != nil {
		return all, err
	}
	examined := make([]*erase.Examined, len(u.requests))
	for i, request := range u.requests {
		if examined[i], err = a.Eraser.DryRun(r.Context(), request); err != nil {
			return all, u.explain(request.Topic, err)
		}
	}
	isRefused := slices.ContainsFunc(examined, func(x *erase.Examined) bool { return x.Found.Refusal != "" })
	if err := erase.CheckMatches(examined...); err != nil && !isRefused {
		examined[0].Found.Refuse(err)
	}
	matched := make([]bool, u.requests[0].List.Len())
	for _, x := range examined {
		for i := range matched {
			matched[i] = matched[i] || x.Found.Matched[i]
		}
		all.Estimates = append(all.Estimates, showEstimate(x.Request, x.Found, c.SeesTopic))
	}
	for _, found := range matched {
		if !found {
			all.Unmatched++
		}
	}
	return all, nil
}

func (a *Erasures) dryRunOne(r *http.Request, c *call.Caller) (view.ErasureEstimate, error) {
	all, err := a.dryRun(r, c)
	if err != nil {
		return view.ErasureEstimate{}, err
	}
	return all.Estimates[0], nil
}

func showEstimate(request erase.Request, found erase.Estimate, sees func(topic string) bool) view.ErasureEstimate {
	shown := view.ErasureEstimate{
		Topic: request.Topic, ByOffset: request.List.ByOffset(), Terms: request.List.Terms(), Entries: found.Entries,
		Unmatched: found.Unmatched, Records: found.Records, Objects: found.Objects, Bytes: found.Bytes,
		Undecodable: found.Doubtful, Notes: found.Notes, Obstacles: append([]string{}, found.Obstacles...),
		Refusal: found.Refusal,
	}
	for _, copies := range erase.HideTopics(found.Copies, sees) {
		shown.Notes = append(shown.Notes, "The erasure does not reach "+copies+".")
	}
	for _, record := range found.Examples {
		shown.UndecodableRecords = append(shown.UndecodableRecords, view.UndecodableRecord(record))
	}
	return shown
}
