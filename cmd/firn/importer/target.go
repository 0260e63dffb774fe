package importer

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/cmd/firn/cli"
	"github.com/firnlog/firn/cmd/firn/topic"
	"github.com/firnlog/firn/internal/records"
	"github.com/firnlog/firn/internal/retry"
)

const (
	dayMs = 24 * 60 * 60 * 1000
	// recordOverhead and headerOverhead are the maximum encoding overhead of a record in its own batch, and of a
	// header.
	recordOverhead = records.BatchOverhead + 24
	headerOverhead = 8
)

// target is the destination topic, with the settings that could reject or delete records.
type target struct {
	name       string
	id         kadm.TopicID
	partitions int32
	batchBytes int32
	records.TopicRules

	restoredEpochs map[int32]int32 // by partition, the current leader epoch if it is high enough to indicate a restore
}

// prepareTopic finds or creates the topic, and checks its settings against the first rows.
func (j *job) prepareTopic(ctx context.Context, found survey) error {
	client, err := j.brokers.Connect(ctx)
	if err != nil {
		return err
	}
	defer client.Close()
	err = j.describeTopic(client)
	if errors.Is(err, kerr.UnknownTopicOrPartition) {
		if !j.create {
			return fmt.Errorf("there is no topic %s: --create creates it, with settings that keep old records", j.topic.name)
		}
		if err := j.createTopic(client, found); err != nil && !errors.Is(err, kerr.TopicAlreadyExists) {
			return err
		}
		err = retry.Do(client.Ctx, untilReady(j.sending.Timeout), func() error { return j.describeTopic(client) })
	}
	if err != nil {
		return err
	}
	return cmp.Or(j.topic.checkTopic(&kgo.Record{Timestamp: found.oldest, Partition: found.partition}, time.Now()),
		j.topic.rejectSize(found.bytes))
}

// HistoryConfigs returns the topic settings for keeping old records indefinitely, overridden by the settings in chosen.
// ownTimestamps is true if the records carry their original timestamps.
func HistoryConfigs(ownTimestamps bool, chosen map[string]string) map[string]string {
	configs := map[string]string{"retention.ms": "-1", "retention.bytes": "-1"}
	if ownTimestamps {
		// Segments roll by record timestamps. With the default of a week, ten years of data would give 500 small
		// segments.
		configs["segment.ms"], configs["message.timestamp.type"] = cli.Decimal(365*dayMs), "CreateTime"
	}
	maps.Copy(configs, chosen)
	return configs
}

func (j *job) createTopic(client *cli.Session, found survey) error {
	configs := HistoryConfigs(!found.oldest.IsZero(), j.configs)
	partitions := j.partitions
	if partitions == -1 && found.partition != records.AnyPartition {
		partitions = found.partition + 1
	}
	if err := topic.Create(client, j.topic.name, partitions, j.replicas, configs); err != nil {
		return err
	}
	j.note(fmt.Sprintf("created topic %s with retention.ms=%s", j.topic.name, configs["retention.ms"]))
	return nil
}

func (j *job) describeTopic(client *cli.Session) error {
	t := &j.topic
	details, err := records.FindTopics(client.Ctx, client.Admin, []string{t.name})
	if err != nil {
		return err
	}
	limit, err := records.NewTopicLimits(0).Of(client.Ctx, client.Admin, t.name)
	if err != nil {
		return err
	}
	t.id, t.partitions = details[t.name].ID, limit.Partitions
	t.restoredEpochs = restoredEpochs(details[t.name].Partitions)
	t.batchBytes = min(cmp.Or(int32(j.sending.BatchBytes), limit.MaxBytes), limit.MaxBytes, bufferBytes)

	described, err := client.Admin.DescribeTopicConfigs(client.Ctx, t.name)
	resource, missing := described.On(t.name, nil)
	if err = cmp.Or(err, missing, resource.Err); err != nil && !j.force {
		return fmt.Errorf("read the retention of topic %s (--force skips this check): %w", t.name, cli.BrokerFailure(err))
	}
	if t.TopicRules = records.RulesOf(resource.Configs); j.force {
		t.RetentionMs, t.RetentionBytes, t.AppendTime = records.Unlimited, records.Unlimited, false
	}
	return nil
}

// checkTopic returns an error if the record's partition does not exist, or if the topic would overwrite its timestamp
// or treat it as too old. Such an error stops the whole import.
func (t *target) checkTopic(record *kgo.Record, now time.Time) error {
	switch age := now.UnixMilli() - record.Timestamp.UnixMilli(); {
	case record.Partition >= t.partitions:
		return fmt.Errorf("partition %d does not exist: topic %s has %d; add partitions with `firn topic alter`, or "+
			"partition by key with --repartition", record.Partition, t.name, t.partitions)
	case !records.HasTimestamp(record.Timestamp):
	case t.AppendTime:
		return fmt.Errorf("%w, or use --force", t.CheckTimestamp(t.name, record.Timestamp, now))
	case age > t.RetentionMs:
		return fmt.Errorf("topic %s would delete a row of %s immediately, because its retention.ms is %d: run `firn topic "+
			"alter %[1]s -c retention.ms=-1` (%[4]d keeps that row for 30 days), or use --force",
			t.name, timeText(record.Timestamp), t.RetentionMs, (age/dayMs+31)*dayMs)
	case age > t.BeforeMaxMs:
		return t.CheckTimestamp(t.name, record.Timestamp, now)
	}
	return nil
}

// rejectSize returns an error if the topic cannot retain this many bytes, however they are partitioned.
func (t *target) rejectSize(bytes int64) error {
	if err := t.CheckSize(t.name, bytes, int(t.partitions)); err != nil {
		return fmt.Errorf("%w, or use --force", err)
	}
	return nil
}

func (t *target) checkBatch(record *kgo.Record) error {
	if size := records.Size(record); size+int64(recordOverhead+headerOverhead*len(record.Headers)) > int64(t.batchBytes) {
		return fmt.Errorf("its %d bytes do not fit into a batch of %d: increase max.message.bytes or --batch-size",
			size, t.batchBytes)
	}
	return nil
}

// reject returns an error if the record is too large, lacks a key in a compacted topic, or has a timestamp too far in
// the future. The caller sets such a row aside, because sending it would fail the whole transaction.
func (t *target) reject(record *kgo.Record, now time.Time) error {
	switch err := t.checkBatch(record); {
	case err != nil:
		return err
	case t.Compacted && record.Key == nil:
		return errors.New("it has no key, and the topic is compacted: see --key")
	case record.Timestamp.UnixMilli()-now.UnixMilli() > t.AfterMaxMs:
		return fmt.Errorf("its time %s is further ahead than the topic's message.timestamp.after.max.ms allows",
			timeText(record.Timestamp))
	}
	return nil
}
