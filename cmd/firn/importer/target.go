package importer

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/cmd/firn/cli"
	"github.com/firnlog/firn/cmd/firn/topic"
	"github.com/firnlog/firn/internal/human"
	"github.com/firnlog/firn/internal/query/records"
	"github.com/firnlog/firn/internal/retry"
)

const (
	dayMs = 24 * 60 * 60 * 1000
	// recordOverhead and headerOverhead are the maximum encoding overhead of a record in its own batch, and of a
	// header.
	recordOverhead = records.BatchOverhead + 24
	headerOverhead = 8
	// defaultMaxMessageBytes is Kafka's default of max.message.bytes.
	defaultMaxMessageBytes = 1048588
)

// target is the destination topic, with the settings that could reject or delete records.
type target struct {
	name       string
	id         kadm.TopicID
	partitions int32
	batchBytes int32
	maxBytes   int32 // max.message.bytes
	records.TopicRules
	expiry expiry

	restoredEpochs map[int32]int32 // by partition, the current leader epoch if it is high enough to indicate a restore
}

// findTopic describes the topic if it exists.
func (j *job) findTopic(client *cli.Session) (exists bool, err error) {
	switch err = j.describeTopic(client); {
	case !errors.Is(err, kerr.UnknownTopicOrPartition):
		return err == nil, err
	case !j.create:
		return false, fmt.Errorf("there is no topic %s: --create creates it, with settings that keep old records",
			j.topic.name)
	}
	return false, nil
}

// createTopic creates and describes the topic. A dry run only asks the cluster which settings it would have.
func (j *job) createTopic(client *cli.Session, found survey) error {
	configs := records.HistoryConfigs(!found.oldest.IsZero(), 0, j.configs)
	partitions := j.partitions
	if partitions == -1 && found.partition != records.AnyPartition {
		partitions = found.partition + 1
	}
	if j.dryRun {
		return j.validateTopic(client, partitions, configs)
	}
	if notes, err := topic.Create(client, j.topic.name, partitions, j.replicas, configs); err == nil {
		j.note(fmt.Sprintf("created topic %s with retention.ms=%s", j.topic.name, configs["retention.ms"]))
		for _, note := range notes {
			j.note(note)
		}
	} else if !errors.Is(err, kerr.TopicAlreadyExists) {
		return err
	}
	return retry.Do(client.Ctx, untilReady(j.sending.Timeout), func() error { return j.describeTopic(client) })
}

func (j *job) validateTopic(client *cli.Session, partitions int32, configs map[string]string) error {
	t, given := &j.topic, map[string]*string{}
	for key, value := range configs {
		given[key] = &value
	}
	responses, err := client.Admin.ValidateCreateTopics(client.Ctx, partitions, j.replicas, given, t.name)
	response, missing := responses.On(t.name, nil)
	if err = cmp.Or(err, missing, cli.KafkaError(response.Err, response.ErrMessage)); err != nil {
		return fmt.Errorf("topic %s cannot be created: %w", t.name, err)
	}
	j.note(fmt.Sprintf("would create topic %s with retention.ms=%s", t.name, configs["retention.ms"]))
	settings := slices.Collect(maps.Values(response.Configs))
	for key, value := range given { // an old broker returns none
		if _, returned := response.Configs[key]; !returned {
			settings = append(settings, kadm.Config{Key: key, Value: value})
		}
	}
	t.partitions = max(response.NumPartitions, partitions, 1)
	j.adoptSettings(client, settings, int32(cmp.Or(numberIn(settings, "max.message.bytes"), defaultMaxMessageBytes)))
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

	described, err := client.Admin.DescribeTopicConfigs(client.Ctx, t.name)
	resource, missing := described.On(t.name, nil)
	if err = cmp.Or(err, missing, resource.Err); err != nil && !j.force {
		return fmt.Errorf("read the retention of topic %s (--force skips this check): %w", t.name, cli.BrokerFailure(err))
	}
	j.adoptSettings(client, resource.Configs, limit.MaxBytes)
	return nil
}

func (j *job) adoptSettings(client *cli.Session, settings []kadm.Config, maxMessageBytes int32) {
	t := &j.topic
	t.maxBytes = maxMessageBytes
	t.batchBytes = min(cmp.Or(int32(j.sending.BatchBytes), maxMessageBytes), maxMessageBytes, bufferBytes)
	t.TopicRules = records.RulesOf(settings)
	t.expiry = expiryOf(client, settings, t.TopicRules)
	if j.force {
		t.RetentionMs, t.RetentionBytes, t.AppendTime = records.Unlimited, records.Unlimited, false
	}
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
	size := records.Size(record)
	needed := size + int64(recordOverhead+headerOverhead*len(record.Headers))
	if needed <= int64(t.batchBytes) {
		return nil
	}
	advice := "increase --batch-size"
	if needed > bufferBytes {
		advice = "this command sends no record above " + human.Bytes(bufferBytes)
	} else if needed > int64(t.maxBytes) {
		advice = fmt.Sprintf("this command applies max.message.bytes before compression, so run `firn topic alter %s -c "+
			"max.message.bytes=%d`", t.name, (needed>>20+1)<<20)
	}
	return fmt.Errorf("its %d bytes do not fit into a batch of %d: %s", size, t.batchBytes, advice)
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
