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
	"github.com/firnlog/firn/cmd/firn/scan"
	"github.com/firnlog/firn/cmd/firn/topic"
	"github.com/firnlog/firn/internal/human"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/query/records"
	"github.com/firnlog/firn/internal/schema"
)

// findTarget sets r.target, creating the topic if it is missing and --create is set. A dry run leaves r.target nil
// instead of creating the topic. It fails if the target is one of the source topics.
func (r *route) findTarget() error {
	client, err := r.brokers.Connect(r.source.Ctx)
	if err != nil {
		return fmt.Errorf("connect to the target (--to-brokers, --to-command-config): %w", err)
	}
	defer client.Close()
	options := importer.TargetOptions{Brokers: r.brokers, Topic: r.to, Sending: r.sending, Force: r.force}
	if r.target, err = importer.FindTarget(client, options); errors.Is(err, kerr.UnknownTopicOrPartition) {
		switch {
		case !r.create:
			return fmt.Errorf("there is no topic %s: --create creates it, with settings that keep old records", r.to)
		case r.dryRun:
			r.note("topic " + r.to + " would be created, so its settings are not checked")
			return nil
		}
		if err := r.createTarget(client); err != nil && !errors.Is(err, kerr.TopicAlreadyExists) {
			return err
		}
		options.Await = true
		r.target, err = importer.FindTarget(client, options)
	}
	if err == nil && !r.newTimestamps {
		r.expiryNotes = r.target.ExpiryNotes(options.Await)
	}
	isTarget := func(o *route) bool { return r.to == o.source.Topic && kafka.TopicID(r.target.ID) == o.source.TopicID }
	if err != nil || !slices.ContainsFunc(r.routes, isTarget) {
		return err
	}
	cluster, err := client.Admin.BrokerMetadata(client.Ctx) // compare cluster ids: a restore keeps the topic ids
	if id, _ := kafka.ParseUUID(cluster.Cluster); err == nil && id == r.source.ClusterID {
		return fmt.Errorf("topic %s is the source itself: use another --to, or --to-brokers for another cluster", r.to)
	}
	return err
}

func (r *route) createTarget(client *cli.Session) error {
	if err := r.checkScratchDir(); err != nil {
		return err
	}
	var maxBytes int32
	if source := r.source.Client; source != nil && r.configs["max.message.bytes"] == "" {
		limit, err := records.NewTopicLimits(0).Of(source.Ctx, source.Admin, r.source.Topic)
		if err != nil {
			return err
		}
		maxBytes = limit.MaxBytes
	}
	configs := records.HistoryConfigs(!r.newTimestamps, maxBytes, r.configs)
	notes, err := topic.Create(client, r.to, int32(r.source.Partitions), r.replicas, configs)
	if err != nil {
		return err
	}
	r.note(fmt.Sprintf("created topic %s with retention.ms=%s", r.to, configs["retention.ms"]))
	for _, note := range notes {
		r.note(note)
	}
	return nil
}

// checkPartitions fails if the source and target differ in partition count, because keys would then land in different
// partitions than the target's producers choose. --repartition skips the check, as does --keep-partitions if the target
// has every planned partition.
func (r *route) checkPartitions() error {
	if r.target == nil || r.repartition || int(r.target.Partitions) == r.source.Partitions {
		return nil
	}
	differs := fmt.Sprintf("topic %s has %s, and the source has %d: --repartition partitions the records by key", r.to,
		human.Count(int(r.target.Partitions), "partition"), r.source.Partitions)
	lacked := func(s span) bool { return s.first < s.end && s.partition >= r.target.Partitions }
	switch {
	case slices.ContainsFunc(r.plan.Spans, lacked):
		return errors.New(differs)
	case !r.keepPartitions:
		return errors.New(differs + ", and --keep-partitions keeps their partition numbers")
	}
	return nil
}

// needsPreview reports whether the records must be read and checked before the first write, because the target's
// compaction, retention, timestamp limits or schemas might not suit them.
func (r *route) needsPreview() bool {
	t, oldest := r.target, r.plan.Window.Since
	if oldest.IsZero() {
		oldest = time.UnixMilli(-scan.MaxTimestampMs)
	}
	if r.copier != nil || t.Compacted || t.RetentionBytes != records.Unlimited ||
		!r.newTimestamps && t.CheckTimestamp(r.to, oldest, time.Now()) != nil {
		return true
	}
	if r.ignoreSchemas || !r.cluster.Named() && r.source.Client != nil {
		return false
	}
	source, target, err := r.registries()
	return source != nil || target != nil || err != nil
}

