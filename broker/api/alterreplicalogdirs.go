package api

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/broker/auth/audit"
	"github.com/firnlog/firn/broker/wire"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/settings"
)

// longestMovedName is the longest partition name that Kafka can move. With an id and a suffix appended, it must fit a
// file name of 255 bytes (KAFKA-4893).
const longestMovedName = 255 - len(".0123456789abcdef0123456789abcdef-future")

// alterReplicaLogDirs serves AlterReplicaLogDirs v1–v2 (KIP-113). It responds once the moves are accepted;
// DescribeLogDirs shows their progress. If a partition is listed twice, the last entry wins.
func (h *Handlers) alterReplicaLogDirs(req *wire.Request, request *kmsg.AlterReplicaLogDirsRequest) wire.Reply {
	destinations := map[kafka.TopicPartition]string{}
	for _, dir := range request.Dirs {
		for _, topic := range dir.Topics {
			for _, partition := range topic.Partitions {
				destinations[kafka.TopicPartition{Topic: topic.Topic, Partition: partition}] = dir.Dir
			}
		}
	}
	who := whoOf(req.Conn)
	return later(req, func(context.Context) kmsg.Response { return h.moveAll(who, destinations) })
}

// moveAll asks for each partition to be moved to its destination log directory, and returns the response. It blocks on
// disk I/O, because each move is recorded durably.
func (h *Handlers) moveAll(who audit.Who, destinations map[kafka.TopicPartition]string) kmsg.Response {
	directories := h.options.LogDirectories()
	resp := kmsg.NewPtrAlterReplicaLogDirsResponse()
	for _, tp := range slices.SortedFunc(maps.Keys(destinations), kafka.TopicPartition.Compare) {
		if len(resp.Topics) == 0 || resp.Topics[len(resp.Topics)-1].Topic != tp.Topic {
			topic := kmsg.NewAlterReplicaLogDirsResponseTopic()
			topic.Topic = tp.Topic
			resp.Topics = append(resp.Topics, topic)
		}
		result := kmsg.NewAlterReplicaLogDirsResponseTopicPartition()
		result.Partition = tp.Partition
		err := h.move(tp, destinations[tp], directories)
		h.auditChange(who, err, "log directory set",
			"topic", tp.Topic, "partition", tp.Partition, "directory", destinations[tp])
		result.ErrorCode = int16(kafka.CodeOf(err))
		last := &resp.Topics[len(resp.Topics)-1]
		last.Partitions = append(last.Partitions, result)
	}
	return resp
}

// move requests the move of a replica to a log directory.
func (h *Handlers) move(tp kafka.TopicPartition, path string, directories []LogDirectory) error {
	if len(tp.String()) > longestMovedName {
		return fmt.Errorf("the name of %s is too long to move it: %w", tp, kafka.InvalidTopic)
	}
	at := slices.IndexFunc(directories, func(dir LogDirectory) bool { return dir.Path == path })
	if at < 0 {
		return fmt.Errorf("%s is not in log.dirs: %w", path, kafka.LogDirNotFound)
	}
	if err := directories[at].Err; err != nil {
		return fmt.Errorf("%s is offline: %w: %w", path, kafka.KafkaStorageError, err)
	}
	cordoned, _ := h.options.Layers(h.options.Metadata.Image()).Lookup(settings.CordonedLogDirs)
	if settings.IsCordoned(settings.ParseList(cordoned), path) && !h.isIn(tp, directories[at].ID) {
		return fmt.Errorf("%s is cordoned: %w", path, kafka.InvalidReplicaAssignment)
	}
	return h.options.Replicas.MoveTo(tp, directories[at].ID)
}

// isIn reports whether this broker's replica of tp is currently in the given log directory.
func (h *Handlers) isIn(tp kafka.TopicPartition, directory kafka.UUID) bool {
	p, err := h.options.Replicas.Partition(tp)
	if err != nil {
		return false
	}
	log, err := p.Log()
	return err == nil && log.DirectoryID() == directory
}

// checkCordoned rejects a value of cordoned.log.dirs that names a path which is not one of this broker's log
// directories.
func (h *Handlers) checkCordoned(value string) error {
	var paths []string
	for _, dir := range h.options.LogDirectories() {
		paths = append(paths, dir.Path)
	}
	if err := settings.CheckCordoned(settings.ParseList(value), paths); err != nil {
		return fmt.Errorf("%w: %w", err, kafka.InvalidRequest)
	}
	return nil
}
