package demo

import (
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net/url"
	"path/filepath"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/query/records"
	"github.com/firnlog/firn/internal/vfs"
	"github.com/firnlog/firn/table/catalog"
	"github.com/firnlog/firn/table/export"
	"github.com/firnlog/firn/table/source"
	"github.com/firnlog/firn/tiering/objectstore"
)

// tableDir is the Iceberg table's path within the demo's directory.
const tableDir = "lake/" + topic

// exportTable exports the topic to an Iceberg table, like `firn export flights --to DIR --iceberg --schema infer`. It
// reads only through the Kafka protocol.
func (s *show) exportTable(ctx context.Context, node Node) error {
	dir, err := filepath.Abs(filepath.Join(s.dir, tableDir))
	if err != nil {
		return err
	}
	client, err := connect(node)
	if err != nil {
		return err
	}
	defer client.Close()
	found, err := records.FindTopics(ctx, kadm.NewClient(client), []string{topic})
	if err != nil {
		return err
	}
	to := (&url.URL{Scheme: "file", Path: dir}).String()
	table, err := catalog.Open(ctx, catalog.Options{To: to, Store: objectstore.Dependencies{
		Logger: slog.New(slog.DiscardHandler), Registerer: prometheus.NewRegistry(), FS: vfs.Shared(),
		Rand: rand.New(rand.NewPCG(1, 1)),
	}})
	if err != nil {
		return err
	}
	defer func() { _ = table.Close() }() // a committed table is already durable, so a Close error does not matter
	brokers := &source.Brokers{Client: client, Topic: topic, TopicID: kafka.TopicID(found[topic].ID)}
	e := export.Export{
		Source: &source.Topic{Brokers: brokers}, Lineage: brokers, Table: &export.Table{Catalog: table},
		FS: vfs.OS(), Scratch: dir, IsDead: func(export.Runner) bool { return false },
	}
	result, err := e.All(ctx, wholeTopic(s.summary.RestoredEnd), export.Request{
		To: to, Topic: topic, TopicID: brokers.TopicID, Partitions: 1, Jobs: 1,
		Layout: export.Layout{Schema: export.SchemaInfer},
	})
	if err != nil {
		return err
	}
	if result.Rows != s.summary.RestoredEnd {
		return fmt.Errorf("the table has %d rows, but the topic has %d records", result.Rows, s.summary.RestoredEnd)
	}
	s.summary.TableRows, s.summary.TableBytes = result.Rows, result.Bytes
	if s.summary.Dir != "" {
		s.summary.Table = dir
	}
	s.display.say("Exported the %d restored flights to an Iceberg table, with a column for each field.", result.Rows)
	return nil
}

// wholeTopic implements export.Topic for a whole single-partition topic, without pinning any objects. Its value is the
// partition's end offset.
type wholeTopic int64

func (end wholeTopic) Complete(_ context.Context, _ *export.Plan, request *export.Request) error {
	request.Wanted = []export.Wanted{{Range: export.Range{To: int64(end)}, LogEnd: int64(end)}}
	return nil
}

func (wholeTopic) Resume(context.Context, *export.Plan) error { return nil }
func (wholeTopic) Pin() json.RawMessage                       { return nil }
func (wholeTopic) Release()                                   {}
