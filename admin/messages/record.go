package messages

import (
	"errors"
	"fmt"
	"net/http"
	"strconv"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/admin/call"
	"github.com/firnlog/firn/admin/search"
	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/internal/security/access"
)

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
