package messages

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/admin/call"
	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/internal/schema"
	"github.com/firnlog/firn/internal/where"
)

// compileWhere sets r.evaluator if the query has an expression or fields.
func (s *service) compileWhere(request *http.Request, c *call.Caller, r *reading) error {
	if r.where == "" && r.fields == "" {
		return nil
	}
	ctx := request.Context()
	r.overdue = func() error { return nil }
	decoding := schema.WithBudget(ctx, r.viewer.budget)
	r.evaluator = where.New(where.Options{
		Topic: r.topic.Name,
		Decode: func(_ string, frame schema.Frame) (schema.Decoded, error) {
			if r.viewer.registry == nil || !r.viewer.schemas {
				return schema.Decoded{}, errors.New("it appears to have a schema id, but the topic has no schema registry")
			}
			return r.viewer.decodePermitted(decoding, frame)
		},
		Limits: &where.Limits{
			Keep: func(bytes int64) error { return c.Keep(ctx, bytes) },
			// One fetch can have thousands of expensive records, so the checks between fetches are not enough.
			Pause: func() error {
				s.Heavy.Yield()
				return cmp.Or(ctx.Err(), s.checkStop(request), c.Valid(), r.overdue())
			},
		},
	})
	if r.where != "" {
		err := r.evaluator.SetExpression(r.where)
		if syntax, found := errors.AsType[*where.SyntaxError](err); found {
			err = fmt.Errorf("%w\n%s", err, syntax.Excerpt)
		}
		if err != nil {
			return call.Reject(http.StatusBadRequest, "where: %w", err)
		}
	}
	if r.fields != "" {
		if err := r.evaluator.SetFields(r.fields); err != nil {
			return call.Reject(http.StatusBadRequest, "fields: %w", err)
		}
	}
	return nil
}

// withWhere returns a filter that evaluates the expression for the records that match accepts. match may be nil.
func (r *reading) withWhere(match func(*kgo.Record) bool) func(*kgo.Record) bool {
	if r.evaluator == nil {
		return match
	}
	return func(record *kgo.Record) (matches bool) {
		if (match == nil || match(record)) && r.search.MatchErr == nil {
			matches, r.search.MatchErr = r.evaluator.Match(record)
		}
		return matches
	}
}

// row formats a match of a search, with the requested fields.
func (r *reading) row(ctx context.Context, record *kgo.Record, gap int64) view.Message {
	const fieldBytes = 256 // for the cell of a table
	message := r.viewer.message(ctx, record, gap)
	if r.fields == "" {
		return message
	}
	fields, err := r.evaluator.Fields(nil, record)
	if err != nil {
		r.notes = append(r.notes, "Failed to read the fields at "+err.Error()+".")
		return message
	}
	for _, field := range fields {
		content := view.Content{Bytes: len(field.Text), Format: [...]string{
			where.Missing: view.FormatMissing, where.Null: view.FormatNull, where.Text: view.FormatText,
			where.JSON: view.FormatJSON,
		}[field.Kind]}
		content.Text, content.Cut = cut(field.Text, fieldBytes)
		message.Fields = append(message.Fields, content)
	}
	return message
}

// whereSummary returns nil if the query has neither an expression nor fields.
func (r *reading) whereSummary() *view.WhereSummary {
	if r.evaluator == nil {
		return nil
	}
	counts := r.evaluator.Counts()
	summary := &view.WhereSummary{
		Records: counts.Records, Missing: counts.Missing, TypeErrors: counts.TypeErrors, Undecodable: counts.Undecodable,
		Problems: []string{},
	}
	for _, text := range r.evaluator.Problems() {
		if !strings.HasSuffix(text, "?") {
			text += "."
		}
		summary.Problems = append(summary.Problems, strings.ToUpper(text[:1])+text[1:])
	}
	return summary
}
