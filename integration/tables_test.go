package integration

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/integration/testbed"
)

func TestTablesAreServedByTheReadOnlyCatalog(t *testing.T) {
	testbed.WithHistory(t, testbed.ExportedTo("web.t"), func(c *testbed.Cluster, _ []*kgo.Record) {
		const namespaces = " /iceberg/v1/namespaces"
		c.AwaitRows("web.t", 300)
		c.ExpectResponse(4, "GET"+namespaces, 200, `"namespaces":[["web"]]`)
		c.ExpectResponse(4, "GET"+namespaces+"/web/tables", 200, `"name":"t"`)
		c.ExpectResponse(4, "GET"+namespaces+"/web/tables/t", 200, `"total-records":"300"`)
		c.ExpectResponse(4, "GET"+namespaces+"/web/tables/other", 404, "NoSuchTableException")
		c.ExpectResponse(4, "DELETE"+namespaces+"/web/tables/t", 403, "read-only")
	})
}
