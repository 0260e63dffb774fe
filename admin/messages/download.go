package messages

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"mime"
	"net/http"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/admin/call"
	"github.com/firnlog/firn/admin/search"
	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/broker/record/selector"
	"github.com/firnlog/firn/internal/query/records"
	"github.com/firnlog/firn/internal/query/where"
	"github.com/firnlog/firn/internal/schema"
)

// explainTime is how long a download with an expression delays its response while nothing matches. It is below the
// usual timeouts of proxies.
const explainTime = 10 * time.Second

// attach makes a browser save the response as a file, whatever its content.
func attach(w http.ResponseWriter, name string) {
	w.Header().Set("Content-Type", "application/octet-stream")
	w.Header().Set("X-Content-Type-Options", "nosniff")
	w.Header().Set("Content-Disposition", mime.FormatMediaType("attachment", map[string]string{"filename": name}))
}

// download is the response that has all matches of a search as a file.
type download struct {
	*reading
	name  string
	begun bool // the response's headers are set

	undecoded bool // a failure to decode has been noted
}

// download sends all matches, by default in the format of `firn consume -f json`, which `firn produce` can read.
func (s *service) download(w http.ResponseWriter, r *http.Request, c *call.Caller) error {
	read, err := s.begin(w, r, c, "messages downloaded")
	if err != nil {
		return err
	}
	defer read.leave()
	spans, err := read.whole(r.Context())
	if err != nil {
		return err
	}
	d := &download{reading: read}
	if read.summary {
		d.summarize(d.write(r.Context(), spans))
		return nil
	}
	for _, note := range read.takeNotes() {
		w.Header().Add("Firn-Note", note)
	}
	read.evaluator.SetStrict(true) // a file has no place for a warning
	err = d.write(r.Context(), spans)
	if err == nil {
		err = read.evaluator.CheckFields()
	}
	switch {
	case err == nil:
		d.begin()
		return nil
	case d.begun:
		panic(http.ErrAbortHandler) // abort the connection, so that a partial download does not look complete
	case where.IsMismatch(err) || errors.Is(err, where.ErrLimit):
		return call.Reject(http.StatusBadRequest, "%w", err)
	}
	return err
}

func (d *download) begin() {
	if !d.begun {
		attach(d.w, d.name)
	}
	d.begun = true
}

func (d *download) write(ctx context.Context, spans []search.Span) error {
	output, extension := d.output()
	d.name = d.topic.Name + extension
	answer := http.NewResponseController(d.w)
	d.between = func(context.Context) error {
		// Until the response has begun, a mistake in the expression can be explained.
		if d.evaluator != nil && !d.begun && time.Since(d.began) < explainTime {
			return nil
		}
		d.begin()
		_ = answer.SetWriteDeadline(time.Now().Add(writeTimeout)) // on failure, the listener's timeout applies
		return answer.Flush()
	}
	var line []byte
	_, err := d.search.Each(ctx, spans, func(hit search.Hit) (err error) {
		hit.Topic = d.topic.Name
		if d.decoded && d.fields == "" {
			if hit.Record, err = d.decode(ctx, hit.Record); err != nil {
				return err
			}
		}
		if d.as != asJSONLines || d.fields != "" { // otherwise the line has the stored key
			hit.Record = d.selector.View(hit.Record)
		}
		if line, err = output(line[:0], nil, hit.Record); err == nil {
			d.begin()
			_, err = d.w.Write(line)
		}
		return err
	})
	return err
}

// decode returns a record as `firn consume --decode` prints it. What cannot be decoded stays as it is stored.
func (d *download) decode(ctx context.Context, stored *kgo.Record) (_ *kgo.Record, err error) {
	if d.viewer.registry == nil || !d.viewer.schemas || stored.Attrs.IsControl() {
		return stored, nil
	}
	part := func(wanted bool, data []byte, header string) ([]byte, *records.Schema) {
		frame, framed := schema.Unframe(data, schema.Header(stored, header))
		if !framed || !wanted {
			return data, nil
		}
		text, named, failure := selector.Printable(schema.WithBudget(ctx, d.viewer.budget), d.viewer.decodePermitted, frame)
		switch {
		case failure == nil:
			return text, named
		case where.EndsEvaluation(failure):
			err = failure
		case !d.undecoded:
			d.undecoded = true
			d.warn(fmt.Sprintf("the file has stored bytes where decoding failed, first at partition %d offset %d: %v",
				stored.Partition, stored.Offset, failure))
		}
		return data, nil
	}
	record, schemas := *stored, records.Schemas{}
	parts := selector.Criteria{Decoding: d.decoding, KeyEncoding: d.keys}
	record.Key, schemas.KeySchema = part(parts.DecodesKeys(), stored.Key, schema.KeyHeader)
	record.Value, schemas.ValueSchema = part(parts.DecodesValues(), stored.Value, schema.ValueHeader)
	schemas.Attach(&record)
	return &record, err
}

func (d *download) output() (_ records.Output, extension string) {
	switch raw := d.as == asRawCSV; {
	case d.as == asJSONLines && d.fields == "":
		return records.AppendJSON, ".jsonl"
	case d.as == asJSONLines:
		return d.evaluator.JSONOutput(), ".jsonl"
	case d.fields == "":
		return records.NewCSVOutput(raw), ".csv"
	default:
		return d.evaluator.CSVOutput(raw), ".csv"
	}
}

// summarize ends the response with a line that says whether the file before it is complete. A browser cannot read
// trailers, or the reason for an aborted connection.
func (d *download) summarize(err error) {
	d.begin()
	d.noteFields()
	last := view.DownloadSummary{Records: d.search.Progress().Found, Notes: d.takeNotes(), End: view.EndDone}
	last.Where, _ = d.review()
	if err != nil {
		last.End, last.Error = view.EndError, err.Error()
	}
	_ = http.NewResponseController(d.w).SetWriteDeadline(time.Now().Add(writeTimeout))
	_ = json.NewEncoder(d.w).Encode(last) // a write error cannot be reported to the client
}
