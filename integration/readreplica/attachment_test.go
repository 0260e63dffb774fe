//go:build integration

package readreplica

import (
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/tiering/attach"
	"github.com/firnlog/firn/tiering/checkpoint"
	"github.com/firnlog/firn/tiering/objectstore"
)

// The replica has its own objects in the source's bucket, so it could delete the source's.
//
// Read replica with its own retention, collector and restore: the source's objects stay. A restore keeps the
// attachment, and the offsets in topics that the source has not deleted.
func TestNothingAtAReplicaChangesTheSourcesObjects(t *testing.T) {
	run(t, func(w *world) {
		w.orders("a1", "a2", "a3", "a4", "a5", "a6", "a7", "a8", "a9")
		w.source.create("deleted", 1)
		w.source.Write("deleted", 0, "a")
		settle()
		source := w.source.Image().ClusterID.Hex()
		eager := []string{
			"firn.object.store=" + sourceURL, "log.retention.ms=1000", "log.cleanup.policy=compact,delete",
			"log.cleaner.backoff.ms=1000", "firn.tier.merge.bytes=1048576", "firn.tier.undo.ms=0", "firn.tier.gc.grace.ms=0",
			"firn.tier.other.clusters=" + source,
		}
		r := w.newHost("replica", w.bucket, eager...).start()
		_, err := r.attachments().Attach(w.Ctx(), attach.Request{URL: sourceURL})
		w.Must(err)
		w.source.DeleteTopic("deleted")
		settle()
		w.source.Stop()
		objects, records := w.keys(source), r.Read("orders")
		r.Commit("group", "orders", 0, 7)
		w.Must(r.Alter("orders", "firn.export.interval.ms", "60000"))
		time.Sleep(5 * time.Minute)
		w.Equal("records", r.Read("orders"), records)

		id := r.Image().ClusterID
		r.Stop()
		saved, err := checkpoint.Read(w.Ctx(), w.bucket, id)
		w.Must(err)
		w.Equal("topics in the replica's checkpoint", len(saved.Topics)+len(saved.Deleted), 0)
		r = w.newHost("restored", w.bucket, eager...).restore(id)
		settle()
		w.Equal("the group's records after a restore", r.Read("orders", kgo.ConsumerGroup("group")), "7:a8 8:a9")
		topic, _ := r.Image().TopicInfo("orders")
		w.Equal("own setting", topic.Configs["firn.export.interval.ms"], 60000)

		w.Must(r.attachments().Detach(w.Ctx(), source))
		markers, err := r.Inspect().DeletedTopics()
		w.Must(err)
		time.Sleep(5 * time.Minute)
		w.Equal("topics and markers after the detach", len(r.Topics())+len(markers), 0)
		w.Equal("the source's objects", w.keys(source), objects)
	})
}

func TestAPatternAndAPrefixChooseTheTopics(t *testing.T) {
	run(t, func(w *world) {
		w.MayEndWith("attachment_failing")
		for _, name := range []string{"_schemas", "reorders"} {
			w.source.create(name, 1, "remote.storage.enable=true")
		}
		w.source.create("orders.local", 1, "remote.storage.enable=false")
		w.orders("a")
		r, schemas := w.replica("firn.attach="), "_schemas."+w.source.Image().ClusterID.Hex()
		status, err := r.attachments().Attach(w.Ctx(), attach.Request{URL: sourceURL, Topics: "orders.*", Prefix: "old."})
		w.Must(err)
		w.Equal("topics", r.Topics(), []string{schemas, "old.orders"})
		w.Equal("skipped", status.Skipped, "[{orders.local it does not use tiered storage at the source false}]")
		w.Equal("records", r.Read("old.orders"), "0:a")
		_, err = r.attachments().Attach(w.Ctx(), attach.Request{URL: sourceURL, Topics: "re.*", Prefix: "old."})
		w.Must(err)
		w.Equal("topics of another pattern", r.Topics(), []string{schemas, "old.reorders"})

		for text, request := range map[string]attach.Request{
			"detach it first": {Prefix: "new."}, "regular expression": {Topics: "("}, "ASCII letters": {Prefix: "a/"},
			"not a cluster id": {Cluster: "prod"}, "more than the limit": {URL: strings.Repeat("a", 5000)},
		} {
			_, err = r.attachments().Attach(w.Ctx(), request)
			w.Rejected(err, kafka.InvalidRequest, text)
		}
		w.Must(r.attachments().Detach(w.Ctx(), status.Cluster))
		w.Rejected(r.attachments().Detach(w.Ctx(), status.Cluster), kafka.InvalidRequest, "not attached")
		_, err = r.attachments().Attach(w.Ctx(), attach.Request{URL: sourceURL})
		w.Must(err)
		w.Equal("records after a second attachment", r.Read("orders"), "0:a")

		_, err = w.source.attachments().Attach(w.Ctx(), attach.Request{URL: sourceURL})
		w.Rejected(err, kafka.InvalidRequest, "cannot attach itself")
		w.newNeighbour("second").start()
		settle()
		_, err = r.attachments().Attach(w.Ctx(), attach.Request{URL: sourceURL})
		w.Rejected(err, kafka.InvalidRequest, "--cluster")
	})
}

func TestAtStartupAnUnreachableStoreIsRetriedAndAWrongOneFails(t *testing.T) {
	run(t, func(w *world) {
		w.orders("a")
		w.seen.SetRules(reject(""))
		r := w.replica()
		w.seen.SetRules()
		settle()
		w.Equal("records", r.Read("orders"), "0:a")

		for url, text := range map[string]string{
			"file:///missing": "missing", "bucket": "not an object store URL", "mem://user:secret@bucket": "credentials",
		} {
			config, dependencies := w.newHost("wrong", objectstore.NewMemory(), "firn.attach="+url).Setup()
			dependencies.Sources = nil
			started, err := firn.Start(w.Ctx(), config, dependencies)
			if err == nil {
				w.Must(started.Stop(w.Ctx()))
			}
			if err == nil || !strings.Contains(err.Error(), text) || strings.Contains(err.Error(), "secret") {
				t.Errorf("%s: got %v, want an error with %q", url, err, text)
			}
		}
	})
}
