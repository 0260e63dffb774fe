//go:build integration || release

package upgrade

import (
	"context"
	"io"
	"net/http"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/admin/view"
)

// call sends a request to the HTTP API, which must succeed, and returns the response.
func (n *node) call(method, path, body string) string {
	n.t.Helper()
	request, err := http.NewRequestWithContext(n.t.Context(), method, "http://"+n.HTTPAddr()+path, strings.NewReader(body))
	if err != nil {
		n.t.Fatal(err)
	}
	request.Header.Set("Content-Type", "application/json")
	response, err := (&http.Client{Timeout: time.Minute}).Do(request)
	if err != nil {
		n.t.Fatal(err)
	}
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	if err != nil || response.StatusCode >= http.StatusMultipleChoices {
		n.t.Fatalf("%s %s: %s, %v", method, path, text, err)
	}
	return string(text)
}

// Data of older releases and read replica, undo, share groups, erasure: a replica serves their buckets, and the others
// work after the upgrade.
func TestNewFeaturesWorkOnWhatReleasesHaveStored(t *testing.T) {
	for _, commit := range []string{"69aaeac", release03} {
		t.Run(commit, func(t *testing.T) {
			t.Parallel()
			dir := t.TempDir()
			if err := unpack(archiveOf(commit, killed), dir); err != nil {
				t.Fatal(err)
			}
			history, latest := recordsOf(historyTopic), recordsOf(latestTopic)
			replica := start(t, t.TempDir(), "firn.attach=file://"+filepath.ToSlash(filepath.Join(dir, "bucket")),
				"firn.attach.poll.ms=1000")
			replica.expect(historyTopic, history[:historyRecords-1])
			replica.stop()

			n := start(t, dir, "firn.http.write=true", "firn.tier.gc.grace.ms=1000", "firn.tier.checkpoint.interval.ms=1000")
			if deleted, err := n.admin.DeleteRecords(t.Context(), kadm.Offsets{historyTopic: {0: {At: 100}}}); err != nil ||
				deleted.Error() != nil {
				t.Fatal(deleted, err)
			}
			n.expect(historyTopic, history[100:])
			n.call("POST", view.PathUndoRecords+"/"+historyTopic, "")
			if _, err := n.admin.DeleteTopic(t.Context(), historyTopic); err != nil {
				t.Fatal(err)
			}
			n.call("POST", view.PathUndoTopic+"/"+historyTopic, "")
			n.expect(historyTopic, history)
			n.expectOffset()
			n.expectShared(historyTopic, history)

			n.call("POST", view.PathErase+"/"+latestTopic, "3\n")
			n.await("the erasure is done", func(context.Context) bool {
				return strings.Contains(n.call("GET", view.PathErasures, ""), `"state":"done"`)
			})
			n.expect(latestTopic, slices.DeleteFunc(latest, func(value string) bool { return value[0] == '3' }))
		})
	}
}

// expectShared reads a topic with a new share group.
func (n *node) expectShared(topic string, want []string) {
	n.t.Helper()
	group := kmsg.IncrementalAlterConfigsRequestResource{
		ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: "workers",
		Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: "share.auto.offset.reset", Value: new("earliest")}},
	}
	ctx, cancel := context.WithTimeout(n.t.Context(), patience)
	defer cancel()
	_, err := n.client.Request(ctx, &kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{group}})
	member, clientErr := kgo.NewClient(kgo.SeedBrokers(n.broker), kgo.ShareGroup("workers"), kgo.ConsumeTopics(topic))
	if err != nil || clientErr != nil {
		n.t.Fatal(err, clientErr)
	}
	defer member.Close()
	var got []string
	for len(got) < len(want) && ctx.Err() == nil {
		member.PollFetches(ctx).EachRecord(func(r *kgo.Record) { got = append(got, string(r.Value)) })
	}
	if !slices.Equal(got, want) {
		n.t.Errorf("a share group got\n%q, not\n%q", got, want)
	}
}
