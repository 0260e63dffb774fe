package upgrade

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/firnlog/firn/broker/record"
	"github.com/firnlog/firn/internal/kafka"
)

// What is in each archive. It follows from these constants, so that nothing else need be kept beside it.
const (
	plainTopic   = "plain"   // on disk only; a batch of each codec
	historyTopic = "history" // a segment for each record, in the bucket but for the last; more than a manifest's head holds
	latestTopic  = "latest"  // compacted, with a segment for each round, and in the bucket but for the last
	ledgerTopic  = "ledger"  // transactions: committed, aborted, committed, and one that is open

	historyRecords  = 150
	segmentStep     = 2 * time.Second // from segment to segment, of the records' own time; segment.ms is half of it
	latestKeys      = 10
	latestRounds    = 8
	groupID         = "readers"
	committedOffset = 42
	retriedValue    = "sent twice"
)

// historyBegins is when the first record of the history says that it happened.
var historyBegins = time.Date(2013, 1, 1, 0, 0, 0, 0, time.UTC)

var codecs = []kgo.CompressionCodec{
	kgo.NoCompression(), kgo.GzipCompression(), kgo.SnappyCompression(), kgo.Lz4Compression(), kgo.ZstdCompression(),
}

func settingsOf(topic string) map[string]*string {
	settings := map[string]*string{"retention.ms": new("-1"), "segment.ms": new("1000")}
	switch topic {
	case historyTopic:
		settings["remote.storage.enable"], settings["local.retention.ms"] = new("true"), new("1000")
	case latestTopic:
		settings["remote.storage.enable"], settings["cleanup.policy"] = new("true"), new("compact")
	case plainTopic:
		settings["segment.ms"], settings["max.message.bytes"] = new("604800000"), new("123456")
	}
	return settings
}

// recordsOf are those that readers of committed records get, whatever was done besides.
func recordsOf(topic string) []string {
	var values []string
	switch topic {
	case plainTopic:
		for i := range codecs {
			values = append(values, fmt.Sprintf("%d.0", i), fmt.Sprintf("%d.1", i))
		}
		values = append(values, retriedValue)
	case historyTopic:
		for i := range historyRecords {
			values = append(values, fmt.Sprintf("event %d", i))
		}
	case latestTopic:
		for round := range latestRounds {
			for key := range latestKeys {
				values = append(values, fmt.Sprintf("%d of round %d", key, round))
			}
		}
	case ledgerTopic:
		values = []string{"a", "b", "e", "f"}
	}
	return values
}

// fill writes the content. It leaves a transaction open.
func fill(ctx context.Context, broker string) error {
	client, err := kgo.NewClient(kgo.SeedBrokers(broker), kgo.ProducerLinger(0))
	if err != nil {
		return err
	}
	defer client.Close()
	admin := kadm.NewClient(client)
	for _, topic := range []string{plainTopic, historyTopic, latestTopic, ledgerTopic} {
		if _, err := admin.CreateTopic(ctx, 1, -1, settingsOf(topic), topic); err != nil {
			return fmt.Errorf("create %s: %w", topic, err)
		}
	}
	if err := fillPlain(ctx, broker); err != nil {
		return err
	}
	if _, err := sendRetried(ctx, broker); err != nil {
		return err
	}
	for topic, ofSegment := range map[string]int{historyTopic: 1, latestTopic: latestKeys} {
		for i, value := range recordsOf(topic) {
			key, _, _ := strings.Cut(value, " ")
			at := historyBegins.Add(time.Duration(i/ofSegment) * segmentStep)
			record := &kgo.Record{Topic: topic, Key: []byte(key), Value: []byte(value), Timestamp: at}
			if err := client.ProduceSync(ctx, record).FirstErr(); err != nil {
				return err
			}
		}
	}
	var offsets kadm.Offsets
	offsets.Add(kadm.Offset{Topic: historyTopic, At: committedOffset, LeaderEpoch: -1, Metadata: "a note"})
	if err := admin.CommitAllOffsets(ctx, groupID, offsets); err != nil {
		return err
	}
	_, err = admin.AlterBrokerConfigs(ctx, []kadm.AlterConfig{{Name: "log.retention.bytes", Value: new("987654321")}})
	return errors.Join(err, fillLedger(ctx, broker))
}

