package routes

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"

	"github.com/firnlog/firn/admin/call"
	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/rpc"
	"github.com/firnlog/firn/metastore/image"
)

// fakeCleaner looks after the partitions of topic cold; what it is asked for it notes.
type fakeCleaner struct {
	rpc.Brokers
	asked   []int32
	missing int32 // partition that it does not look after, −1 if it does after all
	rejects error // of a pass
	silent  bool
}

func (f *fakeCleaner) CallEach(_ context.Context, _ rpc.Kind, requests map[kafka.BrokerID][]byte) []rpc.Result[[]byte] {
	var request compactionRequest
	if err := json.Unmarshal(requests[1], &request); err != nil || f.silent {
		return []rpc.Result[[]byte]{{Broker: 1, Err: cmp.Or(err, context.DeadlineExceeded)}}
	}
	response := map[int32]replicaCompaction{}
	for _, partition := range request.Partitions {
		var one replicaCompaction
		switch {
		case request.Topic != "cold" || partition == f.missing:
			one.Refusal = "set cleanup.policy=compact"
		case request.Begin && f.rejects != nil:
			one.Refusal = f.rejects.Error()
		case request.Begin:
			f.asked = append(f.asked, partition)
		default:
			one.Status = view.PartitionCompaction{Partition: partition, Waiting: slices.Contains(f.asked, partition), Passes: 7}
		}
		response[partition] = one
	}
	data, err := json.Marshal(response)
	return []rpc.Result[[]byte]{{Broker: 1, Response: data, Err: err}}
}

// serve sends a request to some routes, and returns the status and the body or the error.
func serve(routes []call.Route, method, path string) (int, string) {
	mux, recorder := http.NewServeMux(), httptest.NewRecorder()
	mux.Handle("/", http.NotFoundHandler())
	for _, route := range routes {
		mux.HandleFunc(route.Pattern, func(w http.ResponseWriter, r *http.Request) {
			if err := route.Handler(w, r, nil); err != nil {
				http.Error(w, err.Error(), call.StatusOf(err))
			}
		})
	}
	mux.ServeHTTP(recorder, httptest.NewRequest(method, path, http.NoBody))
	return recorder.Code, recorder.Body.String()
}

func TestCompactionIsAskedForByTopicAndPartition(t *testing.T) {
	led := &image.Partition{Leader: 1, Replicas: []kafka.BrokerID{1}}
	img := image.Empty().WithTopic(&image.Topic{ID: kafka.UUID{1}, Name: "cold", Partitions: []*image.Partition{led, led}}).
		WithTopic(&image.Topic{ID: kafka.UUID{2}, Name: "hot", Partitions: []*image.Partition{led}})
	switchedOff := errors.New("the log cleaner is disabled; set log.cleaner.enable=true")
	for name, c := range map[string]struct {
		method, path string
		cleaner      fakeCleaner
		status       int
		says         string  // of a failure
		asked, shown []int32 // partitions
	}{
		"where a topic stands":   {http.MethodGet, "/cold", fakeCleaner{missing: -1}, 200, "", nil, []int32{0, 1}},
		"where a partition is":   {http.MethodGet, "/cold?partition=1", fakeCleaner{missing: -1}, 200, "", nil, []int32{1}},
		"a pass over all":        {http.MethodPost, "/cold", fakeCleaner{missing: -1}, 200, "", []int32{0, 1}, []int32{0, 1}},
		"a pass over one":        {http.MethodPost, "/cold?partition=1", fakeCleaner{missing: -1}, 200, "", []int32{1}, []int32{1}},
		"no such topic":          {http.MethodPost, "/nope", fakeCleaner{missing: -1}, 404, "nope", nil, nil},
		"no such partition":      {http.MethodPost, "/cold?partition=2", fakeCleaner{missing: -1}, 400, "partition", nil, nil},
		"no number":              {http.MethodPost, "/cold?partition=x", fakeCleaner{missing: -1}, 400, "partition", nil, nil},
		"a negative partition":   {http.MethodGet, "/cold?partition=-1", fakeCleaner{missing: -1}, 400, "partition", nil, nil},
		"one good and one not":   {http.MethodPost, "/cold?partition=0&partition=9", fakeCleaner{missing: -1}, 400, "9", nil, nil},
		"not compacted":          {http.MethodPost, "/hot", fakeCleaner{missing: -1}, 409, "cleanup.policy", nil, nil},
		"status of the same":     {http.MethodGet, "/hot", fakeCleaner{missing: -1}, 409, "cleanup.policy", nil, nil},
		"one is not here":        {http.MethodPost, "/cold", fakeCleaner{missing: 1}, 409, "cleanup.policy", nil, nil},
		"the cleaner refuses":    {http.MethodPost, "/cold", fakeCleaner{missing: -1, rejects: switchedOff}, 409, "disabled", nil, nil},
		"a leader is silent":     {http.MethodPost, "/cold", fakeCleaner{missing: -1, silent: true}, 503, "", nil, nil},
		"another method":         {http.MethodDelete, "/cold", fakeCleaner{missing: -1}, 404, "", nil, nil},
		"without a topic's name": {http.MethodPost, "/", fakeCleaner{missing: -1}, 404, "", nil, nil},
	} {
		t.Run(name, func(t *testing.T) {
			cleaner := c.cleaner
			routes := Compaction{Brokers: &cleaner, Image: func() *image.Image { return img }}.Routes()
			status, body := serve(routes, c.method, view.PathCompaction+c.path)
			if status != c.status || !slices.Equal(cleaner.asked, c.asked) {
				t.Fatalf("status %d, asked for %v: %s", status, cleaner.asked, body)
			}
			if c.status != http.StatusOK {
				if !strings.Contains(body, c.says) {
					t.Errorf("it says %s", body)
				}
				return
			}
			var answer view.TopicCompaction
			if err := json.Unmarshal([]byte(body), &answer); err != nil || answer.Topic != "cold" {
				t.Fatalf("%s, %v", body, err)
			}
			var shown []int32
			for _, p := range answer.Partitions {
				shown = append(shown, p.Partition)
				if p.Waiting != (c.method == http.MethodPost) || p.Passes != 7 {
					t.Errorf("partition %+v", p)
				}
			}
			if !slices.Equal(shown, c.shown) {
				t.Errorf("it shows %v", shown)
			}
		})
	}
}
