package messages

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/admin/call"
	"github.com/firnlog/firn/admin/search"
	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/broker/auth/acl"
	"github.com/firnlog/firn/broker/record/selector"
	"github.com/firnlog/firn/internal/query/where"
	"github.com/firnlog/firn/internal/schema"
	"github.com/firnlog/firn/internal/security/access"
	"github.com/firnlog/firn/metastore/image"
)

const (
	// lineEvery is the minimum interval between progress lines in a streamed response.
	lineEvery = 250 * time.Millisecond
	// writeTimeout limits the writes of a streamed response, so that the request ends if its client stops reading.
	writeTimeout = time.Minute
	// maxCursorSpans is the largest number of partitions for which every line of a streamed response includes a cursor.
	// Above it, only the last line does.
	maxCursorSpans = 256
)

// reading is the state of one request that scans a topic: a search, a download or a replay.
type reading struct {
	query
	topic  *image.Topic
	log    *search.Leaders
	search *search.Search
	viewer viewer
	leave  func() // releases the call's slot
	// between is called between reads of the log. If it returns an error, the search ends.
	between func(ctx context.Context) error

	selector  *selector.Selector
	doubts    selector.Notes
	evaluator *where.Evaluator // nil without an expression and fields
	overdue   func() error     // is called during expensive evaluations; an error ends the search

	w        http.ResponseWriter
	began    time.Time
	lastLine time.Time // when the last line was sent; zero before the first
	total    int64     // number of offsets to scan; −1 for a live search
	notes    []string

	pager   *search.Pager  // set for a page of a search
	earlier where.Findings // of the pages before the cursor
}

// begin authorizes a request that scans a topic, parses its query, takes a reader slot, and writes an audit log line
// whose message is the argument audited. Call the result's leave function to release the slot.
func (s *service) begin(w http.ResponseWriter, r *http.Request, c *call.Caller, audited string) (*reading, error) {
	log, err := s.open(c, access.Read, r.PathValue("topic"))
	if err != nil {
		return nil, err
	}
	q, err := parseQuery(r.URL.RawQuery, len(log.Topic.Partitions), time.Now())
	if err != nil {
		return nil, call.Reject(http.StatusBadRequest, "%w", err)
	}
	bytes, leave, err := s.enter(c)
	if err != nil {
		return nil, err
	}
	c.Audit(audited, "topic", log.Topic.Name, "start", q.start, "filtered", q.filters())
	log.Committed = q.committed
	read := &reading{
		query: q, topic: log.Topic, viewer: s.viewer(c, log.Topic, q.format, rowBytes), leave: leave,
		between: func(context.Context) error { return nil }, w: w, began: time.Now(), log: log,
	}
	for _, note := range q.filter.Window.Notes() {
		read.notes = append(read.notes, "Check the time window: "+note+".")
	}
	if err := s.compileWhere(r, c, read); err != nil {
		leave()
		return nil, err
	}
	read.search = &search.Search{Log: log, Match: read.matcher(), Markers: q.markers, Heavy: s.Heavy}
	if q.committed && q.start != startLive { // a live search notes a transaction only if it stays open
		read.search.Written = &search.Leaders{Topic: log.Topic, Image: log.Image, Send: log.Send}
	}
	read.search.Lookup = read.selector.Lookup(log.Topic.Name)
	read.search.Pause = func(ctx context.Context, paid int) error {
		if _, err := bytes.Spend(ctx, int64(paid)); err != nil {
			return err
		}
		if err := s.checkStop(r); err != nil {
			return err
		}
		if err := c.Valid(); err != nil {
			return err
		}
		return read.between(ctx)
	}
	return read, nil
}

func (s *service) viewer(c *call.Caller, topic *image.Topic, format string, limit int) viewer {
	v := viewer{budget: c, schemas: !topic.Internal, format: format, limit: limit}
	v.registry = s.Registry.ForTopic(topic.Name)
	if s.OwnRegistry != nil && (s.Registry == nil || s.Image().HasSourceSchemas(topic.Name)) {
		v.registry, v.mayRead = s.OwnRegistry(c, topic.Name)
	} else if !c.May(access.Alter, acl.Cluster()) {
		v.mayRead = func(subject string) bool { return c.May(access.Read, acl.Topic(topicOf(subject))) }
	}
	return v
}

// compile sets r.selector and r.evaluator. limits are those of the expression.
func (r *reading) compile(ctx context.Context, limits *where.Limits) (err error) {
	criteria := selector.Criteria{
		Filter: r.filter, Where: r.where, Fields: r.fields, Decoding: r.decoding, KeyEncoding: r.keys,
	}
	decodes := r.viewer.registry != nil && r.viewer.schemas
	if !decodes {
		criteria.Decoding = selector.DecodeNone
	}
	ctx = schema.WithBudget(ctx, r.viewer.budget)
	options := selector.Options{Notes: &r.doubts, Options: where.Options{Topic: r.topic.Name, Limits: limits}}
	options.Decode = func(_ string, frame schema.Frame) (schema.Decoded, error) {
		if !decodes {
			return schema.Decoded{}, errors.New("it appears to have a schema id, but the topic has no schema registry")
		}
		return r.viewer.decodePermitted(ctx, frame)
	}
	if r.decoding.Demanded() {
		options.Undecodable = func(err error) error { return err }
	}
	r.selector, err = selector.New(criteria, options)
	if syntax, found := errors.AsType[*where.SyntaxError](err); found && strings.HasPrefix(err.Error(), "where") {
		err = fmt.Errorf("%w\n%s", err, syntax.Excerpt)
	}
	if err != nil {
		return call.Reject(http.StatusBadRequest, "%w", err)
	}
	r.evaluator = r.selector.Evaluator()
	return nil
}

