package routes

import (
	"context"
	"net/http"
	"slices"
	"strings"

	"github.com/firnlog/firn/admin/call"
	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/cluster/tables"
	"github.com/firnlog/firn/internal/rpc"
	"github.com/firnlog/firn/internal/settings"
	"github.com/firnlog/firn/metastore/image"
	"github.com/firnlog/firn/tiering/erase"
)

func show(s erase.Status, sees func(topic string) bool) view.Erasure {
	shown := view.Erasure{
		ID: s.ID.Hex(), Topic: s.Topic, State: s.Stage.String(), Principal: s.Principal, OrderedAt: s.OrderedAt,
		ByOffset: s.ByOffset, Terms: s.Terms, Entries: s.Entries, Records: s.Records, Objects: s.Objects, Percent: 100,
		Waiting: append([]string{}, s.Waiting...), Blocked: s.Blocked,
	}
	if s.Stage.OnLeaders() && s.Read < s.Offsets {
		shown.Percent = int(100 * float64(s.Read) / float64(s.Offsets))
	}
	if r := s.Receipt; r != nil {
		shown.Receipt = &view.ErasureReceipt{
			Object: erase.ReceiptKey(s.Erasure), FinishedAt: s.FinishedAt, InputDigest: r.Digest, Table: r.Table,
			TableRows: r.TableRows, Brokers: make([]view.ErasureConfirmation, len(r.Brokers)),
			Unreached: erase.HideTopics(r.Unreached, sees),
		}
		for i, confirmed := range r.Brokers {
			shown.Receipt.Brokers[i] = view.ErasureConfirmation{Broker: confirmed.Broker, At: confirmed.At.UnixMilli()}
		}
	}
	return shown
}

// describe returns the erasures that wanted selects, newest first. If an erasure waits for a failing or paused table,
// the result includes the reason.
func (a *Erasures) describe(
	ctx context.Context, sees func(string) bool, wanted func(*image.Erasure) bool,
) []view.Erasure {
	ctx, cancel := context.WithTimeout(ctx, rpc.DefaultTimeout)
	defer cancel()
	img, list := a.Metadata.Image(), []view.Erasure{}
	for _, e := range slices.Backward(img.Erasures) {
		if !wanted(e) {
			continue
		}
		shown := show(erase.Describe(img, e), sees)
		if topic, found := img.TopicByID(e.TopicID); found && e.AwaitsTable(settings.ExportOf(topic.Configs).Table) {
			table, _ := tables.Describe(ctx, a.Brokers, img, topic)
			if table.State == tables.Failing || table.State == tables.Paused {
				shown.Waiting = append(shown.Waiting, "table "+table.Table+" is "+table.State+": "+table.Reason)
				shown.Blocked = true
			}
		}
		list = append(list, shown)
	}
	return list
}

// Running returns the erasures that are not done.
func (a *Erasures) Running(ctx context.Context) []view.Erasure {
	all := func(string) bool { return true }
	return a.describe(ctx, all, func(e *image.Erasure) bool { return e.Stage != image.ErasureDone })
}

func (a *Erasures) list(r *http.Request, c *call.Caller) (view.Erasures, error) {
	visible := func(e *image.Erasure) bool { return c.SeesTopic(e.Topic) }
	return view.Erasures{Erasures: a.describe(r.Context(), c.SeesTopic, visible)}, nil
}

func (a *Erasures) one(r *http.Request, c *call.Caller) (view.Erasure, error) {
	id := r.PathValue("id")
	wanted := func(e *image.Erasure) bool { return strings.EqualFold(e.ID.Hex(), id) && c.SeesTopic(e.Topic) }
	// This node's metadata may not include a new erasure yet.
	if !slices.ContainsFunc(a.Metadata.Image().Erasures, wanted) {
		if err := a.Metadata.CatchUp(r.Context()); err != nil {
			return view.Erasure{}, err
		}
	}
	if found := a.describe(r.Context(), c.SeesTopic, wanted); len(found) > 0 {
		return found[0], nil
	}
	return view.Erasure{}, call.Reject(http.StatusNotFound, "no erasure has the id %.64q: `firn erase status` lists the "+
		"recent ones, and the bucket has all receipts", id)
}
