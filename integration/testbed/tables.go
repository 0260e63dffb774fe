package testbed

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"strings"
	"sync/atomic"
	"time"

	"github.com/firnlog/firn"
	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/cmd/firn/export/worker"
	"github.com/firnlog/firn/internal/vfs"
	"github.com/firnlog/firn/table/catalog"
	"github.com/firnlog/firn/table/export"
	"github.com/firnlog/firn/table/iceberg"
	"github.com/firnlog/firn/tiering/objectstore"
)

// Exports are the export workers of a cluster. The tables sick.hangs and sick.fails cannot be opened.
type Exports struct {
	Off         bool // the nodes are embedded
	BucketReads atomic.Int64
	NotFound    atomic.Bool // loading a table fails as if its catalog had responded with 404
	// Warehouse, if not nil, holds the tables of nodes that start from now on, instead of their own bucket.
	Warehouse objectstore.Bucket
}

func (e *Exports) addTo(deps firn.Dependencies, host string) firn.Dependencies {
	if e.Off {
		return deps
	}
	warehouse := cmp.Or(e.Warehouse, deps.Bucket)
	deps.Exporter = worker.InProcess(worker.Options{
		FS: vfs.NewMem(), Runner: export.Runner{Host: host}, IsDead: func(export.Runner) bool { return false },
		OpenTable: func(ctx context.Context, options catalog.Options) (*catalog.Handle, error) {
			name := strings.TrimPrefix(options.To, SharedStore+"/lake/")
			if host, found := strings.CutPrefix(options.Catalog, "http://"); found { // a directory stands in for it
				name = host + "." + options.Table
			}
			if name == "sick/hangs" {
				<-ctx.Done()
			}
			if strings.HasPrefix(name, "sick/") {
				return nil, fmt.Errorf("%s is out of order", name)
			}
			return &catalog.Handle{Catalog: hidingCatalog{TableIn(warehouse, name), &e.NotFound}, URI: options.Catalog}, nil
		},
		OpenBucket: func(context.Context, string) (objectstore.Bucket, func() error, error) {
			return countedGetter{deps.Bucket, &e.BucketReads}, func() error { return nil }, nil
		},
	})
	return deps
}

type hidingCatalog struct {
	iceberg.Catalog
	hides *atomic.Bool
}

func (h hidingCatalog) Load(ctx context.Context) (*iceberg.Table, error) {
	if h.hides.Load() {
		return nil, iceberg.ErrNoTable
	}
	return h.Catalog.Load(ctx)
}

type countedGetter struct {
	objectstore.Bucket
	reads *atomic.Int64
}

func (g countedGetter) Get(ctx context.Context, key string, position int64, dst []byte) (int, error) {
	g.reads.Add(1)
	return g.Bucket.Get(ctx, key, position, dst)
}

// TableIn returns the directory of a managed table.
func TableIn(bucket objectstore.Bucket, name string) *iceberg.Directory {
	prefix := "lake/" + strings.ReplaceAll(name, ".", "/")
	return iceberg.NewDirectory(iceberg.NewStorage(SharedStore+"/"+prefix, objectstore.NewPrefixed(bucket, prefix)))
}

// ExportedTo returns the settings of a topic with a managed table.
func ExportedTo(table string) []string {
	return []string{"firn.export.table=" + table, "firn.export.interval.ms=2000"}
}

// AwaitRows waits until a table has a number of rows, and checks that further runs add none.
func (c *Cluster) AwaitRows(name string, want int) {
	c.Helper()
	has := func() bool {
		table, err := TableIn(c.Bucket, name).Load(c.Ctx())
		return err == nil && len(table.Snapshots) > 0 &&
			table.Snapshots[len(table.Snapshots)-1].Summary["total-records"] == fmt.Sprint(want)
	}
	c.Within(90*time.Second, fmt.Sprintf("%s has %d rows", name, want), has)
	c.Sleep(5 * time.Second)
	if !has() {
		c.Fatalf("%s has more than %d rows", name, want)
	}
}

// AwaitTable waits until a node reports a state of a topic's table, with some words in the reason.
func (c *Cluster) AwaitTable(id int, topic, state, words string) (table view.TopicTable) {
	c.Helper()
	c.Within(90*time.Second, "the table of "+topic+" is "+state, func() bool {
		_, body := c.Get(id, view.PathTopics+"/"+topic+"/table")
		table = view.TopicTable{}
		return json.Unmarshal([]byte(body), &table) == nil && table.State == state && strings.Contains(table.Reason, words)
	})
	return table
}
