package routes

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"strings"
	"time"

	"github.com/firnlog/firn/admin/call"
	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/cluster/link"
)

const (
	// maxPromoteTimeout is the longest timeout that a request may set for a promotion. promoteGrace is added to that
	// timeout, so that the promotion's last attempt can finish.
	maxPromoteTimeout, promoteGrace = 30 * time.Minute, 2 * time.Minute
	// maxNamed is the maximum number of topics named in a response message or an audit line.
	maxNamed = 10
)

func readLinkChange(r *http.Request) (link.Change, error) {
	var request view.LinkChange
	if err := call.Read(r, &request); err != nil {
		return link.Change{}, err
	}
	if request.TimeoutMs < 0 || request.TimeoutMs > maxPromoteTimeout.Milliseconds() {
		return link.Change{}, call.Reject(http.StatusBadRequest, "the timeout must be between 0 and %v: to wait longer, "+
			"run `firn link status --wait` first", maxPromoteTimeout)
	}
	return link.Change{
		Link: r.PathValue("name"), Topics: request.Topics, Timeout: time.Duration(request.TimeoutMs) * time.Millisecond,
		Now: request.Now, CopyAnew: request.CopyAnew, Discard: request.Discard,
	}, nil
}

// awaitChange waits until this node's metadata is current, so that the caller's next request sees its change. It
// ignores errors, because the change is already committed.
func (a *Links) awaitChange(r *http.Request) {
	ctx, cancel := context.WithTimeout(r.Context(), monitorTimeout)
	defer cancel()
	_ = a.Metadata.CatchUp(ctx)
}

// servePromote serves a promotion, with a longer write deadline than the listener's default.
func (a *Links) servePromote(w http.ResponseWriter, r *http.Request, c *call.Caller) error {
	_ = http.NewResponseController(w).SetWriteDeadline(time.Now().Add(maxPromoteTimeout + 2*promoteGrace))
	return call.UntimedJSON(a.promote)(w, r, c)
}

func (a *Links) promote(r *http.Request, c *call.Caller) (view.LinkPromotion, error) {
	change, err := readLinkChange(r)
	if err != nil {
		return view.LinkPromotion{}, err
	}
	ctx, cancel := context.WithTimeout(r.Context(), cmp.Or(change.Timeout, link.DefaultTimeout)+promoteGrace)
	defer cancel()
	result, err := a.client().Promote(ctx, change)
	if err != nil {
		return view.LinkPromotion{}, linkRejection(err)
	}
	c.Audit("link promoted", "link", change.Link, "topics", named(result.Topics), "now", change.Now,
		"incomplete_partitions", len(result.Missing), "ended_transactions", len(result.Transactions))
	a.awaitChange(r)
	shown := view.LinkPromotion{
		Topics: append([]string{}, result.Topics...), Missing: []view.LinkRange{}, Transactions: []view.LinkTransaction{},
		Warnings: []string{},
	}
	for _, m := range result.Missing {
		shown.Missing = append(shown.Missing,
			view.LinkRange{Topic: m.Topic, Partition: m.Partition, StartOffset: m.Start, EndOffset: m.End})
	}
	for _, t := range result.Transactions {
		ended := describeTransaction(t)
		ended.Outcome = "aborted"
		if t.Committed {
			ended.Outcome = "committed"
		}
		shown.Transactions = append(shown.Transactions, ended)
	}
	for _, warning := range result.Warnings {
		shown.Warnings = append(shown.Warnings, withoutLinkCode(warning))
	}
	return shown, nil
}

func (a *Links) pause(r *http.Request, c *call.Caller) (view.Done, error) {
	change, err := readLinkChange(r)
	if err != nil {
		return view.Done{}, err
	}
	topics, err := a.client().Pause(r.Context(), change)
	if err != nil {
		return view.Done{}, linkRejection(err)
	}
	c.Audit("link paused", "link", change.Link, "topics", named(topics))
	a.awaitChange(r)
	return call.Done("Paused %s of link %s.", named(topics), change.Link)
}

func (a *Links) resume(r *http.Request, c *call.Caller) (view.Done, error) {
	change, err := readLinkChange(r)
	if err != nil {
		return view.Done{}, err
	}
	topics, err := a.client().Resume(r.Context(), change)
	if err != nil {
		return view.Done{}, linkRejection(err)
	}
	c.Audit("link resumed", "link", change.Link, "topics", named(topics), "copy_anew", change.CopyAnew,
		"discard", change.Discard)
	a.awaitChange(r)
	return call.Done("Resumed %s of link %s.", named(topics), change.Link)
}

func (a *Links) remove(r *http.Request, c *call.Caller) (view.Done, error) {
	name := r.PathValue("name")
	closed, err := a.client().Delete(r.Context(), name)
	if err != nil {
		return view.Done{}, linkRejection(err)
	}
	c.Audit("link deleted", "link", name)
	a.awaitChange(r)
	if len(closed) == 0 {
		return call.Done("Deleted link %s.", name)
	}
	return call.Done("Deleted link %s, and left %s read-only. Create a link to continue copying, or run `firn link "+
		"promote %[1]s --now` to allow writes.", name, named(closed))
}

func named(topics []string) string {
	switch {
	case len(topics) == 0:
		return "no topics"
	case len(topics) == 1:
		return "topic " + topics[0]
	case len(topics) > maxNamed:
		return fmt.Sprintf("topics %s and %d more", strings.Join(topics[:maxNamed], ", "), len(topics)-maxNamed)
	}
	return "topics " + strings.Join(topics, ", ")
}
