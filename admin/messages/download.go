package messages

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"mime"
	"net/http"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/admin/call"
	"github.com/firnlog/firn/admin/search"
	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/internal/access"
	"github.com/firnlog/firn/internal/records"
	"github.com/firnlog/firn/internal/where"
)

// attach makes a browser save the response as a file, whatever its content.
func attach(w http.ResponseWriter, name string) {
	w.Header().Set("Content-Type", "application/octet-stream")
	w.Header().Set("X-Content-Type-Options", "nosniff")
	w.Header().Set("Content-Disposition", mime.FormatMediaType("attachment", map[string]string{"filename": name}))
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
	for _, note := range read.takeNotes() {
		w.Header().Add("Firn-Note", note)
	}
	read.evaluator.SetStrict(true) // a file has no place for a warning
	output, extension := read.downloadFormat()
	answer, begun := http.NewResponseController(w), false
	begin := func() {
		if !begun {
			attach(w, read.topic.Name+extension)
		}
		begun = true
	}
	read.between = func(context.Context) error {
		// Until the response has begun, a mistake in the expression can be explained.
		if read.evaluator != nil && !begun && time.Since(read.began) < explainTime {
			return nil
		}
		begin()
		_ = answer.SetWriteDeadline(time.Now().Add(writeTimeout)) // on failure, the listener's timeout applies
		return answer.Flush()
	}
	var line []byte
	_, err = read.search.Each(r.Context(), spans, func(hit search.Hit) (err error) {
		hit.Topic = read.topic.Name
		if read.as != asJSONLines || read.fields != "" { // otherwise the line has the stored key
			hit.Record = read.selector.View(hit.Record)
		}
		if line, err = output(line[:0], nil, hit.Record); err == nil {
			begin()
			_, err = w.Write(line)
		}
		return err
	})
	switch err = cmp.Or(err, read.evaluator.CheckFields()); {
	case err == nil:
		begin()
		return nil
	case !begun && (where.IsMismatch(err) || errors.Is(err, where.ErrLimit)):
		return call.Reject(http.StatusBadRequest, "%w", err)
	}
	panic(http.ErrAbortHandler) // abort the connection, so that a partial download does not look complete
}

// explainTime is how long a download with an expression delays its response while nothing matches. It is below the
// usual timeouts of proxies.
const explainTime = 10 * time.Second

func (r *reading) downloadFormat() (_ records.Output, extension string) {
	switch raw := r.as == asRawCSV; {
	case r.as == asJSONLines && r.fields == "":
		return records.AppendJSON, ".jsonl"
	case r.as == asJSONLines:
		return r.evaluator.JSONOutput(), ".jsonl"
	case r.fields == "":
		return records.NewCSVOutput(raw), ".csv"
	default:
		return r.evaluator.CSVOutput(raw), ".csv"
	}
}

// record reads the record that the request path names.
func (s *service) record(r *http.Request, c *call.Caller) (*kgo.Record, viewer, error) {
	log, err := s.open(c, access.Read, r.PathValue("topic"))
	if err != nil {
		return nil, viewer{}, err
	}
	p := parseParameters(r.URL.RawQuery)
	partition := p.number("partition", r.PathValue("partition"), 0, int64(len(log.Topic.Partitions)-1))
	offset := p.number("offset", r.PathValue("offset"), 0, 1<<62)
	shown := s.viewer(c, log.Topic, p.format(), wholeBytes)
	log.Committed = p.committed()
	if err := p.finish(); err != nil {
		return nil, shown, call.Reject(http.StatusBadRequest, "%w", err)
	}
	_, leave, err := s.enter(c)
	if err != nil {
		return nil, shown, err
	}
	defer leave()
	c.Audit("message read", "topic", log.Topic.Name, "partition", partition, "offset", offset)
	found, err := (&search.Search{Log: log, Heavy: s.Heavy}).Record(r.Context(), int32(partition), offset)
	if errors.Is(err, search.ErrNoRecord) {
		if log.Committed {
			err = fmt.Errorf("%w; if a transaction hides it, isolation=read_uncommitted shows it", err)
		}
		err = call.Reject(http.StatusNotFound, "%w", err)
	}
	return found, shown, err
}

func (s *service) message(r *http.Request, c *call.Caller) (view.Message, error) {
	found, shown, err := s.record(r, c)
	if err != nil {
		return view.Message{}, err
	}
	return shown.message(r.Context(), found, 0), nil
}

// field responds with the raw bytes of a record's key or value, as a file download.
func (s *service) field(w http.ResponseWriter, r *http.Request, c *call.Caller) error {
	field := r.PathValue("field")
	if field != "key" && field != "value" {
		return call.Reject(http.StatusNotFound, "unknown message field %q: use key or value", field)
	}
	found, _, err := s.record(r, c)
	if err != nil {
		return err
	}
	data := found.Value
	if field == "key" {
		data = found.Key
	}
	if data == nil {
		return call.Reject(http.StatusNotFound, "the %s of this message is null", field)
	}
	attach(w, fmt.Sprintf("%s-%d-%d.%s", r.PathValue("topic"), found.Partition, found.Offset, field))
	w.Header().Set("Content-Length", strconv.Itoa(len(data)))
	_, _ = w.Write(data) // a write error cannot be reported to the client
	return nil
}
