package survey

import (
	"context"
	"log/slog"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/admin/metrics"
	"github.com/firnlog/firn/broker/replica"
	"github.com/firnlog/firn/broker/storage"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/rpc"
	"github.com/firnlog/firn/metastore/image"
)

const (
	// askTimeout is how long an API request waits for an unresponsive broker.
	askTimeout = 3 * time.Second
	// scrapeTimeout is how long a metrics scrape waits for an unresponsive broker. It is short, so that the remaining
	// metrics still arrive when a broker is down.
	scrapeTimeout = time.Second
	// offsetsVersion is the version of the ListOffsets request.
	offsetsVersion = 9
)

// Peers sends Kafka requests to other brokers. peers.Client implements it.
type Peers interface {
	Send(ctx context.Context, broker kafka.BrokerID, request kmsg.Request) (kmsg.Response, error)
}

// Leaders gets the offsets and sizes of partitions from the brokers that lead them.
type Leaders struct {
	Logger *slog.Logger
	NodeID kafka.BrokerID
	Image  func() *image.Image
	Peers  Peers
	// Brokers is the transport for leaderLogsRPC. Local returns this broker's log for a partition.
	Brokers rpc.Brokers
	Local   func(tp kafka.TopicPartition) (*storage.Log, error)
}

// LogStates are the states of logs, by partition.
type LogStates = map[kafka.TopicPartition]replica.LogState

// Logs returns the log states of the partitions that other brokers lead. It omits those whose leader does not respond.
func (l *Leaders) Logs(ctx context.Context, partitions []kafka.TopicPartition) LogStates {
	return l.askAll(ctx, partitions, l.askLogs)
}

// Bounds implements metrics.Leaders.
func (l *Leaders) Bounds(partitions []kafka.TopicPartition) map[kafka.TopicPartition]metrics.Bounds {
	ctx, cancel := context.WithTimeout(context.Background(), scrapeTimeout)
	defer cancel()
	bounds := map[kafka.TopicPartition]metrics.Bounds{}
	for tp, log := range l.askAll(ctx, partitions, l.askBounds) {
		if log.LogStartOffset >= 0 && log.HighWatermark >= 0 {
			bounds[tp] = metrics.Bounds{Start: log.LogStartOffset, HighWatermark: log.HighWatermark}
		}
	}
	return bounds
}

// Elsewhere implements metrics.Leaders.
func (l *Leaders) Elsewhere(tp kafka.TopicPartition) bool {
	topic, found := l.Image().Topic(tp.Topic)
	return found && int(tp.Partition) < len(topic.Partitions) && topic.Partitions[tp.Partition].Leader != l.NodeID
}

// askAll calls ask concurrently for each other broker that leads some of the partitions.
func (l *Leaders) askAll(ctx context.Context, partitions []kafka.TopicPartition,
	ask func(context.Context, kafka.BrokerID, []kafka.TopicPartition) (LogStates, error),
) LogStates {
	led := map[kafka.BrokerID][]kafka.TopicPartition{}
	img := l.Image()
	for _, tp := range partitions {
		topic, found := img.Topic(tp.Topic)
		if !found || int(tp.Partition) >= len(topic.Partitions) {
			continue
		}
		if leader := topic.Partitions[tp.Partition].Leader; leader != l.NodeID && leader != kafka.NoBroker {
			led[leader] = append(led[leader], tp)
		}
	}
	if len(led) == 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	var (
		asking sync.WaitGroup
		mu     sync.Mutex // guards the map below
		all    = LogStates{}
	)
	for leader, partitions := range led {
		asking.Go(func() {
			logs, err := ask(ctx, leader, partitions)
			if err != nil {
				l.Logger.Warn("failed to get log offsets and sizes from leader", "broker", leader, "err", err)
				return
			}
			mu.Lock()
			defer mu.Unlock()
			for tp, log := range logs {
				all[tp] = log
			}
		})
	}
	asking.Wait()
	return all
}

