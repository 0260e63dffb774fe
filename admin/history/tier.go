package admin

import (
	"context"
	"fmt"
	"net/http"

	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/broker/replica"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/image"
)

// showLog completes a partition with the state of its log.
func showLog(p *view.TierPartition, log replica.LogState) {
	p.LogStart, p.LocalStart, p.HighWatermark = log.LogStartOffset, log.LocalLogStartOffset, log.HighWatermark
	p.LogEnd, p.LocalBytes, p.UploadLagBytes = log.LogEndOffset, log.Bytes, log.UploadLagBytes
}

// tierStatus answers how far each tiered partition has sunk into the bucket.
func (s *Server) tierStatus(w http.ResponseWriter, r *http.Request) {
	status := view.TierStatus{Broker: int32(s.options.NodeID), Partitions: []view.TierPartition{}}
	for topic := range s.options.Metadata.Image().Topics() {
		if s.hides(r, topic.Name) {
			continue
		}
		for i := range topic.Partitions {
			if topic.Partitions[i].Tier != nil {
				status.Partitions = append(status.Partitions, s.tierPartition(topic, int32(i)))
			}
		}
	}
	s.askLeaders(r.Context(), status.Partitions)
	s.write(w, http.StatusOK, status)
}

// askLeaders completes what other brokers lead.
func (s *Server) askLeaders(ctx context.Context, partitions []view.TierPartition) {
	asked := make([]kafka.TopicPartition, len(partitions))
	for i, p := range partitions {
		asked[i] = kafka.TopicPartition{Topic: p.Topic, Partition: p.Partition}
	}
	logs := s.options.Led(ctx, asked)
	for i := range partitions {
		if log, led := logs[asked[i]]; led {
			showLog(&partitions[i], log)
		}
	}
}

// tierPartition describes one partition. A log that is not here leaves the local fields at −1: what the bucket has is
// known all the same.
func (s *Server) tierPartition(topic *image.Topic, partition int32) view.TierPartition {
	spec := topic.Partitions[partition]
	answer := view.TierPartition{
		Topic: topic.Name, TopicID: topic.ID.String(), Partition: partition,
		Start: spec.Tier.Start, End: spec.Tier.End, Segments: spec.Tier.Segments, Bytes: spec.Tier.Bytes,
		Leader: int32(spec.Leader), LeaderEpoch: int32(spec.Epoch),
		LogStart: -1, LocalStart: -1, HighWatermark: -1, LogEnd: -1, LocalBytes: -1, UploadLagBytes: -1,
	}
	log, err := s.options.Logs(kafka.TopicPartition{Topic: topic.Name, Partition: partition})
	if err != nil || spec.Leader != s.options.NodeID && len(spec.Replicas) > 1 { // a follower may be far behind
		return answer
	}
	showLog(&answer, replica.DescribeLog(log, spec.Tier.End))
	return answer
}

// tierObjects lists the segment objects of one topic.
func (s *Server) tierObjects(w http.ResponseWriter, r *http.Request) {
	topic, ok := s.options.Metadata.Image().Topic(r.PathValue("topic"))
	if !ok {
		s.fail(w, http.StatusNotFound, fmt.Errorf("there is no topic %q", r.PathValue("topic")))
		return
	}
	answer := view.TierObjects{Topic: topic.Name, TopicID: topic.ID.String(), Entries: []view.TierEntry{}}
	for i := range topic.Partitions {
		tp := kafka.TopicIDPartition{ID: topic.ID, Partition: int32(i)}
		if topic.Partitions[i].Tier == nil {
			continue
		}
		for entry, err := range s.options.Segments(r.Context(), tp) {
			if err != nil {
				s.fail(w, http.StatusInternalServerError, fmt.Errorf("list the objects of %s-%d: %w", topic.Name, i, err))
				return
			}
			answer.Entries = append(answer.Entries, view.TierEntry{
				Topic: topic.Name, Partition: tp.Partition,
				BaseOffset: entry.BaseOffset, EndOffset: entry.EndOffset,
				LeaderEpoch: int32(entry.LeaderEpoch), UploadID: entry.UploadID.Hex(),
				Key: s.options.ObjectKey(tp, entry), Bytes: entry.ObjectBytes, MaxTimestamp: entry.MaxTimestamp,
			})
		}
	}
	s.write(w, http.StatusOK, answer)
}
