package iceberg

import (
	"encoding/hex"
	"fmt"
	"math"
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/firnlog/firn/tiering/objectstore"
)

func hexValue(digits string) Value { return BytesValue(must(hex.DecodeString(digits))) }

func TestTransformsFollowTheSpecification(t *testing.T) {
	const hash = "bucket[2147483647]"
	n, text := NumberValue, func(s string) Value { return BytesValue([]byte(s)) }
	for _, c := range []struct {
		transform, kind string
		value, want     Value
	}{
		{hash, Int, n(34), n(2017239379)},
		{hash, Decimal(4, 2), DecimalValue([]byte{0, 0, 5, 0x8c}), n(-500754589 & math.MaxInt32)},
		{hash, String, text("iceberg"), n(1210000089)},
		{hash, UUID, hexValue("f79c3e09677c4bbda4793f349cb785e7"), n(1488055340)},
		{hash, String, Value{}, Value{}},
		{"truncate[10]", Int, n(-1), n(-10)},
		{"truncate[2]", String, text("äöü"), text("äö")},
		{"truncate[50]", Decimal(4, 2), hexValue("ff"), hexValue("ce")},
		{"hour", Timestamp, n(-1), n(-1)},
		{"day", TimestampTZ, n(-microsPerDay), n(-1)},
		{"month", Date, n(-32), n(-2)},
		{"year", TimestampTZ, n(365 * microsPerDay), n(1)},
		{Void, Long, n(1), Value{}},
	} {
		transform := must(NewTransform(c.transform, c.kind))
		if got := transform.Apply(c.value); !cmp.Equal(got, c.want) {
			t.Errorf("%+v: got %+v", c, got)
		}
	}
	for transform, kind := range map[string]string{"hour": Date, "day": Long, "identity": Double, "bucket[0]": Int, "bucket": Int} {
		if _, err := NewTransform(transform, kind); err == nil {
			t.Errorf("%s of %s is accepted", transform, kind)
		}
	}
}

func TestPartitionValuesOfEveryTypeSurviveAManifest(t *testing.T) {
	for kind, values := range map[string][2]Value{
		Boolean: {NumberValue(0), NumberValue(1)}, Int: {NumberValue(-1), NumberValue(1)}, Long: {NumberValue(math.MinInt64), NumberValue(0)},
		Date: {NumberValue(-1), NumberValue(1)}, Time: {NumberValue(0), NumberValue(1)}, Timestamp: {NumberValue(-1), NumberValue(1 << 57)},
		String: {hexValue(""), hexValue("61")}, Binary: {hexValue(""), hexValue("ff")}, Decimal(38, 2): {hexValue("9c"), hexValue("0080")},
		UUID: {hexValue("079c3e09677c4bbd24793f349cb785e7"), hexValue("779c3e09677c4bbd24793f349cb785e7")},
	} {
		bucket, catalog := create(t, "")
		must(EvolveSchema(t.Context(), catalog, append(definition("").Fields, Field{Name: "p", Type: kind}), nil))
		must(AddPartitioning(t.Context(), catalog, []PartitionTerm{{"p", "identity"}}))
		files := []DataFile{file("low"), file("high"), file("null")}
		for i, value := range append(values[:], Value{}) {
			files[i].SpecID, files[i].Values, files[i].SequenceNumber = 1, Tuple(value.Append(nil)), 1
		}
		must(once(t.Context(), catalog, "add", Change{Add: files}))
		table := must(open(bucket).Load(t.Context()))
		if diff := cmp.Diff(files, must(table.Files(t.Context(), table.Current())), cmp.AllowUnexported(DataFile{})); diff != "" {
			t.Errorf("%s: %s", kind, diff)
		}
		want := &[]PartitionSummary{{true, new(false), new(values[0].bound(kind)), new(values[1].bound(kind))}}
		if diff := cmp.Diff(want, must(table.Storage.Manifests(t.Context(), table.Current()))[0].Partitions); diff != "" {
			t.Errorf("%s: %s", kind, diff)
		}
	}
}

func TestPartitionSummariesOfUUIDsHoldInSignedAndUnsignedOrder(t *testing.T) {
	bucket := objectstore.NewMemory()
	must(open(bucket).Create(t.Context(), Definition{Fields: []Field{{Name: "p", Type: UUID}}, Partitions: []PartitionTerm{{"p", "identity"}}}))
	var files []DataFile
	for i := range 16 {
		files = append(files, file(fmt.Sprint(i)))
		files[i].Values = Tuple(hexValue(fmt.Sprintf("%x%015d%x%015d", i/4*5, 0, i%4*5, 0)).Append(nil))
	}
	table := must(once(t.Context(), open(bucket), "add", Change{Add: files}))
	for round := range 2 {
		list := must(table.Storage.Manifests(t.Context(), table.Current()))
		for i, m := range list {
			lower, upper := *(*m.Partitions)[0].Lower, *(*m.Partitions)[0].Upper
			if m.LiveFiles() != 4 || upper[0]-lower[0] != 0x50 || upper[8]-lower[8] != 0x50 || (lower[0]^upper[0]|(lower[8]^upper[8])) >= 0x80 {
				t.Errorf("%d files from %x to %x", m.LiveFiles(), lower, upper)
			}
			list[i].Partitions = nil // a list without partition summaries
		}
		must(0, table.Storage.Write(t.Context(), must(table.Storage.Key(table.Current().ManifestList)), must(encodeList(table.Current(), list))))
		table = must(once(t.Context(), open(bucket), fmt.Sprint(round), Change{}))
	}
	for _, f := range must(table.Files(t.Context(), table.Current())) {
		files = slices.DeleteFunc(files, func(added DataFile) bool { return added.Path == f.Path && added.Values == f.Values })
	}
	if len(files) > 0 {
		t.Errorf("the table lacks %v", files)
	}
}
