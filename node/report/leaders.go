package report

import (
	"context"
	"errors"
	"log/slog"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/admin"
	"github.com/firnlog/firn/admin/metrics"
	"github.com/firnlog/firn/broker/replica"
	"github.com/firnlog/firn/broker/storage"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/rpc"
	"github.com/firnlog/firn/metastore/image"
)

const (
	// askTimeout is how long somebody who looks at the tier waits for a broker that does not answer.
	askTimeout = 3 * time.Second
	// scrapeTimeout is the same for a scrape, whose other metrics matter most when a broker is silent.
	scrapeTimeout = time.Second
	// The versions of the requests; all releases that have several brokers serve them.
	offsetsVersion = 9
	logDirsVersion = 1
)

// Peers reaches other brokers (peers.Client).
type Peers interface {
	Send(ctx context.Context, broker kafka.BrokerID, request kmsg.Request) (kmsg.Response, error)
}

// Leaders asks other brokers for the logs that they lead.
type Leaders struct {
	Logger *slog.Logger
	NodeID kafka.BrokerID
	Image  func() *image.Image
	Peers  Peers
	// Brokers asks those that know LogsRPC, and Local finds the logs by which this broker answers it.
	Brokers rpc.Brokers
	Local   func(tp kafka.TopicPartition) (*storage.Log, error)
}

// Logs tells of those of some partitions that other brokers lead. Partitions whose leader does not answer are left out.
func (l *Leaders) Logs(ctx context.Context, partitions []kafka.TopicPartition) map[kafka.TopicPartition]admin.Log {
	return l.askAll(ctx, partitions, true)
}

// Borders implements metrics.Leaders.
func (l *Leaders) Borders(partitions []kafka.TopicPartition) map[kafka.TopicPartition]metrics.Borders {
	ctx, cancel := context.WithTimeout(context.Background(), scrapeTimeout)
	defer cancel()
	borders := map[kafka.TopicPartition]metrics.Borders{}
	for tp, log := range l.askAll(ctx, partitions, false) {
		if log.Start >= 0 && log.HighWatermark >= 0 {
			borders[tp] = metrics.Borders{Start: log.Start, HighWatermark: log.HighWatermark}
		}
	}
	return borders
}

// Elsewhere implements metrics.Leaders.
func (l *Leaders) Elsewhere(tp kafka.TopicPartition) bool {
	topic, found := l.Image().Topic(tp.Topic)
	return found && int(tp.Partition) < len(topic.Partitions) && topic.Partitions[tp.Partition].Leader != l.NodeID
}