// matcher returns the search's filter, or nil if it takes all records.
func (r *reading) matcher() func(*kgo.Record) bool {
	if !r.filters() && r.evaluator == nil {
		return nil
	}
	return func(record *kgo.Record) (matches bool) {
		if r.search.MatchErr == nil {
			matches, r.search.MatchErr = r.selector.Match(record)
		}
		return matches
	}
}

// spans returns the offset ranges that the call must read.
func (r *reading) spans(ctx context.Context) (spans []search.Span, err error) {
	if err := r.takeFindings(); err != nil {
		return nil, err
	}
	if r.cursor != "" {
		if spans, err = search.ParseCursor(r.cursor, r.topic.ID, len(r.topic.Partitions)); err != nil {
			return nil, call.Reject(http.StatusBadRequest, "invalid cursor: %w", err)
		}
	} else {
		partitions := r.partitions
		if partitions == nil {
			for i := range r.topic.Partitions {
				partitions = append(partitions, int32(i))
			}
		}
		if r.start == startLive {
			spans, err = r.search.Ends(ctx, partitions)
		} else {
			spans, err = r.search.Resolve(ctx, partitions, r.offsets)
		}
	}
	if err == nil && r.start != startLive {
		err = r.search.Narrow(ctx, r.log, r.filter.Window, spans)
	}
	r.total = search.Offsets(spans)
	if r.start == startLive {
		r.total = -1
	}
	return spans, err
}

// whole returns the offset ranges for a call that needs all matches. Unlike spans, it fails if a partition is
// unavailable.
func (r *reading) whole(ctx context.Context) ([]search.Span, error) {
	if r.start == startLive {
		return nil, call.Reject(http.StatusBadRequest, "start: a live search never ends: use another start")
	}
	r.search.Whole = true
	if len(r.topic.Partitions) <= maxWatchedPartitions {
		r.evaluator.ReadsInOrder()
	}
	return r.spans(ctx)
}

// cursorOf encodes spans as the cursor with which a client can resume after a line of the response. It returns "" if
// there are no spans, or if there are more than maxCursorSpans and this is not the last line.
func (r *reading) cursorOf(spans []search.Span, last bool) string {
	if len(spans) == 0 || !last && len(spans) > maxCursorSpans {
		return ""
	}
	return search.Cursor(r.topic.ID, spans)
}

func (r *reading) takeNotes() []string {
	notes := append(r.search.TakeNotes(), r.notes...)
	for _, note := range r.doubts.Take() {
		notes = append(notes, strings.ToUpper(note[:1])+note[1:]+".")
	}
	r.notes = nil
	return notes
}

func (r *reading) progress() view.SearchProgress {
	done := r.search.Progress()
	progress := view.SearchProgress{
		Offsets: done.Offsets, TotalOffsets: r.total, Bytes: done.Bytes, TotalBytes: -1, Found: done.Found,
		At: -1,
	}
	if done.Offsets > 0 {
		progress.At = done.At
	}
	if done.Offsets > 0 && r.total > 0 {
		progress.TotalBytes = done.Bytes
		if done.Offsets < r.total {
			progress.TotalBytes = done.EstimateBytes(r.total)
		}
	}
	if elapsed := time.Since(r.began); elapsed > 0 {
		progress.BytesPerSecond = int64(float64(done.Bytes) / elapsed.Seconds())
	}
	return progress
}

// lineIsDue reports whether it is time for a progress line.
func (r *reading) lineIsDue() bool {
	if r.lastLine.IsZero() {
		return time.Since(r.began) >= lineEvery
	}
	return time.Since(r.lastLine) >= lineEvery
}

// writeLine writes a document as one line of JSON, and flushes it to the client.
func (r *reading) writeLine(document any) error {
	if r.lastLine.IsZero() {
		r.w.Header().Set("Content-Type", "application/x-ndjson")
		r.w.Header().Set("Cache-Control", "no-store")
		r.w.Header().Set("X-Accel-Buffering", "no") // otherwise nginx buffers the lines
	}
	r.lastLine = time.Now()
	answer := http.NewResponseController(r.w)
	_ = answer.SetWriteDeadline(r.lastLine.Add(writeTimeout)) // on failure, the listener's timeout applies
	if err := json.NewEncoder(r.w).Encode(document); err != nil {
		return err
	}
	return answer.Flush()
}
