//go:build integration || release

package upgrade

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/cluster/registration"
	"github.com/firnlog/firn/cmd/firn/httpapi"
	"github.com/firnlog/firn/internal/feature"
)

// newestLevel is the highest feature level of this tree.
const newestLevel = registration.NewestLevel

// Each old topic has one partition with oldSegments segments, too few for a merge. The last one stays local.
const oldSegments, oldSegmentRecords = 6, 10

// pollWait is how long a client waits before it asks again.
const pollWait = 200 * time.Millisecond

const oldRecords = oldSegments * oldSegmentRecords

// oldKey is the key of a record in an old topic. Every segment has each key once.
func oldKey(offset int) string { return fmt.Sprint("person-", offset%oldSegmentRecords) }

// oldValues are the values of an old topic, by offset. They compress well.
func oldValues(topic string) (values []string) {
	for offset := range oldSegments * oldSegmentRecords {
		values = append(values, fmt.Sprintf("%s %d of %s%s", topic, offset, oldKey(offset), strings.Repeat(".", 1000)))
	}
	return values
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// expectValues is expect for long values.
func (u *user) expectValues(topic string, want []string) {
	u.t.Helper()
	if got := u.read(topic, len(want)); !slices.Equal(got, want) {
		u.t.Fatalf("%s has\n%.30q, not\n%.30q", topic, got, want)
	}
}

func (u *user) create(topic string, settings ...string) {
	u.t.Helper()
	values := map[string]*string{"retention.ms": new("-1"), "remote.storage.enable": new("true")}
	for _, setting := range settings {
		name, value, _ := strings.Cut(setting, "=")
		values[name] = &value
	}
	_, err := u.admin.CreateTopic(u.t.Context(), 1, -1, values, topic)
	must(u.t, err)
}

// writeTopic writes oldValues without compression. Their old timestamps give an undo the longest time limit.
func (u *user) writeTopic(topic string, settings ...string) {
	u.t.Helper()
	u.create(topic, append(settings, "segment.ms=1000")...)
	u.writeOldValues(topic)
}

func (u *user) writeOldValues(topic string) {
	u.t.Helper()
	var records []*kgo.Record
	for offset, value := range oldValues(topic) {
		at := historyBegins.Add(time.Duration(offset/oldSegmentRecords) * segmentStep)
		records = append(records, &kgo.Record{Key: []byte(oldKey(offset)), Value: []byte(value), Timestamp: at})
	}
	u.writeBatches(topic, slices.Collect(slices.Chunk(records, oldSegmentRecords))...)
}

func (u *user) writeBatches(topic string, batches ...[]*kgo.Record) {
	u.t.Helper()
	producer, err := kgo.NewClient(kgo.SeedBrokers(u.broker), kgo.DefaultProduceTopic(topic), kgo.UnknownTopicRetries(-1),
		kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.MetadataMinAge(pollWait), kgo.ManualFlushing())
	must(u.t, err)
	defer producer.Close()
	for _, batch := range batches {
		var first kgo.FirstErrPromise
		for _, record := range batch {
			producer.Produce(u.t.Context(), record, first.Promise())
		}
		must(u.t, errors.Join(producer.Flush(u.t.Context()), first.Err()))
	}
}

func (u *user) alterTopic(topic, name, value string) {
	u.t.Helper()
	responses, err := u.admin.AlterTopicConfigs(u.t.Context(), []kadm.AlterConfig{{Name: name, Value: &value}}, topic)
	must(u.t, err)
	must(u.t, responses[0].Err)
}

// awaitOffsets waits until the only partition of a topic starts at an offset, and has reached an end offset.
func (u *user) awaitOffsets(topic string, start, end int64) {
	u.t.Helper()
	u.await(fmt.Sprintf("%s has the offsets %d to %d", topic, start, end), func(ctx context.Context) bool {
		starts, _ := u.admin.ListStartOffsets(ctx, topic)
		ends, _ := u.admin.ListEndOffsets(ctx, topic)
		first, found := starts.Lookup(topic, 0)
		return found && first.Err == nil && first.Offset == start && ends[topic][0].Offset >= end
	})
}

// level returns the feature level that a broker reports, or -1 if none responds.
func (u *user) level(ctx context.Context) int16 {
	request := kmsg.NewPtrApiVersionsRequest()
	request.ClientSoftwareName, request.ClientSoftwareVersion = "test", "1"
	response, err := request.RequestWith(ctx, u.client)
	if err != nil {
		return -1
	}
	for _, finalized := range response.FinalizedFeatures {
		if finalized.Name == feature.Name {
			return finalized.MaxVersionLevel
		}
	}
	return 0
}

func (u *user) awaitLevel(want int16) {
	u.t.Helper()
	u.await(fmt.Sprint("the feature level is ", want), func(ctx context.Context) bool { return u.level(ctx) == want })
}

// expectLevel does not wait, because no node may serve at a lower level.
func (u *user) expectLevel(want int16) {
	u.t.Helper()
	if got := u.level(u.t.Context()); got != want {
		u.t.Fatalf("the feature level is %d, not %d", got, want)
	}
}

// alter changes a setting of all brokers.
func (u *user) alter(name, value string) {
	u.t.Helper()
	answers, err := u.admin.AlterBrokerConfigs(u.t.Context(), []kadm.AlterConfig{{Name: name, Value: &value}})
	if err != nil || answers[0].Err != nil {
		u.t.Fatalf("set %s: %v, %v", name, answers, err)
	}
}

// awaitCheckpoints causes three checkpoints, and asks an HTTP listener for them. The first may have begun earlier, and
// the groups of other brokers may be one checkpoint late.
func (u *user) awaitCheckpoints(address string) {
	u.t.Helper()
	newest := ""
	for i := range 4 {
		u.await("a checkpoint is written", func(ctx context.Context) bool {
			var preview view.RestorePreview
			err := httpapi.Get(ctx, address, view.PathRestore, &preview)
			if err != nil || len(preview.Checkpoints) == 0 || preview.Checkpoints[0].Key == newest {
				return false
			}
			newest = preview.Checkpoints[0].Key
			return true
		})
		u.alter("log.retention.bytes", fmt.Sprint(1<<40+i))
	}
}

// awaitRestorePoint waits until a node reports a complete restore point that is newer than the call.
func (u *user) awaitRestorePoint(address string) {
	u.t.Helper()
	since := time.Now()
	u.await("the backup has a new restore point", func(ctx context.Context) bool {
		var status view.TierStatus
		waited := time.Since(since).Milliseconds()
		err := httpapi.Get(ctx, address, view.PathTier, &status)
		return err == nil && status.Risk != nil && status.Risk.Backup.Enabled && status.Risk.Backup.Objects > 0 &&
			status.Risk.Backup.CompleteAgeMs >= 0 && status.Risk.Backup.CompleteAgeMs < waited
	})
}

// describe asks for topics, all if none is named, past the client's cache.
func (u *user) describe(ctx context.Context, topics ...string) *kmsg.MetadataResponse {
	request := kmsg.NewPtrMetadataRequest()
	for _, topic := range topics {
		request.Topics = append(request.Topics, kmsg.MetadataRequestTopic{Topic: &topic})
	}
	answer, err := request.RequestWith(ctx, u.client)
	if err != nil {
		return &kmsg.MetadataResponse{ControllerID: -1}
	}
	return answer
}

// awaitReplicas waits until all replicas are in sync.
func (u *user) awaitReplicas() {
	u.t.Helper()
	u.await("all replicas are in sync", func(ctx context.Context) bool {
		topics := u.describe(ctx).Topics
		return len(topics) > 0 && !slices.ContainsFunc(topics, func(topic kmsg.MetadataResponseTopic) bool {
			return slices.ContainsFunc(topic.Partitions, func(p kmsg.MetadataResponseTopicPartition) bool {
				return p.Leader < 0 || len(p.ISR) < len(p.Replicas)
			})
		})
	})
}

const guestPassword = "test-password"

// doubtsBucket reports whether a finding says that the bucket is not the cluster's own, or lacks something. A store
// that is slow on a busy machine is no such finding.
func doubtsBucket(finding view.HealthFinding) bool {
	return strings.HasPrefix(finding.Check, "bucket_") && finding.Check != "bucket_silent" ||
		finding.Check == "objects_damaged"
}
