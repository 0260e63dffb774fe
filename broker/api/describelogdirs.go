package api

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/broker/wire"
	"github.com/firnlog/firn/internal/kafka"
)

// LogDirectory is a log directory as DescribeLogDirs shows it.
type LogDirectory struct {
	ID   kafka.UUID
	Path string
	// Err is the error that took the directory offline, or nil if it is online.
	Err error
	// TotalBytes and UsableBytes describe the directory's volume (KIP-827); −1 if unknown.
	TotalBytes, UsableBytes int64
	// Cordoned is true if no new replicas may be placed in the directory (KIP-1066).
	Cordoned bool
}

// describeLogDirs serves DescribeLogDirs v1–v5, which returns the size of each replica in each log directory. A null
// topic list means all topics.
func (h *Handlers) describeLogDirs(req *wire.Request, request *kmsg.DescribeLogDirsRequest) wire.Reply {
	wanted := map[kafka.TopicPartition]bool{}
	for _, topic := range request.Topics {
		for _, partition := range topic.Partitions {
			wanted[kafka.TopicPartition{Topic: topic.Topic, Partition: partition}] = true
		}
	}
	resp, replicas := kmsg.NewPtrDescribeLogDirsResponse(), h.replicasByDirectory()
	for _, dir := range h.options.LogDirectories() {
		result := kmsg.NewDescribeLogDirsResponseDir()
		result.Dir, result.TotalBytes, result.UsableBytes = dir.Path, dir.TotalBytes, dir.UsableBytes
		result.ErrorCode, result.IsCordoned = int16(kafka.CodeOf(dir.Err)), dir.Cordoned
		if dir.Err == nil {
			result.Topics = sizes(replicas[dir.ID], func(tp kafka.TopicPartition) bool {
				return request.Topics == nil || wanted[tp]
			})
		}
		resp.Dirs = append(resp.Dirs, result)
	}
	return now(req, resp)
}

// replicaInDirectory is a current or future replica in a log directory.
type replicaInDirectory struct {
	topicPartition kafka.TopicPartition
	size, lag      int64
	future         bool
}

// replicasByDirectory lists the current and future replicas by log directory id.
func (h *Handlers) replicasByDirectory() map[kafka.UUID][]replicaInDirectory {
	all := map[kafka.UUID][]replicaInDirectory{}
	arriving := map[kafka.TopicPartition]kafka.UUID{}
	for _, future := range h.options.Replicas.Futures() {
		arriving[future.TopicPartition] = future.Directory
		all[future.Directory] = append(all[future.Directory], replicaInDirectory{
			topicPartition: future.TopicPartition, size: future.Size, lag: future.Lag, future: true,
		})
	}
	for _, p := range h.options.Replicas.Partitions() {
		log, err := p.Log()
		if err != nil {
			continue
		}
		tp, dir := p.TopicPartition(), log.DirectoryID()
		if arriving[tp] == dir { // the move has just completed
			all[dir] = slices.DeleteFunc(all[dir], func(r replicaInDirectory) bool { return r.topicPartition == tp })
		}
		all[dir] = append(all[dir], replicaInDirectory{topicPartition: tp, size: log.Size(), lag: p.OffsetLag()})
	}
	return all
}

// sizes lists the local sizes of the wanted replicas, sorted by topic and partition.
func sizes(
	replicas []replicaInDirectory, wanted func(kafka.TopicPartition) bool,
) []kmsg.DescribeLogDirsResponseDirTopic {
	slices.SortFunc(replicas, func(a, b replicaInDirectory) int { return a.topicPartition.Compare(b.topicPartition) })
	var topics []kmsg.DescribeLogDirsResponseDirTopic
	for _, r := range replicas {
		tp := r.topicPartition
		if !wanted(tp) {
			continue
		}
		if len(topics) == 0 || topics[len(topics)-1].Topic != tp.Topic {
			topic := kmsg.NewDescribeLogDirsResponseDirTopic()
			topic.Topic = tp.Topic
			topics = append(topics, topic)
		}
		size := kmsg.NewDescribeLogDirsResponseDirTopicPartition()
		size.Partition, size.Size, size.OffsetLag, size.IsFuture = tp.Partition, r.size, r.lag, r.future
		last := &topics[len(topics)-1]
		last.Partitions = append(last.Partitions, size)
	}
	return topics
}
