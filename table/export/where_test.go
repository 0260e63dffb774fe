package export

import (
	"encoding/json"
	"testing"

	"github.com/firnlog/firn/broker/record/selector"
	"github.com/firnlog/firn/internal/query/records"
	"github.com/firnlog/firn/internal/testing/golden"
	"github.com/firnlog/firn/table/iceberg"
	"github.com/firnlog/firn/table/typed/typedtest"
)

func TestAnExpressionRaisesTheVersionOfPlanAndTable(t *testing.T) {
	const file = "testdata/plan-v6.golden"
	prepare := func(expression string) *keyedWorld {
		w := newExcludingWorld(t, "", "")
		encode := w.useRegistry().Avro("events-value", typedtest.Record(`{"name":"note","type":"string"}`))
		w.add(0, encode(fields{"note": shown}))
		w.add(0, encode(fields{"note": ""}))
		w.request.Layout.Where = expression
		return w
	}
	w := prepare(`note != ""`)
	_, plan := w.begin()
	plan.ID = "01"
	got, err := json.MarshalIndent(plan, "", " ")
	must(t, err)
	golden.Check(t, file, string(got))

	w = prepare("")
	w.plain = true
	must(t, Ledger{Bucket: w.bucket}.write(t.Context(), planKey(1), json.RawMessage(got)))
	w.exportHiding(1, 0)

	w = prepare(`note != ""`)
	w.exportHiding(1, 0)
	same(t, w.table().Properties[keyVersion], "6")
	_, err = iceberg.WithProperties(t.Context(), catalogOf(w.bucket), w.table(), Layout{Schema: SchemaRegistry}.stored())
	must(t, err)
	w.checkRejected("it lacks the expression")
}

func TestAKeyEncodingRaisesTheVersionUnlessItIsTheDefault(t *testing.T) {
	prepare := func(keys records.KeyEncoding, decoding selector.Decoding) *keyedWorld {
		w := newExcludingWorld(t, "", "")
		encode := w.useRegistry().Avro("events-value", typedtest.Record(`{"name":"note","type":"string"}`))
		w.add(0, encode(fields{"note": shown}))
		w.request.Layout.Where, w.request.Layout.KeyEncoding, w.request.Layout.Decode = `note != ""`, keys, decoding
		return w
	}
	_, plan := prepare(records.KeyLong, selector.DecodeValue).begin()
	plan.ID = "01"
	got, err := json.MarshalIndent(plan, "", " ")
	must(t, err)
	golden.Check(t, "testdata/plan-v7.golden", string(got))

	w := prepare(records.KeyText, selector.DecodeAuto)
	w.exportHiding(1, 0)
	same(t, w.table().Properties[keyVersion], "6")

	w = prepare(records.KeyLong, "")
	w.exportHiding(1, 0)
	same(t, w.table().Properties[keyVersion], "7")
	without := Layout{Schema: SchemaRegistry, Where: `note != ""`}
	_, err = iceberg.WithProperties(t.Context(), catalogOf(w.bucket), w.table(), without.stored())
	must(t, err)
	w.checkRejected("it lacks the expression")
}