// askBounds gets only the log start offsets and high watermarks from one leader. It uses ListOffsets, which does not
// return a new leader's high watermark while that may be too low.
func (l *Leaders) askBounds(ctx context.Context, leader kafka.BrokerID, partitions []kafka.TopicPartition) (
	LogStates, error,
) {
	logs := LogStates{}
	for _, tp := range partitions {
		logs[tp] = replica.UnknownLogState()
	}
	for _, timestamp := range []int64{replica.TimestampEarliest, replica.TimestampLatest} {
		response, err := l.Peers.Send(ctx, leader, offsetsRequest(partitions, timestamp))
		if err != nil {
			return nil, err
		}
		for _, topic := range response.(*kmsg.ListOffsetsResponse).Topics {
			for _, answer := range topic.Partitions {
				tp := kafka.TopicPartition{Topic: topic.Topic, Partition: answer.Partition}
				log, asked := logs[tp]
				if !asked || answer.ErrorCode != 0 {
					continue
				}
				if timestamp == replica.TimestampEarliest {
					log.LogStartOffset = answer.Offset
				} else {
					log.HighWatermark = answer.Offset
				}
				logs[tp] = log
			}
		}
	}
	return logs, nil
}

// leaderLogsRPC takes partition numbers by topic, and returns the log state of each of these partitions that the broker
// leads.
const leaderLogsRPC = rpc.Method[map[string][]int32, map[string]map[int32]leaderLog](rpc.LeaderLogs)

// leaderLog is the encoding of a replica.LogState in leaderLogsRPC.
type leaderLog struct {
	LogStartOffset      int64 `json:"Start"`
	LocalLogStartOffset int64 `json:"LocalStart"`
	HighWatermark       int64 `json:"HighWatermark"`
	LastStableOffset    int64 `json:"LastStableOffset"`
	LogEndOffset        int64 `json:"End"`
	Bytes               int64 `json:"Bytes"`
	UploadLagBytes      int64 `json:"UploadLagBytes"`
}

func (l *Leaders) askLogs(ctx context.Context, leader kafka.BrokerID, partitions []kafka.TopicPartition) (
	LogStates, error,
) {
	told, err := leaderLogsRPC.Call(ctx, l.Brokers, leader, kafka.ByTopic(partitions))
	logs := LogStates{}
	for _, tp := range partitions {
		if log, led := told[tp.Topic][tp.Partition]; led {
			logs[tp] = replica.LogState(log)
		}
	}
	return logs, err
}

// Serve registers the handler of leaderLogsRPC.
func (l *Leaders) Serve() { leaderLogsRPC.Serve(l.Brokers, l.ledLogs) }

func (l *Leaders) ledLogs(_ context.Context, request map[string][]int32) (map[string]map[int32]leaderLog, error) {
	img, response := l.Image(), map[string]map[int32]leaderLog{}
	for topic, numbers := range request {
		response[topic] = map[int32]leaderLog{}
		for _, number := range numbers {
			tp := kafka.TopicPartition{Topic: topic, Partition: number}
			partition, found := img.Partition(tp)
			log, err := l.Local(tp)
			if err != nil || !found || partition.Leader != l.NodeID {
				continue
			}
			remoteEnd := int64(replica.NoUploadLag)
			if partition.Tier != nil {
				remoteEnd = partition.Tier.End
			}
			response[topic][number] = leaderLog(replica.DescribeLog(log, remoteEnd))
		}
	}
	return response, nil
}

func offsetsRequest(partitions []kafka.TopicPartition, timestamp int64) *kmsg.ListOffsetsRequest {
	request := kmsg.NewPtrListOffsetsRequest()
	request.SetVersion(offsetsVersion)
	for topic, numbers := range kafka.ByTopic(partitions) {
		asked := kmsg.NewListOffsetsRequestTopic()
		asked.Topic = topic
		for _, number := range numbers {
			partition := kmsg.NewListOffsetsRequestTopicPartition()
			partition.Partition, partition.Timestamp = number, timestamp
			asked.Partitions = append(asked.Partitions, partition)
		}
		request.Topics = append(request.Topics, asked)
	}
	return request
}
