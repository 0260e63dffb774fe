package messages

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"slices"
	"time"

	"github.com/firnlog/firn/admin/call"
	"github.com/firnlog/firn/admin/search"
	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/internal/retry"
)

const (
	// maxCallBytes and maxCallTime limit the bytes scanned and the duration of one search request, so that an abandoned
	// search ends. The client can continue from the returned cursor.
	maxCallBytes = 64 << 30
	maxCallTime  = 10 * time.Minute
	// quietEvery is how often an idle live search sends a line, so that proxies keep the connection open.
	quietEvery = 10 * time.Second
)

var errBudget = errors.New("the request has reached its scan limit")

// results is the streamed response to a search.
type results struct {
	*reading
	rest    func() []search.Span
	waiting []view.Message
	told    int64 // number of offsets that had been scanned when the last line was sent
	sent    int64 // number of messages sent
}

func (s *service) search(w http.ResponseWriter, r *http.Request, c *call.Caller) error {
	read, err := s.begin(w, r, c, "messages searched")
	if err != nil {
		return err
	}
	defer read.leave()
	spans, err := read.spans(r.Context())
	if err != nil {
		return err
	}
	answer := &results{reading: read}
	read.overdue = answer.checkBudget
	if read.start == startLive {
		err = answer.follow(r.Context(), spans)
	} else {
		err = answer.page(r.Context(), spans)
	}
	last := view.MessagesUpdate{End: view.EndDone}
	switch {
	case errors.Is(err, errBudget):
		last.End = view.EndBudget
	case err != nil:
		last.End, last.Error = view.EndError, err.Error()
	case len(answer.rest()) > 0:
		last.End = view.EndLimit
	}
	_ = answer.send(last) // a write error cannot be reported to the client
	return nil
}

func (r *reading) checkBudget() error {
	if r.search.Progress().Bytes > maxCallBytes || time.Since(r.began) > maxCallTime {
		return errBudget
	}
	return nil
}

func (a *results) page(ctx context.Context, spans []search.Span) error {
	order := search.OldestFirst
	if a.start == startNewest {
		order = search.NewestFirst
	}
	pager := a.search.Page(spans, order, a.limit)
	a.pager, a.rest = pager, pager.Rest
	if a.evaluator != nil {
		pager.Evaluated = a.evaluator.Counts
	}
	a.between = func(context.Context) error {
		if a.lineIsDue() || a.lastLine.IsZero() && len(a.waiting) > 0 { // send the first rows at once
			if err := a.send(view.MessagesUpdate{}); err != nil {
				return err
			}
		}
		return a.checkBudget()
	}
	for range a.limit {
		hit, found, err := pager.Next(ctx)
		if !found {
			return err
		}
		a.waiting = append(a.waiting, a.row(ctx, hit.Record, hit.Gap))
	}
	return nil
}

func (a *results) follow(ctx context.Context, spans []search.Span) error {
	tail := a.search.Tail(spans, a.limit)
	a.rest = tail.Rest
	a.between = func(context.Context) error { return a.checkBudget() }
	for {
		news := len(a.waiting) > 0 || a.search.Progress().Offsets > a.told
		if news || time.Since(a.lastLine) >= quietEvery {
			if err := a.send(view.MessagesUpdate{}); err != nil {
				return err
			}
		}
		if retry.Sleep(ctx, lineEvery) != nil {
			return ctx.Err()
		}
		if topic, found := a.log.Image().Topic(a.topic.Name); found && topic.ID == a.topic.ID && a.partitions == nil {
			tail.Grow(min(len(topic.Partitions), maxPartitions))
		}
		err := tail.Poll(ctx, lineEvery, func(hit search.Hit) {
			if a.waiting = append(a.waiting, a.row(ctx, hit.Record, 0)); len(a.waiting) == 2*a.limit {
				a.keepNewest()
			}
		})
		a.keepNewest()
		if err != nil {
			return err
		}
	}
}

// keepNewest sorts the pending messages of a live search by timestamp, and keeps the newest up to the limit.
func (a *results) keepNewest() {
	slices.SortStableFunc(a.waiting, func(a, b view.Message) int { return cmp.Compare(a.Timestamp, b.Timestamp) })
	a.waiting = slices.Delete(a.waiting, 0, max(len(a.waiting)-a.limit, 0))
}

// send writes a line with the pending messages, notes and progress.
func (a *results) send(line view.MessagesUpdate) error {
	line.Messages, line.Progress, line.Notes = append([]view.Message{}, a.waiting...), a.progress(), a.takeNotes()
	a.sent += int64(len(a.waiting))
	line.Progress.Found, line.Progress.Skipped = a.sent, line.Progress.Found-a.sent
	summary, findings := a.review()
	if line.Cursor, line.Where = a.cursorOf(a.rest(), line.End != ""), summary; line.Cursor != "" {
		line.Cursor += findings
	}
	if a.lastLine.IsZero() {
		line.Command = a.command(a.topic.Name)
	}
	a.waiting, a.told = nil, line.Progress.Offsets
	return a.writeLine(line)
}
