package readreplica

import (
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/node"
	"github.com/firnlog/firn/tiering/erase"
	"github.com/firnlog/firn/tiering/erase/keylist"
)

func TestAReplicaDropsErasedRecordsAtItsNextCheckpoint(t *testing.T) {
	run(t, func(w *world) {
		w.orders("a1 b1 a2")
		r := w.replica()
		cached := func() bool {
			client := http.Client{Transport: &http.Transport{DisableKeepAlives: true, DialContext: w.dial}}
			response, err := client.Get("http://" + r.name + ":9644/metrics")
			w.must(err)
			defer response.Body.Close()
			metrics, err := io.ReadAll(response.Body)
			w.must(err)
			return !strings.Contains(string(metrics), "firn_tier_fetch_cache_bytes 0\n")
		}
		w.equal("records", r.read("orders"), "0:a1 1:b1 2:a2")
		w.equal("chunks are cached", cached(), true)
		keys, _, err := keylist.Read(strings.NewReader("a\n"), keylist.Text, nil)
		w.must(err)
		_, err = node.Inspect(r.node).Eraser().Start(w.ctx(), erase.Request{Topic: "orders", List: keys})
		w.rejected(err, kafka.PolicyViolation, w.source.image().ClusterID.Hex())
		_, err = node.Inspect(w.source.node).Eraser().Start(w.ctx(), erase.Request{Topic: "orders", List: keys})
		w.must(err)
		time.Sleep(20 * time.Second) // the first periodic sweep comes later
		w.equal("chunks are cached after the erasure", cached(), false)
		w.equal("records after the erasure", r.read("orders"), "1:b1")
		w.equal("a batch leads consumers to the end", len(r.fetch("orders", 2, time.Second).RecordBatches) > 0, true)
	})
}

func TestAReplicaFollowsAnErasureOfSegmentsThatItFoundWithoutACheckpoint(t *testing.T) {
	run(t, func(w *world) {
		w.orders("a1 b1")
		cluster := w.source.image().ClusterID
		w.source.own.SetRules(refuse("/meta/"))
		w.upload("a2 b2")
		w.source.stop()
		running, stopped := w.replica(), w.replica()
		w.equal("records", running.read("orders"), "0:a1 1:b1 2:a2 3:b2")
		stopped.stop()
		w.source = w.newSource("restored", w.bucket).restore(cluster)
		w.source.post("/api/v1/erasures/topics/orders", "a")
		time.Sleep(time.Minute)
		w.equal("state", w.source.image().Erasures[0].Stage, "done")
		for _, r := range []*host{running, stopped.start(), w.replica()} {
			w.equal("records at "+r.name, r.read("orders"), "1:b1 3:b2")
		}
	})
}