// openRegistry opens a cluster's schema registry for a topic. It returns nil if the cluster has none.
func (r *route) openRegistry(flag *cli.RegistryFlag, session *cli.Session, topic string) (*schema.Registry, error) {
	client, err := flag.Open(r.source.Ctx, session)
	if errors.Is(err, cli.ErrNoRegistry) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	return schema.NewReversible(client.ForTopic(topic)), nil
}

func (r *route) sourceRegistry() (*schema.Registry, error) {
	if r.source.Client == nil && !r.from.Registry.Named() {
		return nil, nil
	}
	return r.openRegistry(r.from.Registry, r.source.Client, r.source.Topic)
}

func (r *route) registries() (source, target *schema.Registry, err error) {
	if source, err = r.sourceRegistry(); err == nil {
		target, err = r.openRegistry(r.registry, nil, r.to)
	}
	return source, target, err
}

func (r *route) compareSchemas() schema.Comparison {
	return schema.Comparison{Note: r.note, Open: func() (source, target *schema.Registry, err error) {
		if source, target, err = r.registries(); err == nil && source == nil && target == nil && r.cluster.Named() {
			r.note("records appear to have schema ids, which are not checked without --registry and --to-registry")
		}
		return source, target, err
	}}
}

// checkChunk fails if a target would reject a record of the chunk, delete it or replace its timestamp, or if the
// record's schema id does not match the target's registry.
func checkChunk(c *scan.Chunk, lanes []lane) error {
	now := time.Now()
	for i, from := range c.Origins {
		l := lanes[from.Span]
		if err := l.route.checkRecord(&c.Records[i], now); err != nil {
			return l.route.blame(fmt.Errorf("offset %d of partition %d: %w", from.Offset, l.span.partition, err))
		}
	}
	return nil
}

func (r *route) checkRecord(record *kgo.Record, now time.Time) error {
	if err := r.checkSchemas(record); err != nil {
		return err
	}
	switch ms := record.Timestamp.UnixMilli(); {
	case !r.newTimestamps && (ms > scan.MaxTimestampMs || ms < -scan.MaxTimestampMs):
		return fmt.Errorf("its timestamp %d is outside the years 1678 to 2262: use --new-timestamps", ms)
	case r.target == nil:
		return nil
	case r.target.Compacted && record.Key == nil:
		return fmt.Errorf("it has no key, and topic %s is compacted: --filter-key '^' selects the records with a key", r.to)
	case !r.newTimestamps:
		if err := r.target.CheckTimestamp(r.to, record.Timestamp, now); err != nil {
			if r.target.CheckAge(r.to, record.Timestamp, now) != nil {
				return fmt.Errorf("%w, or use --new-timestamps or --force", err)
			}
			return fmt.Errorf("%w, or use --new-timestamps", err)
		}
	}
	return r.target.CheckBatch(record)
}

// address sets the target topic, partition and timestamp of a record. With --repartition, the keyless records of a
// source partition all go to one target partition, and so keep their order.
func (r *route) address(record *kgo.Record) {
	record.Topic = r.to
	if r.newTimestamps {
		record.Timestamp = time.Time{}
	}
	switch {
	case r.plan.Repartition == 0:
	case record.Key == nil:
		record.Partition %= r.plan.Repartition
	default:
		record.Partition = int32(r.byKey.Partition(record, int(r.plan.Repartition)))
	}
}

// preview reads and checks the records of new plans without writing them. In a dry run, it counts them in the results.
func (j *job) preview(routes []*route) error {
	reading, sizes := scan.New(nil, j.lead, j.began), map[kafka.TopicPartition]int64{}
	lanes, spans := lanesOf(routes)
	var count, bytes int64
	err := reading.Run(j.ctx, spans, func(c *scan.Chunk) error {
		defer reading.Release(c)
		r := lanes[c.Span].route
		count, bytes, lanes[c.Span].span.next = count+int64(len(c.Records)), bytes+c.Size, c.Next
		if j.dryRun {
			r.result.Records, r.result.Bytes = r.result.Records+int64(len(c.Records)), r.result.Bytes+c.Size
		}
		if err := checkChunk(c, lanes); err != nil || r.target == nil || r.target.RetentionBytes == records.Unlimited {
			return err
		}
		for i := range c.Records {
			record := &c.Records[i]
			r.address(record)
			at := kafka.TopicPartition{Topic: r.to, Partition: record.Partition}
			sizes[at] += records.StoredSize(record)
			if err := r.target.CheckSize(r.to, sizes[at], 1); err != nil {
				return fmt.Errorf("%w, or use --force", err)
			}
		}
		return nil
	}, func() error {
		j.showProgress("checked", count, bytes, func() time.Duration { return 0 })
		_ = j.renewPins() // without a pin, the records come from the brokers
		return nil
	})
	for _, r := range routes {
		r.plan.rewind()
	}
	return err
}
