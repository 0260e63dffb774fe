package replay

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/cmd/firn/cli"
	"github.com/firnlog/firn/cmd/firn/importer"
	"github.com/firnlog/firn/cmd/firn/topic"
	"github.com/firnlog/firn/internal/human"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/records"
	"github.com/firnlog/firn/internal/schema"
)

// maxTimestampMs is the latest timestamp that a replay can preserve, in the year 2262. kgo converts timestamps to int64
// nanoseconds, which overflow beyond it.
const maxTimestampMs = records.Unlimited / int64(time.Millisecond)

// findTarget sets j.target, creating the topic if it is missing and --create is set. A dry run leaves j.target nil
// instead of creating the topic. It fails if the target is the source topic itself.
func (j *job) findTarget() error {
	client, err := j.brokers.Connect(j.source.Ctx)
	if err != nil {
		return fmt.Errorf("connect to the target (--to-brokers, --to-command-config): %w", err)
	}
	defer client.Close()
	options := importer.TargetOptions{Brokers: j.brokers, Topic: j.to, Sending: j.sending, Force: j.force}
	if j.target, err = importer.FindTarget(client, options); errors.Is(err, kerr.UnknownTopicOrPartition) {
		switch {
		case !j.create:
			return fmt.Errorf("there is no topic %s: --create creates it, with settings that keep old records", j.to)
		case j.dryRun:
			j.note("topic " + j.to + " would be created, so its settings are not checked")
			return nil
		}
		if err := j.createTarget(client); err != nil && !errors.Is(err, kerr.TopicAlreadyExists) {
			return err
		}
		options.Await = true
		j.target, err = importer.FindTarget(client, options)
	}
	if err == nil && !j.newTimestamps {
		j.expiryNotes = j.target.ExpiryNotes(options.Await)
	}
	if err != nil || j.to != j.source.Topic || kafka.TopicID(j.target.ID) != j.source.TopicID {
		return err
	}
	cluster, err := client.Admin.BrokerMetadata(client.Ctx) // compare cluster ids: a restore keeps the topic ids
	if id, _ := kafka.ParseUUID(cluster.Cluster); err == nil && id == j.source.ClusterID {
		return fmt.Errorf("topic %s is the source itself: use another --to, or --to-brokers for another cluster", j.to)
	}
	return err
}

func (j *job) createTarget(client *cli.Session) error {
	if err := j.checkScratchDir(); err != nil {
		return err
	}
	var maxBytes int32
	if source := j.source.Client; source != nil && j.configs["max.message.bytes"] == "" {
		limit, err := records.NewTopicLimits(0).Of(source.Ctx, source.Admin, j.source.Topic)
		if err != nil {
			return err
		}
		maxBytes = limit.MaxBytes
	}
	configs := records.HistoryConfigs(!j.newTimestamps, maxBytes, j.configs)
	notes, err := topic.Create(client, j.to, int32(j.source.Partitions), j.replicas, configs)
	if err != nil {
		return err
	}
	j.note(fmt.Sprintf("created topic %s with retention.ms=%s", j.to, configs["retention.ms"]))
	for _, note := range notes {
		j.note(note)
	}
	return nil
}

// checkPartitions fails if the source and target differ in partition count, because keys would then land in different
// partitions than the target's producers choose. --repartition skips the check, as does --keep-partitions if the target
// has every planned partition.
func (j *job) checkPartitions() error {
	if j.target == nil || j.repartition || int(j.target.Partitions) == j.source.Partitions {
		return nil
	}
	differs := fmt.Sprintf("topic %s has %s, and the source has %d: --repartition partitions the records by key", j.to,
		human.Count(int(j.target.Partitions), "partition"), j.source.Partitions)
	lacked := func(s span) bool { return s.first < s.end && s.partition >= j.target.Partitions }
	switch {
	case slices.ContainsFunc(j.plan.Spans, lacked):
		return errors.New(differs)
	case !j.keepPartitions:
		return errors.New(differs + ", and --keep-partitions keeps their partition numbers")
	}
	return nil
}

// needsPreview reports whether the records must be read and checked before the first write, because the target's
// compaction, retention, timestamp limits or schemas might not suit them.
func (j *job) needsPreview() bool {
	t, oldest := j.target, j.plan.Window.Since
	if oldest.IsZero() {
		oldest = time.UnixMilli(-maxTimestampMs)
	}
	if j.copier != nil || t.Compacted || t.RetentionBytes != records.Unlimited ||
		!j.newTimestamps && t.CheckTimestamp(j.to, oldest, time.Now()) != nil {
		return true
	}
	if j.ignoreSchemas || !j.cluster.Named() && j.source.Client != nil {
		return false
	}
	source, target, err := j.registries()
	return source != nil || target != nil || err != nil
}

