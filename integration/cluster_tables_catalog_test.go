//go:build integration

package integration

import (
	"context"
	"encoding/json"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/broker/api/apitest"
	"github.com/firnlog/firn/integration/testbed"
)

// asEngine is ExpectResponse with an Authorization header and a form.
func asEngine(c *testbed.Cluster, id int, request, authorization, form string, want int, words string) []byte {
	c.Helper()
	from := c.Network.Host(testbed.ClientHost)
	transport := &http.Transport{
		DisableKeepAlives: true,
		DialContext:       func(ctx context.Context, _, address string) (net.Conn, error) { return from.Dial(ctx, address) },
	}
	method, path, _ := strings.Cut(request, " ")
	r := testbed.Try(http.NewRequestWithContext(c.Ctx(), method, "http://"+testbed.HostName(id)+":9644"+path, strings.NewReader(form))).OrFail(c.T)
	r.Header = http.Header{"Authorization": {authorization}, "Content-Type": {"application/x-www-form-urlencoded"}}
	response := testbed.Try(transport.RoundTrip(r)).OrFail(c.T)
	defer response.Body.Close()
	body := testbed.Try(io.ReadAll(response.Body)).OrFail(c.T)
	if response.StatusCode != want || !strings.Contains(string(body), words) {
		c.Fatalf("%s %s: %d %s, want %d and %q", request, form, response.StatusCode, body, want, words)
	}
	return body
}

func TestACatalogTokenWorksOnEveryNodeAndOnlyForTheCatalog(t *testing.T) {
	testbed.UnderACLs(t, func(c *testbed.Cluster) {
		const (
			tokens, load = "POST /iceberg/v1/oauth/tokens", "GET /iceberg/v1/namespaces/web/tables/t"
			login        = "grant_type=client_credentials&client_id=alice&client_secret="
			exchange     = "grant_type=urn:ietf:params:oauth:grant-type:token-exchange"
		)
		c.Settings = append(c.Settings, "firn.http.security.listener=USERS")
		c.Restart(1)
		asEngine(c, 1, tokens, "", login+"wrong", 401, `"invalid_client"`)
		var issued struct {
			Token string `json:"access_token"`
		}
		testbed.Must(t, json.Unmarshal(asEngine(c, 1, tokens, "", login+"of-a-test", 200, "bearer"), &issued))
		bearer := "Bearer " + issued.Token
		c.Restart(2)
		missing := asEngine(c, 2, load, bearer, "", 404, "NoSuchTableException")
		c.CreateTopic("t", 1, map[string]string{"firn.export.table": "web.t", "firn.export.interval.ms": "1000"})
		c.ProduceBatches("t", 0, 0, 20)
		c.AwaitRows("web.t", 20)
		asEngine(c, 2, load, bearer, "", 404, string(missing))
		c.ChangeACLs(apitest.CreateACLs("ALLOW alice DESCRIBE TOPIC t"))
		asEngine(c, 2, load, bearer, "", 403, "ForbiddenException")
		c.ChangeACLs(apitest.CreateACLs("ALLOW alice READ TOPIC t"))
		asEngine(c, 2, load, bearer, "", 200, "metadata-location")
		asEngine(c, 2, load, "", "", 401, "NotAuthorizedException")
		asEngine(c, 2, "GET /api/v1/topics/t", bearer, "", 401, "authentication failed")
		asEngine(c, 2, tokens, bearer, exchange, 400, "unsupported_grant_type")
		asEngine(c, 2, tokens, "Basic YWxpY2U6b2YtYS10ZXN0", exchange, 200, "access_token")
	})
}

func TestATableWithMisfitsStaysIncompleteUntilTheyAreAccepted(t *testing.T) {
	testbed.InCluster(t, 1, 1, nil, func(c *testbed.Cluster) {
		c.Begin(1)
		c.CreateTopic("t", 1, map[string]string{"firn.export.table": "web.t", "firn.export.interval.ms": "1000", "firn.export.schema": "infer"})
		produce := func(value string) {
			testbed.Must(t, c.Client().ProduceSync(c.Ctx(), &kgo.Record{Topic: "t", Value: []byte(value)}).FirstErr())
			c.Sleep(15 * time.Second)
		}
		produce(`{"price":10}`)
		c.AwaitTable(1, "t", "current", "")
		produce(`{"price":"n/a"}`)
		c.Restart(1)
		produce(`{"price":11}`)
		c.AwaitTable(1, "t", "incomplete", "wrong results")
		c.ExpectResponse(1, "GET /api/v1/topics/t/table", 200, `"misfits":1`, `price\": 1 value did not fit`, "firn.export.types=", "firn.export.max.misfits=1")
		c.ExpectResponse(1, "GET /api/v1/health", 200, "tables_misfits")
		c.Configure(1, "t", "firn.export.max.misfits=1")
		produce(`{"price":12}`)
		c.AwaitTable(1, "t", "current", "")
		c.ExpectResponse(1, "GET /metrics", 200, `firn_export_misfits{topic="t"} 1`)
		if health := c.ExpectResponse(1, "GET /api/v1/health", 200); strings.Contains(health, "tables_misfits") {
			t.Error(health)
		}
		produce(`{"price":"n/a"}`)
		c.AwaitTable(1, "t", "incomplete", "")
	})
}

func TestATableWithASecondColumnIsIncompleteUntilThatIsChosen(t *testing.T) {
	testbed.InCluster(t, 1, 1, nil, func(c *testbed.Cluster) {
		c.Begin(1)
		c.CreateTopic("t", 1, map[string]string{
			"firn.export.table": "web.t", "firn.export.interval.ms": "1000", "firn.export.schema": "infer", "firn.export.rewrite.max.bytes": "1",
		})
		for _, value := range []string{`{"price":10}`, `{"price":9.99}`} {
			testbed.Must(t, c.Client().ProduceSync(c.Ctx(), &kgo.Record{Topic: "t", Value: []byte(value)}).FirstErr())
			c.Sleep(15 * time.Second)
		}
		c.Restart(1)
		c.Sleep(15 * time.Second)
		c.AwaitTable(1, "t", "incomplete", "wrong results")
		c.ExpectResponse(1, "GET /api/v1/topics/t/table", 200, "price, price_2", "firn.export.type.changes=add")
		c.ExpectResponse(1, "GET /api/v1/health", 200, "tables_misfits")
		c.ExpectResponse(1, "GET /metrics", 200, `firn_export_misfits{topic="t"} 1`)
		c.Configure(1, "t", "firn.export.type.changes=add")
		c.AwaitTable(1, "t", "current", "")
	})
}
