//go:build integration

package guards

import (
	"context"
	"encoding/json"
	"log/slog"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn"
	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/cmd/firn/export/worker"
	"github.com/firnlog/firn/firntest"
	"github.com/firnlog/firn/internal/retry"
	"github.com/firnlog/firn/internal/vfs"
	"github.com/firnlog/firn/table/catalog"
	"github.com/firnlog/firn/table/export"
	"github.com/firnlog/firn/tiering/objectstore"
	"github.com/firnlog/firn/tiering/objectstore/open"
)

// withExporter lets a node keep tables in a directory.
func withExporter() firn.Dependencies {
	deps := func() objectstore.Dependencies {
		return objectstore.Dependencies{
			FS: vfs.Shared(), Logger: slog.New(slog.DiscardHandler), Registerer: prometheus.NewRegistry(), Rand: rand.New(rand.NewPCG(1, 2)),
		}
	}
	return firn.Dependencies{Exporter: worker.InProcess(worker.Options{
		FS: vfs.NewMem(), Runner: export.Runner{Host: "test"}, IsDead: func(export.Runner) bool { return false },
		OpenTable: func(ctx context.Context, options catalog.Options) (*catalog.Handle, error) {
			options.Store = deps()
			return catalog.Open(ctx, options)
		},
		OpenBucket: func(ctx context.Context, url string) (objectstore.Bucket, func() error, error) {
			store, err := open.Store(ctx, url, deps())
			if err != nil {
				return nil, nil, err
			}
			return store, store.Close, nil
		},
	})}
}

// objects are what the rows of the HTTP listener refer to.
type objects struct {
	source, store, cluster string // another cluster's address, object store and id
	pin                    string
}

// createObjects creates a source for links, an attachment, a table, a pin, hidden records and deleted topics.
func (e endpoint) createObjects(t *testing.T, c client) objects {
	store := "file://" + t.TempDir()
	source := firntest.Start(t, "firn.object.store="+store, "firn.tier.checkpoint.interval.ms=1000", "firn.backup.interval.ms=0")
	endpoint(source.HTTPAddr()).createUploaded(t, "remote")
	for _, topic := range []string{"exported", "trimmed", "deleted", "dropped"} {
		e.createUploaded(t, topic)
	}
	e.must(t, "PATCH /api/v1/topics/exported/settings", `{"set":{"firn.export.table":"private.private","firn.export.interval.ms":"1000"}}`)
	c.must(t, &kmsg.DeleteRecordsRequest{TimeoutMillis: 60_000, Topics: []kmsg.DeleteRecordsRequestTopic{
		{Topic: "trimmed", Partitions: []kmsg.DeleteRecordsRequestTopicPartition{{Offset: 1}}},
	}})
	for _, topic := range []string{"deleted", "dropped"} {
		e.must(t, "DELETE /api/v1/topics/"+topic+"?confirm="+topic, "")
	}
	e.await(t, "GET /api/v1/undo", "", "trimmed")
	e.await(t, "GET /iceberg/v1/namespaces/private/tables/private", "", "manifest-list")
	e.must(t, "PATCH /api/v1/topics/exported/settings", `{"reset":["firn.export.interval.ms"]}`)
	attached := e.await(t, "POST /api/v1/attachments", `{"url":"`+store+`","prefix":"a."}`, `"topics":1`)
	pin := e.must(t, "POST /api/v1/pins", `{"topic":"private"}`)
	return objects{source.Addr(), store, parse[view.Attachment](t, attached).Cluster, parse[view.Pin](t, pin).ID}
}

func (e endpoint) createUploaded(t *testing.T, topic string) {
	e.must(t, "POST /api/v1/topics", `{"name":"`+topic+`","partitions":1}`)
	e.must(t, "POST /api/v1/messages/"+topic, `{"value":"v"}`)
	e.must(t, "POST /api/v1/history/"+topic+"/seal", "")
}

// await repeats a request until the response contains a text.
func (e endpoint) await(t *testing.T, line, body, text string) string {
	t.Helper()
	var r reply
	for range 1200 {
		if r = e.call(t, admin, line, body); strings.Contains(r.start, text) {
			return r.start
		}
		retry.Sleep(t.Context(), 50*time.Millisecond)
	}
	t.Fatalf("%s: %d %.500s", line, r.status, r.start)
	return ""
}

func parse[T any](t *testing.T, text string) (value T) {
	t.Helper()
	if err := json.Unmarshal([]byte(text), &value); err != nil {
		t.Fatal(err)
	}
	return value
}
