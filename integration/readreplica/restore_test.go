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
	"github.com/firnlog/firn/tiering/objectstore"
)

// restoreTopic stops the node, and restores one topic of another cluster into it.
func (h *host) restoreTopic(cluster kafka.UUID, topic string) error {
	h.Stop()
	config, dependencies := h.Setup()
	_, err := firn.Restore(h.Ctx(), config, dependencies, firn.RestoreOptions{Cluster: cluster, Topics: []string{topic}})
	return err
}

func TestOffsetsSurviveASourceThatIsRestoredTopicByTopic(t *testing.T) {
	run(t, func(w *world) {
		w.source.create("urgent", 1)
		w.orders("a b")
		r, old := w.replica(), w.source.Image().ClusterID
		r.Commit("group", "orders", 0, 1)
		w.source.Stop()
		w.source = w.newSource("restored", w.bucket)
		for _, topic := range []string{"urgent", "orders"} {
			w.Must(w.source.restoreTopic(old, topic))
			w.source.start()
			settle()
		}
		w.Equal("the group's records", r.Read("orders", kgo.ConsumerGroup("group")), "1:b")
	})
}

func TestARestoredReplicaWaitsForTheSourcesOffsets(t *testing.T) {
	run(t, func(w *world) {
		w.orders("a b")
		w.source.Commit("group", "orders", 0, 1)
		own := objectstore.NewMemory()
		r := w.newHost("replica", own, "firn.object.store=s3://own", "firn.attach="+sourceURL).start()
		settle()
		id := r.Image().ClusterID
		r.Stop()
		w.seen.SetRules(reject(""))
		r = w.newHost("restored", own, "firn.object.store=s3://own").restore(id)
		consumer := r.Client(kgo.ConsumeTopics("orders"), kgo.ConsumerGroup("group"))
		time.Sleep(3 * time.Second)
		w.seen.SetRules()
		settle()
		w.Equal("the group's records", w.Poll(consumer), "1:b")
	})
}

// Read replica and restore of single topics: the others disappear, and return with the replica's offsets once they are
// restored. A restore into the replica itself requires a detach.
func TestAReplicaMustDetachItsSourceToRestoreIt(t *testing.T) {
	run(t, func(w *world) {
		w.source.create("other", 1)
		w.orders("a")
		r, old := w.newNeighbour("replica").start(), w.source.Image().ClusterID
		for _, topics := range []string{"", "other"} {
			_, err := r.attachments().Attach(w.Ctx(), attach.Request{URL: sourceURL, Topics: topics})
			w.Must(err)
		}
		w.source.Stop()
		for _, topic := range []string{"other", "orders"} {
			if err := r.restoreTopic(old, topic); err == nil || !strings.Contains(err.Error(), "firn tier detach") {
				w.Errorf("restore of %s: got %v, want the advice to detach", topic, err)
			}
		}
		w.Equal("claims", w.keys("/claim"), "[]")
		w.Must(r.start().attachments().Detach(w.Ctx(), old.Hex()), r.restoreTopic(old, "orders"))
		r.start().Write("orders", 0, "b")
		w.Equal("records", r.Read("orders"), "0:a 1000001:b") // after the smallest margin
	})
}
