package routes

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"strconv"
	"time"

	"github.com/firnlog/firn/admin/call"
	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/compaction"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/rpc"
	"github.com/firnlog/firn/metastore/image"
)

// Compaction serves the routes that start a topic's compaction and report its progress.
type Compaction struct {
	Cleaner *compaction.Cleaner // this broker's log cleaner
	Brokers rpc.Brokers
	Image   func() *image.Image
}

// Routes returns the routes of view.PathCompaction.
func (c Compaction) Routes() []call.Route {
	const path = view.PathCompaction + "/{topic}"
	return []call.Route{
		{
			Pattern: "GET " + path, Permission: call.ReadTopic, Handler: call.UntimedJSON(c.handle),
			Description: "Returns the log cleaner's progress as a [TopicCompaction].",
		},
		{
			Pattern: "POST " + path, Permission: call.AlterCluster, Handler: call.UntimedJSON(c.handle),
			Description: "Requests a compaction pass over all partitions, or those given by `partition`, and returns a " +
				"[TopicCompaction]. Fails with 503 if a leader is missing or does not respond.",
		},
	}
}

// Serve registers the handler of compactionRPC.
func (c Compaction) Serve() { compactionRPC.Serve(c.Brokers, c.ownReplicas) }

// handle returns the state of a topic's compaction. A POST requests a pass first.
func (c Compaction) handle(r *http.Request, _ *call.Caller) (shown view.TopicCompaction, err error) {
	topic, err := call.FindTopic(c.Image(), r.PathValue("topic"))
	if err != nil {
		return shown, err
	}
	partitions, err := requestedPartitions(r, topic)
	if err == nil && r.Method == http.MethodPost {
		err = c.compact(r.Context(), topic, partitions)
	}
	if err != nil {
		return shown, err
	}
	shown.Topic, shown.TopicID = topic.Name, topic.ID.String()
	shown.Partitions, err = c.status(r.Context(), topic, partitions)
	return shown, err
}

// requestedPartitions returns the partitions that a request names, or all if it names none.
func requestedPartitions(r *http.Request, topic *image.Topic) (partitions []int32, err error) {
	named := map[int64]bool{}
	for _, text := range r.URL.Query()["partition"] {
		partition, err := strconv.ParseInt(text, 10, 32)
		if err != nil || partition < 0 || int(partition) >= len(topic.Partitions) {
			return nil, call.Reject(http.StatusBadRequest, "topic %s has no partition %q", topic.Name, text)
		}
		if !named[partition] {
			named[partition], partitions = true, append(partitions, int32(partition))
		}
	}
	if partitions == nil {
		for i := range topic.Partitions {
			partitions = append(partitions, int32(i))
		}
	}
	return partitions, nil
}

// compactionRPC returns the compaction status of a broker's replicas of a topic or, if the request sets Begin, requests
// a pass over them.
const compactionRPC = rpc.Method[compactionRequest, map[int32]replicaCompaction](rpc.Compaction)

// compactionTimeout is the timeout of compactionRPC. It allows a leader to read manifests from the bucket. A POST makes
// three calls in sequence, which must fit in the command line's request timeout.
const compactionTimeout = 6 * time.Second

// compactionRequest is the request of compactionRPC.
type compactionRequest struct {
	Topic      string
	Partitions []int32
	Begin      bool // request a compaction pass instead of the status
}

// replicaCompaction is a broker's compactionRPC response for one partition.
type replicaCompaction struct {
	Status  view.PartitionCompaction `json:",omitzero"`
	Refusal string                   // why the cleaner does not compact the partition

	silence error // why the broker did not respond
}

// replicaResponses holds the responses by broker and partition.
type replicaResponses map[kafka.BrokerID]map[int32]replicaCompaction

// compact requests a compaction pass on all replicas of the given partitions, and does not wait for it. It checks with
// the leaders first, and requests nothing if one refuses or does not respond. A follower's failure is ignored: it
// cleans its log later.
func (c Compaction) compact(ctx context.Context, topic *image.Topic, partitions []int32) error {
	if err := c.Image().Check(topic.TopicInfo(), image.RemoveRecords); err != nil {
		return call.Reject(http.StatusConflict, "%w", err)
	}
	for _, begin := range []bool{false, true} {
		answers := c.ask(ctx, topic, compactionRequest{Partitions: partitions, Begin: begin})
		for _, partition := range partitions {
			switch told := answers.ofLeader(topic, partition); {
			case told.silence != nil:
				return call.Reject(http.StatusServiceUnavailable, "partition %d of topic %s: %w", partition, topic.Name,
					told.silence)
			case told.Refusal != "":
				return call.Reject(http.StatusConflict, "%s", told.Refusal)
			}
		}
	}
	return nil
}

