package admin

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strconv"

	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/image"
)

// Compaction is the log cleaners of the cluster as the JSON API needs them. An error that is kafka.LeaderNotAvailable
// passes; any other says that the request does not fit.
type Compaction interface {
	// Compact asks for a pass over all replicas of some partitions, and does not wait for it.
	Compact(ctx context.Context, topic *image.Topic, partitions []int32) error
	Status(ctx context.Context, topic *image.Topic, partitions []int32) ([]view.PartitionCompaction, error)
}

// compaction answers where the compaction of a topic stands. A POST asks for a pass first.
func (s *Server) compaction(w http.ResponseWriter, r *http.Request) {
	topic, partitions, ok := s.compacted(w, r)
	if !ok {
		return
	}
	answer := view.TopicCompaction{Topic: topic.Name, TopicID: topic.ID.String()}
	var err error
	if r.Method == http.MethodPost {
		err = s.options.Compaction.Compact(r.Context(), topic, partitions)
	}
	if err == nil {
		answer.Partitions, err = s.options.Compaction.Status(r.Context(), topic, partitions)
	}
	switch {
	case errors.Is(err, kafka.LeaderNotAvailable):
		s.fail(w, http.StatusServiceUnavailable, err)
	case err != nil:
		s.fail(w, http.StatusConflict, err)
	default:
		s.write(w, http.StatusOK, answer)
	}
}

// compacted finds the topic and the partitions that a request names, or all. If it cannot, it has answered.
func (s *Server) compacted(w http.ResponseWriter, r *http.Request) (topic *image.Topic, partitions []int32, ok bool) {
	name := r.PathValue("topic")
	topic, found := s.options.Metadata.Image().Topic(name)
	if !found {
		s.fail(w, http.StatusNotFound, fmt.Errorf("there is no topic %q", name))
		return nil, nil, false
	}
	wanted := r.URL.Query()["partition"]
	for _, text := range wanted {
		partition, err := strconv.ParseInt(text, 10, 32)
		if err != nil || partition < 0 || int(partition) >= len(topic.Partitions) {
			s.fail(w, http.StatusBadRequest, fmt.Errorf("topic %s has no partition %q", name, text))
			return nil, nil, false
		}
		partitions = append(partitions, int32(partition))
	}
	if len(wanted) == 0 {
		for i := range topic.Partitions {
			partitions = append(partitions, int32(i))
		}
	}
	return topic, partitions, true
}
