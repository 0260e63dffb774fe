package export

import (
	"fmt"
	"math/big"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/firnlog/firn/broker/record"
	"github.com/firnlog/firn/internal/vfs"
	"github.com/firnlog/firn/table/typed/typedtest"
	"github.com/firnlog/firn/tiering/objectstore"
)

const saleFields = `{"name":"id","type":"long"},{"name":"session","type":{"type":"string","logicalType":"uuid"}},
{"name":"created","type":{"type":"long","logicalType":"timestamp-millis"}},
{"name":"status","type":{"type":"enum","name":"Status","symbols":["PLACED","PAID","SHIPPED"]}},
{"name":"total","type":{"type":"bytes","logicalType":"decimal","precision":12,"scale":2}},
{"name":"currency","type":"string"},{"name":"gift","type":"boolean"},{"name":"coupon","type":["null","string"]},
{"name":"customer","type":{"type":"record","name":"Customer","fields":[{"name":"id","type":"int"},
	{"name":"email","type":"string"},{"name":"city","type":["null","string"]}]}},
{"name":"items","type":{"type":"array","items":{"type":"record","name":"Item","fields":[{"name":"sku","type":"string"},
	{"name":"quantity","type":"int"},{"name":"price","type":"double"}]}}}`

func randomSale(dice *rand.Rand, id int64) fields {
	pick := func(values ...any) any { return values[dice.IntN(len(values))] }
	var items []fields
	for range 1 + dice.IntN(4) {
		items = append(items, fields{"sku": fmt.Sprintf("SKU-%06d", dice.IntN(20_000)), "quantity": 1 + dice.IntN(3), "price": float64(dice.IntN(20_000)) / 100})
	}
	customer := dice.IntN(1e6)
	return fields{
		"id": id, "created": 1.7e12 + id*20 + dice.Int64N(20), "status": pick("PLACED", "PAID", "SHIPPED"), "items": items,
		"session": fmt.Sprintf("%08x-%04x-4%03x-8%03x-%012x", dice.Uint32(), dice.IntN(1<<16), dice.IntN(1<<12), dice.IntN(1<<12), dice.Int64N(1<<48)),
		"total":   big.NewRat(dice.Int64N(1e5), 100), "currency": pick("EUR", "USD"), "gift": pick(true, false),
		"coupon": pick(nil, nil, "WINTER10"), "channel": pick("web", "app"),
		"customer": fields{"id": customer, "email": fmt.Sprintf("customer%d@example.com", customer), "city": pick(nil, "Lisbon", "Helsinki", "San Francisco")},
	}
}

// Whole runs from lz4 batches in memory to an Iceberg table with zstd. The records have Avro keys, and values of two
// versions in turns. The goal for appends is 40 MiB/CPU-s of keys and values.
func BenchmarkExportAvro(b *testing.B) {
	w := asTable(&world{logs: make([]partitionLog, 1), request: Request{Topic: "sales", Jobs: 1}})
	registry, log, dice, size := w.useRegistry(), &w.logs[0], rand.New(rand.NewPCG(1, 1)), 0
	keys := registry.Avro("sales-key", typedtest.Record(`{"name":"id","type":"long"}`))
	versions := []func(any) string{
		registry.Avro("sales-value", typedtest.Record(saleFields)),
		registry.Avro("sales-value", typedtest.Record(saleFields+`,{"name":"channel","type":["null","string"]}`)),
	}
	for size < 48<<20 {
		builder := record.NewBuilder(record.BuilderOptions{BaseOffset: log.end, Codec: record.LZ4})
		for i := range 500 {
			sale := randomSale(dice, log.end)
			key, value := keys(sale), versions[i%2](sale)
			builder.Append(sale["created"].(int64), []byte(key), []byte(value))
			size, log.end = size+len(key)+len(value), log.end+1
		}
		log.batches = append(log.batches, builder.Build())
	}
	for _, mode := range []string{ModeAppend, ModeUpsert} {
		b.Run(mode, func(b *testing.B) {
			w.request.Layout.Mode = mode
			var spent time.Duration
			for b.Loop() {
				e := &Export{
					Source: w, Schemas: w.schemas, Table: &Table{Catalog: catalogOf(objectstore.NewMemory())}, Lineage: cluster{w},
					FS: vfs.OS(), Scratch: b.TempDir(),
				}
				spent += processorTime(b, func() error {
					result, err := e.All(b.Context(), cluster{w}, w.wanted())
					if result.Rows != log.end || len(result.Misfits) > 0 {
						b.Errorf("%+v", result)
					}
					return err
				})
			}
			b.ReportMetric(0, "ns/op")
			b.ReportMetric(float64(size)/float64(log.end), "B/record")
			b.ReportMetric(float64(b.N*size)/(1<<20)/spent.Seconds(), "MiB/CPU-s")
		})
	}
}
