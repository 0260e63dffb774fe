package messages

import (
	"context"
	"net/http"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/admin/call"
	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/internal/query/where"
)

// compileWhere compiles the query's filters, and gives its expression the limits of a broker.
func (s *service) compileWhere(request *http.Request, c *call.Caller, r *reading) error {
	ctx := request.Context()
	r.overdue = func() error { return nil }
	return r.compile(ctx, &where.Limits{
		Keep: func(bytes int64) error { return c.Keep(ctx, bytes) },
		// One fetch can have thousands of expensive records, so the checks between fetches are not enough.
		Pause: func() error {
			s.Heavy.Yield()
			if err := ctx.Err(); err != nil {
				return err
			}
			if err := s.checkStop(request); err != nil {
				return err
			}
			if err := c.Valid(); err != nil {
				return err
			}
			return r.overdue()
		},
	})
}

// row formats a match of a search, with the requested fields.
func (r *reading) row(ctx context.Context, record *kgo.Record, gap int64) view.Message {
	const fieldBytes = 256 // for the cell of a table
	message := r.viewer.message(ctx, r.selector.View(record), gap)
	if r.fields == "" {
		return message
	}
	fields, err := r.evaluator.Fields(nil, r.selector.View(record))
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