// openRegistry opens a cluster's schema registry for a topic. It returns nil if the cluster has none.
func (j *job) openRegistry(flag *cli.RegistryFlag, session *cli.Session, topic string) (*schema.Registry, error) {
	client, err := flag.Open(j.source.Ctx, session)
	if errors.Is(err, cli.ErrNoRegistry) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	return schema.NewReversible(client.ForTopic(topic)), nil
}

func (j *job) sourceRegistry() (*schema.Registry, error) {
	if j.source.Client == nil && !j.from.Registry.Named() {
		return nil, nil
	}
	return j.openRegistry(j.from.Registry, j.source.Client, j.source.Topic)
}

func (j *job) registries() (source, target *schema.Registry, err error) {
	if source, err = j.sourceRegistry(); err == nil {
		target, err = j.openRegistry(j.registry, nil, j.to)
	}
	return source, target, err
}

func (j *job) compareSchemas() schema.Comparison {
	return schema.Comparison{Note: j.note, Open: func() (source, target *schema.Registry, err error) {
		if source, target, err = j.registries(); err == nil && source == nil && target == nil && j.cluster.Named() {
			j.note("records appear to have schema ids, which are not checked without --registry and --to-registry")
		}
		return source, target, err
	}}
}

// checkChunk fails if the target would reject a record of the chunk, delete it or replace its timestamp, or if the
// record's schema id does not match the target's registry.
func (j *job) checkChunk(c *chunk) error {
	now := time.Now()
	for i := range c.records {
		if err := j.checkRecord(&c.records[i], now); err != nil {
			return fmt.Errorf("offset %d of partition %d: %w", c.records[i].Offset, c.records[i].Partition, err)
		}
	}
	return nil
}

func (j *job) checkRecord(record *kgo.Record, now time.Time) error {
	if err := j.checkSchemas(j.route(), record); err != nil {
		return err
	}
	switch ms := record.Timestamp.UnixMilli(); {
	case !j.newTimestamps && (ms > maxTimestampMs || ms < -maxTimestampMs):
		return fmt.Errorf("its timestamp %d is outside the years 1678 to 2262: use --new-timestamps", ms)
	case j.target == nil:
		return nil
	case j.target.Compacted && record.Key == nil:
		return fmt.Errorf("it has no key, and topic %s is compacted: --filter-key '^' selects the records with a key", j.to)
	case !j.newTimestamps:
		if err := j.target.CheckTimestamp(j.to, record.Timestamp, now); err != nil {
			if j.target.CheckAge(j.to, record.Timestamp, now) != nil {
				return fmt.Errorf("%w, or use --new-timestamps or --force", err)
			}
			return fmt.Errorf("%w, or use --new-timestamps", err)
		}
	}
	return j.target.CheckBatch(record)
}

// address sets the target topic, partition and timestamp of a chunk's records. With --repartition, the keyless records
// of a source partition all go to one target partition, and so keep their order.
func (j *job) address(c *chunk) {
	if j.byKey == nil {
		j.byKey = kgo.StickyKeyPartitioner(nil).ForTopic(j.to)
	}
	for i := range c.records {
		record := &c.records[i]
		if record.Topic = j.to; j.newTimestamps {
			record.Timestamp = time.Time{}
		}
		switch {
		case j.plan.Repartition == 0:
		case record.Key == nil:
			record.Partition %= j.plan.Repartition
		default:
			record.Partition = int32(j.byKey.Partition(record, int(j.plan.Repartition)))
		}
	}
}

// preview reads and checks the records of a new plan without writing them.
func (j *job) preview() (count, bytes int64, err error) {
	defer j.plan.rewind()
	s, sizes := j.newScan(nil), map[int32]int64{}
	err = s.Run(func(c *chunk) error {
		defer s.release(c)
		count, bytes, j.plan.Spans[c.span].next = count+int64(len(c.records)), bytes+c.size, c.next
		if err := j.checkChunk(c); err != nil || j.target == nil || j.target.RetentionBytes == records.Unlimited {
			return err
		}
		j.address(c)
		for i := range c.records {
			record := &c.records[i]
			sizes[record.Partition] += records.StoredSize(record)
			if err := j.target.CheckSize(j.to, sizes[record.Partition], 1); err != nil {
				return fmt.Errorf("%w, or use --force", err)
			}
		}
		return nil
	}, func() error {
		j.showProgress("checked", count, bytes, func() time.Duration { return 0 })
		_ = j.source.Pin.Renew(j.source.Ctx) // without the pin, the records come from the brokers
		return nil
	})
	return count, bytes, err
}