func fillPlain(ctx context.Context, broker string) error {
	for i, codec := range codecs {
		client, err := kgo.NewClient(kgo.SeedBrokers(broker), kgo.ProducerBatchCompression(codec),
			kgo.ProducerLinger(100*time.Millisecond), kgo.DefaultProduceTopic(plainTopic))
		if err != nil {
			return err
		}
		err = client.ProduceSync(ctx,
			&kgo.Record{Value: fmt.Appendf(nil, "%d.0", i), Headers: []kgo.RecordHeader{{Key: "h", Value: []byte("v")}}},
			&kgo.Record{Value: fmt.Appendf(nil, "%d.1", i), Key: []byte("k")}).FirstErr()
		client.Close()
		if err != nil {
			return err
		}
	}
	return nil
}

// fillLedger has its transactions commit, abort, commit; what comes then is left open.
func fillLedger(ctx context.Context, broker string) error {
	client, err := kgo.NewClient(kgo.SeedBrokers(broker), kgo.TransactionalID("book-keeper"),
		kgo.DefaultProduceTopic(ledgerTopic), kgo.ProducerLinger(0))
	if err != nil {
		return err
	}
	for _, t := range []struct {
		values string
		commit kgo.TransactionEndTry
	}{{"ab", kgo.TryCommit}, {"cd", kgo.TryAbort}, {"ef", kgo.TryCommit}, {"gh", false}} {
		if err := client.BeginTransaction(); err != nil {
			return err
		}
		for _, value := range strings.Split(t.values, "") {
			if err := client.ProduceSync(ctx, kgo.StringRecord(value)).FirstErr(); err != nil {
				return err
			}
		}
		if t.values == "gh" {
			return nil // the client is not closed either: that would abort
		}
		if err := client.EndTransaction(ctx, t.commit); err != nil {
			return err
		}
	}
	return nil
}

// retriedProducer has an id that no broker has given out: any broker takes it.
const retriedProducer = 1 << 40

// sendRetried sends the batch of an idempotent producer that hears no answer and sends it again, perhaps to the next
// release, and returns its offset.
func sendRetried(ctx context.Context, broker string) (int64, error) {
	return sendFirstBatch(ctx, broker, plainTopic, retriedProducer)
}

// sendFirstBatch sends retriedValue as the first batch of a producer, and returns its offset.
func sendFirstBatch(ctx context.Context, broker, name string, producerID int64) (int64, error) {
	// Produce requests of later versions name topics by their ids.
	client, err := kgo.NewClient(kgo.SeedBrokers(broker), kgo.MaxVersions(kversion.V3_0_0()))
	if err != nil {
		return 0, err
	}
	defer client.Close()
	options := record.PlainProducer()
	options.ProducerID, options.ProducerEpoch, options.BaseSequence = producerID, 0, 0
	builder := record.NewBuilder(options)
	builder.Append(historyBegins.UnixMilli(), nil, []byte(retriedValue))
	request := kmsg.NewPtrProduceRequest()
	request.Acks, request.TimeoutMillis = -1, 10_000
	topic, partition := kmsg.NewProduceRequestTopic(), kmsg.NewProduceRequestTopicPartition()
	topic.Topic, partition.Records = name, builder.Build()
	topic.Partitions = append(topic.Partitions, partition)
	request.Topics = append(request.Topics, topic)
	topics, err := kadm.NewClient(client).ListTopics(ctx, name)
	if err != nil {
		return 0, err
	}
	answer, err := request.RequestWith(ctx, client.Broker(int(topics[name].Partitions[0].Leader)))
	if err != nil {
		return 0, err
	}
	stored := answer.Topics[0].Partitions[0]
	if stored.ErrorCode != 0 {
		return 0, kafka.Errno(stored.ErrorCode)
	}
	return stored.BaseOffset, nil
}