// askAll asks the leaders side by side: in detail, or for log start offsets and high watermarks only.
func (l *Leaders) askAll(ctx context.Context, partitions []kafka.TopicPartition, detail bool,
) map[kafka.TopicPartition]admin.Log {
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
		mu     sync.Mutex // guards all
		all    = map[kafka.TopicPartition]admin.Log{}
	)
	for leader, partitions := range led {
		asking.Go(func() {
			logs, err := l.ask(ctx, leader, partitions, detail)
			if err != nil {
				l.Logger.Warn("a broker does not tell of the logs that it leads", "broker", leader, "err", err)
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

// ask asks one broker. One of an older release tells less, by Kafka's own requests.
func (l *Leaders) ask(ctx context.Context, leader kafka.BrokerID, partitions []kafka.TopicPartition, detail bool) (
	map[kafka.TopicPartition]admin.Log, error,
) {
	if detail {
		if logs, err := l.askLogs(ctx, leader, partitions); !errors.Is(err, rpc.ErrUnsupported) {
			return logs, err
		}
	}
	logs := map[kafka.TopicPartition]admin.Log{}
	for _, tp := range partitions {
		logs[tp] = admin.UnknownLog()
	}
	for _, question := range []struct {
		timestamp int64
		isolation replica.Isolation
		field     func(log *admin.Log) *int64
	}{
		{replica.TimestampEarliest, replica.ReadUncommitted, func(log *admin.Log) *int64 { return &log.Start }},
		{replica.TimestampEarliestLocal, replica.ReadUncommitted, func(log *admin.Log) *int64 { return &log.LocalStart }},
		{replica.TimestampLatest, replica.ReadUncommitted, func(log *admin.Log) *int64 { return &log.HighWatermark }},
		{replica.TimestampLatest, replica.ReadCommitted, func(log *admin.Log) *int64 { return &log.LastStableOffset }},
	} {
		if !detail && (question.timestamp == replica.TimestampEarliestLocal || question.isolation == replica.ReadCommitted) {
			continue
		}
		request := offsetsRequest(partitions, question.timestamp, question.isolation)
		response, err := l.Peers.Send(ctx, leader, request)
		if err != nil {
			return nil, err
		}
		for _, topic := range response.(*kmsg.ListOffsetsResponse).Topics {
			for _, answer := range topic.Partitions {
				tp := kafka.TopicPartition{Topic: topic.Topic, Partition: answer.Partition}
				if log, asked := logs[tp]; asked && answer.ErrorCode == 0 {
					*question.field(&log) = answer.Offset
					logs[tp] = log
				}
			}
		}
	}
	if !detail {
		return logs, nil
	}
	return logs, l.sizes(ctx, leader, partitions, logs)
}

// LogsRPC takes partitions by topic, and returns those that the broker leads, by topic and number.
const LogsRPC = rpc.Method[map[string][]int32, map[string]map[int32]admin.Log](rpc.LeaderLogs)

func (l *Leaders) askLogs(ctx context.Context, leader kafka.BrokerID, partitions []kafka.TopicPartition) (
	map[kafka.TopicPartition]admin.Log, error,
) {
	told, err := LogsRPC.Call(ctx, l.Brokers, leader, byTopic(partitions))
	logs := map[kafka.TopicPartition]admin.Log{}
	for _, tp := range partitions {
		if log, led := told[tp.Topic][tp.Partition]; led {
			logs[tp] = log
		}
	}
	return logs, err
}

// AnswerLogs answers LogsRPC.
func (l *Leaders) AnswerLogs(_ context.Context, asked map[string][]int32) (map[string]map[int32]admin.Log, error) {
	img, told := l.Image(), map[string]map[int32]admin.Log{}
	for topic, numbers := range asked {
		told[topic] = map[int32]admin.Log{}
		for _, number := range numbers {
			tp := kafka.TopicPartition{Topic: topic, Partition: number}
			partition, found := img.Partition(tp)
			if log, err := l.Local(tp); err == nil && found && partition.Leader == l.NodeID {
				told[topic][number] = admin.LogOf(log, partition.Tier)
			}
		}
	}
	return told, nil
}

func offsetsRequest(partitions []kafka.TopicPartition, timestamp int64, isolation replica.Isolation,
) *kmsg.ListOffsetsRequest {
	request := kmsg.NewPtrListOffsetsRequest()
	request.SetVersion(offsetsVersion)
	request.IsolationLevel = int8(isolation)
	for topic, numbers := range byTopic(partitions) {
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

func byTopic(partitions []kafka.TopicPartition) map[string][]int32 {
	topics := map[string][]int32{}
	for _, tp := range partitions {
		topics[tp.Topic] = append(topics[tp.Topic], tp.Partition)
	}
	return topics
}

// sizes notes how much the leader has on its disks.
func (l *Leaders) sizes(ctx context.Context, leader kafka.BrokerID, partitions []kafka.TopicPartition,
	logs map[kafka.TopicPartition]admin.Log,
) error {
	request := kmsg.NewPtrDescribeLogDirsRequest()
	request.SetVersion(logDirsVersion)
	for topic, numbers := range byTopic(partitions) {
		request.Topics = append(request.Topics, kmsg.DescribeLogDirsRequestTopic{Topic: topic, Partitions: numbers})
	}
	response, err := l.Peers.Send(ctx, leader, request)
	if err != nil {
		return err
	}
	for _, dir := range response.(*kmsg.DescribeLogDirsResponse).Dirs {
		for _, topic := range dir.Topics {
			for _, answer := range topic.Partitions {
				tp := kafka.TopicPartition{Topic: topic.Topic, Partition: answer.Partition}
				if log, asked := logs[tp]; asked {
					log.Bytes = answer.Size
					logs[tp] = log
				}
			}
		}
	}
	return nil
}