func (c Compaction) status(ctx context.Context, topic *image.Topic, partitions []int32) (
	[]view.PartitionCompaction, error,
) {
	answers := c.ask(ctx, topic, compactionRequest{Partitions: partitions})
	shown := make([]view.PartitionCompaction, len(partitions))
	for i, partition := range partitions {
		told, all := answers.ofLeader(topic, partition), &shown[i]
		if told.Refusal != "" {
			return nil, call.Reject(http.StatusConflict, "%s", told.Refusal)
		}
		*all = told.Status
		if told.silence != nil {
			*all = view.PartitionCompaction{Partition: partition, Unknown: told.silence.Error(), LastPassAt: -1}
		}
		for _, broker := range topic.Partitions[partition].Replicas {
			one := answers[broker][partition].Status
			all.Waiting, all.Running = all.Waiting || one.Waiting, all.Running || one.Running
			all.SetAside = cmp.Or(all.SetAside, onBroker(broker, one.SetAside))
			all.BrokenOff = cmp.Or(all.BrokenOff, onBroker(broker, one.BrokenOff))
		}
	}
	return shown, nil
}

func onBroker(broker kafka.BrokerID, reason string) string {
	if reason == "" {
		return ""
	}
	return fmt.Sprintf("on broker %d: %s", broker, reason)
}

func (a replicaResponses) ofLeader(topic *image.Topic, partition int32) replicaCompaction {
	leader := topic.Partitions[partition].Leader
	told := a[leader][partition]
	if leader == kafka.NoBroker {
		told.silence = errors.New("it has no leader; run `firn cluster health` to see why")
	}
	return told
}

// ask queries each broker about its replicas of the requested partitions.
func (c Compaction) ask(ctx context.Context, topic *image.Topic, request compactionRequest) replicaResponses {
	held := map[kafka.BrokerID][]int32{}
	for _, partition := range request.Partitions {
		for _, broker := range topic.Partitions[partition].Replicas {
			held[broker] = append(held[broker], partition)
		}
	}
	requests := map[kafka.BrokerID]compactionRequest{}
	for broker, partitions := range held {
		requests[broker] = compactionRequest{Topic: topic.Name, Partitions: partitions, Begin: request.Begin}
	}
	ctx, cancel := context.WithTimeout(ctx, compactionTimeout)
	defer cancel()
	answers := replicaResponses{}
	for _, answer := range compactionRPC.CallEach(ctx, c.Brokers, requests) {
		told, err := answer.Response, answer.Err
		if err != nil {
			told = map[int32]replicaCompaction{}
			for _, partition := range held[answer.Broker] {
				told[partition] = replicaCompaction{silence: err}
			}
		}
		answers[answer.Broker] = told
	}
	return answers
}

// ownReplicas handles compactionRPC.
func (c Compaction) ownReplicas(_ context.Context, request compactionRequest) (map[int32]replicaCompaction, error) {
	answer := map[int32]replicaCompaction{}
	for _, partition := range request.Partitions {
		tp := kafka.TopicPartition{Topic: request.Topic, Partition: partition}
		var told replicaCompaction
		var err error
		if request.Begin {
			err = c.Cleaner.Compact(tp)
		} else {
			told.Status, err = c.ownStatus(tp)
		}
		if err != nil {
			told.Refusal = err.Error()
		}
		answer[partition] = told
	}
	return answer, nil
}

func (c Compaction) ownStatus(tp kafka.TopicPartition) (view.PartitionCompaction, error) {
	status, err := c.Cleaner.Status(tp)
	if err != nil {
		return view.PartitionCompaction{}, err
	}
	shown := view.PartitionCompaction{
		Partition: tp.Partition, Waiting: status.Waiting, Running: status.Running,
		Passes: status.Passes, LastPassAt: status.LastPassAt,
		DirtyRatio: status.DirtyRatio, DirtyBytes: status.DirtyBytes,
		StartOffset: status.Stats.StartOffset, EndOffset: status.Stats.EndOffset, TargetOffset: status.Stats.TargetOffset,
		BytesToRead: status.Stats.BytesToRead, BytesRead: status.Stats.MapBytesRead + status.Stats.BytesRead,
		BytesWritten: status.Stats.BytesWritten,
		RecordsRead:  status.Stats.RecordsRead, RecordsKept: status.Stats.RecordsKept,
	}
	if status.Failure != nil {
		shown.SetAside = status.Failure.Error()
	}
	if status.BrokenOff != nil {
		shown.BrokenOff = status.BrokenOff.Error()
	}
	return shown, nil
}
