//go:build integration

package export

import (
	"fmt"
	"strings"
	"testing"

	"github.com/firnlog/firn/table/parquetfile"
	"github.com/firnlog/firn/table/typed/typedtest"
)

//suite:compat
func TestWideSchemasGetAColumnForEachField(t *testing.T) {
	const count = 5000
	declared, value := make([]string, count), fields{}
	for i := range declared {
		declared[i], value[fmt.Sprint("f", i)] = fmt.Sprintf(`{"name":"f%d","type":"int"}`, i), i
	}
	w := newTableWorld(t, 1)
	w.add(0, w.useRegistry().Avro("events-value", typedtest.Record(strings.Join(declared, ",")))(value))
	w.export()
	w.checkInOther(0)
	same(t, w.values("f4999"), []string{"4999"})
	files, _ := w.listed()
	if counts := files[0].NullCounts; len(counts) > parquetfile.WideLeaves+10 || counts[w.table().Schema().Find("other").ID] != 1 {
		t.Errorf("the manifest describes %d columns, or lacks other", len(counts))
	}
}
