//go:build integration

package integration

import (
	"context"
	"encoding/json"
	"fmt"
	"strings"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/firnlog/firn"
	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/cmd/firn/export/worker"
	"github.com/firnlog/firn/internal/vfs"
	"github.com/firnlog/firn/table/catalog"
	"github.com/firnlog/firn/table/export"
	"github.com/firnlog/firn/table/iceberg"
	"github.com/firnlog/firn/tiering/objectstore"
)

// exports are the export workers of a cluster. The tables sick.hangs and sick.fails cannot be opened.
type exports struct {
	off         bool // the nodes are embedded
	bucketReads atomic.Int64
}

func (e *exports) addTo(deps firn.Dependencies, host string) firn.Dependencies {
	if e.off {
		return deps
	}
	deps.Exporter = worker.InProcess(worker.Options{
		FS: vfs.NewMem(), Jobs: 1, Runner: export.Runner{Host: host}, IsDead: func(export.Runner) bool { return false },
		OpenTable: func(ctx context.Context, options catalog.Options) (*catalog.Handle, error) {
			name := strings.TrimPrefix(options.To, sharedStore+"/lake/")
			if name == "sick/hangs" {
				<-ctx.Done()
			}
			if strings.HasPrefix(name, "sick/") {
				return nil, fmt.Errorf("%s is out of order", name)
			}
			return &catalog.Handle{Catalog: tableIn(deps.Bucket, name)}, nil
		},
		OpenBucket: func(context.Context, string) (objectstore.Bucket, func() error, error) {
			return countedGetter{deps.Bucket, &e.bucketReads}, func() error { return nil }, nil
		},
	})
	return deps
}

type countedGetter struct {
	objectstore.Bucket
	reads *atomic.Int64
}

func (g countedGetter) Get(ctx context.Context, key string, position int64, dst []byte) (int, error) {
	g.reads.Add(1)
	return g.Bucket.Get(ctx, key, position, dst)
}

func tableIn(bucket objectstore.Bucket, name string) *iceberg.Directory {
	prefix := "lake/" + strings.ReplaceAll(name, ".", "/")
	return iceberg.NewDirectory(iceberg.NewStorage(sharedStore+"/"+prefix, objectstore.NewPrefixed(bucket, prefix)))
}

func exportedTo(table string) []string {
	return []string{"firn.export.table=" + table, "firn.export.interval.ms=2000"}
}

// awaitRows waits until a table has a number of rows, and checks that further runs add none.
func (c *cluster) awaitRows(name string, want int) {
	c.t.Helper()
	has := func() bool {
		table, err := tableIn(c.bucket, name).Load(c.context())
		return err == nil && len(table.Snapshots) > 0 &&
			table.Snapshots[len(table.Snapshots)-1].Summary["total-records"] == fmt.Sprint(want)
	}
	c.within(90*time.Second, fmt.Sprintf("%s has %d rows", name, want), has)
	if c.sleep(5 * time.Second); !has() {
		c.t.Fatalf("%s has more than %d rows", name, want)
	}
}

// awaitTable waits until a node reports a state of a topic's table, with some words in the reason.
func (c *cluster) awaitTable(id int, topic, state, words string) (table view.TopicTable) {
	c.t.Helper()
	c.within(90*time.Second, "the table of "+topic+" is "+state, func() bool {
		_, body := c.get(id, view.PathTopics+"/"+topic+"/table")
		table = view.TopicTable{}
		return json.Unmarshal([]byte(body), &table) == nil && table.State == state && strings.Contains(table.Reason, words)
	})
	return table
}

// expectResponse sends "METHOD PATH", and checks the status and some words of the response.
func (c *cluster) expectResponse(id int, request string, want int, words ...string) string {
	c.t.Helper()
	method, path, _ := strings.Cut(request, " ")
	status, body := c.send(id, method, path, "{}")
	for _, word := range append(words, "") {
		if status != want || !strings.Contains(body, word) {
			c.t.Fatalf("%s: %d %.3000s, want %d and %q", request, status, body, want, word)
		}
	}
	return body
}

// rejectsTable checks that neither a new topic nor topic t can get some settings.
func (c *cluster) rejectsTable(admin *kadm.Client, words string, settings ...string) {
	c.t.Helper()
	configs, changes := map[string]*string{}, []kadm.AlterConfig{}
	for _, setting := range settings {
		name, value, _ := strings.Cut(setting, "=")
		configs[name], changes = &value, append(changes, kadm.AlterConfig{Name: name, Value: &value})
	}
	created := try(admin.CreateTopics(c.context(), 1, 1, configs, "new")).orFail(c.t)["new"]
	altered := try(admin.AlterTopicConfigs(c.context(), changes, "t")).orFail(c.t)[0]
	if !strings.Contains(created.ErrMessage, words) || !strings.Contains(altered.ErrMessage, words) {
		c.t.Errorf("%s: %q and %q, want %q", settings, created.ErrMessage, altered.ErrMessage, words)
	}
}
