//go:build integration

package readreplica

import (
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
)

func (h *host) subjects() string {
	client := http.Client{Transport: &http.Transport{DisableKeepAlives: true, DialContext: h.Dial}}
	response, err := client.Get("http://" + h.Name + ":8081/subjects")
	h.Must(err)
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	h.Must(err)
	return strings.TrimSpace(string(body))
}

// uploadSchemas writes a schema for each id to the source. Its subject is that id.
func (w *world) uploadSchemas(ids string) {
	client := w.source.Client()
	defer client.Close()
	for id := range strings.FieldsSeq(ids) {
		version := `{"subject":"` + id + `","version":1,`
		w.Must(client.ProduceSync(w.Ctx(), &kgo.Record{
			Topic: "_schemas", Key: []byte(version + `"keytype":"SCHEMA","magic":1}`),
			Value: []byte(version + `"id":` + id + `,"schema":"\"int\"","deleted":false}`),
		}).FirstErr())
	}
	settle()
}

// Read replica and schemas lost in a restore of the source: the registry is loaded again.
func TestTheRegistryReloadsAfterItsSourceHasLostSchemas(t *testing.T) {
	for later, want := range map[string]string{"": `["1"]`, "4 5": `["1","4","5"]`, "4 5 6": `["1","4","5","6"]`} {
		t.Run(later, func(t *testing.T) {
			run(t, func(w *world) {
				w.source.create("_schemas", 1)
				w.uploadSchemas("1")
				topic, _ := w.source.Image().TopicInfo("_schemas")
				cluster := w.source.Image().ClusterID
				w.source.Bucket.SetRules(rejectCheckpoints()...)
				w.uploadSchemas("2 3")
				w.source.Stop()
				r := w.replica("firn.registry.listener=replica1:8081")
				w.Equal("subjects", r.subjects(), `["1","2","3"]`)

				w.seen.SetRules(reject(""))
				w.keepFirstSegment(topic.ID)
				w.source = w.newSource("restored", w.bucket).restore(cluster)
				w.uploadSchemas(later)
				w.seen.SetRules()
				settle()
				w.Equal("subjects after the restore", r.subjects(), want)
			})
		})
	}
}
