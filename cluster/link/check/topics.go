package check

import (
	"context"
	"errors"
	"strconv"
	"strings"

	"github.com/firnlog/firn/cluster/link"
	"github.com/firnlog/firn/cluster/link/source"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/settings"
)

// localSegments is how many segments of a tiered partition are assumed to be on disk during a copy: the active one,
// plus the three sealed ones at which the copy starts to wait for uploads.
const localSegments = 4

func (r *run) selectTopics(ctx context.Context, metadata *source.Metadata) {
	preview := r.Links.Preview(ctx, *r.link, r.client, metadata)
	for _, t := range preview.Topics {
		r.topics = append(r.topics, &topic{Topic: t.From, here: t})
		r.add(kind{Info, "topics", "The link copies these topics. It does not see topics that its user may not describe",
			""}, t.From.Name)
		for index := range t.From.Partitions {
			r.partitions = append(r.partitions, kafka.TopicPartition{Topic: t.From.Name, Partition: int32(index)})
		}
	}
	for _, skipped := range preview.Skipped {
		r.add(r.judgeSkipped(skipped, metadata.Topic(skipped.Topic)), skipped.Topic)
	}
	r.report.Topics, r.report.Partitions = len(r.topics), len(r.partitions)
	if len(preview.Topics)+len(preview.Skipped)+len(r.image.LinkTopics(r.link.Name)) == 0 {
		r.add(kind{Warning, "no-topics", "The link sees no matching topic",
			"Check --topics and --exclude. " + r.grant("Read and DescribeConfigs on the topics")})
	}
}

func (r *run) judgeSkipped(skipped link.Skipped, from *source.Topic) kind {
	const exclude = "Leave it out with --exclude."
	here, exists := r.image.TopicInfo(skipped.Topic)
	message := "The topic is not copied: " + skipped.Reason
	switch {
	case from != nil && from.LinkSource == r.image.ClusterID.String() && r.link.SourceCluster == "":
		return kind{Error, "ring", message, exclude + " Or promote it at the source."}
	case skipped.Deliberate:
		return kind{Warning, "skipped", message, ""}
	case !exists || here.Link != nil && here.Link.Name == r.link.Name:
		return kind{Error, "skipped", message, ""}
	case here.Name == settings.RegistryTopic:
		return kind{Error, "schemas", message, "Copied records would be decoded with this cluster's schemas of the same " +
			"ids. Link into a cluster without schemas, or keep the source's registry and exclude " + here.Name + "."}
	}
	return kind{Error, "name-in-use", message, exclude + " Or delete it here."}
}

func (r *run) checkSettings() {
	lookup := r.Layers(r.image).Lookup
	for _, t := range r.topics {
		if err := t.here.Source.Err; errors.Is(err, kafka.TopicAuthorizationFailed) {
			r.add(kind{Error, "config-permission", "The link may not read the settings of these topics, so it does not " +
				"copy their retention and cleanup policy", r.grant("DescribeConfigs on them")}, t.Name)
		} else if err != nil {
			r.add(unavailable(err), t.Name)
		}
		for _, setting := range t.here.Rejected {
			name, _, _ := strings.Cut(setting, "=")
			r.add(kind{Warning, "settings", "firn does not accept " + name + " of these topics, so it is not copied", ""},
				t.Name)
		}
		if len(t.Partitions) > 0 && t.here.Replicas < t.Partitions[0].Replicas {
			r.add(kind{Warning, "replicas", "These topics have fewer replicas here than at the source",
				"Add brokers or replicas before the promotion."}, t.Name)
		}
		config, err := settings.ResolveTopic(t.here.Configs, lookup)
		if err != nil {
			continue // the overrides were validated
		}
		if t.losesRecords(config, r.Now().UnixMilli()) {
			r.add(kind{Error, "retention", "Retention or compaction here would delete records of these topics that the " +
				"source keeps", "Change retention.ms, retention.bytes or cleanup.policy of the topics here."}, t.Name)
		}
		if bytes := t.localBytes(config); bytes > 0 {
			r.localBytes, r.localTopics = r.localBytes+bytes, append(r.localTopics, t.Name)
		}
	}
}

// losesRecords reports whether the topic's retention or compaction settings in this cluster, ours, are stricter than
// the source's, and would delete records that the source currently has.
func (t *topic) losesRecords(ours settings.TopicConfig, now int64) bool {
	theirs := t.here.Source.Value
	policy, known := theirs["cleanup.policy"]
	exceeds := func(name string, limit, value int64) bool {
		own, err := strconv.ParseInt(theirs[name].Value, 10, 64)
		stricter := err != nil || own < 0 || own > limit || !strings.Contains(policy.Value, "delete")
		return ours.CleanupDelete && stricter && limit >= 0 && value > limit
	}
	return t.oldest > 0 && exceeds("retention.ms", ours.RetentionMs, now-t.oldest) ||
		exceeds("retention.bytes", ours.RetentionBytes, t.size(t.largest)) ||
		t.records > 0 && ours.CleanupCompact && known && !strings.Contains(policy.Value, "compact")
}

// localBytes estimates the disk space of all replicas.
func (t *topic) localBytes(config settings.TopicConfig) int64 {
	bytes := t.size(t.records)
	if config.RemoteStorageEnable {
		bytes = min(bytes, localSegments*config.SegmentBytes*int64(len(t.Partitions)))
	}
	return bytes * int64(t.here.Replicas)
}
