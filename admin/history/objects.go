package history

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"iter"
	"math"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/firnlog/firn/admin/call"
	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/image"
)

// pageTimeout is how long a client may take to receive each page of a streamed list of objects.
const pageTimeout = time.Minute

// objectsQuery selects remote segments of a topic.
type objectsQuery struct {
	partitions map[int32]bool // empty selects all
	// The list starts in fromPartition, with the segment that contains fromOffset.
	fromPartition int32
	fromOffset    int64
	limit         int // maximum number of segments; 0 streams all of them
}

func parseObjectsQuery(values url.Values) (q objectsQuery, err error) {
	q.partitions = map[int32]bool{}
	for _, text := range values["partition"] {
		partition, err := strconv.ParseInt(text, 10, 32)
		if err != nil {
			return q, call.Reject(http.StatusBadRequest, "partition=%q is not an integer", text)
		}
		q.partitions[int32(partition)] = true
	}
	if text := values.Get("limit"); text != "" {
		if q.limit, err = strconv.Atoi(text); err != nil || q.limit < 1 || q.limit > view.MaxTierEntries {
			return q, call.Reject(http.StatusBadRequest, "limit=%q is not between 1 and %d", text, view.MaxTierEntries)
		}
	}
	if text := values.Get("from"); text != "" {
		before, after, _ := strings.Cut(text, ":")
		partition, partitionErr := strconv.ParseUint(before, 10, 31)
		offset, offsetErr := strconv.ParseUint(after, 10, 63)
		if partitionErr != nil || offsetErr != nil {
			return q, call.Reject(http.StatusBadRequest, "from=%q is not PARTITION:OFFSET", text)
		}
		q.fromPartition, q.fromOffset = int32(partition), int64(offset)
	}
	return q, nil
}

// objects lists the remote segments of one topic. It keeps at most one page in memory, even when it streams the whole
// list.
func (t *Tier) objects(w http.ResponseWriter, r *http.Request, _ *call.Caller) error {
	topic, err := call.FindTopic(t.Image(), r.PathValue("topic"))
	if err != nil {
		return err
	}
	query, err := parseObjectsQuery(r.URL.Query())
	if err != nil {
		return err
	}
	out := &objectsWriter{w: w, r: r}
	out.page = view.TierObjects{Topic: topic.Name, TopicID: topic.ID.String(), Entries: []view.TierEntry{}}
	for entry, err := range t.entries(r.Context(), topic, query) {
		if err == nil && query.limit > 0 && len(out.page.Entries) == query.limit {
			out.page.Next = fmt.Sprint(entry.Partition, ":", entry.BaseOffset)
			break
		}
		if err == nil && len(out.page.Entries) == view.MaxTierEntries {
			err = out.writePart()
		}
		if err != nil {
			return out.fail(err)
		}
		out.page.Entries = append(out.page.Entries, entry)
	}
	return out.fail(out.writeRest())
}

// entries yields the topic's remote segments that query selects, ordered by partition and offset. It skips segments
// below the log start offset, and stops after yielding an error.
func (t *Tier) entries(ctx context.Context, topic *image.Topic, query objectsQuery) iter.Seq2[view.TierEntry, error] {
	return func(yield func(view.TierEntry, error) bool) {
		dating, cancel := context.WithTimeout(ctx, listNewestTimeout)
		defer cancel()
		fail := func(partition int32, err error) {
			yield(view.TierEntry{}, call.Reject(http.StatusInternalServerError, "list the objects of %s-%d: %w",
				topic.Name, partition, err))
		}
		for i, from := query.fromPartition, query.fromOffset; int(i) < len(topic.Partitions); i, from = i+1, 0 {
			if topic.Partitions[i].Tier == nil || len(query.partitions) > 0 && !query.partitions[i] {
				continue
			}
			tree, err := t.Manifests.Get(ctx, kafka.TopicIDPartition{ID: topic.ID, Partition: i})
			if err != nil {
				fail(i, err)
				return
			}
			for entry, err := range withNewest(dating, tree, tree.Segments(ctx, max(from, tree.Start), math.MaxInt64)) {
				if err != nil {
					fail(i, err)
					return
				}
				if !yield(view.TierEntry{
					Topic: topic.Name, Partition: i, BaseOffset: entry.BaseOffset, EndOffset: entry.EndOffset,
					LeaderEpoch: int32(entry.LeaderEpoch), UploadID: entry.UploadID.Hex(),
					Key: tree.Key(entry.SegmentEntry).String(), MaxTimestamp: entry.newest,
					Bytes: entry.ObjectBytes, PlainBytes: entry.DataBytes, Packed: entry.IsPacked(),
				}, nil) {
					return
				}
			}
		}
	}
}

// objectsWriter streams one view.TierObjects document as JSON, a batch of entries at a time.
type objectsWriter struct {
	w       http.ResponseWriter
	r       *http.Request
	page    view.TierObjects // page.Entries buffers the entries that are not written yet
	started bool
}

// writePart writes the buffered entries and leaves the JSON array open. At least one more entry must follow.
func (o *objectsWriter) writePart() error { return o.write("]}", ",") }

func (o *objectsWriter) writeRest() error { return o.write("", "\n") }

// write encodes and sends the buffered entries. It first trims the given suffix (end) from the JSON text and appends
// replacement.
func (o *objectsWriter) write(end, replacement string) error {
	var document any = o.page
	if o.started {
		document = o.page.Entries
	}
	text, err := json.Marshal(document)
	if err != nil {
		return err
	}
	if o.started {
		text = append(text[len("["):], '}')
	} else {
		if err := call.KeepResponse(o.r, len(text)); err != nil {
			return err
		}
		o.w.Header().Set("Content-Type", "application/json")
	}
	o.started, o.page.Entries = true, o.page.Entries[:0]
	// on failure, the listener's timeout applies
	_ = http.NewResponseController(o.w).SetWriteDeadline(time.Now().Add(pageTimeout))
	_, err = o.w.Write(append(bytes.TrimSuffix(text, []byte(end)), replacement...))
	return err
}

// fail returns err if it is nil or nothing has been written yet. Otherwise it aborts the connection, so that a partial
// list does not look complete.
func (o *objectsWriter) fail(err error) error {
	if err != nil && o.started {
		panic(http.ErrAbortHandler)
	}
	return err
}
