//go:build integration || release

package upgrade

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/cluster/registration"
)

// newestLevel is the highest feature level of this tree.
const newestLevel = registration.NewestLevel

// Each old topic has one partition with oldSegments segments, too few for a merge. The last one stays local.
const oldSegments, oldSegmentRecords = 6, 10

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

func (u *user) awaitLevel(want int16) {
	u.t.Helper()
	u.await("the cluster is at its feature level", func(ctx context.Context) bool {
		request := kmsg.NewPtrApiVersionsRequest()
		request.ClientSoftwareName, request.ClientSoftwareVersion = "test", "1"
		response, err := request.RequestWith(ctx, u.client)
		return err == nil && slices.ContainsFunc(response.FinalizedFeatures,
			func(f kmsg.ApiVersionsResponseFinalizedFeature) bool {
				return f.Name == levelFeature && f.MaxVersionLevel == want
			})
	})
}

// alter changes a setting of all brokers.
func (u *user) alter(name, value string) {
	u.t.Helper()
	answers, err := u.admin.AlterBrokerConfigs(u.t.Context(), []kadm.AlterConfig{{Name: name, Value: &value}})
	if err != nil || answers[0].Err != nil {
		u.t.Fatalf("set %s: %v, %v", name, answers, err)
	}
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
